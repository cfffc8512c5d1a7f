/* SPDX-License-Identifier: MIT */
#include "mockd/base/passwords.h"

#include <stdio.h>

const char *const password_settings[] = {"requirepass", "masterauth", "tls-key-file-pass",
                                         "tls-client-key-file-pass", NULL};

static bool is_password_setting(struct bytes word)
{
    for (size_t i = 0; password_settings[i] != NULL; i++)
        if (bytes_equal_text_nocase(word, password_settings[i]))
            return true;
    return false;
}

static bool has_auth_keyword(const struct bytes *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal_text_nocase(words[i], "auth") || bytes_equal_text_nocase(words[i], "auth2"))
            return true;
    return false;
}

bool is_password(const struct bytes *argv, size_t index)
{
    struct bytes command = argv[0];

    if (bytes_equal_text_nocase(command, "auth"))
        return index > 0;
    if (bytes_equal_text_nocase(command, "hello") || bytes_equal_text_nocase(command, "migrate"))
        return has_auth_keyword(argv, index);
    if (index < 3)
        return false;
    if (bytes_equal_text_nocase(command, "config") && bytes_equal_text_nocase(argv[1], "set"))
        return index % 2 == 1 && is_password_setting(argv[index - 1]);
    return bytes_equal_text_nocase(command, "acl") && bytes_equal_text_nocase(argv[1], "setuser") &&
           argv[index].size > 0 && strchr("<>#!", argv[index].data[0]) != NULL;
}

void password_print_placeholder(struct vars *names, struct bytes password, struct buffer *out)
{
    struct bytes name;
    char new_name[32];

    if (!vars_get(names, password, &name)) {
        snprintf(new_name, sizeof(new_name), "password%zu", names->count + 1);
        name = bytes_of(new_name);
        vars_bind(names, password, name);
    }
    buffer_add_bytes(out, name);
}
