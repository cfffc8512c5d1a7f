# SPDX-License-Identifier: MIT
"""Formats the results of overhead.py as a report. Each section has a title, a description and a table."""

import collections
import re
import textwrap

import tables

Section = collections.namedtuple("Section", "title description columns rows")

OFF = "counting off"
LABELS = {"ours": "disq", "no_expiry": "no expiry", "append_list": "append list", "sorted_list": "sorted list"}

# Timings from the Python case study that this project is based on, as (faster, slower) pairs.
STUDY_READ_S, STUDY_GETJOB_US, STUDY_ADD_US = (2.88, 3.87), (73.9, 92.1), (1.9, 30.6)

INTRODUCTION = """\
The disq client can count jobs by *origin* node over a sliding time window and move to the busiest origin. This page
compares four counters:

- **disq** keeps per-origin counts in 32 time slots.
- **no expiry** never removes jobs from its counts. It is unusable, but shows the cost of counting without a window.
- **append list** appends each job's timestamp to a per-origin list.
- **sorted list** inserts into the same lists using binary search.

Costs are instructions [counted by callgrind](benchmarking.md), including hiredis and libc but not the simulated
cluster. They are deterministic for a given commit and toolchain."""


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
    return Section("Cost per API call", "Costs are measured at full speed and include callees. "
                   "Overhead refers to disq's counter.",
                   ["function", "calls per job", OFF, LABELS["ours"], "overhead"] + [LABELS[counter] for counter in others], rows)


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
    return Section(title, description, ["jobs in window", "origins"] + [LABELS[counter] for counter in document["counters"]], rows)


def sort_counters(document):
    """Returns a copy of the document with its counters sorted in column order."""
    return dict(document, counters={counter: document["counters"][counter] for counter in LABELS})


def describe_windows(document):
    """Returns the description of the window size table, including the range of costs for the client's counter."""
    ours = [row["ours"]["instructions"] for row in windows(document).values()]
    return ("Costs cover adding a job to a full window and querying the busiest origin, "
            "excluding the client. Starting a slot has a fixed cost per origin, so disq's cost per job (%s to %s) "
            "peaks with many origins and few jobs. The lists generally slow down as the window grows."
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
                   "The lists come from the Python case study behind this project. It measured time, so only "
                   "ratios (B/A) are comparable. The last column substitutes disq for the sorted list (first row) or "
                   "append list (other rows).",
                   ["A vs. B", "Python A", "Python B", "Python ratio", "C ratio", "C ratio with disq"], rows)


def sections(document):
    document = sort_counters(document)
    return [per_job(document, "Cost per job at full speed", "A client fetches and acknowledges jobs nonstop on "
                    "one of three nodes. Memory is the counter's final size. System calls "
                    "are simulated send, recv and poll calls.", "read_jobs"),
            per_job(document, "Cost per job with continuous expiry", "Each job takes 1 ms, so jobs continuously "
                    "expire from the 200 ms window.", "read_jobs_apart"),
            per_call(document),
            by_window(document, "Counter cost by window size", describe_windows(document),
                      lambda row: format_number(row["instructions"])),
            by_window(document, "Counter memory by window size", "Sizes are in bytes. disq's counter grows only with "
                      "added origins, whereas the lists grow with added jobs.",
                      lambda row: "{:,}".format(row["held_bytes"])),
            case_study(document)]


def text(document):
    parts = [tables.format_toolchain(document["toolchain"])]
    for title, description, columns, rows in sections(document):
        parts.append("%s\n%s\n\n%s" % (title, textwrap.fill(description, 120), tables.text(columns, rows)))
    return "\n\n".join(parts)


def markdown(document):
    parts = ["# Counter overhead", INTRODUCTION,
             "![Counter cost per job and by window size](overhead.svg)",
             "For each release, `make overhead OUT=docs` generates this page and records the toolchain:",
             "```\n%s\n```" % tables.format_toolchain(document["toolchain"])]
    for title, description, columns, rows in sections(document):
        parts.append("## %s\n\n%s\n\n%s" % (title, textwrap.fill(description, 120), tables.markdown(columns, rows)))
    return "\n\n".join(parts) + " "
