/* SPDX-License-Identifier: MIT */
#include "tests/support/scripted_runs.h"

#include "mockd/base/reply.h"
#include "scenarios/scn/runner/options.h"
#include "scenarios/scn/runner/subprocess.h"
#include "scenarios/scn/sweep/server.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { RUNS_MAX = 300, WORDS_MAX = 30, STEP_MS = 100, LONG_MS = 10000 };

struct test_run {
    const struct behavior *act;
    char fault[100], step[100];
    int64_t start_us, chatted_ms;
    bool is_killed;
    struct exit_info ending;
};

/* The functions that are replaced have no other way to it. */
static struct {
    struct sweep_fixture *world;
    struct test_run runs[RUNS_MAX]; /* the supervisor of a command is the index */
    int count;
    char step[100]; /* the fault in the latest cluster */
} all;

/* ---- Time ---- */

int64_t __wrap_real_now_us(void);
int __wrap_poll(struct pollfd *files, nfds_t count, int timeout_ms);
int __wrap_isatty(int fd);

int64_t __wrap_real_now_us(void)
{
    return all.world->now_us;
}

int __wrap_poll(struct pollfd *files, nfds_t count, int timeout_ms)
{
    int64_t stop_us = all.world->stop_ms * 1000, before_us = all.world->now_us;

    all.world->now_us += timeout_ms * INT64_C(1000);
    if (before_us < stop_us && all.world->now_us >= stop_us)
        raise(all.world->signal);
    return 0;
}

int __wrap_isatty(int fd)
{
    return all.world->is_terminal;
}

/* ---- The test ---- */

static int64_t ran_ms(const struct test_run *run)
{
    return (all.world->now_us - run->start_us) / 1000;
}

static bool fits(const struct behavior *act, const char *fault, int turn)
{
    return (act->fault == NULL ||
            (act->fault[0] == '\0' ? fault[0] == '\0' : bytes_has_prefix(bytes_of(fault), act->fault))) &&
           (act->from == 0 || (turn >= act->from && turn <= act->to));
}

static const struct behavior *find_act(const char *fault)
{
    const struct behavior *act = all.world->acts;
    int turn = 1;

    for (int i = 0; i < all.count; i++)
        turn += strcmp(all.runs[i].fault, fault) == 0;
    while (!fits(act, fault, turn))
        act++;
    return act;
}

int subprocess_start(struct subprocess *command, char *const *argv, bool shows_output)
{
    struct test_run *run = &all.runs[all.count];

    if (all.count == RUNS_MAX)
        return ENOMEM;
    *run = (struct test_run){.act = find_act(getenv("SCN_FAULT")), .start_us = all.world->now_us};
    snprintf(run->fault, sizeof(run->fault), "%s", getenv("SCN_FAULT"));
    snprintf(run->step, sizeof(run->step), "%s", all.step);
    all.world->advanced_ms = 0;
    buffer_printf(&all.world->begun, "%s%s", all.count > 0 ? ", " : "",
                  run->fault[0] != '\0' ? run->fault : "-");
    command->supervisor = all.count++;
    command->exit_info = &run->ending;
    command->output.size = 0;
    buffer_add_text(&command->output, run->act->prints != NULL ? run->act->prints : "");
    return 0;
}

bool subprocess_has_exited(struct subprocess *command)
{
    struct test_run *run = &all.runs[command->supervisor];
    int64_t takes_ms = run->act->takes_ms == 0 ? 50 : run->act->takes_ms;

    while (run->act->chats_from_ms + run->chatted_ms + STEP_MS <= ran_ms(run) &&
           run->chatted_ms < run->act->chats_for_ms) {
        buffer_add_char(&command->output, '.');
        run->chatted_ms += STEP_MS;
    }
    if (!run->is_killed && run->act->error == 0 && (takes_ms < 0 || ran_ms(run) < takes_ms))
        return false;
    run->ending = (struct exit_info){
        .status = run->is_killed ? 0 : run->act->status, .error = run->act->error, .done = true};
    buffer_printf(&all.world->ended, "%s: %" PRId64 " to %" PRId64 "%s\n", run->fault, run->start_us / 1000,
                  all.world->now_us / 1000, run->is_killed ? ", killed" : "");
    return true;
}

void subprocess_kill(const struct subprocess *command)
{
    all.runs[command->supervisor].is_killed = true;
}

void subprocess_observe(pid_t process, struct cpu_usage *activity)
{
    const struct test_run *run = &all.runs[process];

    activity->is_ready = run->act->is_held_up;
    activity->ran_us = ran_ms(run) * (run->act->is_computing ? 1000 : 10); /* or a hundredth of the time */
}

void subprocess_fini(struct subprocess *command)
{
    buffer_fini(&command->output);
}

/* ---- Its cluster ---- */

bool server_start(struct server *server, const char *spawn, struct buffer *error)
{
    *server = (struct server){.spawn = spawn, .error = error, .control = "127.0.0.1:9"};
    return true;
}

void server_stop(struct server *server)
{
    buffer_fini(&server->nodes);
    buffer_fini(&server->names);
}

bool server_new_cluster(struct server *server, const char *options, const char *step)
{
    server->nodes.size = server->names.size = 0;
    buffer_add_text(&server->nodes, server->spawn != NULL ? "127.0.0.1:1" : "127.0.0.1:1,127.0.0.1:2");
    buffer_add_text(&server->names, server->spawn != NULL ? "A" : "A B");
    snprintf(all.step, sizeof(all.step), "%s", step);
    server->process = all.count; /* which subprocess_start is about to start */
    return true;
}

char **subprocess_expand(const struct vars *places, char *const *argv, struct arena *arena)
{
    return (char **)(uintptr_t)argv;
}

struct sent {
    char name[24];
    int connection, depth;
    int64_t opened_after; /* so many requests */
    bool is_struck;
};

/* Reads "2:GET/1". */
static struct sent read_request(struct bytes text)
{
    struct sent sent = {.connection = text.data[0] - '0'};
    struct bytes name;

    text = bytes_after(text, 2);
    name = bytes_cut(&text, '/');
    snprintf(sent.name, sizeof(sent.name), "%.*s", BYTES_ARG(name));
    sent.depth = text.size > 0 ? text.data[0] - '0' : 0;
    return sent;
}

/* Returns what the test has sent until now, and stores how much that is. The caller frees it. */
static struct sent *list_requests(const struct test_run *run, size_t *count)
{
    const struct behavior *act = run->act;
    int64_t asked_ms = act->asks == NULL ? 0 : ran_ms(run), left;
    struct sent *list = xcalloc(strlen(act->sends) + (size_t)(asked_ms / STEP_MS) + 1, sizeof(*list));
    const char *on = strstr(run->step, " on "), *after = strstr(run->step, " after ");
    const char *connection = strstr(run->step, " conn=");
    struct bytes rest = bytes_of(on != NULL ? on + 4 : ""), struck = bytes_cut(&rest, ' ');

    rest = bytes_of(act->sends);
    for (*count = 0; rest.size > 0; ++*count)
        list[*count] = read_request(bytes_cut(&rest, ' '));
    for (int64_t ms = STEP_MS; ms <= asked_ms; ms += STEP_MS)
        list[(*count)++] = read_request(bytes_of(act->asks));
    left = after != NULL ? atoi(after + 7) : 0;
    for (size_t i = 0; i < *count; i++) {
        struct sent *sent = &list[i];

        while (list[sent->opened_after].connection != sent->connection)
            sent->opened_after++;
        if (bytes_is(struck, sent->name) && (sent->depth > 0 || strstr(run->step, "kill") == NULL))
            sent->is_struck = left-- == 0 && !act->is_missed;
        if (connection != NULL)
            sent->is_struck = sent->connection == atoi(connection + 6);
    }
    return list;
}

static void add_requests(const struct test_run *run, struct buffer *out)
{
    size_t count;
    struct sent *list = list_requests(run, &count);

    reply_array(out, count);
    for (size_t i = 0; i < count; i++) {
        reply_array(out, 18);
        reply_named_text(out, "node", list[i].connection % 2 == 1 ? "A" : "B");
        reply_named_text(out, "command", list[i].name);
        reply_named_text(out, "fault", list[i].is_struck ? run->step : "");
        reply_named_integer(out, "conn", list[i].connection);
        reply_named_integer(out, "opened-after", list[i].opened_after);
        reply_named_integer(out, "process", list[i].connection);
        reply_named_integer(out, "depth", list[i].depth);
        reply_named_integer(out, "is-queued", 0);
        reply_named_integer(out, "is-chosen", list[i].is_struck);
    }
    free(list);
}

static void add_transcript(const struct test_run *run, struct buffer *out)
{
    struct buffer text = {0};
    size_t count;
    struct sent *list = list_requests(run, &count);

    for (size_t i = 0; i < count; i++) {
        if (list[i].is_struck)
            buffer_printf(&text, "# Hit by %s\n", run->step);
        buffer_printf(&text, "A.%d> %s\n  _\n", list[i].connection, list[i].name);
    }
    reply_lines(out, buffer_bytes(&text));
    buffer_fini(&text);
    free(list);
}

static void add_jobs(const struct test_run *run, struct buffer *out)
{
    const char *jobs = run->act->jobs != NULL ? run->act->jobs : "";

    reply_array(out, strlen(jobs));
    for (; *jobs != '\0'; jobs++) {
        char queue[] = {(char)(*jobs | 0x20), '\0'};

        reply_array(out, 4);
        reply_named_text(out, "queue", queue);
        reply_named_integer(out, "deliveries", queue[0] == *jobs);
    }
}

/* Notes a question that changes something. */
static void note(const struct test_run *run, const char *line)
{
    int64_t advanced_ms = bytes_has_prefix(bytes_of(line), "advance ") ? atoll(line + 8) : LONG_MS;

    if (advanced_ms < LONG_MS)
        all.world->advanced_ms += advanced_ms;
    else
        buffer_printf(&all.world->asked, "%" PRId64 ": %s\n", run < all.runs + all.count ? ran_ms(run) : 0,
                      line);
}

bool server_query(struct server *server, const char *line, struct arena *arena, struct value *reply)
{
    const struct test_run *run = &all.runs[server->process];
    struct buffer text = {0};

    if (strcmp(line, "requests") == 0 && run->act->floods_after_ms > 0 &&
        ran_ms(run) >= run->act->floods_after_ms)
        reply_nil_array(&text);
    else if (strcmp(line, "requests") == 0)
        add_requests(run, &text);
    else if (strcmp(line, "transcript") == 0)
        add_transcript(run, &text);
    else if (strcmp(line, "jobs") == 0)
        add_jobs(run, &text);
    else if (strcmp(line, "why") == 0)
        reply_lines(&text, bytes_of(run->act->why != NULL ? run->act->why : ""));
    else if (strcmp(line, "write-commands") == 0)
        reply_lines(&text, bytes_of("SET\nINCR\n"));
    else if (strcmp(line, "unsupported") == 0)
        reply_lines(&text, bytes_of(all.world->unsupported != NULL ? all.world->unsupported : ""));
    else
        note(run, line);
    if (text.size == 0)
        reply_status(&text, "OK");
    value_parse(buffer_bytes(&text), arena, reply);
    buffer_fini(&text);
    return server->error->size == 0;
}

/* ---- The sweep ---- */

static void note_signal(int number)
{
    all.world->was_stopped = true;
}

/* An empty text. */
static void clear(struct buffer *text)
{
    text->size = 0;
    buffer_add_text(text, "");
}

/* Prints to the file from now on. Returns where the stream went before. */
static int replace(FILE *stream, FILE *file)
{
    int before;

    fflush(stream);
    before = dup(fileno(stream));
    dup2(fileno(file), fileno(stream));
    return before;
}

/* Ends that, and stores what was printed. */
static void restore(FILE *stream, FILE *file, int before, struct buffer *text)
{
    char part[4096];
    size_t size;

    fflush(stream);
    dup2(before, fileno(stream));
    close(before);
    rewind(file);
    clear(text);
    while ((size = fread(part, 1, sizeof(part), file)) > 0)
        buffer_add_bytes(text, (struct bytes){part, size});
    fclose(file);
}

int sweep_in(struct sweep_fixture *world, const char *arguments)
{
    static char name[] = "sweep", end[] = "--", test[] = "./test";
    char *words = strdup(arguments), *rest = words, *argv[WORDS_MAX] = {name};
    FILE *output = tmpfile(), *errors = tmpfile();
    int output_fd, errors_fd, code, count = 1;

    while ((argv[count] = strtok_r(NULL, " ", &rest)) != NULL)
        for (char *at = argv[count++]; *at != '\0'; at++)
            *at = *at == '~' ? ' ' : *at;
    argv[count] = end;
    argv[count + 1] = test;
    all.world = world;
    all.count = 0;
    world->now_us = 0;
    world->was_stopped = false;
    clear(&world->begun);
    clear(&world->ended);
    clear(&world->asked);
    world->signal = world->signal != 0 ? world->signal : SIGTERM;
    signal(world->signal, world->is_ignored ? SIG_IGN : note_signal);
    output_fd = replace(stdout, output);
    errors_fd = replace(stderr, errors);
    code = sweep(argv);
    restore(stdout, output, output_fd, &world->output);
    restore(stderr, errors, errors_fd, &world->errors);
    signal(world->signal, SIG_DFL);
    free(words);
    return code;
}

void sweep_fixture_fini(struct sweep_fixture *world)
{
    buffer_fini(&world->begun);
    buffer_fini(&world->ended);
    buffer_fini(&world->asked);
    buffer_fini(&world->output);
    buffer_fini(&world->errors);
}
