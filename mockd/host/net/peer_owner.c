/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/peer_owner.h"

#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/services.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/recent_sockets.h"
#include "mockd/host/os/kernel_io.h"
#include "mockd/host/os/process_tree.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    EXITING_FLAG = 0x4, /* the kernel's PF_EXITING */
    EXIT_POLL_NS = 1000000,
    EXIT_POLLS_MAX = 5000, /* waiting stalls the whole cluster, so give up on a process that is stuck */
};

/* ---- The client's socket ---- */

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Stores one end of a TCP connection in the form of struct inet_diag_sockid. */
static void copy_endpoint(const union address *address, __be16 *port, __be32 host[4])
{
    if (address->any.sa_family == AF_INET) {
        *port = address->v4.sin_port;
        host[0] = address->v4.sin_addr.s_addr;
    } else {
        *port = address->v6.sin6_port;
        memcpy(host, &address->v6.sin6_addr, sizeof(address->v6.sin6_addr));
    }
}

/* Returns the inode of the client's socket, or 0 if no process on this machine has that socket open. */
static uint32_t find_peer_inode(int fd)
{
    union address local = {.v6 = {0}};
    union address peer = {.v6 = {0}};
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {
        .header = {.nlmsg_len = sizeof(request),
                   .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                   .nlmsg_flags = NLM_F_REQUEST},
        .body = {.sdiag_protocol = IPPROTO_TCP, .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}},
    };
    struct {
        struct nlmsghdr header;
        struct inet_diag_msg body;
    } reply = {0};

    if (getpeername(fd, &peer.any, &(socklen_t){sizeof(peer)}) != 0 || peer.any.sa_family == AF_UNIX)
        return 0;
    getsockname(fd, &local.any, &(socklen_t){sizeof(local)});

    request.body.sdiag_family = (uint8_t)peer.any.sa_family;
    copy_endpoint(&peer, &request.body.id.idiag_sport, request.body.id.idiag_src);
    copy_endpoint(&local, &request.body.id.idiag_dport, request.body.id.idiag_dst);

    int kernel = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);

    if (kernel < 0)
        return 0;
    if (kernel_send(kernel, &request, sizeof(request)) > 0)
        kernel_recv(kernel, &reply, sizeof(reply), MSG_DONTWAIT);
    close(kernel);
    return reply.header.nlmsg_type == SOCK_DIAG_BY_FAMILY ? reply.body.idiag_inode : 0;
}

/* ---- The process that has it open ---- */

struct search {
    uint32_t inode;
    struct recent_sockets *recent;
    struct process_list processes; /* empty until a service needs them */
    bool is_found;

    /* A thread was exiting. Its descriptors vanish from /proc before its sockets close. */
    bool is_uncertain;

    const struct supervised_service *service; /* the one being searched */
    const struct supervised_service *hidden;  /* one whose descriptors we may not read, or NULL */
};

static void search_process(struct search *search, pid_t process)
{
    struct id_list threads = process_tree_list_threads(process);
    bool has_seen_descriptors = false;

    for (size_t i = 0; i < threads.count && !search->is_found && !has_seen_descriptors; i++) {
        /* The threads share their descriptors, so one that is still alive afterward has shown them all. */
        search->is_found = recent_sockets_search_thread(search->recent, threads.ids[i], search->inode);

        bool is_hidden = process_tree_is_hidden(threads.ids[i]);
        struct proc_stat thread = process_tree_read_stat(process, threads.ids[i]);

        if (thread.state == 'Z')
            continue;
        if (thread.state == '\0' || (thread.flags & EXITING_FLAG) != 0) {
            search->is_uncertain = true;
            continue;
        }

        has_seen_descriptors = true;
        if (is_hidden)
            search->hidden = search->service;
    }
    free(threads.ids);
}

static void search_tree(struct search *search, pid_t root)
{
    struct process_list descendants = process_tree_select_descendants(&search->processes, root);

    search_process(search, root);
    for (size_t i = 0; i < descendants.count && !search->is_found; i++)
        search_process(search, descendants.items[i].id);
    free(descendants.items);
}

static const struct supervised_service *search_services(struct search *search,
                                                        const struct services *services)
{
    LIST_FOR_EACH (const struct supervised_service, service, &services->list, in_list) {
        if (service->supervisor == NULL)
            continue;
        if (search->processes.count == 0)
            search->processes = process_tree_list_all();

        search->service = service;
        search_tree(search, service->pid);
        if (search->is_found)
            return service;
    }
    return NULL;
}

/* Returns the service that has the client's socket open, or NULL. If a process is exiting, waits until the
 * socket is certain to be closed or someone else's. It could otherwise take a job that nobody would release.
 */
static const struct supervised_service *search_until_certain(struct services *services,
                                                             struct recent_sockets *recent, uint32_t inode)
{
    const struct supervised_service *hidden = NULL;
    int misses = 0;

    /* A search can overlook a process that starts meanwhile, so it takes two to rule one out. */
    for (int i = 0; i < EXIT_POLLS_MAX && misses < 2; i++) {
        struct search search = {.inode = inode, .recent = recent};
        const struct supervised_service *owner = search_services(&search, services);

        free(search.processes.items);
        if (owner != NULL)
            return owner;

        hidden = search.hidden;
        if (search.is_uncertain)
            ppoll(NULL, 0, &(struct timespec){.tv_nsec = EXIT_POLL_NS}, NULL);
        else
            misses++;
    }

    if (hidden != NULL)
        services_record_hidden(services, hidden);
    return NULL;
}

/* Returns the service whose process tree includes the thread, or NULL. */
static const struct supervised_service *find_enclosing_service(const struct services *services, pid_t thread)
{
    for (pid_t id = thread; id != 0; id = process_tree_read_stat(id, id).parent) {
        LIST_FOR_EACH (const struct supervised_service, service, &services->list, in_list) {
            if (service->supervisor != NULL && service->pid == id)
                return service;
        }
    }
    return NULL;
}

/* Looks only in the likely places. Returns a thread that has the socket open, or 0 if it finds none. */
static pid_t find_holder(struct recent_sockets *recent, uint32_t inode)
{
    pid_t holder = recent_sockets_find_holder(recent, inode);

    if (holder != 0)
        return holder;
    if (recent_sockets_search_thread(recent, getppid(), inode))
        return getppid();
    return recent_sockets_search_thread(recent, getpid(), inode) ? getpid() : 0;
}

/* Returns the service that has the client's socket open, or NULL. */
static const struct supervised_service *find_owner(struct loop *loop, uint32_t inode)
{
    struct recent_sockets *recent = host_get_recent_sockets(loop);
    pid_t holder = find_holder(recent, inode);

    if (holder == 0)
        return search_until_certain(loop->services, recent, inode);

    /* The test is our parent, or with a C fixture, this process. Neither can be part of a service. */
    if (holder == getppid() || holder == getpid())
        return NULL;

    /* The holder's ID may have been reused, so its ancestors decide, unless one exits while we look. */
    const struct supervised_service *owner = find_enclosing_service(loop->services, holder);

    return owner != NULL ? owner : search_until_certain(loop->services, recent, inode);
}

const char *peer_owner_find_service(struct loop *loop, int fd)
{
    const struct services *services = loop->services;

    if (list_is_empty(&services->list))
        return "";

    uint32_t inode = find_peer_inode(fd);
    const struct supervised_service *owner = inode != 0 ? find_owner(loop, inode) : NULL;

    if (owner != NULL)
        return owner->name;

    /* A closed socket has no owner left to find, but its requests still run. */
    const struct supervised_service *ending = services_find_ending(services);
    bool has_client_left = kernel_poll(fd, POLLRDHUP) != 0;

    return ending != NULL && has_client_left ? ending->name : "";
}
