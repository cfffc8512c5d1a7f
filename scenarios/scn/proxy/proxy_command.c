/* SPDX-License-Identifier: MIT */
/* Implements `scn proxy`, which runs a real server behind the fault proxy for use by test fixtures. */
#include "scenarios/scn/proxy/proxy.h"
#include "scenarios/scn/runner/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

struct proxy_options {
    const char *spawn;
    bool show_help;
};

/* clang-format off */
static const struct cli_option table[] = {
    {"--spawn", "COMMAND", "a command", "command that starts the server, e.g. redis-server --port {port} --bind 127.0.0.1", cli_parse_string, offsetof(struct proxy_options, spawn)},
    {"--help",  NULL,      NULL,        "print this help", NULL, offsetof(struct proxy_options, show_help)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"scn", table, CLI_OPERANDS};

static int print_help(void)
{
    fputs("usage: scn proxy --spawn COMMAND\n"
          "\n"
          "Runs a real server behind a fault-injecting proxy for the `redis_server`\n"
          "fixture. Prints the client and control ports as one line of JSON, and exits when\n"
          "its parent process does. See docs/fixtures.md.\n"
          "\n"
          "Options:\n"
          "\n",
          stdout);
    cli_print_options(&cli, stdout);
    options_print_docs_dir(stdout);
    return EXIT_PASSED;
}

/* Starts the server, prints the ports and runs the proxy until it is signaled. Returns the exit status. */
static int start_and_run_proxy(struct proxy *proxy, const char *control, const sigset_t *stop_signals)
{
    proxy_start_trial(proxy);
    if (proxy->error.size > 0) {
        fprintf(stderr, "scn: %s\n", proxy->error.data);
        return EXIT_INVALID;
    }
    printf("{\"nodes\": [{\"name\": \"A\", \"host\": \"127.0.0.1\", \"port\": %s}], \"control\": %s}\n",
           strchr(proxy->address, ':') + 1, strchr(control, ':') + 1);
    if (fflush(stdout) == 0)
        proxy_run(proxy, stop_signals);
    return EXIT_PASSED;
}

int proxy_main(char **argv)
{
    struct proxy_options options = {0};
    struct proxy proxy = {.root = getppid(), .exchanges.is_for_fixture = true};
    int count = cli_parse(&cli, &options, argv + 1, stderr), code;
    char control[32];
    sigset_t stop_signals;

    if (count >= 0 && options.show_help)
        return print_help();
    if (count != 0 || options.spawn == NULL || strstr(options.spawn, "{port}") == NULL) {
        if (count >= 0)
            fputs("scn: expected --spawn with a command containing {port}, e.g. scn proxy --spawn "
                  "'redis-server --port {port} --bind 127.0.0.1'\n",
                  stderr);
        return EXIT_INVALID;
    }
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    sigemptyset(&stop_signals);
    sigaddset(&stop_signals, SIGTERM);
    sigaddset(&stop_signals, SIGINT);
    sigprocmask(SIG_BLOCK, &stop_signals, NULL);
    proxy.control.listener = bind_free_port(control);
    listen(proxy.control.listener, SOMAXCONN);
    proxy_init(&proxy, options.spawn);
    code = start_and_run_proxy(&proxy, control, &stop_signals);
    proxy_fini(&proxy);
    return code;
}
