/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/cause.h"

#include <assert.h>

/* Matches noise that can follow an error message, such as stack traces, test summaries and log lines. */
#define TRAILER                                                                                              \
    "^(#|=|-|\\+ |\\.{3}|\xe2\x8e\xaf|\\{|\\}|\\[|\\]|\\)|at |from |thrown |Stack trace|"                    \
    "Node\\.js v|Emitted |exit status|goroutine |If this is a long-running test|"                            \
    "note: |FAIL\t|FAIL$|ok\t|npm |Tests:|Test Suites:|Snapshots:|Time:|Ran all|During handling|"            \
    "Traceback|main\\.|created by |[0-9]+ (passed|failed)|The above exception|[0-9]+\\.\\.[0-9]+$"           \
    "|.*(INFO|DEBUG)[: ])"

/* Matches the indented error messages of go test, Mocha, Jest and `node --test`. */
#define INDENTED                                                                                             \
    "^[ \t]+([A-Za-z0-9_]+_test\\.go:[0-9]+: |([A-Za-z0-9_.:]*(Error|Exception)( \\[[A-Z_]+\\])?(: |$))|"    \
    "(Expected|Received): |error: ['\"])"

/* Matches a line of a Node, Jest or Vitest list diff, which identifies the missing or duplicate job. */
#define DIFFERENCE "^[ \t]*[-+] {3}"

/* Matches a Jest test heading or the `error:` key in the TAP output of `node --test`. In both cases, the
 * error message is on the next non-empty line. */
#define HEADING "^[ \t]*(\xe2\x97\x8f .|error: \\|-?$)"

/* Matches an exception name, or a server error code that client libraries raise as an exception. */
#define EXCEPTION                                                                                            \
    "(Error|Exception|panic: "                                                                               \
    "|(^|[^A-Z])(OOM|MISCONF|LOADING|NOREPL|LEAVING) )"

static bool matches_regex(struct bytes line, const char *pattern)
{
    char error[REGEX_ERROR_SIZE];
    bool is_match = bytes_match(line, pattern, error);

    assert(error[0] == '\0'); /* the patterns are constants, so they must compile */
    return is_match;
}

/* Extracts the error message from a line. In a pytest summary, the message follows the test name. */
static struct bytes extract_message(struct bytes line)
{
    const char *dash = memmem(line.data, line.size, " - ", 3);

    line = bytes_trim(line);
    if (line.size > 0 && line.data[line.size - 1] == ',') /* strip the separator after a list element */
        line.size--;
    if (bytes_has_prefix(line, "FAILED ") && dash != NULL)
        return bytes_skip_prefix(line, (size_t)(dash + 3 - line.data));
    return line;
}

static bool has_message(struct bytes line)
{
    if (bytes_trim(line).size == 0)
        return false;
    if (matches_regex(line, DIFFERENCE))
        return true;
    return is_space(line.data[0]) ? matches_regex(line, INDENTED) : !matches_regex(line, TRAILER);
}

static struct bytes first_line(struct bytes text)
{
    struct bytes rest = bytes_trim(text);

    return bytes_next_token(&rest, '\n');
}

/* Returns the last error message that is not in the baseline. Numbers are ignored unless `is_strict`. */
static struct bytes find_message(struct bytes output, const struct baseline_output *baseline, bool is_strict)
{
    struct bytes after = {output.data + output.size, 0};

    while (output.size > 0) {
        const char *end = memrchr(output.data, '\n', output.size);
        size_t start = end != NULL ? (size_t)(end + 1 - output.data) : 0;
        struct bytes line = {output.data + start, output.size - start};
        bool is_heading = matches_regex(line, HEADING);

        output.size = end != NULL ? start - 1 : 0;
        if ((is_heading || has_message(line)) &&
            (is_strict ? !baseline_output_contains(line, baseline) : verdict_is_unseen_line(line, baseline)))
            return is_heading && bytes_trim(after).size > 0 ? first_line(after) : extract_message(line);
        after = (struct bytes){line.data, after.size + (size_t)(after.data - line.data)};
    }
    return bytes_of("");
}

struct bytes cause_find_error_message(struct bytes output, const struct baseline_output *baseline)
{
    struct bytes error = find_message(output, baseline, false);

    return error.size > 0 ? error : find_message(output, baseline, true);
}

/* Returns true if the error reports a broken connection. Resets, timeouts and closes all need the same fix
 * in the client. "NOREPL Timeout reached" is excluded because it is a server reply. */
static bool is_broken_connection(struct bytes error)
{
    return !matches_regex(error, "NOREPL") &&
           matches_regex(error,
                         "[Cc]onnection|[Cc]losed|[Rr]eset|[Tt]imed out|Timeout|timeout|ECONN|ETIMEDOUT|EOF|"
                         "[Bb]roken pipe");
}

/* An exception identifies a failure wherever the fault was injected. A failed assertion is less specific, so
 * its signature also includes the target command, unless the fault withheld the reply. */
void cause_set_signature(struct trial *trial, struct bytes error)
{
    bool is_assertion = !matches_regex(error, EXCEPTION) || matches_regex(error, "[Aa]ssert");
    bool withholds_reply = trial_is_open_ended(trial) && (trial->fault.kind->preserves & REPLY) == 0;

    if (trial->result == TRIAL_HUNG) {
        buffer_add_text(&trial->signature, withholds_reply ? "no reply" : "a reply");
        return;
    }
    if (trial->result > TRIAL_FAILED) /* the job count check failed, not the test */
        verdict_add_pattern(&trial->signature, buffer_bytes(&trial->failure_summary));
    if (error.size > 0 && is_broken_connection(error))
        buffer_add_text(&trial->signature, "connection");
    else
        verdict_add_pattern(&trial->signature, error);
    if (is_assertion && !is_broken_connection(error))
        buffer_add_bytes(&trial->signature, withholds_reply ? bytes_of("no reply") : trial->request_command);
    buffer_add_text(&trial->signature, trial->was_resent ? " resent" : "");
}
