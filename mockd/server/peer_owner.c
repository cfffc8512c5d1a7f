/* SPDX-License-Identifier: MIT */
#include "mockd/server/peer_owner.h"

#include "mockd/conn/services.h"
#include "mockd/os/kernel_io.h"
#include "mockd/os/process_tree.h"

#include <dirent.h>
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
    char link[32]; /* the target of the socket's links in /proc */
    bool is_found;

    /* A thread was exiting. Its descriptors vanish from /proc before its sockets close. */
    bool is_uncertain;
};

enum thread_state { THREAD_LIVE, THREAD_EXITING, THREAD_ZOMBIE };

static enum thread_state read_thread_state(pid_t process, pid_t thread)
{
    FILE *file = process_tree_open_thread_file(process, thread, "stat");
    char text[512];
    unsigned flags;
    char state;

    if (file == NULL)
        return THREAD_EXITING;
    text[fread(text, 1, sizeof(text) - 1, file)] = '\0';
    fclose(file);

    /* Read fields 3 and 9, which follow a name that may contain anything; see proc(5). */
    const char *name_end = strrchr(text, ')');

    if (name_end == NULL || sscanf(name_end, ") %c %*d %*d %*d %*d %*d %u", &state, &flags) != 2)
        return THREAD_EXITING;
    if (state == 'Z')
        return THREAD_ZOMBIE;
    return (flags & EXITING_FLAG) != 0 ? THREAD_EXITING : THREAD_LIVE;
}

static void search_descriptors(struct search *search, pid_t process, pid_t thread)
{
    char path[64];

    snprintf(path, sizeof(path), "/proc/%d/task/%d/fd", (int)process, (int)thread);

    DIR *descriptors = opendir(path);

    if (descriptors == NULL)
        return;

    for (struct dirent *entry = readdir(descriptors); entry != NULL; entry = readdir(descriptors)) {
        char link[sizeof(search->link)];
        ssize_t size = readlinkat(dirfd(descriptors), entry->d_name, link, sizeof(link));

        if (size > 0 && bytes_equal_text((struct bytes){link, (size_t)size}, search->link)) {
            search->is_found = true;
            break;
        }
    }
    closedir(descriptors);
}

/* Appends the IDs of the processes that a thread has started. */
static void list_children(pid_t process, pid_t thread, struct buffer *pids)
{
    FILE *children = process_tree_open_thread_file(process, thread, "children");
    pid_t child;

    if (children == NULL)
        return;
    while (fscanf(children, "%d", &child) == 1)
        buffer_add(pids, &child, sizeof(child));
    fclose(children);
}

static void search_process(struct search *search, pid_t process, struct buffer *children)
{
    char path[64];
    bool has_seen_descriptors = false;

    snprintf(path, sizeof(path), "/proc/%d/task", (int)process);

    DIR *threads = opendir(path);

    if (threads == NULL)
        return;

    for (struct dirent *entry = readdir(threads); entry != NULL && !search->is_found;
         entry = readdir(threads)) {
        pid_t thread = (pid_t)strtol(entry->d_name, NULL, 10);

        if (!is_digit(entry->d_name[0]))
            continue;
        list_children(process, thread, children);
        if (has_seen_descriptors)
            continue;

        /* The threads share their descriptors, so one that is still alive afterward has shown them all. */
        search_descriptors(search, process, thread);

        enum thread_state state = read_thread_state(process, thread);

        has_seen_descriptors = state == THREAD_LIVE;
        if (state == THREAD_EXITING)
            search->is_uncertain = true;
    }
    closedir(threads);
}

static void search_tree(struct search *search, pid_t root)
{
    struct buffer pids = {0};

    buffer_add(&pids, &root, sizeof(root));
    for (size_t at = 0; at < pids.size && !search->is_found; at += sizeof(pid_t)) {
        pid_t process;

        memcpy(&process, pids.data + at, sizeof(process));
        search_process(search, process, &pids);
    }
    buffer_fini(&pids);
}

static const struct supervised_service *search_services(struct search *search,
                                                        const struct services *services)
{
    LIST_FOR_EACH (const struct supervised_service, service, &services->list, in_list) {
        if (service->supervisor == NULL)
            continue;

        search_tree(search, service->pid);
        if (search->is_found)
            return service;
    }
    return NULL;
}

/* Returns the service that has the client's socket open, or NULL. If a process is exiting, waits until the
 * socket is certain to be closed or someone else's. It could otherwise take a job that nobody would release.
 */
static const struct supervised_service *find_owner(const struct services *services, uint32_t inode)
{
    int misses = 0;

    /* A search can overlook a process that changes its parent meanwhile, so it takes two to rule one out. */
    for (int i = 0; i < EXIT_POLLS_MAX && misses < 2; i++) {
        struct search search = {0};

        snprintf(search.link, sizeof(search.link), "socket:[%u]", (unsigned)inode);

        const struct supervised_service *owner = search_services(&search, services);

        if (owner != NULL)
            return owner;
        if (search.is_uncertain)
            ppoll(NULL, 0, &(struct timespec){.tv_nsec = EXIT_POLL_NS}, NULL);
        else
            misses++;
    }
    return NULL;
}

const char *peer_owner_find_service(const struct services *services, int fd)
{
    if (list_is_empty(&services->list))
        return "";

    uint32_t inode = find_peer_inode(fd);
    const struct supervised_service *owner = inode != 0 ? find_owner(services, inode) : NULL;

    if (owner != NULL)
        return owner->name;

    /* A closed socket has no owner left to find, but its requests still run. */
    const struct supervised_service *ending = services_find_ending(services);
    bool has_client_left = kernel_poll(fd, POLLRDHUP) != 0;

    return ending != NULL && has_client_left ? ending->name : "";
}
