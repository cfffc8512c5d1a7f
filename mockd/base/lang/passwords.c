/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/passwords.h"

#include "mockd/base/lang/words.h"

#include <stdio.h>

enum { WORD_SIZE_MAX = 64 };

static bool has_prefix_nocase(struct bytes word, const char *prefix)
{
    size_t size = strlen(prefix);

    return word.size >= size && bytes_equal_text_nocase((struct bytes){word.data, size}, prefix);
}

bool mentions_password(struct bytes text)
{
    /* Fragments also match a mistyped requirepass and Redis' masterauth, whose values are just as secret. */
    static const char *const fragments[] = {"require", "pass", "auth"};

    for (; text.size > 0; text = bytes_skip_prefix(text, 1)) {
        for (size_t i = 0; i < ARRAY_LEN(fragments); i++) {
            if (has_prefix_nocase(text, fragments[i]))
                return true;
        }
    }
    return false;
}

bool is_password_command(struct bytes name)
{
    return bytes_equal_text_nocase(name, "auth") || bytes_equal_text_nocase(name, "config") ||
           bytes_equal_text_nocase(name, "hello");
}

bool is_password_option(struct bytes name)
{
    static const char *const endings[] = {"password", "passwd", "requirepass", "_pass",
                                          "-pass",    "_auth",  "-auth"};

    for (size_t i = 0; i < ARRAY_LEN(endings); i++) {
        size_t size = strlen(endings[i]);

        if (name.size >= size && has_prefix_nocase(bytes_skip_prefix(name, name.size - size), endings[i]))
            return true;
    }
    return bytes_equal_text_nocase(name, "pass") || bytes_equal_text_nocase(name, "auth");
}

bool is_password_flag(struct bytes word, bool *is_redis_cli)
{
    /* Disque's command-line client is a fork of redis-cli, with the same options. */
    size_t name_size = strlen("disque");
    bool is_disque =
        word.size >= name_size && bytes_equal_text(bytes_skip_prefix(word, word.size - name_size), "disque");

    if (is_disque || memmem(word.data, word.size, "redis-cli", strlen("redis-cli")) != NULL)
        *is_redis_cli = true;
    if (*is_redis_cli)
        return bytes_equal_text(word, "-a") || is_password_option(word);
    return bytes_list_contains(bytes_of("--password --pass --requirepass"), ' ', word.data);
}

static size_t find_password_in_config(const struct bytes *argv, size_t argc)
{
    if (argc > 1 && bytes_equal_text_nocase(argv[1], "get"))
        return argc;

    for (size_t i = 1; i < argc; i++) {
        if (mentions_password(argv[i]))
            return i + 1;
    }
    return argc;
}

size_t find_first_password(const struct bytes *argv, size_t argc)
{
    if (bytes_equal_text_nocase(argv[0], "auth"))
        return 1;

    /* A client may send a whole request as one word. */
    if (has_prefix_nocase(argv[0], "auth") || has_prefix_nocase(argv[0], "config set requirepass "))
        return 0;
    if (bytes_equal_text_nocase(argv[0], "config"))
        return find_password_in_config(argv, argc);
    if (!bytes_equal_text_nocase(argv[0], "hello"))
        return argc;

    /* Disque's HELLO takes no arguments, but RESP3 clients send their credentials with it. */
    for (size_t i = 1; i < argc; i++) {
        if (bytes_equal_text_nocase(argv[i], "auth"))
            return i + 1;
    }
    return argc;
}

const char *password_add(struct vars *names, struct bytes password)
{
    char name[32];

    snprintf(name, sizeof(name), "password%zu", names->count + 1);
    if (!vars_get(names, password, NULL))
        vars_bind(names, password, bytes_of(name));
    return vars_find(names, password)->value.data;
}

void password_add_all(struct vars *names, const struct vars *other)
{
    for (size_t i = 0; i < other->count; i++)
        password_add(names, other->entries[i]->name);
}

bool password_is_placeholder(struct bytes word)
{
    int64_t number;

    if (!bytes_has_prefix(word, "password"))
        return false;
    if (!bytes_to_integer(bytes_skip_prefix(word, strlen("password")), &number))
        return false;
    return number >= 1 && number <= 99;
}

void request_print_redacted(const struct bytes *argv, size_t argc, struct buffer *out)
{
    size_t first_password = find_first_password(argv, argc);

    for (size_t i = 0; i < argc; i++) {
        buffer_add_char(out, ' ');
        if (i >= first_password)
            buffer_add_text(out, "(password)");
        else if (argv[i].size > WORD_SIZE_MAX)
            buffer_add_quoted(out, argv[i], WORD_SIZE_MAX);
        else
            word_print(argv[i], out);
    }
}
