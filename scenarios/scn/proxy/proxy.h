/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_PROXY_H
#define SCN_PROXY_PROXY_H

/* The process between a test and a real server. It passes on each request and each reply unchanged, as soon
 * as it is complete, unless a fault strikes (proxy_step.h). Its control port (control.h) answers what a sweep
 * asks mockd too, so the rest of the sweep need not know which of the two it uses. */

#include "mockd/base/list.h"
#include "scenarios/scn/proxy/client_process.h"
#include "scenarios/scn/proxy/control.h"
#include "scenarios/scn/proxy/exchanges.h"
#include "scenarios/scn/proxy/real_server.h"
#include "scenarios/scn/proxy/redis_request.h"
#include "scenarios/scn/proxy/resp3.h"
#include "scenarios/scn/runner/conn.h"

#include <signal.h>

/* What happens to a connection's replies, and how it ends. */
enum link_state {
    LINK_OPEN,
    LINK_HANGING, /* the client gets no more replies */
    LINK_CLOSING, /* nothing more is forwarded; closes once pending output is sent */
    LINK_KILLING, /* like LINK_CLOSING, but kills the client first */
};

/* What happens to the bytes that the client sends. */
enum request_state {
    REQUESTS_PARSED,
    REQUESTS_HELD,    /* buffered until the previous request's reply has decided its fault */
    REQUESTS_RAW,     /* forwarded unparsed after a protocol error, for Redis to reject */
    REQUESTS_DROPPED, /* discarded */
};

/* A connection of the test. */
struct link {
    struct list_node in_list;
    enum link_state state;
    enum request_state requests;
    struct sender sender; /* the client at its other end */
    struct conn client;
    struct conn server;
    struct resp3_reader reader;
    size_t answered;     /* an index: before it, all exchanges of this connection are over */
    struct buffer late;  /* replies that wait for a later request */
    int64_t late_at_us;  /* when the first of them came; 0: there is none */
    int64_t late_for_us; /* how late they are; 0: that depends on the client */
};

enum restart {
    NO_RESTART,
    RESTART_WITH_DATA,  /* as if the server had been told to: it saves its data, and is down for a while */
    RESTART_FROM_SAVED, /* with what it has saved before, at once */
};

enum port_state { PORT_REFUSING, PORT_IGNORING, PORT_OPEN };

struct proxy {
    pid_t root; /* clients are processes that it has started */
    struct control control;
    struct real_server server;
    char address[32];
    int listener;
    enum port_state port_state;
    int64_t ignored_until_us;
    int64_t refused_us;         /* how long connections are refused. In a sweep, `advance` counts it down */
    int64_t turned_at_us;       /* when the loop has last turned */
    int64_t full_until_us;      /* when the server gets its memory back; 0: it has it */
    bool saves_before_requests; /* the server saves its data before each request */
    bool has_released;          /* a connection is no longer held, and may have sent more */
    enum restart restart;       /* the restart that is due once may_break is true */
    int64_t restart_lasts_us;   /* for how long the server is down then, with RESTART_WITH_DATA */
    int64_t restart_at_us;      /* when the server that is down starts; 0: it is up */
    int64_t heard_at_us;        /* when clients or the server were last heard */
    bool is_calm;               /* that is a while ago */
    int64_t injected_at_us;     /* when the last fault struck */
    struct list_node links;
    uint64_t link_count;
    struct client_processes clients;
    struct redis_request request; /* the request that is being read */
    struct buffer error;          /* why the sweep cannot go on */
    struct exchanges exchanges;
};

/* Starts the process, which ends with scn, and stores the address of its control port. `spawn` is the command
 * that starts a server. Returns an errno. */
int proxy_start(const char *spawn, char control[32], pid_t *pid);

/* ---- For proxy_start and proxy_command.c ---- */

/* Chooses a port. Borrows `spawn`. The control port must listen, and `root` be set. */
void proxy_init(struct proxy *proxy, const char *spawn);

/* Serves until one of these signals comes, which must be blocked. */
void proxy_run(struct proxy *proxy, const sigset_t *ends);

void proxy_fini(struct proxy *proxy);

/* ---- For control.c and proxy_step.c ---- */

/* Begins a trial with a new server and the steps of proxy->exchanges. Sets proxy->error if there is no
 * server. */
void proxy_begin(struct proxy *proxy);

/* Does at once what needs no request. */
void proxy_take_step(struct proxy *proxy, const struct proxy_step *step);

/* Chooses another port: a worker of an earlier test may still connect to the old one. */
void proxy_change_port(struct proxy *proxy);

/* Kills the server, as a power failure would, and starts it again with what it had saved. */
void proxy_crash(struct proxy *proxy);
void proxy_restart(struct proxy *proxy);

/* Waits until the last request of all clients has its reply, unless that takes an event: BLPOP. */
void proxy_answer_last(struct proxy *proxy);

/* Clients can connect or cannot, as the fields of the proxy say. */
void proxy_open_or_close(struct proxy *proxy);

/* Gives the client a reply, after those that are late. Unless it is late too, it leaves in this turn of the
 * proxy's loop, whatever the fault's function does afterwards. */
void link_reply(struct link *link, struct bytes reply);

/* Resumes forwarding requests if they were held. */
void link_release(struct proxy *proxy, struct link *link);

/* Ends the connection so that the client gets ECONNRESET. */
void link_reset(struct link *link);

#endif
