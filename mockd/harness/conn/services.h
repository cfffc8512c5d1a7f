/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONN_SERVICES_H
#define MOCKD_HARNESS_CONN_SERVICES_H

/* The programs under test that a fault can kill. Each runs under `mockd supervise` (daemon/supervisor.c),
 * which is the only process that ever signals it. A kill goes as follows:
 *
 * 1. The supervisor registers on the control port. From then on, the host names each connection from the
 *    service's processes after the service (net/peer_owner.h).
 * 2. A request triggers the fault. Its reply is withheld, and the supervisor gets the order `kill` or `term`.
 * 3. After a `term`, the supervisor reports that it has sent SIGTERM, which releases the reply.
 * 4. Once none of the service's processes is left, the supervisor reports the end, and restarts the service.
 *
 * Each of these reports runs a `supervised` step, which is all that a replay needs of the supervisor. It also
 * reports each start, signal and exit for the event log. A supervisor that disconnects without saying that it
 * has stopped has died, which fails its service. */

#include "mockd/base/bytes.h"
#include "mockd/base/list.h"
#include "mockd/base/table.h"

struct client;
struct log;
struct loop;
struct session;

enum { SERVICE_NAME_MAX = 40 }; /* leaves room for a number in the label of a connection */

enum service_state {
    SERVICE_RUNNING,
    SERVICE_AWAITING_SIGNAL, /* its supervisor has yet to send SIGTERM */
    SERVICE_TERMINATING,
    SERVICE_DYING, /* its supervisor has been told to kill it */
};

struct supervised_service {
    char name[SERVICE_NAME_MAX + 1];
    enum service_state state;
    uint64_t last_ended_connection; /* the connections up to this one belong to processes that have ended */

    struct client *supervisor; /* NULL in a replay, and once the supervisor has disconnected */
    int pid;                   /* root of the service's process tree; valid if there is a supervisor */
    bool was_started;          /* true once the current supervisor has run the command */
    bool is_stopping;          /* true during its grace period, whether a fault or the test began that */
    struct buffer failure;     /* why the service has ended for good, or empty */

    uint64_t own_exit_count;     /* exits that neither a fault nor the test ordered */
    struct buffer last_own_exit; /* such as "exited with status 3" */

    struct list_node in_list;
};

/* An entry lasts as long as the cluster, so sessions, holds and the recording can point to it. */
struct services {
    struct list_node list;
    struct log *log;
    struct table output_files; /* the set of those that a service has used; the supervisors choose the keys */

    /* The first fault or service that cannot work as the test intends, and why. Empty if there is none. */
    struct buffer misuse;
    struct buffer misuse_reason;
};

void services_init(struct services *services, struct log *log);

/* Disconnects the supervisors, which then kill their services. Call this after freeing the nodes' sessions.
 */
void services_fini(struct services *services);

/* Returns the service that a connection such as "worker" or "worker.7" is named after, or NULL. */
struct supervised_service *services_find(const struct services *services, const char *conn_name);

/* Returns the service with this name, which is added if it is new. */
struct supervised_service *services_add(struct services *services, const char *name);

/* Returns a service that a fault is ending, or NULL. */
const struct supervised_service *services_find_ending(const struct services *services);

/* Returns a service that has failed, unless its supervisor has since stopped, or else NULL. */
const struct supervised_service *services_find_failed(const struct services *services);

/* Records that `fault` has hit a session that belongs to no service. */
void services_record_stray_fault(struct services *services, const char *fault, const struct session *session);

/* Records that the host cannot tell which connections belong to the service. */
void services_record_hidden(struct services *services, const struct supervised_service *service);

/* Fails the service of a control session that is closing, if it has started that service and not stopped it.
 */
void services_detach_supervisor(struct loop *loop, const struct client *client);

/* Returns true if the session belongs to a service's processes that have since ended. */
bool service_has_left_session(const struct session *session);

/* Appends a sentence with the number of the service's own exits, which must not be 0, and the last status. */
void service_print_own_exits(const struct supervised_service *service, struct buffer *out);

/* These functions send the order to the supervisor, if there is one. */
void service_order_kill(struct supervised_service *service);
void service_order_term(struct supervised_service *service);

/* These functions record the supervisor's reports. */
void service_record_signal(struct supervised_service *service, struct loop *loop);
void service_record_end(struct supervised_service *service, struct loop *loop);
void service_record_stop(struct supervised_service *service, struct loop *loop);

/* Logs "service NAME TEXT". `exit_status` becomes the event's `by`, for `why`. Only an exit has one. */
void service_log(struct log *log, const char *name, const char *text, const char *exit_status);

#endif
