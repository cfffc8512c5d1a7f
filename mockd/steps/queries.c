/* SPDX-License-Identifier: MIT */
/* What the control port answers at once: questions about nodes, jobs, faults and clients; and the report of a
 * failed test. */
#include "mockd/base/reply.h"
#include "mockd/cluster/recording.h"
#include "mockd/command/command.h"
#include "mockd/steps/save.h"
#include "mockd/steps/step.h"
#include "mockd/why/why.h"
#include "mockd/why/why_clients.h"

bool query_nodes(struct mockd *cluster, struct buffer *out, struct args *args)
{
    reply_array(out, (size_t)mockd_node_count(cluster));
    for (int i = 0; i < mockd_node_count(cluster); i++) {
        const struct node *node = cluster->processes[i].node;
        const struct address *announced = &cluster->announced[i];

        reply_array(out, 16);
        reply_named_text(out, "name", mockd_node_name(cluster, i));
        reply_named_text(out, "id", mockd_node_id(cluster, i));
        reply_named_text(out, "host", announced->port != 0 ? announced->host : mockd_node_host(cluster, i));
        reply_named_integer(out, "port",
                            (announced->port != 0 ? announced->port : mockd_node_port(cluster, i)));
        reply_named_text(out, "state",
                         node == NULL        ? "down"
                         : node->is_frozen   ? "frozen"
                         : node->is_refusing ? "refusing"
                                             : "up");
        reply_named_integer(out, "clients", node != NULL ? (int64_t)node->connected_count : 0);
        reply_named_integer(out, "jobs", node != NULL ? (int64_t)node->jobs.count : 0);
        reply_named_integer(out, "queues", node != NULL ? (int64_t)node->queues.count : 0);
    }
    return true;
}

/* The newest fault comes first, as that one applies first. */
bool query_faults(struct mockd *cluster, struct buffer *out, struct args *args)
{
    size_t at = out->size, count = 0;

    LIST_FOR_EACH (struct activity, entry, &cluster->activities.entries, in_list) {
        if (entry->done)
            continue;
        reply_array(out, 6);
        reply_named_text(out, "name", entry->name != NULL ? entry->name : "");
        reply_named_text(out, "step", entry->text);
        reply_named_integer(out, "hits", (int64_t)entry->hits);
        count++;
    }
    reply_array_at(out, at, count);
    return true;
}

bool query_log(struct mockd *cluster, struct buffer *out, struct args *args)
{
    uint64_t count = CLUSTER_EVENTS_MAX;
    struct buffer lines = {0};

    if ((args_peek(args) != NULL && !args_take_number(args, &count)) || !args_end(args))
        return false;
    log_print(&cluster->log, count < CLUSTER_EVENTS_MAX ? (size_t)count : CLUSTER_EVENTS_MAX, '\n', &lines);
    reply_lines(out, buffer_bytes(&lines));
    buffer_fini(&lines);
    return true;
}

/* Replies what keeps clients waiting, and why jobs were delivered twice, lost or left over; or why one job
 * was. For the page of the cluster: how its event log would end now. */
bool query_why(struct mockd *cluster, struct buffer *out, struct args *args)
{
    bool is_for_page = args_take(args, "events");
    struct bytes id = bytes_of(!is_for_page && args_peek(args) != NULL ? args_take_any(args) : "");
    struct buffer why = {0};
    bool ok;

    if (!args_end(args))
        return false;
    if (is_for_page)
        why_explain_all(&cluster->log, &why);
    else if (id.size == 0)
        why_explain_clients(cluster, &why);
    ok = is_for_page || why_explain(&cluster->log, id, &why) ||
         args_expected(args_back(args), "the ID of a job");
    if (ok)
        reply_lines(out, buffer_bytes(&why));
    buffer_fini(&why);
    return ok;
}

/* Replies what clients sent and got, as a scenario; with a count, only so many lines from each end. */
bool query_transcript(struct mockd *cluster, struct buffer *out, struct args *args)
{
    uint64_t count = UINT64_MAX;
    struct buffer text = {0};

    if ((args_peek(args) != NULL && !args_take_number(args, &count)) || !args_end(args))
        return false;
    if (save_write(cluster, &text) == 0)
        text.size = 0;
    reply_line_ends(out, buffer_bytes(&text), count,
                    "# ... `save FILE` writes the lines that are left out here");
    buffer_fini(&text);
    return true;
}

/* All requests, for `scn sweep`; nil if there were too many to keep all of them. */
bool query_requests(struct mockd *cluster, struct buffer *out, struct args *args)
{
    size_t at = out->size, count = 0;

    if (cluster->recording->dropped_requests > 0) {
        reply_nil_array(out);
        return true;
    }
    recording_find_words(cluster->recording);
    LIST_FOR_EACH (struct recorded_event, event, &cluster->recording->events, in_list) {
        if (event->kind != RECORDED_REQUEST)
            continue;
        reply_array(out, 10);
        reply_named_integer(out, "conn", (int64_t)event->conn->connection);
        reply_named_integer(out, "opened-after", (int64_t)event->conn->opened_after);
        reply_named_text(out, "node", mockd_node_name(cluster, event->conn->node));
        reply_named_bytes(out, "command",
                          command_find(event->words[0]) != NULL ? event->words[0] : bytes_of(""));
        reply_named_text(out, "fault", event->failure != NULL ? event->failure : "");
        count++;
    }
    reply_array_at(out, at, count);
    return true;
}

/* ---- The report of a failed test ---- */

enum { REPORTED_CAUSES = 8, REPORTED_EVENTS = 20 };

/* Appends the first lines of a text, and an empty one. */
static void add_causes(struct bytes lines, struct buffer *out)
{
    if (lines.size == 0)
        return;
    for (int i = 0; i < REPORTED_CAUSES && lines.size > 0; i++) {
        buffer_add_bytes(out, bytes_cut(&lines, '\n'));
        buffer_add_char(out, '\n');
    }
    buffer_add_char(out, '\n');
}

/* Appends the last events, but not those that come all the time while a client waits for a job. */
static void add_events(const struct log *log, struct buffer *out)
{
    struct bytes last[REPORTED_EVENTS], rest, line;
    struct buffer lines = {0};
    size_t count = 0;

    log_print(log, SIZE_MAX, '\n', &lines);
    rest = buffer_bytes(&lines);
    while (rest.size > 0) {
        line = bytes_cut(&rest, '\n');
        if (memmem(line.data, line.size, " NEEDJOBS ", 10) == NULL)
            last[count++ % REPORTED_EVENTS] = line;
    }
    for (size_t i = count > REPORTED_EVENTS ? count - REPORTED_EVENTS : 0; i < count; i++)
        buffer_printf(out, "%.*s\n", BYTES_ARG(last[i % REPORTED_EVENTS]));
    buffer_fini(&lines);
}

void report_write(struct mockd *cluster, struct buffer *out)
{
    struct buffer why = {0};

    why_explain_clients(cluster, &why);
    why_explain(&cluster->log, bytes_of(""), &why);
    add_causes(buffer_bytes(&why), out);
    buffer_fini(&why);
    if (cluster->recording != NULL)
        save_write(cluster, out);
    buffer_add_char(out, '\n');
    add_events(&cluster->log, out);
}
