/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/redaction.h"

#include "mockd/base/resp.h"

#include <sys/param.h>

enum { WORD_SIZE_MIN = 6 }; /* shorter passwords also occur by chance */

struct mark {
    struct bytes source;
    const char *placeholder;
};

static struct bytes get_address(const struct bytes *source)
{
    return (struct bytes){(const char *)&source->data, sizeof(source->data)};
}

void redaction_init(struct redaction *redaction, const struct vars *known)
{
    *redaction = (struct redaction){0};
    password_add_all(&redaction->passwords, known);
}

void redaction_fini(struct redaction *redaction)
{
    vars_fini(&redaction->passwords);
    table_fini(&redaction->marks);
    table_fini(&redaction->kept);
    arena_fini(&redaction->arena);
}

/* Consumes and decodes one character. `escape` is a backslash, a percent sign, or NUL for plain text. */
static char next_char(struct bytes *text, char escape)
{
    char c = text->data[0];
    size_t size = 1;

    if (c == escape && c == '\\' && text->size > 1) {
        size_t escape_size = bytes_decode_escape(bytes_skip_prefix(*text, 1), &c);

        if (escape_size == 0) /* as in \$ and \' */
            c = text->data[++escape_size];
        size += escape_size;
    } else if (c == escape && c == '%' && text->size > 2) {
        const char hex[] = {'x', text->data[1], text->data[2]};

        if (bytes_decode_escape((struct bytes){hex, sizeof(hex)}, &c) > 0)
            size = strlen("%XX");
    }
    *text = bytes_skip_prefix(*text, size);
    return c;
}

static struct bytes decode(struct bytes text, char escape, struct arena *arena)
{
    struct buffer out = {0};

    while (text.size > 0)
        buffer_add_char(&out, next_char(&text, escape));
    return arena_move_buffer(arena, &out);
}

void redaction_mark(struct redaction *redaction, struct bytes source, struct bytes password)
{
    if (password.size == 0 || password_is_placeholder(password))
        return;

    const char *placeholder = password_add(&redaction->passwords, password);
    struct mark *mark = table_find_or_add(&redaction->marks, get_address(&source), sizeof(*mark));

    if (mark->placeholder == NULL)
        *mark = (struct mark){source, placeholder};
}

void redaction_mark_word(struct redaction *redaction, struct bytes text)
{
    struct plain_word word = plain_word_next(&text, &redaction->arena);
    bool is_wildcard = bytes_equal_text(word.source, "_") || bytes_equal_text(word.source, "...");

    if (!is_wildcard && !word.is_variable)
        redaction_mark(redaction, word.source, word.value);
}

void redaction_mark_request(struct redaction *redaction, struct bytes request)
{
    struct bytes *rests = NULL; /* the request from each word on */
    struct bytes *argv = NULL;
    size_t argc = 0;

    do {
        rests = arena_grow(&redaction->arena, rests, argc, sizeof(*rests));
        argv = arena_grow(&redaction->arena, argv, argc, sizeof(*argv));
        rests[argc] = request;
        argv[argc++] = plain_word_next(&request, &redaction->arena).value;

        /* Other requests may be large. */
    } while (request.size > 0 && (is_password_command(argv[0]) || find_first_password(argv, 1) == 0));

    for (size_t i = find_first_password(argv, argc); i < argc; i++)
        redaction_mark_word(redaction, rests[i]);
}

void redaction_mark_resp(struct redaction *redaction, struct bytes source, struct bytes input)
{
    [[gnu::cleanup(resp_fini)]] struct resp reader = {0};
    const struct bytes *argv;
    size_t argc;
    bool has_bare_auth = false; /* its password then looks like a request of its own */

    resp_feed(&reader, input.data, input.size);
    resp_feed(&reader, "\r\n", strlen("\r\n"));
    while (resp_next_request(&reader, &argv, &argc) == RESP_REQUEST) {
        for (size_t i = has_bare_auth && argc == 1 ? 0 : find_first_password(argv, argc); i < argc; i++)
            redaction_mark(redaction, source, argv[i]);
        if (argc == 1 && bytes_equal_text_nocase(argv[0], "auth"))
            has_bare_auth = true;
    }

    bool is_invalid = reader.error != NULL && mentions_password(input);

    if (is_invalid || (reader.argc > 0 && is_password_command(reader.argv[0])))
        redaction_mark(redaction, source, input);
}

static void mark_url(struct redaction *redaction, struct bytes url)
{
    const char *scheme_end = memmem(url.data, url.size, "://", strlen("://"));

    if (scheme_end == NULL)
        return;

    struct bytes userinfo = bytes_skip_prefix(url, (size_t)(scheme_end - url.data) + strlen("://"));
    const char *at_sign = memrchr(userinfo.data, '@', userinfo.size);

    if (at_sign != NULL)
        userinfo.size = (size_t)(at_sign - userinfo.data);
    else if (bytes_has_prefix(userinfo, ":")) /* a password that lacks its @ */
        userinfo.size = strcspn(userinfo.data, "\"' \t\r\n");
    else
        return;
    if (memchr(userinfo.data, ':', userinfo.size) != NULL)
        bytes_next_token(&userinfo, ':'); /* the user's name */
    redaction_mark(redaction, userinfo, decode(userinfo, '%', &redaction->arena));
}

bool redaction_mark_option(struct redaction *redaction, struct bytes source, struct bytes value)
{
    struct bytes name;

    if (!bytes_split(&value, '=', &name) || !is_password_option(name) || memchr(name.data, ' ', name.size))
        return false;
    bytes_next_token(&source, '=');
    redaction_mark(redaction, source, value);
    return true;
}

static void mark_unquoted_word(struct redaction *redaction, struct bytes word)
{
    struct bytes name;

    while (bytes_split(&word, '=', &name)) {
        if (is_password_option(name))
            redaction_mark_word(redaction, word);

        /* A quoted value may be a command, as in CLI="redis-cli -a PASSWORD". */
        if (word.size > 0 && is_char_in_set(word.data[0], "\"'")) {
            redaction_mark_options(redaction, word);
            return;
        }
    }
}

/* Returns the size of `password` at the start of `text`, or 0 unless a word ends with it. */
static size_t match_password(struct bytes text, struct bytes password, char escape)
{
    struct bytes rest = text;

    for (size_t i = 0; i < password.size; i++) {
        if (rest.size == 0 || next_char(&rest, escape) != password.data[i])
            return 0;
    }
    return rest.size > 0 && isalnum((unsigned char)rest.data[0]) ? 0 : text.size - rest.size;
}

/* Returns the longest known password that `text` starts with, be it plain, escaped or percent-encoded. */
static struct mark find_known_password(const struct vars *passwords, struct bytes text)
{
    static const char escapes[] = {'\0', '\\', '%'};
    struct mark longest = {0};

    for (size_t i = 0; i < passwords->count; i++) {
        const struct var *password = passwords->entries[i];

        if (password->name.size < WORD_SIZE_MIN || password_is_placeholder(password->name))
            continue;
        for (size_t j = 0; j < ARRAY_LEN(escapes); j++) {
            size_t size = match_password(text, password->name, escapes[j]);

            if (size > longest.source.size)
                longest = (struct mark){.source = {text.data, size}, .placeholder = password->value.data};
        }
    }
    return longest;
}

/* Returns true unless a letter or digit precedes `text[i]`, other than in an escape such as \n or %3A. */
static bool is_word_start(const char *text, size_t i)
{
    if (i == 0 || !isalnum((unsigned char)text[i - 1]))
        return true;

    bool follows_backslash_escape = i >= 2 && text[i - 2] == '\\';
    bool follows_percent_escape = i >= 3 && text[i - 3] == '%';

    return follows_backslash_escape || follows_percent_escape;
}

/* Marks only the passwords in RESP for printf, because a command must still run once they are filled in. */
static void mark_escaped_resp(struct redaction *redaction, struct bytes source)
{
    redaction_mark_resp(redaction, (struct bytes){0}, decode(source, '\\', &redaction->arena));

    for (size_t i = 0; i < source.size; i++) {
        struct mark found = find_known_password(&redaction->passwords, bytes_skip_prefix(source, i));

        if (found.source.size > 0 && is_word_start(source.data, i))
            *(struct mark *)table_find_or_add(&redaction->marks, get_address(&found.source), sizeof(found)) =
                found;
    }
}

void redaction_mark_options(struct redaction *redaction, struct bytes options)
{
    bool is_redis_cli = false;

    while (options.size > 0) {
        struct plain_word word = plain_word_next(&options, &redaction->arena);

        if (is_password_flag(word.value, &is_redis_cli))
            redaction_mark_word(redaction, options);
        mark_url(redaction, word.source);

        if (bytes_has_prefix(word.source, "*"))
            mark_escaped_resp(redaction, word.source);

        if (!word.is_quoted)
            mark_unquoted_word(redaction, word.source);
        else if (!redaction_mark_option(redaction, word.source, word.value))
            redaction_mark_options(redaction, word.source); /* it may be a command, as after `sh -c` */
    }
}

/* A text that is itself a password cannot be told from one in other output. */
static void keep_if_changed(struct redaction *redaction, struct bytes text)
{
    struct bytes copy = arena_copy(&redaction->arena, text); /* has no marks */

    if (find_known_password(&redaction->passwords, copy).source.size == copy.size)
        return;
    if (!bytes_equal(redaction_apply(redaction, copy, &redaction->arena), copy))
        table_find_or_add(&redaction->kept, copy, sizeof(bool));
}

void redaction_keep(struct redaction *redaction, struct bytes text)
{
    const char *slash = memrchr(text.data, '/', text.size);

    if (slash != NULL)
        keep_if_changed(redaction, (struct bytes){text.data, (size_t)(slash + 1 - text.data)});
    keep_if_changed(redaction, text);
}

/* Returns the size of the longest text from redaction_keep that `text` starts with, or 0. */
static size_t match_kept_text(const struct redaction *redaction, struct bytes text)
{
    size_t longest = 0;

    for (size_t i = 0; i < redaction->kept.count; i++) {
        struct bytes kept = table_get_key(redaction->kept.values[i]);

        if (kept.size > longest && kept.size <= text.size && memcmp(kept.data, text.data, kept.size) == 0)
            longest = kept.size;
    }
    return longest;
}

const char *redaction_consume_mark(const struct redaction *redaction, struct bytes *text)
{
    const struct mark *mark = table_find(&redaction->marks, get_address(text));

    if (mark == NULL || mark->source.size == 0)
        return NULL;
    *text = bytes_skip_prefix(*text, MIN(mark->source.size, text->size));
    return mark->placeholder;
}

struct bytes redaction_apply(const struct redaction *redaction, struct bytes text, struct arena *arena)
{
    struct buffer out = {0};

    if (redaction->passwords.count == 0)
        return arena_copy(arena, text);

    for (struct bytes rest = text; rest.size > 0;) {
        const char *placeholder = redaction_consume_mark(redaction, &rest);
        struct mark found = {0};

        if (placeholder != NULL) {
            buffer_add_text(&out, placeholder);
            continue;
        }

        size_t kept_size = match_kept_text(redaction, rest);

        if (is_word_start(text.data, text.size - rest.size))
            found = find_known_password(&redaction->passwords, rest);

        if (found.source.size > kept_size) {
            buffer_add_text(&out, found.placeholder);
            rest = bytes_skip_prefix(rest, found.source.size);
        } else {
            size_t size = MAX(kept_size, 1);

            buffer_add(&out, rest.data, size);
            rest = bytes_skip_prefix(rest, size);
        }
    }
    return arena_move_buffer(arena, &out);
}
