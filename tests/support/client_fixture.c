/* SPDX-License-Identifier: MIT */
#include "tests/support/client_fixture.h"

#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void on_event(void *ctx, const struct disq_event *event)
{
    static const char *const kinds[] = {
        [DISQ_EVENT_CONNECTED] = "connected",     [DISQ_EVENT_DISCONNECTED] = "disconnected",
        [DISQ_EVENT_UNREACHABLE] = "unreachable", [DISQ_EVENT_MOVED] = "moved",
        [DISQ_EVENT_RESENT] = "resent",
    };
    struct client_fixture *f = ctx;
    size_t used = strlen(f->events);

    f->last[event->kind] = *event;
    if (event->kind == DISQ_EVENT_DONE)
        return;
    snprintf(f->events + used, sizeof(f->events) - used, "%s%s%s%s%s%s%s|", kinds[event->kind],
             event->from != NULL ? " " : "", event->from != NULL ? event->from : "",
             event->to != NULL ? " " : "", event->to != NULL ? event->to : "", event->error != 0 ? " " : "",
             event->error != 0 ? disq_error_name(event->error) : "");
    assert_true(strlen(f->events) < sizeof(f->events) - 1); /* otherwise, the event may have been truncated */
}

int fixture_setup(void **state)
{
    struct client_fixture *f = calloc(1, sizeof(*f));

    f->net = scripted_new();
    f->a = scripted_listen(f->net, "a:1", 'a');
    f->b = scripted_listen(f->net, "b:1", 'b');
    f->c = scripted_listen(f->net, "c:1", 'c');
    scripted_set_node_list(f->a, "a a 1 1,b b 1 1,c c 1 1");
    scripted_set_node_list(f->b, "b b 1 1,a a 1 1,c c 1 1");
    scripted_set_node_list(f->c, "c c 1 1,a a 1 1,b b 1 1");
    *state = f;
    return 0;
}

int fixture_teardown(void **state)
{
    struct client_fixture *f = *state;

    disq_worker_free(f->worker);
    disq_free(f->client);
    scripted_free(f->net);
    free(f);
    return 0;
}

struct disq *fixture_client(struct client_fixture *f, struct disq_options options)
{
    disq_free(f->client);
    options.nodes = options.nodes != NULL ? options.nodes : "a:1";
    options.env = scripted_env(f->net);
    options.on_event = on_event;
    options.event_ctx = f;
    f->client = disq_new(&options);
    return f->client;
}

struct disq *fixture_connected_client(struct client_fixture *f, struct disq_options options)
{
    struct disq *client = fixture_client(f, options);

    if (client == NULL || disq_hello(client, NULL) != 0)
        abort();
    scripted_clear_requests(f->a);
    fixture_clear_events(f);
    return client;
}

void fixture_clear_events(struct client_fixture *f)
{
    f->events[0] = '\0';
}

int64_t fixture_elapsed_ms(const struct client_fixture *f)
{
    return (scripted_now_us(f->net) - SCRIPTED_START_US) / 1000;
}
