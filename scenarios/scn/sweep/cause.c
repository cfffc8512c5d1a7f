/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/cause.h"

#include <assert.h>

/* Lines that follow the message: stacks, what test runners add, and what a log says besides. */
#define TRAILER                                                                                              \
    "^(#|=|-|\\+ |\\.{3}|\xe2\x8e\xaf|\\{|\\}|\\[|\\]|\\)|at |from |thrown |Stack trace|"                    \
    "Node\\.js v|Emitted |exit status|goroutine |If this is a long-running test|"                            \
    "note: |FAIL\t|FAIL$|ok\t|npm |Tests:|Test Suites:|Snapshots:|Time:|Ran all|During handling|"            \
    "Traceback|main\\.|created by |[0-9]+ (passed|failed)|The above exception|[0-9]+\\.\\.[0-9]+$"           \
    "|.*(INFO|DEBUG)[: ])"

/* The only indented lines that have the message: go test, Mocha, Jest and `node --test` indent it. */
#define INDENTED                                                                                             \
    "^[ \t]+([A-Za-z0-9_]+_test\\.go:[0-9]+: |([A-Za-z0-9_.:]*(Error|Exception)( \\[[A-Z_]+\\])?(: |$))|"    \
    "(Expected|Received): |error: ['\"])"

/* A line that only one of two lists has, as Node, Jest and Vitest show it. It says which job is missing, or
 * came twice. */
#define DIFFERENCE "^[ \t]*[-+] {3}"

/* The message is in the next line that is not empty: Jest's heading of a test, and what `node --test` writes
 * for others to read. */
#define HEADING "^[ \t]*(\xe2\x97\x8f .|error: \\|-?$)"

/* What a server says is an exception too, in whatever language. */
#define EXCEPTION                                                                                            \
    "(Error|Exception|panic: "                                                                               \
    "|(^|[^A-Z])(READONLY|OOM|MISCONF|LOADING|NOSCRIPT|UNBLOCKED|BUSY|NOREPL|LEAVING) )"

static bool matches(struct bytes line, const char *pattern)
{
    char error[REGEX_ERROR_SIZE];
    bool is_match = bytes_match(line, pattern, error);

    assert(error[0] == '\0'); /* the patterns are ours */
    return is_match;
}

/* pytest's summary has the message behind the name of the test. */
static struct bytes message_of(struct bytes line)
{
    const char *dash = memmem(line.data, line.size, " - ", 3);

    line = bytes_trim(line);
    if (line.size > 0 && line.data[line.size - 1] == ',') /* between the elements of a list */
        line.size--;
    if (bytes_has_prefix(line, "FAILED ") && dash != NULL)
        return bytes_after(line, (size_t)(dash + 3 - line.data));
    return line;
}

static bool has_message(struct bytes line)
{
    if (bytes_trim(line).size == 0)
        return false;
    if (matches(line, DIFFERENCE))
        return true;
    return is_space(line.data[0]) ? matches(line, INDENTED) : !matches(line, TRAILER);
}

static struct bytes first_line(struct bytes text)
{
    struct bytes rest = bytes_trim(text);

    return bytes_cut(&rest, '\n');
}

/* Returns the last message in a line that is new; or that has another number, if `is_strict`. */
static struct bytes find_message(struct bytes output, const struct baseline_output *usual, bool is_strict)
{
    struct bytes after = {output.data + output.size, 0};

    while (output.size > 0) {
        const char *end = memrchr(output.data, '\n', output.size);
        size_t start = end != NULL ? (size_t)(end + 1 - output.data) : 0;
        struct bytes line = {output.data + start, output.size - start};
        bool is_heading = matches(line, HEADING);

        output.size = end != NULL ? start - 1 : 0;
        if ((is_heading || has_message(line)) &&
            (is_strict ? !verdict_is_in_baseline(line, usual) : verdict_is_new(line, usual)))
            return is_heading && bytes_trim(after).size > 0 ? first_line(after) : message_of(line);
        after = (struct bytes){line.data, after.size + (size_t)(after.data - line.data)};
    }
    return bytes_of("");
}

struct bytes cause_find_error(struct bytes output, const struct baseline_output *usual)
{
    struct bytes error = find_message(output, usual, false);

    return error.size > 0 ? error : find_message(output, usual, true);
}

/* ---- Which failures are the same ---- */

/* True if an error tells of a broken connection, in the words of whatever language. How it broke makes no
 * difference to what the client has to mend. "NOREPL Timeout reached" is a reply. */
static bool is_broken_connection(struct bytes error)
{
    return !matches(error, "NOREPL") &&
           matches(error, "[Cc]onnection|[Cc]losed|[Rr]eset|[Tt]imed out|Timeout|timeout|ECONN|ETIMEDOUT|EOF|"
                          "[Bb]roken pipe");
}

/* Exceptions tell what is wrong wherever the fault was. What a test has missed in the end does not: there the
 * command that was hit tells failures apart, unless the client has waited for ever, which it does at any. */
void cause_write(struct trial *trial, struct bytes error)
{
    bool is_assertion = !matches(error, EXCEPTION) || matches(error, "[Aa]ssert");
    bool is_silent = trial_is_open_ended(trial) && (trial->fault.kind->leaves & REPLY) == 0;

    if (trial->result == TRIAL_HUNG) {
        buffer_add_text(&trial->cause, is_silent ? "no reply" : "a reply");
        return;
    }
    if (trial->result > TRIAL_FAILED) /* the jobs tell, not the test */
        verdict_add_pattern(&trial->cause, buffer_bytes(&trial->failure_summary));
    if (error.size > 0 && is_broken_connection(error))
        buffer_add_text(&trial->cause, "connection");
    else
        verdict_add_pattern(&trial->cause, error);
    if (is_assertion && !is_broken_connection(error))
        buffer_add_bytes(&trial->cause, is_silent ? bytes_of("no reply") : trial->victim);
    buffer_add_text(&trial->cause, trial->was_resent ? " sent again" : "");
}
