/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/command_name.h"

#include "scenarios/scn/proxy/sha1.h"

#include <ctype.h>

enum {
    TITLE_MAX = 24, /* maximum length of a script title, in bytes */
    WORD_MAX = 24,
    HASH_DIGITS = 4, /* number of SHA-1 hex digits in a script name */
    KEY_MAX = 40,
    RANDOM_ID_MIN = 16, /* minimum run of hex digits and dashes that is treated as a random ID */
};

/* ---- Scripts ---- */

static struct bytes skip_license_header(struct bytes text)
{
    static const char *const words[] = {"copyright", "Copyright", "License", "Licence", "license", "licence"};

    while (text.size > 0) {
        const char *end = memmem(text.data, text.size, "\n\n", 2);
        struct bytes paragraph = {text.data, end != NULL ? (size_t)(end - text.data) : text.size};
        bool is_license = false;

        for (size_t i = 0; i < ARRAY_LEN(words) && bytes_has_prefix(bytes_trim(paragraph), "--"); i++)
            is_license |= memmem(paragraph.data, paragraph.size, words[i], strlen(words[i])) != NULL;
        if (!is_license || end == NULL)
            break;
        text = bytes_skip_prefix(text, paragraph.size + 2);
    }
    return text;
}

/* Appends a title such as "adds-a-job", built from the script's first words (usually a comment). */
static void append_script_title(struct buffer *out, struct bytes script)
{
    struct bytes text = skip_license_header(script);
    const char *dash; /* last dash in the title */

    for (size_t i = 0; i < text.size && out->size <= TITLE_MAX; i++) {
        unsigned char c = (unsigned char)text.data[i];

        if (isalnum(c))
            buffer_add_char(out, (char)tolower(c));
        else if (out->size > 0 && c == '\n')
            break;
        else if (out->size > 0 && out->data[out->size - 1] != '-')
            buffer_add_char(out, '-');
    }
    dash = out->size > 0 ? memrchr(out->data, '-', out->size) : NULL;
    if (dash != NULL && (out->size > TITLE_MAX || dash[1] == '\0')) /* drop a partial word or final dash */
        out->size = (size_t)(dash - out->data);
    if (out->size == 0)
        buffer_add_text(out, "script");
}

static const struct script *find_script(const struct scripts *scripts, struct bytes hash)
{
    for (size_t i = 0; i < scripts->count; i++)
        if (bytes_equal_text_nocase(hash, scripts->list[i].hash))
            return &scripts->list[i];
    return NULL;
}

static const struct script *register_script(struct scripts *scripts, struct arena *arena, struct bytes text)
{
    const struct script *known;
    struct script script;
    struct buffer name = {0};

    sha1_hex(text, script.hash);
    known = find_script(scripts, bytes_of(script.hash));
    if (known != NULL)
        return known;
    append_script_title(&name, text);
    buffer_printf(&name, "#%.*s", HASH_DIGITS, script.hash);
    script.name = arena_move_buffer(arena, &name);
    script.text = arena_copy(arena, text);
    scripts->list = arena_grow(arena, scripts->list, scripts->count, sizeof(script));
    scripts->list[scripts->count] = script;
    return &scripts->list[scripts->count++];
}

static bool has_string_comparison(struct bytes script, struct bytes word)
{
    const char *end = script.data + script.size;

    for (const char *at = script.data; (at = memmem(at, (size_t)(end - at), word.data, word.size)) != NULL;
         at++) {
        const char *before = at - 2;

        if (at - script.data < 4 || at + word.size >= end || at[-1] != at[word.size] ||
            (at[-1] != '"' && at[-1] != '\''))
            continue;
        while (before > script.data + 1 && *before == ' ')
            before--;
        if (before[0] == '=' && (before[-1] == '=' || before[-1] == '~'))
            return true;
    }
    return false;
}

/* Returns the script's first non-key argument if it selects a subcommand, or an empty string otherwise. */
static struct bytes find_subcommand(const struct script *script, const struct bytes *argv, size_t argc)
{
    int64_t keys;
    struct bytes word;

    if (argc < 4 || !bytes_to_integer(argv[2], &keys) || keys < 0 || (uint64_t)keys >= argc - 3)
        return bytes_of("");
    word = argv[3 + keys];
    for (size_t i = 0; i < word.size; i++)
        if (!isalnum((unsigned char)word.data[i]) && strchr("_-", word.data[i]) == NULL)
            return bytes_of("");
    /* Numbers are not treated as subcommands, because scripts often compare flags with "1". */
    return word.size > 0 && word.size <= WORD_MAX && isalpha((unsigned char)word.data[0]) &&
                   has_string_comparison(script->text, word)
               ? word
               : bytes_of("");
}

/* ---- Blocking commands ---- */

/* Positions of each blocking pop command's key arguments. A negative index counts from the end. */
static const struct {
    const char *name;
    int first, last;
} pops[] = {
    {"BLPOP", 1, -2},    {"BRPOP", 1, -2},    {"BLMOVE", 1, 1}, {"BRPOPLPUSH", 1, 1},
    {"BZPOPMIN", 1, -2}, {"BZPOPMAX", 1, -2}, {"BLMPOP", 3, 3}, {"BZMPOP", 3, 3},
};

/* Appends a key as a single token, replacing UUIDs and similar IDs with `*` to keep it stable across runs. */
static void append_key(struct buffer *out, struct bytes key)
{
    const size_t limit = out->size + KEY_MAX;

    for (size_t i = 0; i < key.size && out->size < limit; i++) {
        size_t end = i;

        while (end < key.size && (isxdigit((unsigned char)key.data[end]) || key.data[end] == '-'))
            end++;
        if (end - i < RANDOM_ID_MIN) {
            buffer_add_char(out,
                            isgraph((unsigned char)key.data[i]) && key.data[i] != ',' ? key.data[i] : '_');
        } else {
            buffer_add_char(out, '*');
            i = end - 1;
        }
    }
}

static bool bytes_less_than(struct bytes a, struct bytes b)
{
    int order = memcmp(a.data, b.data, a.size < b.size ? a.size : b.size);

    return order < 0 || (order == 0 && a.size < b.size);
}

/* Returns the alphabetically first key of a blocking pop, or an empty string for any other command. Argument
 * order is ignored because clients may shuffle the keys. */
static struct bytes find_key(const struct bytes *argv, size_t argc)
{
    struct bytes found = {0};

    for (size_t k = 0; k < ARRAY_LEN(pops); k++) {
        size_t last = (size_t)pops[k].last + (pops[k].last < 0 ? argc : 0);

        for (size_t i = (size_t)pops[k].first;
             bytes_equal_text_nocase(argv[0], pops[k].name) && i <= last && i < argc; i++)
            if (found.size == 0 || bytes_less_than(argv[i], found))
                found = argv[i];
    }
    return found;
}

bool command_is_pop(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_LEN(pops); i++)
        if (bytes_equal_text(command_get_base_name(name), pops[i].name))
            return true;
    return false;
}

/* ---- Command names ---- */

struct bytes command_uppercase(struct arena *arena, struct bytes word)
{
    char *copy = arena_new(arena, word.size + 1, 1);

    for (size_t i = 0; i < word.size; i++)
        copy[i] = (char)toupper((unsigned char)word.data[i]);
    return (struct bytes){copy, word.size};
}

struct bytes command_derive_name(struct scripts *scripts, struct arena *arena, const struct bytes *argv,
                                 size_t argc)
{
    const struct script *script = NULL;
    struct buffer name = {0};
    struct bytes suffix;

    if (argc > 2 && bytes_equal_text_nocase(argv[0], "script") && bytes_equal_text_nocase(argv[1], "load"))
        register_script(scripts, arena, argv[2]);
    if (argc > 1 && (bytes_equal_text_nocase(argv[0], "eval") || bytes_equal_text_nocase(argv[0], "eval_ro")))
        script = register_script(scripts, arena, argv[1]);
    if (argc > 1 &&
        (bytes_equal_text_nocase(argv[0], "evalsha") || bytes_equal_text_nocase(argv[0], "evalsha_ro")))
        script = find_script(scripts, argv[1]);
    if (script == NULL) {
        suffix = find_key(argv, argc);
        if (suffix.size == 0)
            return command_uppercase(arena, argv[0]);
        buffer_printf(&name, "%.*s:", BYTES_ARG(command_uppercase(arena, argv[0])));
        append_key(&name, suffix);
        return arena_move_buffer(arena, &name);
    }
    suffix = find_subcommand(script, argv, argc);
    if (suffix.size == 0)
        return script->name;
    buffer_printf(&name, "%.*s:%.*s", BYTES_ARG(script->name), BYTES_ARG(suffix));
    return arena_move_buffer(arena, &name);
}

/* Components of a command name (TITLE#HASH:WORD or COMMAND:KEY). Missing components are empty. */
struct name_parts {
    struct bytes title, hash, word;
};

static struct name_parts split_name(struct bytes name)
{
    struct name_parts parts;

    parts.hash = bytes_next_token(&name, ':');
    parts.word = name;
    parts.title = bytes_next_token(&parts.hash, '#');
    return parts;
}

bool command_is_script(struct bytes name)
{
    return split_name(name).hash.size > 0;
}

struct bytes command_get_base_name(struct bytes name)
{
    return split_name(name).title;
}

static bool name_part_matches(struct bytes wanted, struct bytes part)
{
    return wanted.size == 0 || bytes_equal(wanted, part);
}

bool command_matches(struct bytes name, struct bytes wanted)
{
    struct name_parts all = split_name(name), pattern = split_name(wanted);

    return bytes_equal(pattern.title, all.title) && name_part_matches(pattern.hash, all.hash) &&
           name_part_matches(pattern.word, all.word);
}

struct bytes command_shorten(struct arena *arena, struct bytes name, const struct bytes *names, size_t count)
{
    struct name_parts parts = split_name(name);
    bool needs_hash = false, needs_word = false;
    struct buffer out = {0};

    for (size_t i = 0; i < count; i++) {
        struct name_parts other = split_name(names[i]);

        if (!bytes_equal(other.title, parts.title))
            continue;
        needs_hash |= !bytes_equal(other.hash, parts.hash);
        needs_word |= bytes_equal(other.hash, parts.hash) && !bytes_equal(other.word, parts.word);
    }
    buffer_add_bytes(&out, parts.title);
    if (needs_hash)
        buffer_printf(&out, "#%.*s", BYTES_ARG(parts.hash));
    if (needs_word && parts.word.size > 0)
        buffer_printf(&out, ":%.*s", BYTES_ARG(parts.word));
    return arena_move_buffer(arena, &out);
}
