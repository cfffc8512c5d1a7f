# SPDX-License-Identifier: MIT
"""Formats the results of overhead.py as a report. Each section has a title, a description and a table."""

import collections
import re
import textwrap

import tables

Section = collections.namedtuple("Section", "title description columns rows")

OFF = "counting off"
SHORT = {"ours": "disq", "no_expiry": "no expiry", "append_list": "append list", "sorted_list": "sorted list"}
LABELS = SHORT | {"no_expiry": "no expiry (lower bound)"}

# Timings from the Python case study that this project is based on, as (faster, slower) pairs.
STUDY_READ_S, STUDY_GETJOB_US, STUDY_ADD_US = (2.88, 3.87), (73.9, 92.1), (1.9, 30.6)

INTRODUCTION = """\
The disq client can count which nodes its jobs come from (their *origins*) over a sliding time window, so that it can move to the
node that produces most of them. This page shows what that feature costs, and compares disq's counter with three alternatives:

- **disq** divides the window into 32 slots and keeps one count per origin and slot.
- **no expiry** only increments a count and never removes old jobs. It is not a usable counter, but its cost is a lower bound.
- **append list** stores a timestamp for every job by appending it to a per-origin list.
- **sorted list** uses the same lists, but finds the insertion point by binary search.

Costs are CPU instructions counted by callgrind. They include the client's calls into hiredis and libc, and exclude the simulated
cluster. The results are identical on every run of the same commit and toolchain. [Benchmarking](benchmarking.md) explains the method."""


def format_number(value):
    """Formats a value with one decimal place, or as a whole number with separators if it is 1,000 or more."""
    return "{:,.0f}".format(value) if value >= 1000 else "{:.1f}".format(value).replace("-0.0", "0.0")


def system_calls(row):
    """Returns the number of simulated I/O calls, which correspond to send, recv and poll on a real socket."""
    return row["sends"] + row["receives"] + row["waits"]


def per_job(document, title, description, workload):
    """Returns a section with the cost of one GETJOB and ACKJOB, without counting and with each counter."""
    results = document["counters"]
    off = results["ours"][workload]
    rows = []
    for label, row in [(OFF, off)] + [(LABELS[counter], results[counter][workload + "_counting"]) for counter in results]:
        added = row["instructions"] - off["instructions"]
        rows.append([label, format_number(row["instructions"]), format_number(added) if label != OFF else "",
                     "%.1f%%" % (100 * added / off["instructions"]) if label != OFF else "", "%.3f" % row["allocations"],
                     "%.2f" % system_calls(row), "%.2f" % row["clock_reads"], "{:,}".format(row["held_bytes"])])
    return Section(title, description, ["counter", "instructions", "overhead", "overhead %", "allocations", "system calls",
                                        "clock reads", "memory (bytes)"], rows)


def cost_per_call(row, call):
    return row[call] / row[call + " calls"] if row[call + " calls"] else 0


def per_call(document):
    results = document["counters"]
    off, on = results["ours"]["read_jobs"], results["ours"]["read_jobs_counting"]
    others = [counter for counter in results if counter != "ours"]
    rows = []
    for call in ("disq_getjob", "disq_ackjob", "disq_job_free"):
        without = cost_per_call(off, call)
        rows.append([call, "%.2f" % on[call + " calls"], format_number(without) if without else "", format_number(cost_per_call(on, call)),
                     format_number(cost_per_call(on, call) - without) if without else ""] +
                    [format_number(cost_per_call(results[counter]["read_jobs_counting"], call)) for counter in others])
    return Section("Cost per API call", "Instructions per call in the full-speed workload, including callees. The overhead column is "
                   "the difference between disq's counter and no counting.",
                   ["function", "calls per job", OFF, SHORT["ours"], "overhead"] + [SHORT[counter] for counter in others], rows)


def parse_window(name):
    """Returns (events, keys) for the name of a counter-only measurement, or None for any other name."""
    match = re.fullmatch(r"counter_(\d+)_events_(\d+)_keys?", name)
    return (int(match.group(1)), int(match.group(2))) if match else None


def windows(document):
    """Returns the counter-only results, keyed by (events, keys) and then by counter."""
    by_size = collections.defaultdict(dict)
    for counter, results in document["counters"].items():
        for name, row in results.items():
            if parse_window(name):
                by_size[parse_window(name)][counter] = row
    return dict(sorted(by_size.items()))


def by_window(document, title, description, cell):
    rows = [["{:,}".format(events), "{:,}".format(keys)] + [cell(row) for row in by_counter.values()]
            for (events, keys), by_counter in windows(sort_counters(document)).items()]
    return Section(title, description, ["jobs in window", "origins"] + [SHORT[counter] for counter in document["counters"]], rows)


def sort_counters(document):
    """Returns a copy of the document with its counters sorted in column order."""
    return dict(document, counters={counter: document["counters"][counter] for counter in SHORT})


def describe_windows(document):
    """Returns the description of the window size table, including the range of costs for the client's counter."""
    ours = [row["ours"]["instructions"] for row in windows(document).values()]
    return ("Instructions to add one job to a full window and then query the origin with the most jobs, measured without the client. "
            "disq's counter takes between %s and %s instructions. Starting a new slot has a fixed cost per origin, so the cost per job "
            "is highest with many origins and few jobs. The list counters generally get slower as the window grows."
            % (format_number(min(ours)), format_number(max(ours))))


def case_study(document):
    """Returns a section that compares the Python case study's timing ratios with instruction count ratios in C."""
    results = document["counters"]
    off, on = results["ours"]["read_jobs"], {counter: row["read_jobs_counting"] for counter, row in results.items()}
    add = {counter: cost_per_call(results[counter]["count_incoming"], "disq_counter_add")
           for counter in ("ours", "append_list", "sorted_list")}

    def jobs(counter):
        return on[counter]["instructions"] / off["instructions"]

    def getjob(counter):
        return cost_per_call(on[counter], "disq_getjob") / cost_per_call(off, "disq_getjob")

    def row(name, faster, slower, ratios, ours):
        return [name, faster, slower] + ["%.2f" % ratio for ratio in ratios] + ["%.2f" % ours]
    rows = [row("1,000 jobs: counting off vs. sorted list", "%.2f s" % STUDY_READ_S[0], "%.2f s" % STUDY_READ_S[1],
                (STUDY_READ_S[1] / STUDY_READ_S[0], jobs("sorted_list")), jobs("ours")),
            row("one GETJOB: counting off vs. append list", "%.1f us" % STUDY_GETJOB_US[0], "%.1f us" % STUDY_GETJOB_US[1],
                (STUDY_GETJOB_US[1] / STUDY_GETJOB_US[0], getjob("append_list")), getjob("ours")),
            row("one counter update: append list vs. sorted list", "%.1f us" % STUDY_ADD_US[0], "%.1f us" % STUDY_ADD_US[1],
                (STUDY_ADD_US[1] / STUDY_ADD_US[0], add["sorted_list"] / add["append_list"]), add["sorted_list"] / add["ours"])]
    return Section("Comparison with the Python case study",
                   "The two list counters come from the Python case study that this project is based on. That study measured time rather than "
                   "instructions, so only the ratios are comparable. Each ratio is the cost of variant B divided by the cost of variant A. "
                   "In the last column, disq's counter replaces the sorted list in the first row and the append list in the other two.",
                   ["A vs. B", "Python A", "Python B", "Python ratio", "C ratio", "C ratio with disq"], rows)


def sections(document):
    document = sort_counters(document)
    return [per_job(document, "Cost per job at full speed", "A client that stays on one node fetches and acknowledges jobs from a "
                    "three-node cluster without pausing. All values are per job except memory, which is the final size of the "
                    "counter. System calls are the simulated equivalents of send, recv and poll.", "read_jobs"),
            per_job(document, "Cost per job with continuous expiry", "In this variant, each job takes 1 ms and the window is 200 ms "
                    "long, so old jobs expire throughout the run.", "read_jobs_apart"),
            per_call(document),
            by_window(document, "Counter cost by window size", describe_windows(document),
                      lambda row: format_number(row["instructions"])),
            by_window(document, "Counter memory by window size", "Bytes allocated by each counter. disq's counter grows only with the "
                      "number of origins, whereas the lists grow with the number of jobs.", lambda row: "{:,}".format(row["held_bytes"])),
            case_study(document)]


def text(document):
    parts = [tables.format_toolchain(document["toolchain"])]
    for title, description, columns, rows in sections(document):
        parts.append("%s\n%s\n\n%s" % (title, textwrap.fill(description, 120), tables.text(columns, rows)))
    return "\n\n".join(parts)


def markdown(document):
    parts = ["# Counter overhead", INTRODUCTION,
             "![Instructions per job for each counter, and counter cost by window size](overhead.svg)",
             "This page is generated for each release by `make overhead OUT=docs`. It was measured with the following toolchain:",
             "```\n%s\n```" % tables.format_toolchain(document["toolchain"])]
    for title, description, columns, rows in sections(document):
        parts.append("## %s\n\n%s\n\n%s" % (title, textwrap.fill(description, 120), tables.markdown(columns, rows)))
    return "\n\n".join(parts) + " "
