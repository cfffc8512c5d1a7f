/* SPDX-License-Identifier: MIT */
#include "mockd/harness/conn/services.h"

#include "mockd/base/reply.h"
#include "mockd/harness/conn/client_fault.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"
#include "mockd/model/sim/log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void services_init(struct services *services, struct log *log)
{
    *services = (struct services){.log = log};
    list_init(&services->list);
}

void services_fini(struct services *services)
{
    LIST_FOR_EACH_SAFE (struct supervised_service, service, &services->list, in_list) {
        if (service->supervisor != NULL)
            client_kill(service->supervisor);
        buffer_fini(&service->failure);
        buffer_fini(&service->last_own_exit);
        free(service);
    }
    table_fini(&services->output_files);
    buffer_fini(&services->misuse);
    buffer_fini(&services->misuse_reason);
}

struct supervised_service *services_find(const struct services *services, const char *conn_name)
{
    LIST_FOR_EACH (struct supervised_service, service, &services->list, in_list) {
        struct bytes name = {conn_name, strcspn(conn_name, ".")};

        if (bytes_equal_text(name, service->name))
            return service;
    }
    return NULL;
}

struct supervised_service *services_add(struct services *services, const char *name)
{
    struct supervised_service *service = services_find(services, name);

    assert(strlen(name) <= SERVICE_NAME_MAX);
    if (service != NULL)
        return service;

    service = xcalloc(1, sizeof(*service));
    snprintf(service->name, sizeof(service->name), "%s", name);
    list_append(&services->list, &service->in_list);
    return service;
}

const struct supervised_service *services_find_ending(const struct services *services)
{
    LIST_FOR_EACH (const struct supervised_service, service, &services->list, in_list) {
        if (service->state != SERVICE_RUNNING)
            return service;
    }
    return NULL;
}

const struct supervised_service *services_find_failed(const struct services *services)
{
    LIST_FOR_EACH (const struct supervised_service, service, &services->list, in_list) {
        if (service->failure.size > 0)
            return service;
    }
    return NULL;
}

void services_record_stray_fault(struct services *services, const char *fault, const struct session *session)
{
    const struct client *client = &session->client;

    if (services->misuse.size > 0)
        return;

    buffer_add_text(&services->misuse, fault);
    buffer_printf(&services->misuse_reason,
                  "it hit %s, which is not a service; start the program through the fixture, and name that "
                  "service in the fault",
                  client->label != NULL ? client->label : client->address);
}

void services_record_hidden(struct services *services, const struct supervised_service *service)
{
    if (services->misuse.size > 0)
        return;

    buffer_printf(&services->misuse, "service %s", service->name);
    buffer_add_text(&services->misuse_reason, "mockd is not permitted to see its connections; run it as the "
                                              "test's own user, or give the test CAP_SYS_PTRACE");
}

bool service_has_left_session(const struct session *session)
{
    return session->service != NULL && session->connection <= session->service->last_ended_connection;
}

void service_print_own_exits(const struct supervised_service *service, struct buffer *out)
{
    buffer_printf(out, "service %s had %" PRIu64 " exit%s that no fault ordered, and last %s", service->name,
                  service->own_exit_count, service->own_exit_count == 1 ? "" : "s",
                  service->last_own_exit.data);
}

/* ---- Orders and reports ---- */

static void send_order(struct supervised_service *service, const char *order)
{
    struct client *supervisor = service->supervisor;

    if (supervisor == NULL)
        return;
    reply_status(&supervisor->out, order);
    supervisor->on_wake(supervisor);
}

void service_order_kill(struct supervised_service *service)
{
    service->state = SERVICE_DYING;
    send_order(service, "kill");
}

void service_order_term(struct supervised_service *service)
{
    service->state = SERVICE_AWAITING_SIGNAL;
    send_order(service, "term");
}

static void release_replies(const struct supervised_service *service, struct loop *loop)
{
    LIST_FOR_EACH (struct session, session, &loop->sessions, in_loop) {
        if (session->service != service || session->throttle == NULL || !session->throttle->ends_with_signal)
            continue;

        client_fault_detach(session);
        loop_wake_unblocked(loop, session);
    }
}

void service_record_signal(struct supervised_service *service, struct loop *loop)
{
    if (service->state != SERVICE_AWAITING_SIGNAL)
        return;
    service->state = SERVICE_TERMINATING;
    release_replies(service, loop);
}

void service_record_end(struct supervised_service *service, struct loop *loop)
{
    service->state = SERVICE_RUNNING;
    service->is_stopping = false;
    service->last_ended_connection = loop->connections;
    release_replies(service, loop);
}

static void forget_supervisor(struct supervised_service *service, struct loop *loop)
{
    service->supervisor = NULL;
    service->was_started = false;
    service->is_stopping = false;
    service->state = SERVICE_RUNNING; /* nobody is left to carry out an order */
    release_replies(service, loop);
}

void service_record_stop(struct supervised_service *service, struct loop *loop)
{
    forget_supervisor(service, loop);
    buffer_fini(&service->failure); /* the fixture hears of it from the supervisor */
}

void service_log(struct log *log, const char *name, const char *text, const char *exit_status)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer line = {0};

    buffer_printf(&line, "%s %s", name, text);
    log_event(log, EVENT_NOTE, .word = "service", .text = line.data, .from = name, .by = exit_status);
}

void services_detach_supervisor(struct loop *loop, const struct client *client)
{
    LIST_FOR_EACH (struct supervised_service, service, &loop->services->list, in_list) {
        if (service->supervisor != client)
            continue;

        if (service->was_started)
            service_log(loop->services->log, service->name, "lost its supervisor", "" /* exit_status */);
        if (service->was_started && service->failure.size == 0)
            buffer_printf(&service->failure, "service %s lost its supervisor", service->name);
        forget_supervisor(service, loop);
    }
}
