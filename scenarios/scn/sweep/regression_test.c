/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/regression_test.h"

#include <ctype.h>

#define NOT_TRIGGERED                                                                                        \
    "\"the fault was never triggered; if the program now sends different commands, delete this test and "    \
    "rerun the sweep\""

/* Appends the arguments as JSON strings, which are also valid Python and JavaScript literals. */
static void add_arguments(struct buffer *out, char *const *argv, const char *port)
{
    for (size_t i = 0; argv[i] != NULL; i++) {
        buffer_add_text(out, i > 0 ? ", " : "");
        buffer_add_json(out, bytes_of(argv[i]));
        if (strstr(argv[i], "{port}") != NULL)
            buffer_printf(out, ".replace(\"{port}\", %s)", port);
    }
}

/* The command may be `npm test`, which also runs the generated test; SCN_FAULT prevents that recursion.
 * DISQUE_CONTROL makes fixtures in the command use this server instead of starting their own. */
static void write_jest_test(struct buffer *out, const char *title, struct bytes fault, char *const *argv)
{
    buffer_add_text(out, "test(");
    buffer_add_json(out, bytes_of(title));
    buffer_add_text(out,
                    ", require(\"disque-mockd\").withRedisServer(async (server) => {\n"
                    "    if (\"SCN_FAULT\" in process.env) return; // avoid running this test recursively\n"
                    "    const env = { ...process.env, REDIS_URL: server.url, DISQUE_CONTROL: "
                    "`127.0.0.1:${server.control}`, SCN_FAULT: ");
    buffer_add_json(out, bytes_of(title));
    buffer_add_text(out, " };\n    const fault = await server.fault(");
    buffer_add_json(out, fault);
    buffer_add_text(out, ");\n    require(\"node:child_process\").execFileSync(");
    add_arguments(out, (char *[]){argv[0], NULL}, "server.port");
    buffer_add_text(out, ", [");
    add_arguments(out, argv + 1, "server.port");
    buffer_add_text(out, "], { env, timeout: 60000, stdio: \"inherit\" });\n"
                         "    require(\"node:assert\").ok(await fault.hits(), " NOT_TRIGGERED ");\n"
                         "}), 70000);\n");
}

static void write_pytest_test(struct buffer *out, const char *title, struct bytes fault, char *const *argv)
{
    buffer_add_text(out, "import os, subprocess\n\ndef test_");
    for (const char *at = title; *at != '\0'; at++)
        buffer_add_char(out, (char)(isalnum((unsigned char)*at) ? tolower((unsigned char)*at) : '_'));
    buffer_add_text(out, "(redis_server):\n"
                         "    if \"SCN_FAULT\" in os.environ:\n"
                         "        return  # avoid running this test recursively\n"
                         "    env = {**os.environ, \"REDIS_URL\": redis_server.url, \"DISQUE_CONTROL\": "
                         "f\"127.0.0.1:{redis_server.control}\",\n"
                         "           \"SCN_FAULT\": ");
    buffer_add_json(out, bytes_of(title));
    buffer_add_text(out, "}\n    fault = redis_server.fault(");
    buffer_add_json(out, fault);
    buffer_add_text(out, ")\n    subprocess.run([");
    add_arguments(out, argv, "str(redis_server.port)");
    buffer_add_text(out, "], env=env, check=True, timeout=60)\n"
                         "    assert fault.hits(), " NOT_TRIGGERED "\n");
}

void regression_test_write(struct buffer *out, const char *title, const char *step, char *const *argv)
{
    const char *slash = strrchr(argv[0], '/');
    struct bytes fault = bytes_of(step);

    if (!bytes_has_prefix(fault, "fault "))
        return;
    fault = bytes_skip_prefix(fault, strlen("fault "));
    if (bytes_list_contains(bytes_of("node,npm,npx,yarn,pnpm"), ',', slash != NULL ? slash + 1 : argv[0]))
        write_jest_test(out, title, fault, argv);
    else
        write_pytest_test(out, title, fault, argv);
}
