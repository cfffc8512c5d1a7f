/* SPDX-License-Identifier: MIT */
/* The list above the chart, which shows client notes and the causes of duplicate, lost and leftover jobs. */

const VERDICTS = { __proto__: null, duplicate: "redelivered", lost: "lost", leftover: "left over" };
const LISTED_CAUSES_MAX = 100;
const JOBS_PER_CAUSE_MAX = 12;
const EVENTS_GONE_NOTE = "Events behind this diagnosis are no longer in the log.";

/* Matches "A", "A.worker" or "1.5". A name includes its comma, so that lists of any length vanish. */
const NAME_OR_NUMBER = /(, )?\b[A-Z]{1,2}\b(\.\w+)?|\d+(\.\d+)?/g;

const inQueue = (queue) => (queue === undefined ? "" : ` in queue ${queue}`);

/* Returns a key that is the same for diagnoses whose text differs only in job IDs, names and numbers. */
function diagnosisKey({ kind, job, queue, text }) {
    return `${kind} ${job?.queue ?? queue} ${text.replace(JOB_ID, "").replace(NAME_OR_NUMBER, "")}`;
}

/* Diagnoses whose events are gone are grouped apart, so that what a group says is true of all its jobs. Each
 * note stands alone. */
function groupByCause(log, diagnoses) {
    const groups = new Map();

    for (const diagnosis of diagnoses) {
        const key = isNote(diagnosis)
            ? diagnosis
            : `${lacksEvents(log, diagnosis)} ${diagnosisKey(diagnosis)}`;

        if (!groups.has(key)) {
            groups.set(key, []);
        }
        groups.get(key).push(diagnosis);
    }
    return [...groups.values()];
}

/* Returns a string that stays the same when the web UI reloads the diagnoses. A note's text would not,
 * because it can say how long ago something happened. */
const identifyDiagnosis = ({ kind, job, eventRefs }) => `${kind}.${job?.id ?? eventRefs.join()}`;

class DiagnosisList {
    /* Calls onChoose(diagnosis) when the user clicks a diagnosis. */
    constructor(root, log, onChoose) {
        this.root = root;
        this.log = log;
        this.onChoose = onChoose;
        this.entries = []; // {group, item}: diagnoses with the same cause, and their list item
    }

    draw() {
        const causes = groupByCause(this.log, this.log.diagnoses);
        const groups = causes.slice(0, LISTED_CAUSES_MAX);
        const omitted = causes.length - LISTED_CAUSES_MAX;
        const oldItems = new Map([...this.root.children].map((item) => [item.textContent, item]));

        /* A busy cluster keeps adding diagnoses. Replacing the others would lose clicks and close their advice. */
        this.entries = groups.map((group) => {
            const item = this.drawItem(group);
            const oldItem = oldItems.get(item.textContent);

            oldItems.delete(item.textContent);
            return { group, item: oldItem ?? item };
        });
        for (const item of oldItems.values()) {
            item.remove();
        }
        for (const [i, { item }] of this.entries.entries()) {
            if (this.root.children[i] !== item) {
                this.root.insertBefore(item, this.root.children[i] ?? null);
            }
        }
        for (const item of [...this.root.children].slice(this.entries.length)) {
            item.remove(); // has the same text as another
        }
        if (omitted > 0) {
            this.root.append(element("li", {}, `and ${count(omitted, "other cause")}`));
        }
    }

    drawItem(group) {
        const item = element("li", {}, this.drawHeading(group));
        const advice = adviceFor(group[0].topic).map((text) => element("p", {}, text));

        if (lacksEvents(this.log, group[0])) {
            item.append(" ", element("em", {}, EVENTS_GONE_NOTE));
        }
        if (group.length > 1) {
            for (const diagnosis of group.slice(0, JOBS_PER_CAUSE_MAX)) {
                const choose = () => this.onChoose(diagnosis);

                item.append(" ", jobLink(diagnosis.job, choose));
            }
        }
        if (group.length > JOBS_PER_CAUSE_MAX) {
            item.append(` and ${group.length - JOBS_PER_CAUSE_MAX} more`);
        }
        if (advice.length > 0) {
            item.append(element("details", {}, element("summary", {}, "What to do"), ...advice));
        }
        return item;
    }

    /* The first diagnosis represents its group. */
    drawHeading(group) {
        const { kind, job, text } = group[0];
        const queue = job?.queue ?? group[0].queue; // the diagnosis may have truncated the name
        const explanation = nameCitedClients(this.log, group[0]).replace(WORD_BEFORE_JOB_ID, "");
        const heading = hasEvents(group[0]) ? link("", () => this.onChoose(group[0])) : element("span", {});

        if (group.length > 1) {
            const verdict = `${group.length} jobs${inQueue(queue)} were ${VERDICTS[kind]}`;
            const isSameText = group.every((each) => each.text === text);

            heading.append(element("strong", {}, verdict), isSameText ? ": " : `, for example ${job.name}: `);
        } else if (kind !== "note") {
            const verdict = `Job ${job.number}${inQueue(queue)} was ${VERDICTS[kind]}`;

            heading.append(element("strong", {}, verdict), ": ");
        }
        heading.append(...isolateWords(`${this.log.shorten(explanation)}.`));
        return heading;
    }

    /* Highlights the item that contains the diagnosis, or no item if `diagnosis` is undefined. */
    highlight(diagnosis) {
        const isMatch = (each) =>
            diagnosis !== undefined && identifyDiagnosis(each) === identifyDiagnosis(diagnosis);
        const item = this.entries.find(({ group }) => group.some(isMatch))?.item;
        const previous = this.root.querySelector(".shown");

        if (item !== previous) {
            previous?.classList.remove("shown");
            item?.classList.add("shown");
            item?.scrollIntoView({ block: "nearest" });
        }
    }
}
