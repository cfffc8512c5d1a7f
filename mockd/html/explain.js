/* SPDX-License-Identifier: MIT */
/* Says in a sentence what an event was, and what made it happen. */

const MICROSECONDS = {d: 86400e6, h: 3600e6, min: 60e6};

/* "1 h 2 min 3.5 s", as scn writes durations. */
function formatDuration(us) {
    const parts = [];

    for (const [unit, size] of Object.entries(MICROSECONDS)) {
        if (us >= size)
            parts.push(`${Math.floor(us / size)} ${unit}`);
        us %= size;
    }
    if (us > 0 || parts.length === 0)
        parts.push(us > 0 && us < 1e6 && parts.length === 0 ? `${us / 1e3} ms` : `${us / 1e6} s`);
    return parts.join(' ');
}

/* ---- Replies ---- */

/* Reads the reply at text[at]: lines of the Redis protocol with blanks between them. Returns [what it says, where it
 * ends], or null: it was cut, or is of another kind. */
function parseReply(text, at) {
    const end = (text.indexOf(' ', at) + text.length + 1) % (text.length + 1);
    const line = text.slice(at + 1, end);

    if ('+-'.includes(text[at])) // a whole reply: it may hold blanks
        return at === 0 ? [text.slice(text[0] === '+' ? 1 : 0), text.length] : [line, end];
    if (text[at] === ':')
        return [line, end];
    if (line === '-1')
        return ['nil', end];
    if (text[at] === '$')
        return parseBulk(text, end + 1, Number(line));
    return text[at] === '*' ? parseArray(text, end, Number(line)) : null;
}

function parseBulk(text, begin, size) {
    let at = begin;

    for (let i = 0; i < size; i++)
        at += text.startsWith('\\x', at) ? 4 : 1;
    return at <= text.length && (at === text.length || text[at] === ' ') ? [`"${text.slice(begin, at)}"`, at] : null;
}

function parseArray(text, at, count) {
    const values = [];

    for (let i = 0; i < count; i++) {
        const value = parseReply(text, at + 1);

        if (value === null)
            return null;
        values.push(value[0]);
        at = value[1];
    }
    return [`[${values.join(', ')}]`, at];
}

/* What a client was answered, as scenarios write it, but for IDs of jobs. */
function formatReply(log, event) {
    const text = event.text.slice(event.text.indexOf(' < ') + 3);

    return log.shorten((parseReply(text, 0)?.[0] ?? text).replace(new RegExp(`"(${JOB_ID.source})"`, 'g'), '$1'));
}

/* What a client asked, with quotes only where they are needed. */
function formatRequest(log, event) {
    const text = event.text.slice(event.text.indexOf(' > ') + 3);

    return log.shorten(text.replace(/"((?:[^"\\]|\\.)*)"/g, (quoted, plain) => /^[^\s\\]+$/.test(plain) ? plain : quoted));
}

/* ---- Messages ---- */

/* The jobs that a message is about. */
function formatJobs({jobs}) {
    return jobs.length === 1 ? jobs[0].name : `${jobs.length} jobs`;
}

const queueName = ({text}) => /"(.*)"/.exec(text)?.[1] ?? 'a queue';

/* What the sender of a message says by it. */
const MESSAGES = {
    __proto__: null,
    PING: () => 'are you there?',
    PONG: () => 'I am here',
    MEET: () => 'I want to join',
    FAIL: () => 'a node has failed',
    REPLJOB: (message) => `keep a replica of ${formatJobs(message)}`,
    GOTJOB: (message) => `I have stored ${formatJobs(message)}`,
    ENQUEUE: (message) => `queue ${formatJobs(message)}`,
    QUEUED: (message) => `I have queued ${formatJobs(message)}`,
    WILLQUEUE: (message) => `I am about to queue ${formatJobs(message)}`,
    WORKING: (message) => `a worker still has ${formatJobs(message)}`,
    SETACK: (message) => `${formatJobs(message)} is acknowledged`,
    GOTACK: (message) => `I know that ${formatJobs(message)} is acknowledged`,
    DELJOB: (message) => `dropOldest ${formatJobs(message)}`,
    NEEDJOBS: (message) => `I need jobs of queue ${queueName(message)}`,
    YOURJOBS: (message) => `take over ${formatJobs(message)}`,
    PAUSE: (message) => `queue ${queueName(message)} is paused or resumed`,
};

const LOSS_REASONS = {
    __proto__: null,
    down: (message) => `${message.to.name} was down`,
    closed: () => 'the connection was closed',
    unknown: (message) => `${message.to.name} does not know ${message.from.name}`,
};

/* Why a message was lost, or held: a fault is named as its step was written. */
function describeFault(log, event) {
    const number = /^fault (\d+)$/.exec(event.cause)?.[1];

    return log.faults.get(number)?.text ?? LOSS_REASONS[event.cause]?.(event.message) ?? event.cause;
}

/* "SETACK of job 1" */
const messageName = (message) => message.type + (message.jobs.length > 0 ? ` of ${formatJobs(message)}` : '');
const messageRoute = (message) => `${messageName(message)} from ${message.from.name} to ${message.to.name}`;

const MESSAGE_EVENTS = {
    __proto__: null,
    sent: (log, {message}) => `${message.from.name} tells ${message.to.name} ${message.type}: ${MESSAGES[message.type]?.(message) ?? message.text}.`,
    arrived: (log, {message}) => `${message.to.name} gets ${messageName(message)} from ${message.from.name}.`,
    lost: (log, event) => `${messageRoute(event.message)} is lost: ${describeFault(log, event)}.`,
    held: (log, event) => `${messageRoute(event.message)} is held back: ${describeFault(log, event)}.`,
    late: (log, event) => `${messageRoute(event.message)} will be late: ${describeFault(log, event)}.`,
    released: (log, {message}) => `${messageRoute(message)} goes on: nothing holds it back any more.`,
};

/* ---- Jobs ---- */

const clientName = ({cause}) => cause.client?.name ?? 'a client';
const senderName = ({cause}) => cause.message?.from.name ?? 'another node';
const retryTime = ({retry}) => retry === null ? 'its retry time' : `RETRY ${retry} s`;

/* What "NODE job ID STATE by CAUSE" means, by state and verb of the cause; a state alone is for all other causes. An event says
 * what happened and what made the node do it. Why a job was delivered twice or lost is the log's to say, at its end. */
const JOB_EVENTS = {
    __proto__: null,
    'wait-repl': (node, job, event) => `${clientName(event)} added ${job.name} at ${node}, which waits for replicas.`,
    'active': (node, job, event) => `${node} keeps ${job.name}${event.isNew ? '' : ', but not in its queue any more'}.`,
    'active ADDJOB': (node, job, event) => `${clientName(event)} added ${job.name} at ${node}.`,
    'active REPLJOB': (node, job, event) => `${node} stored a replica of ${job.name}, which ${senderName(event)} sent.`,
    'active GOTJOB': (node, job, event) => `${node} has enough replicas of ${job.name}: ${senderName(event)} stored the last.`,
    'active GETJOB': (node, job, event) => `${node} took ${job.name} out of its queue for ${clientName(event)}.`,
    'active ACKJOB': (node, job) => `${node} took ${job.name} out of its queue.`,
    'active NEEDJOBS': (node, job, event) => `${node} handed ${job.name} over to ${senderName(event)}, which had asked for jobs.`,
    'active YOURJOBS': (node, job, event) => `${node} got ${job.name} from ${senderName(event)}.`,
    'active QUEUED': (node, job, event) => `${node} took ${job.name} out of its queue: ${senderName(event)} had queued it too.`,
    'active WORKING': (node, job, event) => `${node} took ${job.name} out of its queue: ${senderName(event)} said that a worker has it.`,
    'active DEQUEUE': (node, job, event) => `${clientName(event)} took ${job.name} out of the queue of ${node}.`,
    'active TTL': (node, job) => `${node} took ${job.name} out of its queue: its time to live was over.`,
    'active appendonly': (node, job) => `${node} found ${job.name} in its append-only file.`,
    'queued': (node, job) => `${node} queued ${job.name}.`,
    'queued YOURJOBS': (node, job, event) => `${node} queued ${job.name}, which ${senderName(event)} had handed over.`,
    'queued ENQUEUE': (node, job, event) => `${node} queued ${job.name}: ${event.cause.client?.name ?? senderName(event)} asked for it.`,
    'queued NACK': (node, job, event) => `${node} queued ${job.name} again: ${clientName(event)} gave it back.`,
    'queued DELAY': (node, job) => `${node} queued ${job.name}: its delay was over.`,
    'queued RETRY': (node, job) => `${node} queued ${job.name}: ${retryTime(job)} was over.`,
    'acked': (node, job) => `${node} took ${job.name} as acknowledged.`,
    'acked ACKJOB': (node, job, event) => `${clientName(event)} acknowledged ${job.name} at ${node}.`,
    'acked SETACK': (node, job, event) => `${node} heard from ${senderName(event)} that ${job.name} is acknowledged.`,
    'gone': (node, job) => `${node} forgot ${job.name}.`,
    'gone ACKJOB': (node, job, event) => `${node} forgot ${job.name}: ${clientName(event)} acknowledged it.`,
    'gone FASTACK': (node, job, event) => `${node} forgot ${job.name}: ${clientName(event)} acknowledged it clientName FASTACK.`,
    'gone DELJOB': (node, job, event) => `${node} forgot ${job.name}: ${event.cause.client?.name ?? senderName(event)} said so.`,
    'gone GOTACK': (node, job) => `${node} forgot ${job.name}: it was acknowledged.`,
    'gone GC': (node, job) => `${node} forgot ${job.name}: it was acknowledged.`,
    'gone TTL': (node, job) => `${node} dropped ${job.name}: its time to live was over.`,
    'gone TIMEOUT': (node, job) => `${node} gave ${job.name} up: there were not enough replicas in time.`,
    'gone NEEDJOBS': (node, job, event) => `${node} handed ${job.name} over to ${senderName(event)}, and keeps no replica.`,
    'gone maxmemory': (node, job) => `${node} dropped ${job.name}: its memory was full.`,
};

/* ---- All events ---- */

const CLIENT_EVENTS = {
    __proto__: null,
    '>': (log, event) => `${event.client.name} asks: ${formatRequest(log, event)}`,
    '<': (log, event) => `${event.client.name} gets: ${formatReply(log, event)}`,
    connected: (log, event) => `${event.client.name} connects.`,
    closed: (log, event) => `${event.client.name} is closed${event.isUnanswered ? ' without an answer' : ''}.`,
    reset: (log, event) => `${event.client.name} is truncate off.`,
    released: (log, event) => `The reply to ${event.client.name} goes out: nothing holds it back any more.`,
    waits: (log, event) => `${event.client.name} sends a command, which ${event.node.name} reads only later.`,
    refused: (log, event) => `${event.client.name} cannot connect to ${event.node.name}.`,
    fault: (log, event) => `A fault meets ${event.request ? formatRequest(log, event.request).split(' ', 1)[0] : 'a command'} of ${
        event.client.name}: ${
        log.faults.get(/(\d+)$/.exec(event.text)?.[1])?.text ?? event.text}.`,
    hooked: (log, event) => `A hook answers ${event.client.name} in place of the node.`,
    is: (log, event) => `${event.text.replace(/ is .*/, '')} is called ${event.client.name} now.`,
};

const NODE_DESCRIPTIONS = {
    __proto__: null,
    down: 'goes down. All that it had in memory is lost.',
    up: 'is started again.',
    frozen: 'is frozen: it does nothing, and hears nothing.',
    thawed: 'goes on.',
    refuses: 'takes no new connections.',
    accepts: 'takes new connections again.',
};

const PEER_DESCRIPTIONS = {
    __proto__: null, known: 'knows', 'fail?': 'suspects that it cannot reach', fail: 'takes as failed:', well: 'can reach again:',
    noaddr: 'has no address any more of', forgotten: 'forgot',
};

function explainNode(event) {
    const words = event.text.split(' ');

    if (words[1] in NODE_DESCRIPTIONS)
        return `${event.node.name} ${NODE_DESCRIPTIONS[words[1]]}`;
    if (words[1] === 'skew')
        return `${event.node.name}'s clock is ${words[2] === '0' ? 'right again' :
            `${formatDuration(Math.abs(words[2]))} ${words[2] > 0 ? 'ahead' : 'behind'}`}.`;
    if (words[1] === 'link')
        return `${event.node.name} notices that its connection to ${words[2]} is gone.`;
    if (words[1] === 'node')
        return `${event.node.name} ${PEER_DESCRIPTIONS[words[3]] ?? words[3]} ${words[2]}.`;
    return event.text;
}

function explainStep(log, event) {
    const [, number, rest] = /^fault (\d+) begins (.*)$/.exec(event.text) ?? [];

    if (number !== undefined)
        return `Begins: ${rest}`;
    if (event.ended !== undefined)
        return `Ends: ${event.ended.text}`;
    if (event.text.startsWith('cluster '))
        return event.text === 'cluster 1' ? 'A cluster of one node.' : `A cluster of ${event.text.slice(8)} nodes.`;
    return log.shorten(event.text).replace(/^step /, 'Step: ').replace(/^chaos /, 'Chaos: ').replace(/^failed /, 'Failed: ');
}

/* One sentence, for people. */
function explain(log, event) {
    if (event.kind === 'job') {
        const describe = JOB_EVENTS[`${event.state} ${event.cause.verb}`] ?? JOB_EVENTS[event.state];

        return describe?.(event.node.name, event.jobs[0], event) ?? log.shorten(event.text);
    }
    if (event.message !== undefined)
        return MESSAGE_EVENTS[event.outcome]?.(log, event) ?? event.text;
    if (event.client !== undefined)
        return CLIENT_EVENTS[event.word]?.(log, event) ?? event.text;
    if (event.kind === 'queue')
        return `${event.node.name} ${event.text.endsWith(' made') ? 'makes' : 'drops'} the queue ${event.queue}.`;
    if (event.node !== undefined)
        return explainNode(event);
    return event.kind === 'step' ? explainStep(log, event) : event.text;
}
