/* SPDX-License-Identifier: MIT */
/* How `scn sweep` starts and asks the server of --spawn, and mockd or the proxy. This program is each of
 * them: it says what a test wants. */
#include "scenarios/scn/proxy/real_server.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/sweep/server.h"
#include "tests/support/test.h"

#include <arpa/inet.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- The server ---- */

/* Appends the reply to this request: what stands behind the first of these words that it has, where `;` is
 * the end of a line. A word that begins with `1` counts only once. Else it is +OK. */
static void add_reply(struct buffer *out, const char *request, char **words)
{
    const char *reply = "+OK;";

    for (; words[0] != NULL; words += 2) {
        bool is_once = words[0][0] == '1';

        if (strstr(request, words[0] + is_once) == NULL)
            continue;
        if (is_once)
            words[0] = "1none";
        reply = words[1];
        break;
    }
    for (; *reply != '\0'; reply++)
        buffer_add_text(out, *reply == ';' ? "\r\n" : (char[]){*reply, '\0'});
}

/* Answers one request on each connection. */
static int serve(int port, char **words)
{
    struct sockaddr_in own = {
        .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons((uint16_t)port)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);

    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(listener, (struct sockaddr *)&own, sizeof(own)) != 0 || listen(listener, 9) != 0)
        return 1;
    for (;;) {
        int fd = accept(listener, NULL, NULL);
        struct buffer out = {0};
        char request[4096] = "";

        if (read(fd, request, sizeof(request) - 1) > 0)
            add_reply(&out, request, words);
        if (out.size > 0 && write(fd, out.data, out.size) < 0)
            return 1;
        buffer_fini(&out);
        close(fd);
    }
}

/* ---- The tests ---- */

static char self[PATH_MAX];

struct world {
    struct real_server server;
    char spawn[PATH_MAX + 4096];
    struct buffer error;
};

static int set_up(void **state)
{
    struct world *world = xcalloc(1, sizeof(*world));

    real_server_init(&world->server, world->spawn);
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    struct world *world = *state;

    real_server_fini(&world->server);
    buffer_fini(&world->error);
    free(world);
    return chdir("/"); /* it was in the folder of the server */
}

/* Starts a server that has these replies. Returns the error, or "". */
static const char *start(struct world *world, const char *words)
{
    snprintf(world->spawn, sizeof(world->spawn), "exec %s {port} %s", self, words);
    world->error.size = 0;
    if (real_server_renew(&world->server, &world->error))
        return "";
    return world->error.data;
}

/* At once: scn waits for twenty seconds for a command that still runs. */
static void a_command_that_ends_is_reported_with_what_it_has_said(void **state)
{
    static const struct {
        const char *spawn, *error;
    } all[] = {
        {"exit 3", "the --spawn command exited during startup"},
        {"true", "the --spawn command exited during startup"},
        {"echo oh; echo no >&2; exit 3", "the --spawn command exited during startup: oh no"},
        {"seq 5", "the --spawn command exited during startup: ... (2 lines omitted) 3 4 5"},
        {"echo {port}", "the --spawn command exited during startup: "},
    };
    struct world *world = *state;
    int64_t start_us = real_now_us();

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        char expected[128];

        snprintf(expected, sizeof(expected), "%s%s", all[i].error,
                 i == 4 ? strchr(world->server.address, ':') + 1 : "");
        strcpy(world->spawn, all[i].spawn);
        world->error.size = 0;
        assert_false(real_server_renew(&world->server, &world->error));
        assert_string_equal(world->error.data, expected);
    }
    assert_true(real_now_us() - start_us < (int64_t)ARRAY_LEN(all) * 20000000);
}

static void a_server_with_other_data_is_refused(void **state)
{
    static const struct {
        const char *words, *error;
    } all[] = {
        {"", ""},
        {"DBSIZE ':0;'", ""},
        {"DBSIZE ':1;'", "the --spawn server must start empty, but DBSIZE returned 1"},
        {"dir '*2;$3;dir;$5;/data;'",
         "the --spawn server must store its data in its initial working directory, not in /data"},
        {"dir \"*2;\\$3;dir;\\$21;$PWD;\"", ""},
        {"dir \"*2;\\$3;dir;\\$21;$PWD;\" DBSIZE ':70;'",
         "the --spawn server must start empty, but DBSIZE returned 70"},
        {"C '-NOAUTH Authentication required.;' DBSIZE ':1;'",
         "the --spawn server must not require a password, but replied: NOAUTH Authentication required."},
        {"CONFIG '-ERR unknown command;' DBSIZE '-NOAUTH oh;'",
         "the --spawn server must not require a password, but replied: NOAUTH oh"},
        {"CONFIG '-ERR unknown command `CONFIG`;' DBSIZE '-ERR unknown command;'", ""}, /* such as Disque */
        {"PING '-NOAUTH oh;'", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        assert_string_equal(start(*state, all[i].words), all[i].error);
}

static void a_server_that_loads_its_data_is_waited_for(void **state)
{
    struct world *world = *state;

    assert_string_equal(start(world, "1PING '-LOADING;' 1PING '-LOADING oh;' DBSIZE ':0;' PING '+now;'"), "");
    assert_true(bytes_is(real_server_query(&world->server, "PING", NULL).text, "now"));
}

/* Otherwise the next run would have the same server. */
static void a_server_that_does_not_end_with_its_command_is_refused(void **state)
{
    struct world *world = *state;
    struct subprocess other = {0};
    char *argv[] = {self, strchr(world->server.address, ':') + 1, NULL};

    assert_int_equal(subprocess_start(&other, argv, true), 0);
    while (real_server_query(&world->server, "PING", NULL).kind != VALUE_STATUS)
        ;
    assert_string_equal(start(world, ""), "the --spawn command left a server running after it was killed");
    subprocess_fini(&other);
    assert_string_equal(start(world, ""), "");
}

static void each_server_has_a_folder_of_its_own_and_leaves_nothing(void **state)
{
    struct world *world = *state;
    char folders[2][64], place[PATH_MAX];
    pid_t process;

    for (int i = 0; i < 2; i++) {
        assert_string_equal(start(world, ""), "");
        strcpy(folders[i], world->server.dir);
        assert_string_equal(getcwd(place, sizeof(place)), folders[i]);
        assert_int_equal(mkdir("more", 0700), 0);
        fclose(fopen("more/data", "w"));
        process = world->server.process.supervisor;
    }
    assert_int_equal(access(folders[0], F_OK), -1);
    assert_int_equal(kill(process, 0), 0);
    real_server_fini(&world->server);
    assert_int_equal(access(folders[1], F_OK), -1);
    assert_int_equal(kill(process, 0), -1);
    real_server_init(&world->server, world->spawn);
}

/* ---- What a server refuses ---- */

static void assert_error(struct world *world, void (*act)(struct real_server *server, struct buffer *error),
                         const char *expected)
{
    world->error.size = 0;
    act(&world->server, &world->error);
    act(&world->server, &world->error); /* one error is enough */
    assert_true(bytes_is(buffer_bytes(&world->error), expected));
}

static void a_server_that_cannot_save_is_an_error(void **state)
{
    start(*state, "SAVE '-ERR no disk;'");
    assert_error(*state, real_server_save, "SAVE failed on the --spawn server: ERR no disk");
    start(*state, "SAVE '-ERR unknown command;'");
    assert_error(*state, real_server_save, "");
    start(*state, "");
    assert_error(*state, real_server_save, "");
    start(*state, "SAVE ''");
    assert_error(*state, real_server_save, "SAVE failed on the --spawn server: the connection was closed");
}

static void a_server_that_keeps_its_memory_is_an_error(void **state)
{
    start(*state, "SET '-ERR no;'");
    assert_error(*state, real_server_fill,
                 "CONFIG SET maxmemory-policy noeviction failed on the --spawn server: ERR no");
    start(*state, "noeviction '+OK;' SET '-ERR no;'");
    assert_error(*state, real_server_fill, "CONFIG SET maxmemory 1 failed on the --spawn server: ERR no");
}

static void a_server_that_becomes_no_replica_stays(void **state)
{
    struct world *world = *state;
    pid_t process;

    assert_string_equal(start(world, "REPLICAOF '-ERR unknown command;'"), "");
    process = world->server.process.supervisor;
    real_server_fail_over(&world->server, &world->error);
    assert_int_equal(world->server.process.supervisor, process);
    assert_int_equal(world->server.demoted.supervisor, 0);
    assert_int_equal(world->error.size, 0);
}

/* ---- What it tells ---- */

static bool writes_set(struct real_server *server)
{
    return real_server_can_write(server, bytes_of("SET"));
}

static bool blocks_nobody(struct real_server *server)
{
    return real_server_blocks(server, server->port_holder);
}

static void questions_are_answered_by_what_the_server_says(void **state)
{
    static const struct {
        bool (*ask)(struct real_server *server);
        const char *words;
        bool answer;
    } all[] = {
        {real_server_has_changed, "INFO '$39;# x;rdb_changes_since_last_save:1;a:0;;'", true},
        {real_server_has_changed, "INFO '$39;# x;rdb_changes_since_last_save:0;a:1;;'", false},
        {real_server_has_changed, "INFO '-ERR oh;'", false},
        {real_server_has_log, "appendonly '*2;$10;appendonly;$3;yes;'", true},
        {real_server_has_log, "appendonly '*2;$10;appendonly;$2;no;'", false},
        {real_server_has_log, "appendonly '*0;'", false},
        {real_server_has_log, "appendonly '-ERR unknown command;'", false},
        {writes_set, "COMMAND '*1;*4;$3;set;:-3;*2;+write;+denyoom;:1;'", true},
        {writes_set, "COMMAND '*1;*4;$3;set;:-3;*2;+denyoom;+write;:1;'", true},
        {writes_set, "COMMAND '*1;*4;$3;set;:-3;*2;+readonly;+fast;:1;'", false},
        {writes_set, "COMMAND '*1;*-1;'", false},
        {writes_set, "COMMAND '-ERR unknown command;'", false},
        {blocks_nobody, "CLIENT '-ERR unknown command;'", true}, /* it does not tell */
        {blocks_nobody, "CLIENT '$9;id=1 a=b;;'", true},
    };

    struct world *world = *state;
    struct buffer words = {0};

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        buffer_printf(&words, " 1%s", all[i].words);
    assert_string_equal(start(world, words.data), "");
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (all[i].ask(&world->server) != all[i].answer)
            fail_msg("wrong answer to %s", all[i].words);
    buffer_fini(&words);
}

/* The server names the other end of a client's connection, and marks by `b` that it waits. */
static void a_client_is_found_among_others(void **state)
{
    static const struct {
        const char *flags;
        bool blocks;
    } all[] = {{"N", false}, {"b", true}, {"xb", true}, {"", false}};
    struct world *world = *state;
    int port = atoi(strchr(world->server.address, ':') + 1); /* port_holder is the socket */
    struct buffer words = {0};

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        const char *other = all[i].blocks ? "N" : "b";
        char list[300];
        int size = snprintf(list, sizeof(list),
                            "id=1 addr=127.0.0.1:%d1 flags=%s db=b\nid=2 addr=127.0.0.1:%d flags=%s db=b\n"
                            "id=3 addr=127.0.0.1:1 flags=%s db=b\n",
                            port, other, port, all[i].flags, other);

        buffer_printf(&words, "1CLIENT '$%d;%s;' ", size, list);
    }
    assert_string_equal(start(world, words.data), "");
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        assert_int_equal(real_server_blocks(&world->server, world->server.port_holder), all[i].blocks);
    buffer_fini(&words);
}

/* ---- The control port ---- */

/* Starts a server whose control port has these replies. */
static struct server control(struct world *world, const char *words)
{
    struct server server = {.error = &world->error};

    assert_string_equal(start(world, words), "");
    disq_env_default(&server.env);
    strcpy(server.control, world->server.address);
    return server;
}

#define NODE(name, port) "*6;+name;$1;" name ";+host;$9;127.0.0.1;+port;:" port ";"

static void a_command_line_has_the_places_of_the_present_cluster(void **state)
{
    static const struct {
        const char *words, *filled;
    } all[] = {
        {"nodes '*2;" NODE("A", "7711") NODE("B", "7712") "'",
         "7711 7711 7712 {port3} 127.0.0.1:7711,127.0.0.1:7712 771177117711{ {x7711} --p=7711 {"},
        {"nodes '*1;" NODE("A", "7713") "'",
         "7713 7713 {port2} {port3} 127.0.0.1:7713 771377137713{ {x7713} --p=7713 {"},
    };
    static char *const argv[] = {
        "{port}",    "{port1}",    "{port2}", "{port3}",   "{nodes}", "{port}{port1}{port}{",
        "{x{port}}", "--p={port}", "{",       "{control}", NULL};
    struct world *world = *state;
    struct server server = control(world, "");

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        struct arena arena = {0};
        struct buffer line = {0};
        char **filled;

        assert_string_equal(start(world, all[i].words), "");
        assert_true(server_new_cluster(&server, "3", "crash A"));
        filled = subprocess_expand(&server.placeholders, argv, &arena);
        for (size_t word = 0; word < 9; word++)
            buffer_printf(&line, "%s%s", word > 0 ? " " : "", filled[word]);
        assert_string_equal(line.data, all[i].filled);
        assert_string_equal(filled[9], server.control);
        assert_null(filled[10]);
        assert_true(bytes_is(buffer_bytes(&server.names), i == 0 ? "A B" : "A"));
        buffer_fini(&line);
        arena_fini(&arena);
    }
    server_stop(&server);
}

static void the_first_error_of_a_new_cluster_is_told(void **state)
{
    static const struct {
        const char *words, *spawn, *step, *error;
    } all[] = {
        {"announce '-ERR one;' new '-ERR two;'", NULL, "crash A", "announce none: ERR one"},
        {"'new 3 then crash A' '-ERR two;' nodes '-ERR three;'", NULL, "crash A",
         "new 3 then crash A: ERR two"},
        {"then '-ERR four;' 'new 3' '-ERR two;'", NULL, "", "new 3: ERR two"},
        {"nodes '-ERR three;'", NULL, "", "nodes: ERR three"},
        {"nodes ''", NULL, "", "mockd does not reply to nodes"},
        {"nodes '-the server has ended;'", "redis-server", "", "the server has ended"},
        {"nodes ''", "redis-server", "", "the proxy of --spawn does not reply to nodes"},
    };
    struct world *world = *state;

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        struct server server = control(world, all[i].words);
        struct arena arena = {0};
        struct value reply;

        server.spawn = all[i].spawn;
        assert_false(server_new_cluster(&server, "3", all[i].step));
        assert_string_equal(world->error.data, all[i].error);
        assert_false(server_query(&server, "jobs", &arena, &reply)); /* nothing more is asked */
        assert_string_equal(world->error.data, all[i].error);
        arena_fini(&arena);
    }
}

/* The proxy ends what it has started. */
static void a_server_behind_the_proxy_leaves_nothing(void **state)
{
    struct world *world = *state;
    char file[] = "/tmp/server-XXXXXX", spawn[PATH_MAX + 64], dir[64];
    int fd = mkstemp(file), process;
    struct server server;
    FILE *notes;

    snprintf(spawn, sizeof(spawn), "echo $$ $PWD >%s; exec %s {port}", file, self);
    assert_true(server_start(&server, spawn, &world->error));
    assert_true(server_new_cluster(&server, "1", ""));
    assert_int_equal(getpgid(server.process), server.process); /* a terminal's signals are for scn */
    notes = fopen(file, "r");
    assert_int_equal(fscanf(notes, "%d %63s", &process, dir), 2);
    fclose(notes);
    assert_int_equal(kill(process, 0), 0);
    assert_int_equal(access(dir, F_OK), 0);
    server_stop(&server);
    assert_int_equal(kill(process, 0), -1);
    assert_int_equal(access(dir, F_OK), -1);
    close(fd);
    unlink(file);
}

/* mockd is searched in the PATH if it is not beside this program. */
static void mockd_says_where_it_listens_or_why_it_does_not_start(void **state)
{
    static const struct {
        const char *script, *error;
    } all[] = {
        {"echo '{\"nodes\": [], \"control\": 7711}'", ""},
        {"echo 'no port is free'", "mockd does not start: no port is free\n"},
        {"exit 1", "mockd does not start: "},
        {NULL, "cannot run mockd, which must be beside scn or in the PATH: No such file or directory"},
    };
    struct world *world = *state;
    char dir[] = "/tmp/mockd-XXXXXX", path[64], *earlier = strdup(getenv("PATH"));

    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/mockd", dir);
    setenv("PATH", dir, true);
    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        struct server server;

        unlink(path);
        if (all[i].script != NULL) {
            FILE *file = fopen(path, "w");

            fprintf(file, "#!/bin/sh\n%s\n", all[i].script);
            fclose(file);
            chmod(path, 0700);
        }
        world->error.size = 0;
        assert_int_equal(server_start(&server, NULL, &world->error), i == 0);
        if (i == 0) {
            assert_string_equal(server.control, "127.0.0.1:7711");
            server_stop(&server);
        } else {
            assert_string_equal(world->error.data, all[i].error);
        }
    }
    setenv("PATH", earlier, true);
    free(earlier);
    rmdir(dir);
}

#define LISTED(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        LISTED(a_command_that_ends_is_reported_with_what_it_has_said),
        LISTED(a_server_with_other_data_is_refused),
        LISTED(a_server_that_loads_its_data_is_waited_for),
        LISTED(a_server_that_does_not_end_with_its_command_is_refused),
        LISTED(each_server_has_a_folder_of_its_own_and_leaves_nothing),
        LISTED(a_server_that_cannot_save_is_an_error),
        LISTED(a_server_that_keeps_its_memory_is_an_error),
        LISTED(a_server_that_becomes_no_replica_stays),
        LISTED(questions_are_answered_by_what_the_server_says),
        LISTED(a_client_is_found_among_others),
        LISTED(a_command_line_has_the_places_of_the_present_cluster),
        LISTED(the_first_error_of_a_new_cluster_is_told),
        LISTED(a_server_behind_the_proxy_leaves_nothing),
        LISTED(mockd_says_where_it_listens_or_why_it_does_not_start),
    };

    if (argc > 1)
        return serve(atoi(argv[1]), argv + 2);
    if (readlink("/proc/self/exe", self, sizeof(self) - 1) <= 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
