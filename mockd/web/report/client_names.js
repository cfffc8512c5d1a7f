/* SPDX-License-Identifier: MIT */
/* The names that clients have set with CLIENT SETNAME. See mockd/model/sim/log_names.h. */

/**
 * A name that one connection had for a range of events.
 * @typedef {object} Naming
 * @prop {string} label the connection in the event log, such as "A.2"
 * @prop {string} name
 * @prop {number} begin the serial number of the first event
 * @prop {number} end the serial number after the last event, or Infinity
 * @prop {number} beginUs
 * @prop {number} endUs
 */

const UNNAMED_CLIENT = /\.\d+$/; // "A.3", as opposed to "A.worker"

/* Also matches quoted text, in which nothing is a label. */
const LABEL_IN_PROSE = /"(?:[^"\\]|\\.)*"|\b[A-Z]+\.[\w.-]*\w/g;

/**
 * Returns "alice (A.2)", which keeps the label because names need not be unique and steps may need it.
 * @param {string} label
 * @param {string} [name]
 */
function formatClient(label, name) {
    const isRedundant = name === undefined || name === textAfter(label, ".");

    return isRedundant ? label : `${name} (${label})`;
}

class ClientNames {
    constructor() {
        /** @type {Map<string, Naming[]>} by label, oldest first */
        this.namings = new Map();
    }

    /**
     * Adds a naming, or updates it if it is known.
     * @param {Naming} naming
     */
    add(naming) {
        const namings = this.of(naming.label);
        const known = namings.findLast(({ begin }) => begin === naming.begin);

        if (known !== undefined) {
            Object.assign(known, naming);
            return;
        }
        namings.splice(namings.findLastIndex(({ begin }) => begin < naming.begin) + 1, 0, naming);
        this.namings.set(naming.label, namings);
    }

    /** @param {string} label */
    of(label) {
        return this.namings.get(label) ?? [];
    }

    /**
     * @param {string} label
     * @param {number} serial
     */
    find(label, serial) {
        return this.of(label).findLast((naming) => isActiveAt(naming, serial));
    }

    /**
     * Describes the connection that had the label at the given event.
     * @param {string} label
     * @param {number} serial
     */
    describe(label, serial) {
        return formatClient(label, this.find(label, serial)?.name);
    }

    /** @param {number} serial forgets the names that ended before this event */
    prune(serial) {
        for (const [label, namings] of this.namings) {
            const kept = namings.filter(({ end }) => end > serial);

            if (kept.length > 0) {
                this.namings.set(label, kept);
            } else {
                this.namings.delete(label);
            }
        }
    }
}

/**
 * @param {string} text
 * @param {(label: string) => string} describe
 */
function replaceLabels(text, describe) {
    return text.replace(LABEL_IN_PROSE, (match) => (match.startsWith('"') ? match : describe(match)));
}

/**
 * Returns the names of the connections that a diagnosis can mean by a label: those that handled its job, or else
 * those that were open at the events which it cites, or now. An unnamed one is represented by undefined.
 * @param {ClientNames} names
 * @param {string} label
 * @param {{job?: {handlers: Map<number, string>}, eventRefs: string[]}} diagnosis
 */
function listCitedNames(names, label, { job, eventRefs }) {
    const handlers = [...(job?.handlers ?? [])].filter(([_serial, each]) => each === label);

    if (handlers.length > 0) {
        return handlers.map(([serial]) => names.find(label, serial)?.name);
    }
    const timesUs = eventRefs.length > 0 ? eventRefs.map(parseRefTime) : [Infinity];
    const isCited = (/** @type {Naming} */ { beginUs, endUs }) =>
        timesUs.some((us) => beginUs <= us && us <= endUs);

    return names
        .of(label)
        .filter(isCited)
        .map(({ name }) => name);
}

/**
 * Returns the text of a diagnosis with the names of its clients. A label that stands for several keeps none.
 * @param {Log} log
 * @param {{text: string, eventRefs: string[]}} diagnosis
 */
function nameCitedClients(log, diagnosis) {
    return replaceLabels(diagnosis.text, (label) => {
        const names = unique(listCitedNames(log.names, label, diagnosis));

        return names.length === 1 ? formatClient(label, names[0]) : label;
    });
}
