/* SPDX-License-Identifier: MIT */
/* Tests how `scn sweep` starts and queries the --spawn server, mockd and the proxy. When run with arguments,
 * this program acts as a stub server that sends scripted replies. */
#include "scenarios/scn/proxy/real_server.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/sweep/server.h"
#include "tests/support/test.h"
#include "tests/support/wildcard.h"

#include <arpa/inet.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define SET_UP    set_up
#define TEAR_DOWN tear_down

/* ---- Stub server ---- */

/* Appends the reply for the first pattern that occurs in `request`, or +OK if none does. `rules` holds pairs
 * of pattern and reply. A pattern prefixed with `1` matches only once, and `;` in a reply means CRLF. */
static void add_reply(struct buffer *out, const char *request, char **rules)
{
    const char *reply = "+OK;";

    for (; rules[0] != NULL; rules += 2) {
        bool is_once = rules[0][0] == '1';

        if (strstr(request, rules[0] + is_once) == NULL)
            continue;
        if (is_once)
            rules[0] = "1none";
        reply = rules[1];
        break;
    }
    for (; *reply != '\0'; reply++)
        buffer_add_text(out, *reply == ';' ? "\r\n" : (char[]){*reply, '\0'});
}

/* Runs the stub server, which replies to one request per connection. */
static int serve(int port, char **rules)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons((uint16_t)port)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);

    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(listener, (struct sockaddr *)&address, sizeof(address)) != 0 || listen(listener, 9) != 0)
        return 1;
    for (;;) {
        int fd = accept(listener, NULL, NULL);
        struct buffer out = {0};
        char request[4096] = "";

        if (read(fd, request, sizeof(request) - 1) > 0)
            add_reply(&out, request, rules);
        if (out.size > 0 && write(fd, out.data, out.size) < 0)
            return 1;
        buffer_fini(&out);
        close(fd);
    }
}

/* ---- Server lifecycle ---- */

static char self[PATH_MAX];

struct fixture {
    struct real_server server;
    char spawn[PATH_MAX + 4096];
    struct buffer error;
};

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    real_server_init(&f->server, f->spawn);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    real_server_fini(&f->server);
    buffer_fini(&f->error);
    free(f);
    return chdir("/"); /* leave the server's deleted directory */
}

/* Starts a stub server with the given reply rules. Returns the error message, or "" on success. */
static const char *run_stub(struct fixture *f, const char *rules)
{
    snprintf(f->spawn, sizeof(f->spawn), "exec %s {port} %s", self, rules);
    f->error.size = 0;
    if (real_server_reset(&f->server, &f->error))
        return "";
    return f->error.data;
}

/* The exit must be reported immediately, without waiting for the 20-second startup timeout. */
TEST(early_exit_is_reported_with_output, struct fixture *f)
{
    static const struct {
        const char *spawn, *error;
    } rows[] = {
        {"exit 3", "*--spawn*exited*"},
        {"true", "*--spawn*exited*"},
        {"echo oh; echo no >&2; exit 3", "*--spawn*exited*: oh no"},
        {"seq 5", "*--spawn*exited*: *2 lines*) 3 4 5"},
        {"echo {port}", "*--spawn*exited*: "},
    };
    int64_t start_us = real_now_us();

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char expected[128];

        snprintf(expected, sizeof(expected), "%s%s", rows[i].error,
                 i == 4 ? strchr(f->server.address, ':') + 1 : "");
        strcpy(f->spawn, rows[i].spawn);
        f->error.size = 0;
        assert_false(real_server_reset(&f->server, &f->error));
        assert_matches(f->error.data, expected);
    }
    assert_true(real_now_us() - start_us < (int64_t)ARRAY_LEN(rows) * 20000000);
}

TEST(rejects_server_with_existing_data)
{
    static const struct {
        const char *rules, *error;
    } rows[] = {
        {"", ""},
        {"DBSIZE ':0;'", ""},
        {"DBSIZE ':1;'", "*DBSIZE* 1*"},
        {"dir '*2;$3;dir;$5;/data;'", "*directory* /data*"},
        {"dir \"*2;\\$3;dir;\\$21;$PWD;\"", ""},
        {"dir \"*2;\\$3;dir;\\$21;$PWD;\" DBSIZE ':70;'", "*DBSIZE* 70*"},
        {"C '-NOAUTH Authentication required.;' DBSIZE ':1;'", "*password*NOAUTH Authentication required.*"},
        {"CONFIG '-ERR unknown command;' DBSIZE '-NOAUTH oh;'", "*password*NOAUTH oh*"},
        {"CONFIG '-ERR unknown command `CONFIG`;' DBSIZE '-ERR unknown command;'", ""}, /* as in Disque */
        {"PING '-NOAUTH oh;'", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_matches(run_stub(*state, rows[i].rules), rows[i].error);
}

TEST(startup_waits_for_server_to_load, struct fixture *f)
{
    assert_string_equal(run_stub(f, "1PING '-LOADING;' 1PING '-LOADING oh;' DBSIZE ':0;' PING '+now;'"), "");
    assert_true(bytes_equal_text(real_server_query(&f->server, "PING", NULL).text, "now"));
}

/* A server that outlives its command must be rejected, because the next run would reuse it. */
TEST(rejects_server_that_outlives_spawn_command, struct fixture *f)
{
    struct subprocess other = {0};
    char *argv[] = {self, strchr(f->server.address, ':') + 1, NULL};

    assert_int_equal(subprocess_start(&other, argv, true), 0);
    while (real_server_query(&f->server, "PING", NULL).kind != VALUE_STATUS)
        ;
    assert_contains(run_stub(f, ""), "left a server running");
    subprocess_fini(&other);
    assert_string_equal(run_stub(f, ""), "");
}

TEST(each_server_gets_fresh_temporary_directory, struct fixture *f)
{
    char dirs[2][64], cwd[PATH_MAX];
    pid_t process;

    for (int i = 0; i < 2; i++) {
        assert_string_equal(run_stub(f, ""), "");
        strcpy(dirs[i], f->server.dir);
        assert_string_equal(getcwd(cwd, sizeof(cwd)), dirs[i]);
        assert_int_equal(mkdir("more", 0700), 0);
        fclose(fopen("more/data", "w"));
        process = f->server.process.supervisor;
    }
    assert_int_equal(access(dirs[0], F_OK), -1);
    assert_int_equal(kill(process, 0), 0);
    real_server_fini(&f->server);
    assert_int_equal(access(dirs[1], F_OK), -1);
    assert_int_equal(kill(process, 0), -1);
    real_server_init(&f->server, f->spawn);
}

/* ---- Commands that the server rejects ---- */

static void assert_error(struct fixture *f, void (*action)(struct real_server *server, struct buffer *error),
                         const char *pattern)
{
    size_t size;

    f->error.size = 0;
    action(&f->server, &f->error);
    size = f->error.size;
    assert_matches(size > 0 ? f->error.data : "", pattern);
    action(&f->server, &f->error);
    assert_int_equal(f->error.size, size); /* only the first error is kept */
}

TEST(failed_save_is_reported)
{
    run_stub(*state, "SAVE '-ERR no disk;'");
    assert_error(*state, real_server_save, "*SAVE*ERR no disk");
    run_stub(*state, "SAVE '-ERR unknown command;'");
    assert_error(*state, real_server_save, "");
    run_stub(*state, "");
    assert_error(*state, real_server_save, "");
    run_stub(*state, "SAVE ''");
    assert_error(*state, real_server_save, "*SAVE*closed*");
}

TEST(failed_maxmemory_setup_is_reported)
{
    run_stub(*state, "SET '-ERR no;'");
    assert_error(*state, real_server_limit_memory, "*CONFIG SET maxmemory-policy noeviction*ERR no");
    run_stub(*state, "noeviction '+OK;' SET '-ERR no;'");
    assert_error(*state, real_server_limit_memory, "*CONFIG SET maxmemory 1*ERR no");
}

TEST(failover_is_skipped_if_replicaof_is_unsupported, struct fixture *f)
{
    pid_t process;

    assert_string_equal(run_stub(f, "REPLICAOF '-ERR unknown command;'"), "");
    process = f->server.process.supervisor;
    real_server_fail_over(&f->server, &f->error);
    assert_int_equal(f->server.process.supervisor, process);
    assert_int_equal(f->server.demoted.supervisor, 0);
    assert_int_equal(f->error.size, 0);
}

/* ---- Server queries ---- */

static bool set_is_write_command(struct real_server *server)
{
    return real_server_is_write_command(server, bytes_of("SET"));
}

static bool unlisted_client_is_blocked(struct real_server *server)
{
    return real_server_is_client_blocked(server, server->port_holder);
}

TEST(server_state_is_read_from_info_and_other_replies, struct fixture *f)
{
    static const struct {
        bool (*query)(struct real_server *server);
        const char *rules;
        bool expected;
    } rows[] = {
        {real_server_has_unsaved_changes, "INFO '$39;# x;rdb_changes_since_last_save:1;a:0;;'", true},
        {real_server_has_unsaved_changes, "INFO '$39;# x;rdb_changes_since_last_save:0;a:1;;'", false},
        {real_server_has_unsaved_changes, "INFO '-ERR oh;'", false},
        {real_server_has_aof, "appendonly '*2;$10;appendonly;$3;yes;'", true},
        {real_server_has_aof, "appendonly '*2;$10;appendonly;$2;no;'", false},
        {real_server_has_aof, "appendonly '*0;'", false},
        {real_server_has_aof, "appendonly '-ERR unknown command;'", false},
        {set_is_write_command, "COMMAND '*1;*4;$3;set;:-3;*2;+write;+denyoom;:1;'", true},
        {set_is_write_command, "COMMAND '*1;*4;$3;set;:-3;*2;+denyoom;+write;:1;'", true},
        {set_is_write_command, "COMMAND '*1;*4;$3;set;:-3;*2;+readonly;+fast;:1;'", false},
        {set_is_write_command, "COMMAND '*1;*-1;'", false},
        {set_is_write_command, "COMMAND '-ERR unknown command;'", false},
        {unlisted_client_is_blocked, "CLIENT '-ERR unknown command;'", true}, /* assume blocked if unknown */
        {unlisted_client_is_blocked, "CLIENT '$9;id=1 a=b;;'", true},
    };
    struct buffer rules = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        buffer_printf(&rules, " 1%s", rows[i].rules);
    assert_string_equal(run_stub(f, rules.data), "");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (rows[i].query(&f->server) != rows[i].expected)
            fail_msg("unexpected result for %s", rows[i].rules);
    buffer_fini(&rules);
}

/* CLIENT LIST identifies each client by its address and marks blocked clients with the `b` flag. */
TEST(blocked_client_is_found_by_address, struct fixture *f)
{
    static const struct {
        const char *flags;
        bool blocks;
    } rows[] = {{"N", false}, {"b", true}, {"xb", true}, {"", false}};
    int port = atoi(strchr(f->server.address, ':') + 1); /* port_holder stands in for a client socket */
    struct buffer rules = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *other = rows[i].blocks ? "N" : "b";
        char list[300];
        int size = snprintf(list, sizeof(list),
                            "id=1 addr=127.0.0.1:%d1 flags=%s db=b\nid=2 addr=127.0.0.1:%d flags=%s db=b\n"
                            "id=3 addr=127.0.0.1:1 flags=%s db=b\n",
                            port, other, port, rows[i].flags, other);

        buffer_printf(&rules, "1CLIENT '$%d;%s;' ", size, list);
    }
    assert_string_equal(run_stub(f, rules.data), "");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(real_server_is_client_blocked(&f->server, f->server.port_holder), rows[i].blocks);
    buffer_fini(&rules);
}

/* ---- Control port ---- */

/* Starts a stub server with the given reply rules and returns a handle that uses it as the control port. */
static struct server start_control_server(struct fixture *f, const char *rules)
{
    struct server server = {.error = &f->error};

    assert_string_equal(run_stub(f, rules), "");
    disq_env_default(&server.env);
    strcpy(server.control, f->server.address);
    return server;
}

#define NODE(name, port) "*6;+name;$1;" name ";+host;$9;127.0.0.1;+port;:" port ";"

TEST(placeholders_expand_to_current_cluster, struct fixture *f)
{
    static const struct {
        const char *rules, *expanded;
    } rows[] = {
        {"nodes '*2;" NODE("A", "7711") NODE("B", "7712") "'",
         "7711 7711 7712 {port3} 127.0.0.1:7711,127.0.0.1:7712 771177117711{ {x7711} --p=7711 {"},
        {"nodes '*1;" NODE("A", "7713") "'",
         "7713 7713 {port2} {port3} 127.0.0.1:7713 771377137713{ {x7713} --p=7713 {"},
    };
    static char *const argv[] = {
        "{port}",    "{port1}",    "{port2}", "{port3}",   "{nodes}", "{port}{port1}{port}{",
        "{x{port}}", "--p={port}", "{",       "{control}", NULL};
    struct server server = start_control_server(f, "");

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct arena arena = {0};
        struct buffer line = {0};
        char **expanded;

        assert_string_equal(run_stub(f, rows[i].rules), "");
        assert_true(server_new_cluster(&server, "3", "crash A"));
        expanded = subprocess_expand_argv(&server.placeholders, argv, &arena);
        for (size_t word = 0; word < 9; word++)
            buffer_printf(&line, "%s%s", word > 0 ? " " : "", expanded[word]);
        assert_string_equal(line.data, rows[i].expanded);
        assert_string_equal(expanded[9], server.control);
        assert_null(expanded[10]);
        assert_true(bytes_equal_text(buffer_bytes(&server.names), i == 0 ? "A B" : "A"));
        buffer_fini(&line);
        arena_fini(&arena);
    }
    server_stop(&server);
}

TEST(cluster_creation_reports_first_error, struct fixture *f)
{
    static const struct {
        const char *rules, *spawn, *step, *error;
    } rows[] = {
        {"announce '-ERR one;' new '-ERR two;'", NULL, "crash A", "announce none: ERR one"},
        {"'new 3 then crash A' '-ERR two;' nodes '-ERR three;'", NULL, "crash A",
         "new 3 then crash A: ERR two"},
        {"then '-ERR four;' 'new 3' '-ERR two;'", NULL, "", "new 3: ERR two"},
        {"nodes '-ERR three;'", NULL, "", "nodes: ERR three"},
        {"nodes ''", NULL, "", "*mockd*reply*nodes*"},
        {"nodes '-the server has ended;'", "redis-server", "", "the server has ended"},
        {"nodes ''", "redis-server", "", "*proxy*reply*nodes*"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct server server = start_control_server(f, rows[i].rules);
        struct arena arena = {0};
        struct value reply;
        size_t size;

        server.spawn = rows[i].spawn;
        assert_false(server_new_cluster(&server, "3", rows[i].step));
        assert_matches(f->error.data, rows[i].error);
        size = f->error.size;
        assert_false(server_query(&server, "jobs", &arena, &reply)); /* later queries fail too */
        assert_matches(f->error.data, rows[i].error);
        assert_int_equal(f->error.size, size);
        arena_fini(&arena);
    }
}

/* Stopping the proxy must also kill the server that it spawned and remove the server's directory. */
TEST(stopping_proxy_cleans_up_server, struct fixture *f)
{
    char file[] = "/tmp/server-XXXXXX", spawn[PATH_MAX + 64], dir[64];
    int fd = mkstemp(file), process;
    struct server server;
    FILE *info;

    snprintf(spawn, sizeof(spawn), "echo $$ $PWD >%s; exec %s {port}", file, self);
    assert_true(server_start(&server, spawn, &f->error));
    assert_true(server_new_cluster(&server, "1", ""));
    assert_int_equal(getpgid(server.process), server.process); /* own group, so Ctrl-C reaches only scn */
    info = fopen(file, "r");
    assert_int_equal(fscanf(info, "%d %63s", &process, dir), 2);
    fclose(info);
    assert_int_equal(kill(process, 0), 0);
    assert_int_equal(access(dir, F_OK), 0);
    server_stop(&server);
    assert_int_equal(kill(process, 0), -1);
    assert_int_equal(access(dir, F_OK), -1);
    close(fd);
    unlink(file);
}

/* scn searches PATH for mockd if it is not in the same directory as the running executable. */
TEST(mockd_startup_reports_address_or_error, struct fixture *f)
{
    static const struct {
        const char *script, *error;
    } rows[] = {
        {"echo '{\"nodes\": [], \"control\": 7711}'", ""},
        {"echo 'no port is free'", "*mockd*start*no port is free\n"},
        {"exit 1", "*mockd*start*"},
        {NULL, "*mockd*PATH*No such file*"},
    };
    char dir[] = "/tmp/mockd-XXXXXX", path[64], *saved_path = strdup(getenv("PATH"));

    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/mockd", dir);
    setenv("PATH", dir, true);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct server server;

        unlink(path);
        if (rows[i].script != NULL) {
            FILE *file = fopen(path, "w");

            fprintf(file, "#!/bin/sh\n%s\n", rows[i].script);
            fclose(file);
            chmod(path, 0700);
        }
        f->error.size = 0;
        assert_int_equal(server_start(&server, NULL, &f->error), i == 0);
        if (i == 0) {
            assert_string_equal(server.control, "127.0.0.1:7711");
            server_stop(&server);
        } else {
            assert_matches(f->error.data, rows[i].error);
        }
    }
    setenv("PATH", saved_path, true);
    free(saved_path);
    rmdir(dir);
}

int main(int argc, char **argv)
{
    if (argc > 1)
        return serve(atoi(argv[1]), argv + 2);
    if (readlink("/proc/self/exe", self, sizeof(self) - 1) <= 0)
        return 1;
    return cmocka_run_group_tests(test_list, NULL, NULL);
}
