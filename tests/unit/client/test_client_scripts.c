/* SPDX-License-Identifier: MIT */
/* Runs the scripts in tests/client_scripts against one client and three scripted nodes: a, b and c. Indented
 * lines are the expected output: the result of a call, the requests each node received, the client's events,
 * any change of node, and the elapsed time. Set WRITE=1 to regenerate these lines, then review the diff.
 *
 * Queue replies on node a, with an optional repeat count (3x) or delay. b2 is the ID of a job created by b:
 *     a: :1 | -OOM no | job b1 | +b2 | after 10ms :1 | reply-and-close -ERR no | reset | no-reply
 * Set the nodes that node a lists in its HELLO reply, each with an optional priority or address:
 *     a knows b=100 c@x
 * Change how node a handles connections:
 *     a refuses, a refuses late, a accepts, a freezes, a closes
 * Set the addresses that the host "name" resolves to. d is a second address of a, scripted separately:
 *     name is a b, d
 * Create a client connected to a ("new client" leaves it unconnected). If omitted, default options are used:
 *     client OPTION=VALUE ...
 * Make calls, optionally repeated (3x, or 3x every 10ms). Calls started together are sent in one write:
 *     getjob, addjob [repeat], ackjob ID ..., nack, deljob, qlen, ping, hello, command
 *     start qlen, ping
 *     process, finish, move, cancel
 * Advance the clock, set the next random number, or print the connection attempts:
 *     wait 1s, random 1, dials */
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

struct script_runner {
    struct client_fixture *fixture;
    FILE *out; /* script text with regenerated output lines */
    char home[2], node[2];
    struct scripted_server *d; /* second address of node a, or NULL */
};

/* ---- Output ---- */

/* Prints `text` with job IDs shortened to the form "b3", ports removed, and "|" replaced by a comma. */
static void print_abbreviated(FILE *out, const char *text)
{
    char node;
    int number, size;

    for (; *text != '\0'; text++)
        if (sscanf(text, "D-%c%*7c-%d-05a1%n", &node, &number, &size) == 2) {
            fprintf(out, "%c%d", node, number);
            text += size - 1;
        } else if (strncmp(text, ":1", 2) == 0 && strchr(" |", text[2]) != NULL) {
            text++;
        } else if (*text != '|') {
            fputc(*text, out);
        } else if (text[1] != '\0') {
            fputs(", ", out);
        }
}

static void print_node_change(FILE *out, const char *label, char previous[2], const char *id)
{
    if (previous[0] != id[0])
        fprintf(out, "; %s %s", label, id[0] != '\0' ? (char[]){id[0], '\0'} : "none");
    previous[0] = id[0];
}

/* Prints the requests each node received, the client's events, any change of node, and the elapsed time. */
static void print_changes(struct script_runner *runner, FILE *out, int64_t since_ms)
{
    struct client_fixture *f = runner->fixture;
    struct scripted_server *servers[] = {f->a, f->b, f->c, runner->d};

    for (int i = 0; i < 4; i++) {
        if (servers[i] == NULL || scripted_requests(servers[i])[0] == '\0')
            continue;
        fprintf(out, "; %c: ", 'a' + i);
        print_abbreviated(out, scripted_requests(servers[i]));
        scripted_clear_requests(servers[i]);
    }
    if (f->events[0] != '\0')
        fputs("; ", out);
    print_abbreviated(out, f->events);
    fixture_clear_events(f);
    print_node_change(out, "home", runner->home, disq_home_node_id(f->client));
    print_node_change(out, "reads from", runner->node, disq_reading_node_id(f->client));
    if (fixture_elapsed_ms(f) != since_ms)
        fprintf(out, "; %d ms", (int)(fixture_elapsed_ms(f) - since_ms));
}

static void print_call_error(struct disq *client, FILE *out, int rc)
{
    bool has_detail = strcmp(disq_error_text(client), disq_strerror(rc)) != 0;

    fprintf(out, "%s%s%s", disq_error_name(rc), has_detail ? ": " : "",
            has_detail ? disq_error_text(client) : "");
}

/* ---- Calls ---- */

enum { NOT_CALLED = 1 }; /* calls return 0 or a negative code */

typedef int ids_call(struct disq *client, const char *const *ids, size_t count, int64_t *number);
typedef int ids_start(struct disq *client, const char *const *ids, size_t count);

static const struct {
    const char *name;
    ids_call *call;
    ids_start *start;
} ids_calls[] = {{"ackjob", disq_ackjob, disq_ackjob_start},
                 {"nack", disq_nack, disq_nack_start},
                 {"deljob", disq_deljob, disq_deljob_start}};

static void print_jobs(FILE *out, struct disq *client, struct disq_job *jobs)
{
    for (const struct disq_job *job = jobs; job != NULL; job = job->next) {
        print_abbreviated(out, job->id);
        fputs(job->next != NULL ? " " : "", out);
    }
    if (jobs == NULL)
        fputs("nil", out);
    disq_job_list_free(client, jobs);
}

/* Makes a call and prints its result. If `is_start` is true, starts the call without waiting for it. */
static void make_call(struct script_runner *runner, FILE *out, char **word, size_t count, bool is_start)
{
    struct disq *client = runner->fixture->client;
    const struct disq_addjob_options add_options = {.allow_resend = count > 1};
    char id[DISQ_ID_LEN + 1] = "", copies[16][DISQ_ID_LEN + 1];
    struct disq_job *jobs = NULL;
    const char *ids[16];
    int64_t number = 0;
    int rc = NOT_CALLED;

    for (size_t i = 1; i < count && word[i][1] <= '9'; i++)
        ids[i - 1] = strcpy(copies[i], scripted_job_id(runner->fixture->net, word[i][0], atoi(word[i] + 1)));
    for (size_t i = 0; i < 3; i++)
        if (strcmp(word[0], ids_calls[i].name) == 0)
            rc = is_start ? ids_calls[i].start(client, ids, count - 1)
                          : ids_calls[i].call(client, ids, count - 1, &number);
    if (strcmp(word[0], "addjob") == 0)
        rc = is_start ? disq_addjob_start(client, "q", "x", 1, &add_options)
                      : disq_addjob(client, "q", "x", 1, &add_options, id);
    else if (strcmp(word[0], "getjob") == 0)
        rc = is_start ? disq_getjob_start(client, "q", NULL) : disq_getjob(client, "q", NULL, &jobs);
    else if (strcmp(word[0], "qlen") == 0)
        rc = is_start ? disq_qlen_start(client, "q", 0) : disq_qlen(client, "q", 0, &number);
    else if (strcmp(word[0], "hello") == 0)
        rc = is_start ? disq_hello_start(client) : disq_hello(client, NULL);
    else if (strcmp(word[0], "ping") == 0)
        rc = is_start ? disq_ping_start(client) : disq_ping(client);
    else if (strcmp(word[0], "command") == 0)
        rc = disq_command(client, &(struct disq_bytes){"X", 1}, 1, NULL);
    else if (strcmp(word[0], "finish") == 0) {
        disq_wait(client);
        rc = disq_finish(client);
    }
    if (rc == NOT_CALLED)
        fail_msg("expected a call such as ping, got \"%s\"", word[0]);

    if (is_start)
        assert_int_equal(rc, 0);
    else if (rc != 0)
        print_call_error(client, out, rc);
    else if (strcmp(word[0], "getjob") == 0)
        print_jobs(out, client, jobs);
    else if (id[0] != '\0')
        print_abbreviated(out, id);
    else
        fprintf(out, "%d", (int)number);
}

/* Makes a call `times` times, pausing after each one. Consecutive identical results are printed only once. */
static void repeat_call(struct script_runner *runner, char **word, size_t count, int times, int64_t pause_us)
{
    char *last = NULL, *text;
    int repeats = 0;

    for (int i = 0; i <= times; i++) {
        int64_t before_ms = fixture_elapsed_ms(runner->fixture);
        size_t size;
        FILE *out = open_memstream(&text, &size);

        if (i < times) {
            make_call(runner, out, word, count, false);
            print_changes(runner, out, before_ms);
            scripted_advance(runner->fixture->net, pause_us);
        }
        fclose(out);
        if (last != NULL && strcmp(last, text) != 0) {
            if (repeats > 1)
                fprintf(runner->out, "  %dx %s\n", repeats, last);
            else
                fprintf(runner->out, "  %s\n", last);
            repeats = 0;
        }
        repeats++;
        free(last);
        last = text;
    }
    free(last);
}

/* ---- Other steps ---- */

static int64_t duration_us(const char *text)
{
    char *unit;
    int64_t number = strtoll(text, &unit, 10);

    assert_true(unit != text);
    if (strcmp(unit, "us") == 0)
        return number;
    if (strcmp(unit, "ms") == 0)
        return number * MILLISECONDS;
    if (strcmp(unit, "m") == 0)
        return number * 60 * SECONDS;
    assert_string_equal(unit, "s");
    return number * SECONDS;
}

/* Parses a repeat count such as "3x" at the start of `text`. Returns its length, or 0 if there is none. */
static int parse_repeat(const char *text, int *times)
{
    int size = 0;

    if (sscanf(text, "%dx %n", times, &size) == 1 && (size == 0 || *times < 1))
        fail_msg("expected a repeat count of 1x or more, got \"%s\"", text);
    return size;
}

static int count_words(const char *text)
{
    int count = 1;

    for (; *text != '\0'; text++)
        count += *text == ' ';
    return count;
}

/* Queues a reply such as "-OOM no", "job b1 b2" or "reset", optionally prefixed by "3x" and "after 1s". */
static void add_reply(struct script_runner *runner, struct scripted_server *server, char *text)
{
    int times = 1, size = 0;
    char delay[16] = "0s", reply[2048], *at = reply;

    text += parse_repeat(text, &times);
    if (sscanf(text, "after %15s %n", delay, &size) == 1)
        text += size;
    if (strncmp(text, "job ", 4) == 0) {
        at += sprintf(at, "*%d\r\n", count_words(text + 4));
        for (char *job = strtok(text + 4, " "); job != NULL; job = strtok(NULL, " "))
            at += sprintf(at, "*3\r\n$1\r\nq\r\n$40\r\n%s\r\n$1\r\nx\r\n",
                          scripted_job_id(runner->fixture->net, job[0], atoi(job + 1)));
    } else if (text[0] == '+' && strchr("abc", text[1]) != NULL) {
        sprintf(reply, "+%s\r\n", scripted_job_id(runner->fixture->net, text[1], atoi(text + 2)));
    } else {
        sprintf(reply, "%s\r\n", text);
    }
    while (times-- > 0)
        if (strcmp(text, "reset") == 0)
            scripted_reset(server);
        else if (strcmp(text, "no-reply") == 0)
            scripted_no_reply(server);
        else if (strncmp(text, "reply-and-close ", 16) == 0)
            scripted_reply_and_close(server, reply + 16);
        else
            scripted_reply_after(server, duration_us(delay), reply);
}

static struct scripted_server *find_server(struct script_runner *runner, char name)
{
    if (name == 'd' && runner->d == NULL) {
        runner->d = scripted_listen(runner->fixture->net, "d:1", 'a');
        scripted_set_node_list(runner->d, "a a 1 1,b b 1 1,c c 1 1");
    }
    return name == 'a'   ? runner->fixture->a
           : name == 'b' ? runner->fixture->b
           : name == 'c' ? runner->fixture->c
                         : runner->d;
}

/* Runs a line that controls a node, such as "a: REPLY | REPLY", "a knows b=100 c" or "a refuses". */
static void run_node_line(struct script_runner *runner, char *line)
{
    struct scripted_server *server = find_server(runner, line[0]);
    char rows[1024], *at = rows, *rest;

    if (line[1] == ':') {
        for (rest = line + 3; rest != NULL;) {
            char *reply = rest, *end = strstr(rest, " | ");

            rest = end != NULL ? end + 3 : NULL;
            if (end != NULL)
                *end = '\0';
            add_reply(runner, server, reply);
        }
    } else if (strncmp(line + 2, "knows", 5) == 0) {
        if (line[8] != line[0])
            at += sprintf(at, "%c %c 1 1", line[0], line[0]);
        for (char *node = strtok(line + 7, " "); node != NULL; node = strtok(NULL, " "))
            at +=
                sprintf(at, "%s%c %s 1 %s", at > rows ? "," : "", node[0],
                        node[1] == '@' ? node + 2 : (char[]){node[0], '\0'}, node[1] == '=' ? node + 2 : "1");
        scripted_set_node_list(server, rows);
    } else if (strncmp(line + 2, "hello", 5) == 0) {
        snprintf(rows, sizeof(rows), "%s\r\n", line + 8);
        scripted_set_hello(server, rows);
    } else if (strcmp(line + 2, "refuses") == 0 || strcmp(line + 2, "refuses late") == 0) {
        scripted_refuse(server, line[9] != '\0');
    } else if (strcmp(line + 2, "freezes") == 0) {
        scripted_freeze(server);
    } else if (strcmp(line + 2, "closes") == 0) {
        scripted_close_all(server);
    } else {
        assert_string_equal(line + 2, "accepts");
        scripted_accept(server);
    }
}

/* Creates a client from OPTION=VALUE arguments and, unless `is_new` is true, connects it to node a. */
static void create_client(struct script_runner *runner, char **word, size_t count, bool is_new)
{
    struct disq_options options = {0};

    for (size_t i = 1; i < count; i++) {
        char *value = strchr(word[i], '=');

        *value = '\0';
        assert_int_equal(disq_options_set(&options, word[i], value + 1), 0);
    }
    (is_new ? fixture_client : fixture_connected_client)(runner->fixture, options);
    runner->home[0] = disq_home_node_id(runner->fixture->client)[0];
    runner->node[0] = disq_reading_node_id(runner->fixture->client)[0];
}

/* Starts each call in a comma-separated list such as "ackjob a7, nack a7". */
static void start_calls(struct script_runner *runner, char **word, size_t count)
{
    for (size_t first = 0, i = 0; i < count; i++) {
        char *comma = strchr(word[i], ',');

        if (comma != NULL)
            *comma = '\0';
        else if (i + 1 < count)
            continue;
        make_call(runner, NULL, word + first, i + 1 - first, true);
        first = i + 1;
    }
    disq_process(runner->fixture->client);
}

/* Sets the addresses that "name:1" resolves to. */
static void set_addresses(struct script_runner *runner, char **word, size_t count)
{
    char addresses[64] = "";

    for (size_t i = 0; i < count; i++)
        sprintf(addresses + strlen(addresses), "%s%s:1", i > 0 ? "," : "", word[i]);
    scripted_set_host(runner->fixture->net, "name:1", addresses);
}

static void run_line(struct script_runner *runner, char *line)
{
    int64_t pause_us = 0;
    char *word[64];
    size_t count = 0;
    int times = 1;

    if (strchr("abcd", line[0]) != NULL && strchr(": ", line[1]) != NULL) {
        run_node_line(runner, line);
        return;
    }
    for (char *at = strtok(line, " "); at != NULL; at = strtok(NULL, " "))
        word[count++] = at;
    if (strcmp(word[0], "client") == 0 || strcmp(word[0], "new") == 0) {
        bool is_new = word[0][0] == 'n';

        create_client(runner, word + is_new, count - is_new, is_new);
        return;
    }
    if (strcmp(word[0], "wait") == 0) {
        assert_int_equal(count, 2);
        scripted_advance(runner->fixture->net, duration_us(word[1]));
        return;
    }
    if (strcmp(word[0], "name") == 0) {
        set_addresses(runner, word + 2, count - 2);
        return;
    }
    if (strcmp(word[0], "random") == 0) {
        assert_int_equal(count, 2);
        assert_int_equal(strspn(word[1], "0123456789"), strlen(word[1]));
        scripted_set_random(runner->fixture->net, (uint64_t)atoi(word[1]));
        return;
    }
    if (runner->fixture->client == NULL)
        create_client(runner, NULL, 0, false);
    if (strcmp(word[0], "start") == 0) {
        start_calls(runner, word + 1, count - 1);
    } else if (strcmp(word[0], "process") == 0) {
        disq_process(runner->fixture->client);
    } else if (strcmp(word[0], "move") == 0) {
        disq_move(runner->fixture->client);
    } else if (strcmp(word[0], "cancel") == 0) {
        disq_cancel(runner->fixture->client);
    } else if (strcmp(word[0], "dials") == 0) {
        fputs("  ", runner->out);
        print_abbreviated(runner->out, scripted_dials(runner->fixture->net));
        fputs("\n", runner->out);
    } else { /* a call, optionally prefixed by "5x" or "5x every 1s" */
        size_t first = parse_repeat(word[0], &times) > 0 ? 1 : 0;

        if (first == 1 && strcmp(word[1], "every") == 0) {
            pause_us = duration_us(word[2]);
            first = 3;
        }
        repeat_call(runner, word + first, count - first, times, pause_us);
    }
}

/* ---- Script files ---- */

/* The script line being executed, in memory shared with the parent process (see main). */
static struct position {
    char path[256]; /* empty between scripts */
    int line;
} * position;

/* Runs the blank-line-separated scripts in a file and returns its regenerated text. The caller frees it. */
static char *run_script_file(const char *path, FILE *file)
{
    char line[1024], *text;
    size_t size;
    struct script_runner runner = {.out = open_memstream(&text, &size)};

    snprintf(position->path, sizeof(position->path), "%s", path);
    position->line = 0;
    while (fgets(line, sizeof(line), file) != NULL) {
        position->line++;
        if (line[0] == ' ')
            continue;
        fputs(line, runner.out);
        line[strcspn(line, "\n")] = '\0';
        if (runner.fixture == NULL)
            fixture_setup((void **)&runner.fixture);
        if (line[0] == '\0') {
            fixture_teardown((void **)&runner.fixture);
            runner.fixture = NULL;
            runner.d = NULL;
        } else if (line[0] != '#') {
            run_line(&runner, line);
        }
    }
    if (runner.fixture != NULL)
        fixture_teardown((void **)&runner.fixture);
    position->path[0] = '\0';
    fclose(runner.out);
    return text;
}

TEST_NO_FIXTURE(client_scripts_produce_expected_output)
{
    glob_t files;
    int mismatches = 0;

    assert_int_equal(glob("tests/client_scripts/*.txt", 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        FILE *file = fopen(files.gl_pathv[i], "r+"), *diff;
        char *text = run_script_file(files.gl_pathv[i], file), command[300];

        snprintf(command, sizeof(command), "diff -U2 %s -", files.gl_pathv[i]);
        diff = popen(command, "w");
        fputs(text, diff);
        mismatches += pclose(diff) != 0;
        if (getenv("WRITE") != NULL) {
            rewind(file);
            fputs(text, file);
            assert_int_equal(ftruncate(fileno(file), ftell(file)), 0);
        }
        fclose(file);
        free(text);
    }
    globfree(&files);
    assert_int_equal(mismatches, 0);
}

/* Runs the test in a child process so that the parent can report the current script and line after a failed
 * assertion, a signal or a sanitizer error. In gdb, use `set follow-fork-mode child`. */
int main(void)
{
    int status;
    pid_t child;

    position = mmap(NULL, sizeof(*position), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    child = position != MAP_FAILED ? fork() : -1;
    if (child == 0)
        return run_test_list(test_list, test_count);
    if (child < 0 || waitpid(child, &status, 0) != child) {
        perror("test_client_scripts");
        return 1;
    }
    if (position->path[0] != '\0')
        fprintf(stderr, "%s:%d: the script aborted at this line\n", position->path, position->line);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
