/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/command_name.h"

#include "scenarios/scn/proxy/sha1.h"

#include <ctype.h>

enum {
    TITLE_MAX = 24, /* bytes */
    WORD_MAX = 24,
    HASH_SHOWN = 4, /* digits */
    KEY_MAX = 40,
    RANDOM_MIN = 16, /* hexadecimal digits and dashes */
};

/* ---- Scripts ---- */

/* Returns the text behind the comments about its licence, with which many files begin. */
static struct bytes skip_licence(struct bytes text)
{
    static const char *const words[] = {"copyright", "Copyright", "License", "Licence", "license", "licence"};

    while (text.size > 0) {
        const char *end = memmem(text.data, text.size, "\n\n", 2);
        struct bytes paragraph = {text.data, end != NULL ? (size_t)(end - text.data) : text.size};
        bool is_licence = false;

        for (size_t i = 0; i < ARRAY_LEN(words) && bytes_has_prefix(bytes_trim(paragraph), "--"); i++)
            is_licence |= memmem(paragraph.data, paragraph.size, words[i], strlen(words[i])) != NULL;
        if (!is_licence || end == NULL)
            break;
        text = bytes_after(text, paragraph.size + 2);
    }
    return text;
}

/* Appends the first words of a script, mostly of a comment: "adds-a-job-to-the-queue". */
static void add_title(struct buffer *out, struct bytes script)
{
    struct bytes text = skip_licence(script);
    const char *dash; /* the last one */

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
    if (dash != NULL && (out->size > TITLE_MAX || dash[1] == '\0')) /* no word follows, or not all of it */
        out->size = (size_t)(dash - out->data);
    if (out->size == 0)
        buffer_add_text(out, "script");
}

static const struct script *find_script(const struct scripts *scripts, struct bytes hash)
{
    for (size_t i = 0; i < scripts->count; i++)
        if (bytes_is_word(hash, scripts->list[i].hash))
            return &scripts->list[i];
    return NULL;
}

static const struct script *note_script(struct scripts *scripts, struct arena *arena, struct bytes text)
{
    const struct script *known;
    struct script script;
    struct buffer name = {0};

    sha1_write(text, script.hash);
    known = find_script(scripts, bytes_of(script.hash));
    if (known != NULL)
        return known;
    add_title(&name, text);
    buffer_printf(&name, "#%.*s", HASH_SHOWN, script.hash);
    script.name = arena_take(arena, &name);
    script.text = arena_copy(arena, text);
    scripts->list = arena_grow(arena, scripts->list, scripts->count, sizeof(script));
    scripts->list[scripts->count] = script;
    return &scripts->list[scripts->count++];
}

/* True if the script compares something with this word: == "fetch" or == 'fetch'. */
static bool compares_with(struct bytes script, struct bytes word)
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

/* Returns what the script shall do, if its first argument tells; else nothing. */
static struct bytes find_task(const struct script *script, const struct bytes *argv, size_t argc)
{
    int64_t keys;
    struct bytes word;

    if (argc < 4 || !bytes_to_integer(argv[2], &keys) || keys < 0 || (uint64_t)keys >= argc - 3)
        return bytes_of("");
    word = argv[3 + keys];
    for (size_t i = 0; i < word.size; i++)
        if (!isalnum((unsigned char)word.data[i]) && strchr("_-", word.data[i]) == NULL)
            return bytes_of("");
    /* A number is an argument like others: scripts compare flags with "1". */
    return word.size > 0 && word.size <= WORD_MAX && isalpha((unsigned char)word.data[0]) &&
                   compares_with(script->text, word)
               ? word
               : bytes_of("");
}

/* ---- Commands that wait ---- */

/* The keys are these words; a negative index counts from the end. */
static const struct {
    const char *name;
    int first, last;
} pops[] = {
    {"BLPOP", 1, -2},    {"BRPOP", 1, -2},    {"BLMOVE", 1, 1}, {"BRPOPLPUSH", 1, 1},
    {"BZPOPMIN", 1, -2}, {"BZPOPMAX", 1, -2}, {"BLMPOP", 3, 3}, {"BZMPOP", 3, 3},
};

/* Appends a key so that it is one word, and the same in each run: `*` stands for a UUID or the like. */
static void add_key(struct buffer *out, struct bytes key)
{
    const size_t full = out->size + KEY_MAX;

    for (size_t i = 0; i < key.size && out->size < full; i++) {
        size_t end = i;

        while (end < key.size && (isxdigit((unsigned char)key.data[end]) || key.data[end] == '-'))
            end++;
        if (end - i < RANDOM_MIN) {
            buffer_add_char(out,
                            isgraph((unsigned char)key.data[i]) && key.data[i] != ',' ? key.data[i] : '_');
        } else {
            buffer_add_char(out, '*');
            i = end - 1;
        }
    }
}

static bool is_before(struct bytes a, struct bytes b)
{
    int order = memcmp(a.data, b.data, a.size < b.size ? a.size : b.size);

    return order < 0 || (order == 0 && a.size < b.size);
}

/* Returns the first key in the order of the alphabet: clients may shuffle them. Or nothing. */
static struct bytes find_key(const struct bytes *argv, size_t argc)
{
    struct bytes found = {0};

    for (size_t k = 0; k < ARRAY_LEN(pops); k++) {
        size_t last = (size_t)pops[k].last + (pops[k].last < 0 ? argc : 0);

        for (size_t i = (size_t)pops[k].first; bytes_is_word(argv[0], pops[k].name) && i <= last && i < argc;
             i++)
            if (found.size == 0 || is_before(argv[i], found))
                found = argv[i];
    }
    return found;
}

bool command_is_pop(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_LEN(pops); i++)
        if (bytes_is(command_title(name), pops[i].name))
            return true;
    return false;
}

/* ---- Names ---- */

struct bytes capitals(struct arena *arena, struct bytes word)
{
    char *copy = arena_new(arena, word.size + 1, 1);

    for (size_t i = 0; i < word.size; i++)
        copy[i] = (char)toupper((unsigned char)word.data[i]);
    return (struct bytes){copy, word.size};
}

struct bytes command_name(struct scripts *scripts, struct arena *arena, const struct bytes *argv, size_t argc)
{
    const struct script *script = NULL;
    struct buffer name = {0};
    struct bytes task;

    if (argc > 2 && bytes_is_word(argv[0], "script") && bytes_is_word(argv[1], "load"))
        note_script(scripts, arena, argv[2]);
    if (argc > 1 && (bytes_is_word(argv[0], "eval") || bytes_is_word(argv[0], "eval_ro")))
        script = note_script(scripts, arena, argv[1]);
    if (argc > 1 && (bytes_is_word(argv[0], "evalsha") || bytes_is_word(argv[0], "evalsha_ro")))
        script = find_script(scripts, argv[1]);
    if (script == NULL) {
        task = find_key(argv, argc);
        if (task.size == 0)
            return capitals(arena, argv[0]);
        buffer_printf(&name, "%.*s:", BYTES_ARG(capitals(arena, argv[0])));
        add_key(&name, task);
        return arena_take(arena, &name);
    }
    task = find_task(script, argv, argc);
    if (task.size == 0)
        return script->name;
    buffer_printf(&name, "%.*s:%.*s", BYTES_ARG(script->name), BYTES_ARG(task));
    return arena_take(arena, &name);
}

/* The parts of TITLE#HASH:WORD or COMMAND:KEY, some of which may be empty. */
struct parts {
    struct bytes title, hash, word;
};

static struct parts split(struct bytes name)
{
    struct parts parts;

    parts.hash = bytes_cut(&name, ':');
    parts.word = name;
    parts.title = bytes_cut(&parts.hash, '#');
    return parts;
}

bool command_is_script(struct bytes name)
{
    return split(name).hash.size > 0;
}

struct bytes command_title(struct bytes name)
{
    return split(name).title;
}

static bool are_same(struct bytes wanted, struct bytes part)
{
    return wanted.size == 0 || bytes_equal(wanted, part);
}

bool command_is(struct bytes name, struct bytes wanted)
{
    struct parts all = split(name), some = split(wanted);

    return bytes_equal(some.title, all.title) && are_same(some.hash, all.hash) &&
           are_same(some.word, all.word);
}

struct bytes command_shorten(struct arena *arena, struct bytes name, const struct bytes *names, size_t count)
{
    struct parts own = split(name);
    bool needs_hash = false, needs_word = false;
    struct buffer out = {0};

    for (size_t i = 0; i < count; i++) {
        struct parts other = split(names[i]);

        if (!bytes_equal(other.title, own.title))
            continue;
        needs_hash |= !bytes_equal(other.hash, own.hash);
        needs_word |= bytes_equal(other.hash, own.hash) && !bytes_equal(other.word, own.word);
    }
    buffer_add_bytes(&out, own.title);
    if (needs_hash)
        buffer_printf(&out, "#%.*s", BYTES_ARG(own.hash));
    if (needs_word && own.word.size > 0)
        buffer_printf(&out, ":%.*s", BYTES_ARG(own.word));
    return arena_take(arena, &out);
}
