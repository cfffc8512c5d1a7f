/* SPDX-License-Identifier: MIT */
/* The short texts in a diagram. */

const NODE_LABEL_MAX = 12; // in Latin letters
const CLIENT_LABEL_MAX = 11;
const OUTCOME_NAMES = { late: "delayed", held: "blocked" };
const STATE_NAMES = {
    __proto__: null,
    "wait-repl": "replicating",
    active: "active",
    queued: "queued",
    acked: "acknowledged",
    gone: "deleted",
};

/* Returns the heading of a client column, such as "alice", "A.worker" or "A.1–5". */
function clientGroupName(clients) {
    if (isNaming(clients[0])) {
        const { label, name } = clients[0];

        return UNNAMED_CLIENT.test(label) ? name : formatClient(label, name);
    }
    if (clients.length === 1) {
        return clients[0].name;
    }
    const [_node, lastNumber] = last(clients).name.split(".");

    return `${clients[0].name}–${lastNumber}`;
}

function messageLabel({ outcome, message }) {
    if (outcome === "sent") {
        return message.type;
    }
    return OUTCOME_NAMES[outcome] ?? outcome;
}

function nodeLabel(event) {
    if (event.kind === "job") {
        return STATE_NAMES[event.state];
    }
    if (event.kind === "queue") {
        const change = event.text.endsWith(" made") ? "created" : "deleted";

        return truncate(`${event.queue} ${change}`, NODE_LABEL_MAX);
    }
    if (event.pauseState !== undefined) {
        return `pause ${event.pauseState}`;
    }
    const [_node, ...words] = event.text.split(" ");

    return truncate(words.join(" "), NODE_LABEL_MAX);
}

function clientLabel(log, event) {
    if (isRequest(event)) {
        const [command] = formatRequest(log, event).split(" ", 1);

        return truncate(command.toUpperCase(), CLIENT_LABEL_MAX);
    }
    if (!isReply(event)) {
        return event.word.replace(":", "");
    }

    /* The log keeps only the start of a long reply, which may not name every job in a batch. */
    const jobs = event.text.endsWith("...") ? event.jobs : log.jobsIn(event.text);

    if (jobs.length === 0) {
        return truncate(formatReply(log, event), CLIENT_LABEL_MAX);
    }
    return jobs.length === 1 ? jobs[0].name : `${jobs.length} jobs`;
}
