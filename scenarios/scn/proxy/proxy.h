/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_PROXY_H
#define SCN_PROXY_PROXY_H

/* A fault-injecting proxy between a test and a real server. It forwards each complete request and reply
 * unchanged unless a fault is triggered (proxy_step.h). Its control port (control.h) accepts the mockd
 * commands that a sweep needs, so the rest of the sweep works with either backend. */

#include "mockd/base/list.h"
#include "scenarios/scn/proxy/client_process.h"
#include "scenarios/scn/proxy/control.h"
#include "scenarios/scn/proxy/exchanges.h"
#include "scenarios/scn/proxy/real_server.h"
#include "scenarios/scn/proxy/redis_request.h"
#include "scenarios/scn/proxy/resp3.h"
#include "scenarios/scn/runner/conn.h"

#include <signal.h>

/* State of a proxied connection, which determines whether replies are forwarded. */
enum link_state {
    LINK_OPEN,
    LINK_HANGING, /* replies are no longer forwarded to the client */
    LINK_CLOSING, /* forwarding has stopped; the link closes once pending output is sent */
    LINK_KILLING, /* like LINK_CLOSING, but the client process is killed first */
};

enum request_state {
    REQUESTS_PARSED,
    REQUESTS_HELD,    /* buffered until the previous reply determines whether a fault applies */
    REQUESTS_RAW,     /* forwarded unparsed after a protocol error, so that Redis reports the error */
    REQUESTS_DROPPED, /* discarded without being forwarded */
};

/* A client connection and its corresponding connection to the server. */
struct link {
    struct list_node in_list;
    enum link_state state;
    enum request_state requests;
    struct sender sender; /* identity of the client */
    struct conn client;
    struct conn server;
    struct resp3_reader reader;
    size_t first_pending;   /* index below which all of this link's exchanges are complete */
    struct buffer late;     /* delayed replies that have not been sent yet */
    int64_t late_at_us;     /* arrival time of the first delayed reply, or 0 if there is none */
    int64_t reply_delay_us; /* fixed reply delay, or 0 to wait for the client's next request */
};

enum restart {
    NO_RESTART,
    RESTART_WITH_DATA,  /* save the data and stay down for a while, as in a graceful restart */
    RESTART_FROM_SAVED, /* restart immediately from the last saved snapshot */
};

enum port_state { PORT_REFUSING, PORT_IGNORING, PORT_OPEN };

struct proxy {
    pid_t root; /* PID of the common ancestor of all client processes */
    struct control control;
    struct real_server server;
    char address[32];
    int listener;
    enum port_state port_state;
    int64_t ignored_until_us;
    int64_t refused_us;          /* remaining time to refuse connections; in a sweep, `advance` reduces it */
    int64_t last_loop_at_us;     /* time of the last event loop iteration */
    int64_t oom_until_us;        /* time at which the memory limit is removed, or 0 if there is no limit */
    bool saves_before_requests;  /* true if SAVE is sent before each request */
    bool has_released;           /* true if a link stopped holding requests and may have some buffered */
    enum restart restart;        /* pending restart, performed once can_disconnect returns true */
    int64_t downtime_us;         /* downtime of a pending RESTART_WITH_DATA */
    int64_t restart_at_us;       /* time at which the stopped server restarts, or 0 if it is running */
    int64_t last_activity_at_us; /* time of the last client or server activity */
    bool is_idle;                /* true if there has been no recent activity */
    int64_t injected_at_us;      /* time at which the last fault was injected */
    struct list_node links;
    uint64_t link_count;
    struct client_processes clients;
    struct redis_request request; /* request currently being parsed */
    struct buffer error;          /* fatal error message; empty if there is none */
    struct exchanges exchanges;
};

/* Forks the proxy process, which exits when scn does, and stores its control port address in `control`.
 * `spawn` is the command that starts the server. Returns 0 or an errno value. */
int proxy_start(const char *spawn, char control[32], pid_t *pid);

/* ---- Used by proxy_start and proxy_command.c ---- */

/* Binds the client port and borrows `spawn`. The caller must first set `root` and open the control port. */
void proxy_init(struct proxy *proxy, const char *spawn);

/* Runs the event loop until one of `stop_signals` arrives. The caller must have blocked these signals. */
void proxy_run(struct proxy *proxy, const sigset_t *stop_signals);

void proxy_fini(struct proxy *proxy);

/* ---- Used by control.c and proxy_step.c ---- */

/* Starts a trial with an empty server and the steps in proxy->exchanges. Sets proxy->error on failure. */
void proxy_start_trial(struct proxy *proxy);

/* Immediately runs a step that is not triggered by a request. */
void proxy_run_step(struct proxy *proxy, const struct proxy_step *step);

/* Moves to a new client port, because workers from an earlier test may still connect to the old one. */
void proxy_change_port(struct proxy *proxy);

/* proxy_crash kills the server without saving, and proxy_restart restarts it from its last snapshot. */
void proxy_crash(struct proxy *proxy);
void proxy_restart(struct proxy *proxy);

/* Waits for the reply to the most recent request from any client, unless that request blocks (e.g. BLPOP). */
void proxy_await_last_reply(struct proxy *proxy);

/* Makes the client port accept, refuse or ignore connections, according to the active faults. */
void proxy_update_listener(struct proxy *proxy);

/* Queues a reply for the client, after any delayed replies. A reply that is not delayed is sent in the
 * current loop iteration, even if the fault handler then closes the link. */
void link_send_reply(struct link *link, struct bytes reply);

void link_release(struct proxy *proxy, struct link *link);

/* Resets the connection, so that the client receives ECONNRESET. */
void link_reset(struct link *link);

#endif
