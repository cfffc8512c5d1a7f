/* SPDX-License-Identifier: MIT */
#include "mockd/lang/password_text.h"

#include "mockd/lang/passwords.h"
#include "mockd/lang/words.h"

#include <ctype.h>

enum { KNOWN_SIZE_MIN = 6 };

/* The state of one call to password_text_redact_marked. */
struct redactor {
    struct vars *names;
    struct arena *arena;
    struct buffer out;
    const char *copied_to; /* the end of the text that `out` covers */
};

static const char *get_end(struct bytes bytes)
{
    return bytes.data + bytes.size;
}

static struct bytes get_range(const char *begin, const char *end)
{
    return (struct bytes){begin, (size_t)(end - begin)};
}

static const char *find_text(struct bytes bytes, const char *text)
{
    return memmem(bytes.data, bytes.size, text, strlen(text));
}

/* `suffixes` is a list that is separated by spaces. Case is ignored. */
static bool has_any_suffix(struct bytes word, const char *suffixes)
{
    for (struct bytes rest = bytes_of(suffixes); rest.size > 0;) {
        struct bytes suffix = bytes_next_token(&rest, ' ');

        if (word.size >= suffix.size &&
            bytes_equal_nocase(bytes_skip_prefix(word, word.size - suffix.size), suffix))
            return true;
    }
    return false;
}

/* ---- Words ---- */

/* Consumes the next word, regardless of quotes, because a quoted string may hold a whole command. */
static struct bytes next_word(struct bytes *rest)
{
    struct bytes word;

    *rest = bytes_trim(*rest);
    word = (struct bytes){rest->data, 0};
    while (word.size < rest->size && !isspace((unsigned char)word.data[word.size]))
        word.size++;
    *rest = bytes_skip_prefix(*rest, word.size);
    return word;
}

/* Returns the quoted string at the start of `text`, or all of `text` if the closing quote is missing. */
static struct bytes get_quoted_string(struct bytes text)
{
    for (size_t i = 1; i < text.size; i++) {
        if (text.data[i] == '\\')
            i++;
        else if (text.data[i] == text.data[0])
            return (struct bytes){text.data, i + 1};
    }
    return text;
}

static bool is_quoted(struct bytes text)
{
    return text.size > 0 && is_char_in_set(text.data[0], "\"'");
}

/* Consumes the next argument of a step, which is a quoted string or a word. */
static struct bytes next_argument(struct bytes *rest)
{
    struct bytes argument;

    *rest = bytes_trim(*rest);
    if (!is_quoted(*rest))
        return next_word(rest);

    argument = get_quoted_string(*rest);
    *rest = bytes_skip_prefix(*rest, argument.size);
    return argument;
}

/* Like next_argument, but the value may be inside a longer string, whose punctuation it then leaves out. */
static struct bytes get_value(struct bytes text)
{
    struct bytes value = next_argument(&text);
    const char *escape;

    if (is_quoted(value))
        return value;

    escape = find_text(value, "\\r\\n");
    if (escape == NULL)
        escape = find_text(value, "\\n");
    if (escape != NULL)
        value = get_range(value.data, escape);

    while (value.size > 0 && is_char_in_set(value.data[value.size - 1], "\"'"))
        value.size--;
    return value;
}

static struct bytes unquote(struct redactor *redactor, struct bytes word)
{
    struct bytes string;

    if (is_quoted(word) && string_parse(arena_copy(redactor->arena, word).data, redactor->arena, &string))
        return string;
    return word;
}

/* ---- Marked passwords ---- */

/* Returns true for text that only stands for a password: a placeholder, a wildcard or a variable. */
static bool is_stand_in(struct bytes text)
{
    if (text.size == 0 || password_is_placeholder(text))
        return true;
    if (bytes_list_contains(bytes_of("_ ... %s (password)"), ' ', text.data))
        return true;
    if (bytes_has_prefix(text, "${"))
        return true;
    return text.data[0] == '$' && scan_variable_name(text.data + 1, get_end(text)).size == text.size - 1;
}

/* Replaces `word`, which is part of the text, with its placeholder. Any quotes around it remain. */
static void redact_word(struct redactor *redactor, struct bytes word)
{
    struct bytes password = unquote(redactor, word);

    if (word.data < redactor->copied_to || is_stand_in(arena_copy(redactor->arena, password)))
        return;
    if (password.data != word.data)
        word = get_range(word.data + 1, get_end(word) - 1);

    buffer_add_bytes(&redactor->out, get_range(redactor->copied_to, word.data));
    if (redactor->names != NULL)
        password_print_placeholder(redactor->names, password, &redactor->out);
    else
        buffer_add_text(&redactor->out, "(password)");
    redactor->copied_to = get_end(word);
}

/* Returns true for `xN` and `within`, which follow the request of an `expect` step. */
static bool is_expect_option(struct bytes word)
{
    int64_t count;

    if (bytes_equal_text_nocase(word, "within"))
        return true;
    return ascii_tolower(word.data[0]) == 'x' && bytes_to_integer(bytes_skip_prefix(word, 1), &count);
}

/* Returns true for a word that may follow `on COMMAND` in a `fault` step. */
static bool is_fault_condition(struct bytes word)
{
    if (bytes_has_prefix(word, "conn=") || bytes_has_prefix(word, "queue="))
        return true;
    if (bytes_equal_text_nocase(word, "after") || bytes_equal_text_nocase(word, "always"))
        return true;
    if (bytes_equal_text_nocase(word, "optional") || is_expect_option(word))
        return true;
    return isdigit((unsigned char)word.data[0]) && has_any_suffix(word, "%");
}

/* Redacts the request that takes up the rest of a step, or that ends where `is_option`, if any, is true. */
static void redact_request_text(struct redactor *redactor, struct bytes text, bool (*is_option)(struct bytes))
{
    enum { ARGS_MAX = 16 }; /* more than any request with a password has */
    struct bytes words[ARGS_MAX];
    struct bytes argv[ARGS_MAX];
    size_t argc = 0;

    while (argc < ARGS_MAX) {
        struct bytes word = next_argument(&text);

        if (word.size == 0 || (is_option != NULL && is_option(word)))
            break;
        words[argc] = word;
        argv[argc++] = unquote(redactor, word);
    }
    if (argc == 0)
        return;

    size_t first = is_unsplit_password_request(argv[0]) ? 0 : find_first_password(argv, argc);

    for (size_t i = first; i < argc; i++)
        redact_word(redactor, words[i]);
}

/* Returns true for a client's name and a colon. */
static bool is_client_call(struct bytes subject)
{
    /* The colon ends the scan, so `subject` need not be NUL-terminated. */
    return has_any_suffix(subject, ":") && scan_lowercase_name(subject.data) == subject.size - 1;
}

/* Redacts the request in a step such as `A> AUTH x`, `w: auth x`, `w: command AUTH x` or
 * `expect A AUTH x`, even if the step has been commented out. */
static void redact_step(struct redactor *redactor, struct bytes line)
{
    struct bytes subject = next_word(&line);
    const char *arrow;

    if (bytes_equal_text(subject, "#"))
        subject = next_word(&line);
    arrow = find_text(subject, ">");

    if (bytes_equal_text_nocase(subject, "expect")) {
        next_word(&line); /* the node */
        redact_request_text(redactor, line, is_expect_option);
    } else if (arrow != NULL && find_text(subject, ">>") == NULL) {
        redact_request_text(redactor, get_range(arrow + 1, get_end(line)), NULL);
    } else if (is_client_call(subject)) {
        struct bytes arguments = line;
        bool is_generic_call = bytes_equal_text(next_word(&arguments), "command");

        redact_request_text(redactor, is_generic_call ? arguments : line, NULL);
    }
}

/* Redacts the mistaken arguments in a step such as `fault A on AUTH x : close`. */
static void redact_fault(struct redactor *redactor, struct bytes line)
{
    const char *start = find_text(line, "fault ");
    const char *colon = find_text(line, " : ");

    if (start == NULL || colon == NULL || colon < start)
        return;

    for (struct bytes rest = get_range(start, colon); rest.size > 0;) {
        if (bytes_equal_text_nocase(next_word(&rest), "on"))
            redact_request_text(redactor, rest, is_fault_condition);
    }
}

/* Redacts the password in a word such as disque://:PASSWORD@host, even if its @ is missing. */
static void redact_url(struct redactor *redactor, struct bytes word)
{
    const char *scheme_end = find_text(word, "://");

    if (scheme_end == NULL)
        return;

    struct bytes rest = get_range(scheme_end + strlen("://"), get_end(word));
    const char *at_sign = memrchr(rest.data, '@', rest.size);
    const char *colon = find_text(rest, ":");

    if (at_sign != NULL) {
        bool has_colon = colon != NULL && colon < at_sign;

        redact_word(redactor, get_range(has_colon ? colon + 1 : rest.data, at_sign));
    } else if (colon == rest.data) {
        redact_word(redactor, get_value(bytes_skip_prefix(rest, 1)));
    }
}

/* Also accepts a mistyped key, because its value is then quoted in an error. */
static bool ends_with_password_key(struct bytes text)
{
    const char *start = get_end(text);

    while (start > text.data && isalpha((unsigned char)start[-1]))
        start--;

    struct bytes key = get_range(start, get_end(text));

    if (has_any_suffix(key, "pass password passwd auth requirepas"))
        return true;
    return bytes_differ_by_typo(key, bytes_of("password")) ||
           bytes_differ_by_typo(key, bytes_of("requirepass"));
}

/* Redacts each KEY=VALUE in `word` whose key names a password. A quoted value can extend to `line_end`. */
static void redact_options(struct redactor *redactor, struct bytes word, const char *line_end)
{
    struct bytes key;

    while (bytes_split(&word, '=', &key)) {
        if (word.size > 0 && ends_with_password_key(key))
            redact_word(redactor, get_value(get_range(word.data, line_end)));
    }
}

/* Redacts each password in raw RESP, such as "*2\r\n$4\r\nAUTH\r\n$3\r\nabc\r\n", given with its escapes. */
static void redact_raw_requests(struct redactor *redactor, struct bytes word)
{
    const char *separator = "\\r\\n";
    bool expects_password = false;

    while (word.size > 0) {
        const char *end = find_text(word, separator);
        struct bytes line = end != NULL ? get_range(word.data, end) : word;
        bool is_length = bytes_has_prefix(line, "$") || bytes_has_prefix(line, "\\$");

        if (expects_password && !is_length && !is_quoted(line))
            redact_word(redactor, get_value(line));
        if (!is_length)
            expects_password = has_any_suffix(line, "auth requirepass");
        word = end != NULL ? get_range(end + strlen(separator), get_end(word)) : bytes_of("");
    }
}

/* Returns true if `rest`, which comes after `word`, starts with a password. */
static bool precedes_password(struct bytes word, struct bytes rest, bool has_raw_requests)
{
    if (has_any_suffix(word, "\"requirepass\",")) /* in the reply to CONFIG GET, or a pattern for it */
        return is_quoted(bytes_trim(rest));
    if (has_any_suffix(word, "--pass --password --requirepass"))
        return true;
    return has_raw_requests && (has_any_suffix(word, "auth requirepass") || bytes_equal_text(word, "-a"));
}

static void redact_line(struct redactor *redactor, struct bytes line)
{
    bool has_raw_requests = find_text(line, ">>") != NULL || find_text(line, "redis-cli") != NULL;

    redact_step(redactor, line);
    redact_fault(redactor, line);

    for (struct bytes rest = line; rest.size > 0;) {
        struct bytes word = next_word(&rest);

        redact_url(redactor, word);
        redact_options(redactor, word, get_end(line));
        redact_raw_requests(redactor, word);
        if (precedes_password(word, rest, has_raw_requests))
            redact_word(redactor, get_value(rest));
    }
}

struct bytes password_text_redact_marked(struct vars *names, struct bytes text, struct arena *arena)
{
    struct arena scratch = {0};
    struct redactor redactor = {.names = names, .arena = &scratch, .copied_to = text.data};

    for (struct bytes rest = text; rest.size > 0;) {
        redact_line(&redactor, bytes_next_token(&rest, '\n'));
        arena_fini(&scratch);
    }

    buffer_add_bytes(&redactor.out, get_range(redactor.copied_to, get_end(text)));
    return arena_move_buffer(arena, &redactor.out);
}

/* ---- Known passwords ---- */

/* Returns true if no letter or digit adjoins `word` in `text`, other than that of an escape such as \n. */
static bool is_whole_word(struct bytes text, struct bytes word)
{
    size_t start = (size_t)(word.data - text.data);

    if (get_end(word) < get_end(text) && isalnum((unsigned char)*get_end(word)))
        return false;
    if (start == 0 || !isalnum((unsigned char)text.data[start - 1]))
        return true;
    return start >= 2 && text.data[start - 2] == '\\';
}

static struct bytes replace_word(struct bytes text, struct bytes word, struct bytes placeholder,
                                 struct arena *arena)
{
    struct buffer out = {0};
    struct bytes rest = text;

    for (;;) {
        struct bytes match = {memmem(rest.data, rest.size, word.data, word.size), word.size};

        if (match.data == NULL)
            break;
        buffer_add_bytes(&out, get_range(rest.data, match.data));
        buffer_add_bytes(&out, is_whole_word(text, match) ? placeholder : match);
        rest = get_range(get_end(match), get_end(text));
    }
    if (rest.size == text.size)
        return text;

    buffer_add_bytes(&out, rest);
    return arena_move_buffer(arena, &out);
}

struct bytes password_text_redact_known(const struct vars *names, struct bytes text, struct arena *arena)
{
    for (size_t i = 0; i < names->count; i++) {
        struct bytes password = names->entries[i]->name;
        struct bytes placeholder = names->entries[i]->value;
        struct buffer quoted = {0};
        struct buffer ascii = {0};

        if (password.size < KNOWN_SIZE_MIN || password_is_placeholder(password))
            continue;

        /* A reply is printed with escapes. MONITOR and users' programs also escape non-ASCII bytes. */
        string_print(password, &quoted);
        buffer_add_quoted_ascii(&ascii, password);
        text = replace_word(text, (struct bytes){ascii.data + 1, ascii.size - 2}, placeholder, arena);
        text = replace_word(text, (struct bytes){quoted.data + 1, quoted.size - 2}, placeholder, arena);
        text = replace_word(text, password, placeholder, arena);
        buffer_fini(&quoted);
        buffer_fini(&ascii);
    }
    return arena_copy(arena, text);
}

struct bytes password_text_redact(struct vars *names, struct bytes text, struct arena *arena)
{
    return password_text_redact_known(names, password_text_redact_marked(names, text, arena), arena);
}
