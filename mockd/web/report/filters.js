/* SPDX-License-Identifier: MIT */
/* The filter controls in the toolbar, and the rules that decide what the chart shows. */

const EVENT_KINDS = {
    step: "Steps and faults",
    client: "Commands and replies",
    message: "Cluster messages",
    job: "Job state changes",
    node: "Node events",
    queue: "Queue creation and deletion",
    connection: "Connections",
    gossip: "Gossip",
};
const HIDDEN_BY_DEFAULT = ["queue", "connection", "gossip"];
const JOB_OPTIONS_MAX = 1000;
const ANY = ""; // the value of a control that does not filter

class FilterBar {
    /* getLogs() returns the logs to search, and every control calls onChange(). */
    constructor(root, getLogs, onChange) {
        this.job = root.querySelector(".job");
        this.queue = root.querySelector(".queue");
        this.node = root.querySelector(".node");
        this.kindsMenu = root.querySelector(".kinds");
        this.kindBoxes = []; // the checkboxes in that menu
        this.search = root.querySelector(".find");
        this.eventSearch = new EventSearch();
        this.clusterQueues = []; // the queues of a live cluster, which the log may not mention

        for (const select of [this.job, this.queue, this.node]) {
            select.onchange = onChange;
        }
        this.search.oninput = () =>
            this.eventSearch.prepare(this.search.value === ANY ? [] : getLogs(), onChange);

        for (const [kind, label] of Object.entries(EVENT_KINDS)) {
            const defaultChecked = !HIDDEN_BY_DEFAULT.includes(kind);
            const box = element("input", {
                type: "checkbox",
                value: kind,
                defaultChecked,
                onchange: onChange,
            });

            this.kindBoxes.push(box);
            this.kindsMenu.querySelector("div").append(element("label", {}, box, ` ${label}`));
        }
    }

    /* Returns true if the menu of event types was open. */
    closeMenu() {
        if (!this.kindsMenu.open) {
            return false;
        }
        this.kindsMenu.open = false;
        this.kindsMenu.querySelector("summary").focus();
        return true;
    }

    /* Offers the jobs, queues and nodes of the logs. */
    updateOptions(logs) {
        const jobs = logs.flatMap((log) => log.jobs);
        const nodes = logs.flatMap((log) => log.nodes);
        const queues = [...this.clusterQueues, ...jobs.map((job) => job.queue).filter(Boolean)];
        const jobNames = unique(jobs.map(({ name }) => name));

        setOptions(this.job, jobNames.slice(0, JOB_OPTIONS_MAX));
        if (jobNames.length > JOB_OPTIONS_MAX) {
            const rest = count(jobNames.length - JOB_OPTIONS_MAX, "more job");

            this.job.append(element("option", { disabled: true }, `and ${rest}: search for their names`));
        }
        setOptions(this.queue, unique(queues).sort(compareNames));
        setOptions(this.node, unique(nodes.map(({ name }) => name)));
    }

    /* Returns the values of the controls, as a link has them. */
    getValues() {
        const toggledBoxes = this.kindBoxes.filter((box) => box.checked !== box.defaultChecked);

        return {
            job: this.job.value,
            queue: this.queue.value,
            node: this.node.value,
            search: this.search.value,
            toggled: toggledBoxes.map((box) => box.value).join(),
        };
    }

    /* Takes a result of getValues, and returns true if that changes any. Does not call onChange. */
    setValues(values) {
        const isChange = Object.entries(this.getValues()).some(([name, value]) => value !== values[name]);
        const toggledKinds = values.toggled.split(",");

        chooseOption(this.job, values.job);
        chooseOption(this.queue, values.queue);
        chooseOption(this.node, values.node);
        this.search.value = values.search;
        for (const box of this.kindBoxes) {
            box.checked = box.defaultChecked !== toggledKinds.includes(box.value);
        }
        return isChange;
    }

    /* Resets the job dropdown if it would hide `job`, which may be undefined. Does not call onChange. */
    revealJob(job) {
        if (job !== undefined && this.job.value !== job.name) {
            this.job.value = ANY;
        }
    }

    readSettings() {
        const search = this.search.value.trim();
        const pattern = compileSearch(search);

        return {
            hiddenKinds: new Set(this.kindBoxes.filter((box) => !box.checked).map((box) => box.value)),
            jobName: this.job.value, // unlike an ID, a name also applies to a compared run
            queue: this.queue.value,
            nodeName: this.node.value,
            search,
            matchesSearch: (log, event) => search === ANY || this.eventSearch.matches(pattern, log, event),
        };
    }
}

/* Adds the option if necessary, because a live log may have yet to mention the value. */
function chooseOption(select, value) {
    if (![...select.options].some((each) => each.value === value)) {
        select.append(option(value, value));
    }
    select.value = value;
}

/* Makes `values` the options that follow the first one. The dropdown may be open, so this keeps the chosen
 * option and moves no other. */
function setOptions(select, values) {
    const wanted = new Set([...values, ANY, select.value]);
    const kept = new Map();

    for (const each of [...select.options]) {
        if (wanted.has(each.value)) {
            kept.set(each.value, each);
        } else {
            each.remove();
        }
    }

    let previous = kept.get(ANY);

    for (const value of values) {
        const each = kept.get(value) ?? option(value, value);

        if (!kept.has(value)) {
            previous.after(each);
        }
        previous = each;
    }
}

/* Returns the predicates for Chart.show. They combine the settings of a FilterBar with the view's focus: the
 * set of `jobs` to which the chart is restricted and the `trace` of the open diagnosis, both optional. */
function buildFilter(log, settings, { jobs, trace }) {
    const { hiddenKinds, jobName, queue, nodeName, search, matchesSearch } = settings;
    const focusReplicas = log.replicas.filter((replica) => jobs?.has(replica.job));
    const focusNodes = new Set(focusReplicas.map((replica) => replica.node));
    const isSearching = search !== ANY;
    const isTraced = (event) => trace !== undefined && trace.events.has(event);
    const isChosenJob = (job) => matchesSetting(jobName, job.name) && matchesSetting(queue, job.queue);
    const isChosenNode = (node) => matchesSetting(nodeName, node?.name);

    function isInFocus(event) {
        if (jobs === undefined || isTraced(event)) {
            return true;
        }

        /* An event such as a freeze names no job, but affects all jobs on its node. */
        if (event.kind === "node" && focusNodes.has(event.node)) {
            return true;
        }
        return event.jobs.some((job) => jobs.has(job));
    }

    function matchesDropdowns(event) {
        const acceptsAnyJob = jobName === ANY && queue === ANY;
        const pausesChosenQueue = event.pausedQueue !== undefined && mayNameQueue(event.pausedQueue, queue);
        const matchesJob = acceptsAnyJob || pausesChosenQueue || event.jobs.some(isChosenJob);
        const matchesNode = isChosenNode(event.node) || isChosenNode(event.message?.to);

        return matchesJob && matchesNode;
    }

    function isShown(eventLog, event) {
        const isHidden = hiddenKinds.has(event.kind) && !isTraced(event);

        if (isHidden || event.kind === INTERNAL_KIND || !matchesSearch(eventLog, event)) {
            return false;
        }

        /* Steps provide the context for every job and node. */
        return event.kind === "step" || (isInFocus(event) && matchesDropdowns(event));
    }

    /* A diagnosis folds the events outside its trace, unless that would hide the results of a search. */
    function isFolded(event) {
        return trace !== undefined && !isTraced(event) && !isSearching;
    }

    function isReplicaShown({ job, node }) {
        const isJobInFocus = jobs === undefined || jobs.has(job);

        return isJobInFocus && isChosenJob(job) && isChosenNode(node);
    }

    /* Returns true if the node gets a column even if none of its events is shown. */
    function isNodeNeeded(node) {
        if (nodeName !== ANY) {
            return isChosenNode(node);
        }
        if (trace !== undefined) {
            return false;
        }
        return jobs === undefined || focusNodes.has(node);
    }

    return { isShown, isFolded, isReplicaShown, isNodeNeeded, isSearching, decisive: trace?.decisive };
}

const matchesSetting = (setting, value) => setting === ANY || setting === value;
