/* SPDX-License-Identifier: MIT */
/* The command `scn proxy`: a real server for the tests of a fixture, which chooses the faults. */
#include "scenarios/scn/proxy/proxy.h"
#include "scenarios/scn/runner/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

struct proxy_options {
    const char *spawn;
    bool shows_help;
};

/* clang-format off */
static const struct cli_option table[] = {
    {"--spawn", "COMMAND", "a command", "starts the server, such as redis-server --port {port} --bind 127.0.0.1", cli_read_text, offsetof(struct proxy_options, spawn)},
    {"--help",  NULL,      NULL,        "print this help", NULL, offsetof(struct proxy_options, shows_help)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"scn", table, CLI_OPERANDS};

static int print_help(void)
{
    fputs("usage: scn proxy --spawn COMMAND\n"
          "\n"
          "Starts a real server for the fixture `redis_server`, and lets its tests choose\n"
          "what goes wrong. Prints a line of JSON with the port for clients and the control\n"
          "port. Ends with the process that has started it. See docs/fixtures.md.\n"
          "\n"
          "Options:\n"
          "\n",
          stdout);
    cli_print_options(&cli, stdout);
    options_print_docs_dir(stdout);
    return EXIT_PASSED;
}

/* Prints the ports, or why there are none. */
static int serve(struct proxy *proxy, const char *control, const sigset_t *ends)
{
    proxy_begin(proxy);
    if (proxy->error.size > 0) {
        fprintf(stderr, "scn: %s\n", proxy->error.data);
        return EXIT_INVALID;
    }
    printf("{\"nodes\": [{\"name\": \"A\", \"host\": \"127.0.0.1\", \"port\": %s}], \"control\": %s}\n",
           strchr(proxy->address, ':') + 1, strchr(control, ':') + 1);
    if (fflush(stdout) == 0)
        proxy_run(proxy, ends);
    return EXIT_PASSED;
}

int proxy(char **argv)
{
    struct proxy_options options = {0};
    struct proxy proxy = {.root = getppid(), .exchanges.is_for_fixture = true};
    int count = cli_parse(&cli, &options, argv + 1, stderr), code;
    char control[32];
    sigset_t ends;

    if (count >= 0 && options.shows_help)
        return print_help();
    if (count != 0 || options.spawn == NULL || strstr(options.spawn, "{port}") == NULL) {
        if (count >= 0)
            fputs("scn: expected a command with {port}: scn proxy --spawn 'redis-server --port {port} --bind "
                  "127.0.0.1'\n",
                  stderr);
        return EXIT_INVALID;
    }
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    sigemptyset(&ends);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGINT);
    sigprocmask(SIG_BLOCK, &ends, NULL);
    proxy.control.listener = bind_free_port(control);
    listen(proxy.control.listener, SOMAXCONN);
    proxy_init(&proxy, options.spawn);
    code = serve(&proxy, control, &ends);
    proxy_fini(&proxy);
    return code;
}
