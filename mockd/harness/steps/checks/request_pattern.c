/* SPDX-License-Identifier: MIT */
#include "mockd/harness/steps/checks/request_pattern.h"

#include "mockd/base/lang/passwords.h"
#include "mockd/model/command/command.h"

#include <stdlib.h>

/* ---- Words ---- */

/* For each command, the range of indexes into argv that can contain keywords. */
static const struct {
    const char *command;
    size_t first;
    size_t last;
} keyword_ranges[] = {
    {"addjob", 4, SIZE_MAX}, {"client", 1, 1},       {"cluster", 1, SIZE_MAX}, {"command", 1, SIZE_MAX},
    {"config", 1, 2},        {"debug", 1, SIZE_MAX}, {"getjob", 1, SIZE_MAX},  {"info", 1, 1},
    {"jscan", 1, SIZE_MAX},  {"pause", 2, SIZE_MAX}, {"qscan", 1, SIZE_MAX},   {"shutdown", 1, 1},
};

/* Returns true if Disque ignores the case of the request's word at `index`, as it does for keywords. */
static bool is_case_ignored(struct request_words request, size_t index)
{
    size_t queue_count;
    const struct bytes *queues = command_get_queue_names(request.words, request.count, &queue_count);
    const struct bytes *word = &request.words[index];

    if (word >= queues && word < queues + queue_count)
        return false;

    for (size_t i = 0; i < ARRAY_LEN(keyword_ranges); i++) {
        if (bytes_equal_text_nocase(request.words[0], keyword_ranges[i].command))
            return index >= keyword_ranges[i].first && index <= keyword_ranges[i].last;
    }
    return false;
}

static bool is_wildcard(const struct argument_pattern *argument)
{
    return argument->kind == ARGUMENT_ANY || argument->kind == ARGUMENT_ELLIPSIS;
}

bool request_pattern_matches_word(const struct argument_pattern *argument, struct request_words request,
                                  size_t index)
{
    struct bytes word = request.words[index];

    if (is_wildcard(argument) || bytes_equal(word, argument->text))
        return true;
    if (word.size != argument->text.size)
        return false;
    return bytes_equal_text_nocase(word, argument->text.data) && is_case_ignored(request, index);
}

/* ---- Matching by position ---- */

static bool is_ellipsis(const struct request_pattern *pattern, size_t index)
{
    return index < pattern->count && pattern->arguments[index].kind == ARGUMENT_ELLIPSIS;
}

/* As in glob matching, it is enough to backtrack to the latest `...` and let it match one more argument.
 * Unless `kinds` is NULL, stores in it the kind of pattern that matched each word after the first. */
static bool align(const struct request_pattern *pattern, struct request_words request,
                  enum argument_kind *kinds)
{
    size_t next = 0;
    size_t word = 1;
    bool can_backtrack = false;
    size_t resume_next = 0; /* the pattern after the latest `...` */
    size_t resume_word = 0; /* the first word that it has not matched */

    while (word < request.count) {
        if (is_ellipsis(pattern, next)) {
            can_backtrack = true;
            resume_next = ++next;
            resume_word = word;
        } else if (next < pattern->count &&
                   request_pattern_matches_word(&pattern->arguments[next], request, word)) {
            if (kinds != NULL)
                kinds[word] = pattern->arguments[next].kind;
            next++;
            word++;
        } else if (can_backtrack) {
            if (kinds != NULL)
                kinds[resume_word] = ARGUMENT_ELLIPSIS;
            next = resume_next;
            word = ++resume_word;
        } else {
            return false;
        }
    }

    while (is_ellipsis(pattern, next))
        next++;
    return next == pattern->count;
}

bool request_pattern_matches_exactly(const struct request_pattern *pattern, struct request_words request)
{
    return align(pattern, request, NULL);
}

struct bytes *request_pattern_outline(const struct request_pattern *pattern, struct request_words request,
                                      size_t *count)
{
    size_t required_count = (size_t)abs(command_find(request.words[0])->arity);
    enum argument_kind *kinds = xcalloc(request.count, sizeof(*kinds));
    struct bytes *words = xcalloc(request.count, sizeof(*words));

    align(pattern, request, kinds);

    words[0] = request.words[0];
    *count = 1;
    for (size_t i = 1; i < request.count; i++) {
        if (kinds[i] == ARGUMENT_BARE || kinds[i] == ARGUMENT_QUOTED)
            words[(*count)++] = request.words[i];
        else if (kinds[i] == ARGUMENT_ANY || i < required_count)
            words[(*count)++] = bytes_of("_");
    }
    free(kinds);
    return words;
}

/* ---- Matching a subset ---- */

/* A command that ends with arguments whose order does not matter. */
struct syntax {
    const char *command;
    size_t positional_count; /* number of arguments that come first, in a fixed order */
    const char *flags;       /* keywords that stand alone */
    const char *options;     /* keywords that take a value */
    bool has_text_values;    /* false if every such value is a number */
    const char *list;        /* keyword after which every argument is a queue, or "" */
};

static const struct syntax *find_syntax(struct bytes command)
{
    static const struct syntax job_ids = {"", 0, "", "", false, ""};
    static const struct syntax syntaxes[] = {
        {"addjob", 3, "async", "replicate ttl retry delay maxlen", false, ""},
        {"getjob", 0, "nohang withcounters from", "timeout count", false, "from"},
        {"jscan", 0, "busyloop", "count queue state reply", true, ""},
        {"pause", 1, "in out all none state bcast", "", false, ""},
        {"qscan", 0, "busyloop", "count minlen maxlen importrate", false, ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(syntaxes); i++) {
        if (bytes_equal_text_nocase(command, syntaxes[i].command))
            return &syntaxes[i];
    }
    return command_find(command)->job_fn != NULL ? &job_ids : NULL;
}

static bool is_one_of(struct bytes word, const char *keywords)
{
    for (struct bytes rest = bytes_of(keywords); rest.size > 0;) {
        if (bytes_equal_nocase(bytes_next_token(&rest, ' '), word))
            return true;
    }
    return false;
}

static bool is_keyword(const struct syntax *syntax, struct bytes word)
{
    return is_one_of(word, syntax->flags) || is_one_of(word, syntax->options);
}

/* A quoted keyword is a queue or a body, wherever one can stand. */
static bool is_bare_keyword(const struct syntax *syntax, const struct argument_pattern *argument)
{
    return argument->kind == ARGUMENT_BARE && is_keyword(syntax, argument->text);
}

/* Returns true for a bare word in capital letters, which is how options are usually written. */
static bool looks_like_keyword(const struct argument_pattern *argument)
{
    const char *text = argument->text.data;

    return argument->kind == ARGUMENT_BARE && text[strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")] == '\0';
}

/* Returns the number of patterns that describe the positional arguments, which end at the first option. */
static size_t count_positional_patterns(const struct syntax *syntax, const struct request_pattern *pattern)
{
    bool has_ellipsis = false;
    size_t count = 0;

    for (size_t given = 0; count < pattern->count && given < syntax->positional_count; count++) {
        const struct argument_pattern *argument = &pattern->arguments[count];

        /* The first argument is a queue, which may well be named "retry". */
        if (is_bare_keyword(syntax, argument) && (count > 0 || looks_like_keyword(argument)))
            break;
        if (has_ellipsis && looks_like_keyword(argument))
            break;
        if (is_ellipsis(pattern, count))
            has_ellipsis = true;
        else
            given++;
    }
    return count;
}

/* A flag, an option with its value, a queue or a job ID. It spans one or two patterns or words. */
struct item {
    size_t start;
    size_t size;
    bool is_queue;
    bool is_taken; /* true once it has been matched */
};

struct item_list {
    struct item *items;
    size_t count;
};

/* Splits the request's words after the positional arguments into items. The caller frees the array. */
static struct item_list split_request(const struct syntax *syntax, struct request_words request)
{
    struct item_list list = {.items = xcalloc(request.count, sizeof(*list.items))};
    bool is_in_queues = false;

    for (size_t i = 1 + syntax->positional_count; i < request.count;) {
        struct item item = {.start = i, .size = 1, .is_queue = is_in_queues};

        if (!is_in_queues && i + 1 < request.count && is_one_of(request.words[i], syntax->options))
            item.size = 2;
        if (is_one_of(request.words[i], syntax->list))
            is_in_queues = true;

        list.items[list.count++] = item;
        i += item.size;
    }
    return list;
}

/* Like split_request, but for the patterns from `first` on. Skips `...`, unless it is an option's value. */
static struct item_list split_patterns(const struct syntax *syntax, const struct request_pattern *pattern,
                                       size_t first)
{
    struct item_list list = {.items = xcalloc(pattern->count + 1, sizeof(*list.items))};
    bool is_in_queues = false;
    bool has_queue = false;

    for (size_t i = first; i < pattern->count;) {
        const struct argument_pattern *argument = &pattern->arguments[i];
        bool can_be_option =
            is_wildcard(argument) || is_keyword(syntax, argument->text) || looks_like_keyword(argument);

        /* A wildcard may have stood for the keyword that precedes the queues. */
        if (syntax->list[0] != '\0' && !can_be_option)
            is_in_queues = true;

        struct item item = {.start = i, .size = 1, .is_queue = is_in_queues};

        /* A pattern may list its options after its queues, although a request cannot. */
        if (has_queue && is_bare_keyword(syntax, argument))
            item.is_queue = false;
        if (item.is_queue)
            has_queue = true;

        if (!item.is_queue && i + 1 < pattern->count && is_one_of(argument->text, syntax->options))
            item.size = 2;
        if (is_one_of(argument->text, syntax->list))
            is_in_queues = true;

        if (argument->kind != ARGUMENT_ELLIPSIS)
            list.items[list.count++] = item;
        i += item.size;
    }
    return list;
}

/* Marks the first free item of the request that `wanted` matches as taken. Returns false if there is none. */
static bool take_item(const struct request_pattern *pattern, const struct item *wanted,
                      struct request_words request, const struct item_list *sent)
{
    for (size_t i = 0; i < sent->count; i++) {
        struct item *item = &sent->items[i];
        bool is_match = !item->is_taken && item->is_queue == wanted->is_queue && item->size >= wanted->size;

        for (size_t word = 0; is_match && word < wanted->size; word++) {
            const struct argument_pattern *argument = &pattern->arguments[wanted->start + word];

            is_match = request_pattern_matches_word(argument, request, item->start + word);
        }
        if (is_match) {
            item->is_taken = true;
            return true;
        }
    }
    return false;
}

/* Counts the words of the items that are not taken, either among the queues or among the others. */
static size_t count_free_words(const struct item_list *list, bool is_queue)
{
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++) {
        if (!list->items[i].is_taken && list->items[i].is_queue == is_queue)
            count += list->items[i].size;
    }
    return count;
}

/* Returns true if each of the wanted items matches a different part of the request. */
static bool contains_items(const struct request_pattern *pattern, const struct item_list *wanted,
                           struct request_words request, const struct item_list *sent)
{
    for (size_t i = 0; i < wanted->count; i++) {
        struct item *item = &wanted->items[i];

        if (is_wildcard(&pattern->arguments[item->start]))
            continue;
        if (!take_item(pattern, item, request, sent))
            return false;
        item->is_taken = true;
    }

    /* Each `_` needs one of the remaining words. */
    return count_free_words(wanted, true /* is_queue */) <= count_free_words(sent, true /* is_queue */) &&
           count_free_words(wanted, false /* is_queue */) <= count_free_words(sent, false /* is_queue */);
}

/* Returns true if the patterns match the request's first arguments, however many follow. */
static bool matches_prefix(const struct request_pattern *pattern, struct request_words request)
{
    struct request_pattern extended = {xcalloc(pattern->count + 1, sizeof(*pattern->arguments)),
                                       pattern->count + 1};
    bool is_match;

    for (size_t i = 0; i < pattern->count; i++)
        extended.arguments[i] = pattern->arguments[i];
    extended.arguments[pattern->count].kind = ARGUMENT_ELLIPSIS;

    is_match = request_pattern_matches_exactly(&extended, request);
    free(extended.arguments);
    return is_match;
}

bool request_pattern_matches_subset(const struct request_pattern *pattern, struct request_words request)
{
    const struct syntax *syntax = find_syntax(request.words[0]);

    /* This also covers wildcards that obscure what the other patterns are, as in `ADDJOB q _ _ _ 7`. */
    if (matches_prefix(pattern, request))
        return true;
    if (syntax == NULL || request.count <= syntax->positional_count)
        return false;

    struct request_pattern positional = {pattern->arguments, count_positional_patterns(syntax, pattern)};
    struct request_words head = {request.words, 1 + syntax->positional_count};

    if (!matches_prefix(&positional, head))
        return false;

    struct item_list wanted = split_patterns(syntax, pattern, positional.count);
    struct item_list sent = split_request(syntax, request);
    bool is_match = contains_items(pattern, &wanted, request, &sent);

    free(wanted.items);
    free(sent.items);
    return is_match;
}

/* ---- Mistakes ---- */

static bool can_be_number(const struct argument_pattern *argument)
{
    int64_t number;

    return argument->kind != ARGUMENT_BARE || bytes_to_integer(argument->text, &number);
}

bool request_pattern_can_match_getjob(const struct request_pattern *pattern)
{
    const struct syntax *syntax = find_syntax(bytes_of("getjob"));

    for (size_t i = 0; i < pattern->count; i++) {
        const struct argument_pattern *argument = &pattern->arguments[i];
        bool has_value = i + 1 < pattern->count && is_one_of(argument->text, syntax->options);

        if (argument->kind != ARGUMENT_BARE || is_one_of(argument->text, syntax->list))
            return true; /* any further pattern can match a queue */
        if (!is_keyword(syntax, argument->text))
            return false;
        if (has_value && !can_be_number(argument + 1))
            return false;
        if (has_value && !is_ellipsis(pattern, i + 1))
            i++;
    }
    return true;
}

/* Returns the pattern that keeps the item from matching any valid option, or NULL. */
static const struct argument_pattern *find_mistake_in_item(const struct syntax *syntax,
                                                           const struct request_pattern *pattern,
                                                           const struct item *item)
{
    const struct argument_pattern *first = &pattern->arguments[item->start];

    if (item->is_queue)
        return NULL;
    if (item->size == 2)
        return syntax->has_text_values || can_be_number(first + 1) ? NULL : first + 1;

    /* A number may be a cursor, or the value of an option that a wildcard stands for. */
    return is_keyword(syntax, first->text) || can_be_number(first) ? NULL : first;
}

/* Returns a bare word that was probably meant to be quoted, or NULL. Either it starts with a backtick, or the
 * command has no room for it, as in `QLEN my queue`. */
static const struct argument_pattern *find_misquoted_word(const struct request_pattern *pattern,
                                                          const struct command *command)
{
    bool has_fixed_arity = command->arity > 0;
    int word_count = 1; /* the arity includes the command's name */

    for (size_t i = 0; i < pattern->count; i++) {
        const struct argument_pattern *argument = &pattern->arguments[i];

        if (argument->kind != ARGUMENT_ELLIPSIS)
            word_count++;
        if (argument->kind != ARGUMENT_BARE)
            continue;

        if (bytes_has_prefix(argument->text, "`"))
            return argument;
        if (has_fixed_arity && word_count > command->arity)
            return argument;
    }
    return NULL;
}

const struct argument_pattern *request_pattern_find_mistake(const struct request_pattern *pattern,
                                                            const char *command)
{
    /* The caller prints the word. */
    if (is_password_command(bytes_of(command)))
        return NULL;

    const struct argument_pattern *misquoted = find_misquoted_word(pattern, command_find(bytes_of(command)));
    const struct syntax *syntax = find_syntax(bytes_of(command));

    if (misquoted != NULL)
        return misquoted;
    if (syntax == NULL || syntax->flags[0] == '\0')
        return NULL;

    size_t positional_count = count_positional_patterns(syntax, pattern);
    bool has_timeout = strcmp(command, "addjob") == 0 && positional_count == syntax->positional_count;

    for (size_t i = 0; i < positional_count; i++) {
        if (is_ellipsis(pattern, i))
            has_timeout = false;
    }
    if (has_timeout && !can_be_number(&pattern->arguments[positional_count - 1]))
        return &pattern->arguments[positional_count - 1];

    struct item_list items = split_patterns(syntax, pattern, positional_count);
    const struct argument_pattern *mistake = NULL;

    for (size_t i = 0; i < items.count && mistake == NULL; i++)
        mistake = find_mistake_in_item(syntax, pattern, &items.items[i]);
    free(items.items);
    return mistake;
}
