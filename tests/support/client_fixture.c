/* SPDX-License-Identifier: MIT */
#include "tests/support/client_fixture.h"

static void append_to_log(struct client_fixture *f, const char *separator, const char *word)
{
    assert_true(strlen(f->events) + strlen(separator) + strlen(word) < sizeof(f->events));
    strcat(f->events, separator);
    strcat(f->events, word);
}

static void on_event(void *ctx, const struct disq_event *event)
{
    static const char *const kinds[] = {
        [DISQ_EVENT_CONNECTED] = "connected",     [DISQ_EVENT_DISCONNECTED] = "disconnected",
        [DISQ_EVENT_UNREACHABLE] = "unreachable", [DISQ_EVENT_MOVED] = "moved",
        [DISQ_EVENT_RESENT] = "resent",
    };
    struct client_fixture *f = ctx;

    f->last[event->kind] = *event;
    if (event->kind == DISQ_EVENT_DONE)
        return;

    append_to_log(f, "", kinds[event->kind]);
    if (event->from != NULL)
        append_to_log(f, " ", event->from);
    if (event->to != NULL)
        append_to_log(f, " ", event->to);
    if (event->error != 0)
        append_to_log(f, " ", disq_error_name(event->error));
    append_to_log(f, "", "|");
}

void fixture_set_up(void **state)
{
    struct client_fixture *f = calloc(1, sizeof(*f));

    f->net = scripted_new();
    f->a = scripted_listen(f->net, "a:1", 'a');
    f->b = scripted_listen(f->net, "b:1", 'b');
    f->c = scripted_listen(f->net, "c:1", 'c');

    /* Each row has an ID, a host, a port and a priority. Every node lists itself first. */
    scripted_set_node_list(f->a, "a a 1 1,b b 1 1,c c 1 1");
    scripted_set_node_list(f->b, "b b 1 1,a a 1 1,c c 1 1");
    scripted_set_node_list(f->c, "c c 1 1,a a 1 1,b b 1 1");
    *state = f;
}

void fixture_set_up_connected(void **state)
{
    fixture_set_up(state);
    fixture_connected_client(*state, (struct disq_options){0});
}

void fixture_tear_down(void **state)
{
    struct client_fixture *f = *state;

    disq_free(f->client);
    scripted_free(f->net);
    free(f);
}

struct disq *fixture_client(struct client_fixture *f, struct disq_options options)
{
    disq_free(f->client);
    options.nodes = options.nodes != NULL ? options.nodes : "a:1";
    options.env = scripted_env(f->net);
    options.quiet = true;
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

int fixture_wait_and_finish(struct client_fixture *f)
{
    disq_wait(f->client);
    return disq_finish(f->client);
}

void fixture_clear_events(struct client_fixture *f)
{
    f->events[0] = '\0';
}

int64_t fixture_elapsed_ms(const struct client_fixture *f)
{
    return (scripted_now_us(f->net) - SCRIPTED_START_US) / MILLISECONDS;
}
