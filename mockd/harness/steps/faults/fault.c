/* SPDX-License-Identifier: MIT */
/* The `fault` step, which injects a fault into matching client requests. Also implements `cancel` and `hits`,
 * which look up any fault or background client by name, and `exempt-helper`. */
#include "mockd/base/lang/passwords.h"
#include "mockd/base/lang/pattern.h"
#include "mockd/base/node_name.h"
#include "mockd/base/reply.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/session.h"
#include "mockd/harness/steps/deferred_steps.h"
#include "mockd/harness/steps/step.h"
#include "mockd/model/command/client.h"
#include "mockd/model/command/command.h"

#include <ctype.h>
#include <inttypes.h>

enum { BYTES_MAX = 1 << 20 };

/* ---- Fault conditions ---- */

/* Parses a quoted scope, which is a client's name even if it looks like a node or a keyword. */
static bool parse_quoted_client(struct args *args, struct client_fault_rule *rule)
{
    struct bytes name = args_peek_bytes(args);

    if (!client_is_valid_name(name))
        return args_fail_expected(args, "a name that CLIENT SETNAME accepts");

    rule->client = arena_copy(args->arena, name).data;
    rule->needs_setname = !args_is_name(rule->client);
    args_next(args);
    return true;
}

/* Parses the scope of a fault into rule->node (-1 for any node) and rule->client (empty for any client). */
static bool parse_scope(struct args *args, struct client_fault_rule *rule)
{
    static const char expected[] = "NODE, NODE.CONN, a lowercase or quoted client name, or `any`";
    struct bytes client = args_peek_bytes(args);

    rule->node = -1;
    rule->client = "";
    if (args_next_is_quoted(args) && client.size > 0)
        return parse_quoted_client(args, rule);
    if (args_consume_keyword(args, "any"))
        return true;

    /* Node names are in uppercase, and client names are in lowercase. */
    if (isupper((unsigned char)client.data[0])) {
        struct bytes node;
        bool has_conn = bytes_split(&client, '.', &node);

        if (islower((unsigned char)node.data[1]))
            return args_fail_expected(args, expected);
        if (!args_convert_node(args, node, &rule->node))
            return false;
        if (has_conn && !args_is_conn_name(client.data))
            return args_fail_expected(args, expected);
    } else if (!args_is_name(client.data)) {
        return args_fail_expected(args, expected);
    }

    if (client.size >= SESSION_NAME_SIZE)
        return args_fail(args, "an unquoted client name has at most %d characters", SESSION_NAME_SIZE - 1);

    rule->client = arena_copy(args->arena, client).data;
    args_next(args);
    return true;
}

bool step_parse_command(struct args *args, const struct command **command)
{
    *command = command_find(args_peek_bytes(args));
    if (*command == NULL)
        return args_fail_expected(args, "a Disque command");
    args_next(args);
    return true;
}

static bool is_next_probability(const struct args *args)
{
    return args_peek(args) != NULL && isdigit((unsigned char)args_peek(args)[0]);
}

static bool is_next_repeat_count(const struct args *args)
{
    return args_peek(args) != NULL && ascii_tolower(args_peek(args)[0]) == 'x';
}

/* Returns true if the next condition is already set. KEY=VALUE conditions are left to args_expect_end. */
static bool is_condition_repeated(const struct args *args, const struct client_fault_rule *rule)
{
    if (args_next_equals(args, "on"))
        return rule->command != NULL;
    if (args_next_equals(args, "after"))
        return rule->after > 0;
    if (is_next_repeat_count(args) || args_next_equals(args, "always"))
        return rule->times > 0;
    return is_next_probability(args) && rule->probability != PROBABILITY_ONE;
}

static bool parse_connection_number(struct args *args, uint64_t *number)
{
    if (!args_parse_number(args, number))
        return false;
    if (*number == 0)
        return args_fail_expected(args_unget(args), "a positive connection number");
    return true;
}

#define CONDITIONS_USAGE "with-job, queue=QUEUE, conn=N, P%, after N, xN, always, optional or : ACTION"

/* Parses one of the conditions that select the requests to hit, such as `on ADDJOB` or `x2`. */
static bool parse_condition(struct args *args, struct client_fault_rule *rule)
{
    if (is_condition_repeated(args, rule))
        return args_fail(args, "\"%s\" would replace an earlier condition of the same kind", args_peek(args));

    if (args_consume_keyword(args, "on"))
        return step_parse_command(args, &rule->command);
    if (args_consume_keyword(args, "with-job")) {
        rule->needs_job = true;
        return true;
    }
    if (args_consume_key(args, "queue"))
        return args_parse_text(args, &rule->queue);
    if (args_consume_key(args, "conn"))
        return parse_connection_number(args, &rule->connection);
    if (args_consume_keyword(args, "after"))
        return args_parse_number(args, &rule->after);
    if (is_next_repeat_count(args))
        return args_parse_repeat(args, 1, &rule->times);
    if (args_consume_keyword(args, "always")) {
        rule->times = UINT64_MAX;
        return true;
    }
    if (is_next_probability(args))
        return args_parse_probability(args, &rule->probability);
    if (args_consume_keyword(args, "optional")) {
        rule->must_hit = false;
        return true;
    }
    return args_fail_expected(args, "on COMMAND, " CONDITIONS_USAGE);
}

static bool is_job_in_queue(void *ctx, struct bytes id, const char *name)
{
    const struct mockd *cluster = ctx;

    if (cluster->ledger == NULL)
        return false;

    const struct ledger_queue *queue = ledger_find_queue_of_job(cluster->ledger, id);

    return queue != NULL && bytes_equal_text(buffer_bytes(&queue->name), name);
}

/* Parses the conditions between the scope and the colon. They may appear in any order. */
static bool parse_conditions(struct args *args, struct client_fault_rule *rule)
{
    bool is_random;

    rule->probability = PROBABILITY_ONE;
    rule->must_hit = true;
    while (!args_consume_keyword(args, ":")) {
        if (parse_condition(args, rule))
            continue;

        /* Replace the message, because the word that it quotes may be a password. */
        if (rule->command != NULL && is_password_command(bytes_of(rule->command->name)))
            return args_fail(args, "expected %s; `on` takes only a command's name", CONDITIONS_USAGE);
        return false;
    }

    if (rule->command != NULL && command_takes_job_ids(rule->command)) {
        rule->job_queue = rule->queue;
        rule->is_job_in_queue = is_job_in_queue;
        rule->queue = NULL;
    }
    if (rule->queue != NULL && rule->command != NULL && rule->command->queue_keyword == NULL)
        return args_fail(args_unget(args), "cannot use queue=: %s has no queue or job argument",
                         rule->command->name);

    if (rule->needs_job && rule->command != command_find(bytes_of("GETJOB")))
        return args_fail(args_unget(args), "with-job requires `on GETJOB`");

    /* A random fault may never hit for some seeds, so it only needs to have had a chance. */
    is_random = rule->probability < PROBABILITY_ONE;
    if (is_random && rule->must_hit) {
        rule->must_hit = false;
        rule->must_match = true;
    }

    /* Without `xN` or `always`, a random fault has no limit and any other fault hits once. */
    if (rule->times == 0)
        rule->times = is_random ? UINT64_MAX : 1;
    return true;
}

/* ---- Fault actions ---- */

/* Parses the argument of an `error` action and stores its RESP encoding in rule->bytes. */
static bool parse_error(struct args *args, struct client_fault_rule *rule)
{
    const char *text = args_peek(args);
    struct buffer reply = {0};

    if (text == NULL || text[0] != '-' || !isupper((unsigned char)text[1]))
        return args_fail_expected(args, "an error such as \"-LEAVING shutting down\"");

    reply_error(&reply, "%s", text + 1); /* reply_error adds the minus sign */
    rule->bytes = arena_move_buffer(args->arena, &reply);
    args_next(args);
    return true;
}

/* Parses the argument of a `reply` action, a value in scenario syntax, into RESP in rule->bytes. */
static bool parse_reply(struct args *args, struct client_fault_rule *rule)
{
    const char *text = args_peek(args);
    struct buffer reply = {0};
    struct cursor cursor;
    struct pattern pattern;

    if (text == NULL)
        return args_fail_expected(args, "a reply");

    /* Both the parser and the conversion report their errors in the cursor. */
    cursor = (struct cursor){.at = text, .end = text + strlen(text), .arena = args->arena};
    if (pattern_parse(&pattern, &cursor))
        pattern_to_reply(&pattern, &cursor, &reply);
    rule->bytes = arena_move_buffer(args->arena, &reply);

    if (cursor.error_at != NULL) {
        args->outcome->offset = (int)(cursor.error_at - text);
        return args_fail(args, "%s", cursor.error);
    }

    args_next(args);
    return true;
}

static bool parse_byte_count(struct args *args, struct client_fault_rule *rule)
{
    if (!args_parse_number(args, &rule->count))
        return false;
    if (rule->count == 0 && (rule->action->needs & ALLOWS_ZERO) == 0)
        return args_fail_expected(args_unget(args), "a positive byte count");
    if (rule->count > BYTES_MAX)
        return args_fail_expected(args_unget(args), "a byte count up to 1048576");
    return true;
}

static void schedule_action_step(void *cluster, const char *line, bool must_succeed, bool exempts_helper,
                                 uint64_t fault_number)
{
    struct mockd_step *step = step_run_deferred(
        cluster, 0, (struct mockd_scheduled_step){.text = line, .fault = fault_number}, must_succeed);

    if (step != NULL)
        step->exempts_helper = exempts_helper;
}

/* Like step_parse_deferred, but first replaces `here` with the name of `node`. */
static bool parse_step_on_node(struct args *args, const char *line, int node)
{
    char name[NODE_NAME_SIZE];
    [[gnu::cleanup(buffer_fini)]] struct buffer expanded = {0};

    node_name_format(node, name);
    client_fault_expand_step(line, name, &expanded);
    return step_parse_deferred(args, expanded.data);
}

/* Accepts a step that is valid on at least one node. For example, `hold here->A` is valid on all but A. */
static bool parse_step_on_any_node(struct args *args, const char *line)
{
    struct step_outcome furthest = {0};

    for (int node = 0; node < args->nodes; node++) {
        if (parse_step_on_node(args, line, node))
            return true;

        /* Report the error that is furthest into the step, because another node avoids the earlier ones. */
        if (args->outcome->word > furthest.word)
            furthest = *args->outcome;
    }

    *args->outcome = furthest;
    return false;
}

/* Parses a node or link step used as a fault action. In that step, `here` refers to the client's node. */
static bool parse_step_action(struct args *args, struct client_fault_rule *rule)
{
    const char *line = step_join_args(args, args->arena);

    rule->bytes = bytes_of(line);
    rule->run_step = schedule_action_step;

    if (rule->node < 0)
        return parse_step_on_any_node(args, line);
    return parse_step_on_node(args, line, rule->node);
}

/* Parses the arguments that rule->action needs, if any. */
static bool parse_action_args(struct args *args, struct client_fault_rule *rule)
{
    const struct client_fault_action *action = rule->action;
    bool needs_count = (action->needs & NEEDS_COUNT) != 0;
    bool needs_duration = (action->needs & NEEDS_DURATION) != 0;

    if ((action->needs & NEEDS_STEP) != 0)
        return parse_step_action(args, rule);
    if ((action->needs & NEEDS_ERROR) != 0)
        return parse_error(args, rule);
    if ((action->needs & NEEDS_REPLY) != 0)
        return parse_reply(args, rule);

    /* The other actions take `N`, `D`, `N every D` or nothing. */
    if (needs_count && !parse_byte_count(args, rule))
        return false;
    if (!needs_duration)
        return true;
    if (needs_count && !args_consume_keyword(args, "every"))
        return args_fail_expected(args, "every DURATION");
    return args_parse_duration_range(args, &rule->duration_min_us, &rule->duration_max_us);
}

/* Parses `SCOPE [CONDITION ...] : [execute-then] ACTION`. */
bool step_parse_fault(struct args *args, struct mockd_step *step)
{
    struct client_fault_rule *rule = step_alloc_data(step, sizeof(*rule));
    const char *action_name;

    if (!parse_scope(args, rule) || !parse_conditions(args, rule))
        return false;
    rule->run_command = args_consume_keyword(args, "execute-then");

    action_name = args_peek_bytes(args).data;
    rule->action = client_fault_find_action(action_name);
    if (rule->action != NULL)
        args_next(args);
    else if (step_is_cluster_action(action_name))
        rule->action = &client_fault_step; /* the name is left to be parsed as part of the step */
    else
        return args_fail_unknown(args, CLIENT_FAULT_ACTIONS_USAGE, mockd_step_usage);

    return parse_action_args(args, rule);
}

int step_run_fault(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct client_fault_rule *rule = step->data;

    rule->is_timed = step->for_us > 0;
    client_fault_add(cluster->loop, rule, step->name, step->text);
    return 0;
}

/* Exempts the helper from all existing connection faults and refusals, including those that have yet to take
 * effect. Faults that are added later apply to the helper as usual. */
int step_run_exempt_helper(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    client_faults_exempt_helper(cluster->client_faults);
    deferred_steps_exempt_helper(cluster);
    for (int i = 0; i < cluster->process_count; i++)
        process_exempt_helper(&cluster->processes[i]);
    return 0;
}

/* ---- The `cancel` and `hits` steps ---- */

/* Parses `cancel NAME`, or `cancel "STEP"`, which also reaches a fault that has no name. */
bool step_parse_cancel(struct args *args, struct mockd_step *step)
{
    const char *next = args_peek(args);

    if (next == NULL || strchr(next, ' ') == NULL)
        return args_parse_name(args, &step->name);

    /* A recording has the faults that `chaos` injected and cleared, but not `chaos` itself. */
    if (bytes_equal_text_nocase((struct bytes){next, strcspn(next, " ")}, "chaos"))
        step->flags |= UNRECORDED;
    return args_parse_text(args, &step->name);
}

int step_fail_unknown_fault(const struct mockd_step *step, struct step_outcome *outcome)
{
    outcome->word = 1;
    return step_fail(outcome, MOCKD_INVALID, "no fault named %s", step->name);
}

int step_run_cancel(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    /* A name cannot be reused while its fault is active, so only the newest entry can still be running. */
    struct activity *entry = activity_find(&cluster->activities, step->name);

    if (entry == NULL)
        entry = activity_find_running(&cluster->activities, step->name);
    if (entry == NULL)
        return step_fail_unknown_fault(step, outcome);

    activity_stop(entry);
    return 0;
}

/* Parses `hits NAME [N[..M]]`. step->data points to the range, or is NULL if the step only queries. */
bool step_parse_hits(struct args *args, struct mockd_step *step)
{
    struct range *allowed;
    bool is_range;

    if (!args_parse_name(args, &step->name))
        return false;
    if (args_peek(args) == NULL)
        return true;

    is_range = strstr(args_peek(args), "..") != NULL;
    allowed = step_alloc_data(step, sizeof(*allowed));
    if (!args_parse_range(args, allowed))
        return false;
    if (!args_next_equals(args, "within"))
        return true;

    /* The step ends as soon as the lower limit is reached, so it could not enforce an upper one. */
    if (is_range)
        return args_fail(args, "cannot use `within` with a range; let the time pass before this step");

    /* Clients keep running while the step waits, so they may overshoot the number. */
    allowed->max = UINT64_MAX;
    return args_check_count_can_wait(args, allowed->min);
}

/* Outputs the hit count of a fault or background client, or waits for it to be in the allowed range. */
int step_run_hits(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct activity *entry = activity_find(&cluster->activities, step->name);
    const struct range *allowed = step->data;

    if (entry == NULL)
        return step_fail_unknown_fault(step, outcome);
    if (allowed == NULL) {
        step_set_output(outcome, "%" PRIu64, entry->hits);
        return 0;
    }
    if (entry->hits >= allowed->min && entry->hits <= allowed->max)
        return 0;

    if (allowed->max == allowed->min || allowed->max == UINT64_MAX)
        step_set_expected(outcome, "a hit count of %" PRIu64 " for %s", allowed->min, step->name);
    else
        step_set_expected(outcome, "a hit count of %" PRIu64 "..%" PRIu64 " for %s", allowed->min,
                          allowed->max, step->name);
    step_set_actual(outcome, "%" PRIu64, entry->hits);
    return step_wait(cluster, step, outcome);
}

uint64_t mockd_step_fault(const struct mockd_step *step)
{
    return step->fault;
}

const char *mockd_fault_unfinished(const struct mockd *cluster, uint64_t fault)
{
    if (fault == 0) /* the step started none */
        return NULL;

    LIST_FOR_EACH (const struct activity, entry, &cluster->activities.entries, in_list)
        if (entry->number == fault)
            return entry->unfinished;
    return NULL;
}
