# SPDX-License-Identifier: MIT
"""overhead: what it costs a client to count where its jobs come from, exact, with our counter and with others."""

import argparse
import concurrent.futures
import os
import pathlib
import subprocess
import sys

import chart
import measure
import overhead_report
from measure import Failure

COUNTERS = ("ours", "no_expiry", "append_list", "sorted_list")
OFF, ON = ("read_jobs", "read_jobs_apart"), ("read_jobs_counting", "read_jobs_apart_counting")
CALLS = ("disq_getjob", "disq_ackjob", "disq_job_free", "disq_counter_add")

# A list of 1,000,000 events takes 750,000 instructions for each: a few units of it have to do.
LIST_UNITS = 100


def arguments(argv):
    parser = argparse.ArgumentParser(prog="overhead", description=__doc__)
    parser.add_argument("--build", required=True, help=argparse.SUPPRESS)  # given by the program in build/PRESET/bin
    parser.add_argument("--output-dir", type=pathlib.Path, metavar="DIR",
                        help="write overhead.md and overhead.svg there")
    return parser.parse_args(argv)


# ---- Measuring ----


def runs():
    """(counter, workload, units) of all that is run; those that take long come first."""
    found = [(counter, "counter_large") for counter in reversed(COUNTERS)]
    found += [(counter, "counter") for counter in reversed(COUNTERS)]
    found += [("ours", workload) for workload in OFF]
    found += [(counter, workload) for counter in COUNTERS for workload in ON]
    found += [(counter, "count_incoming") for counter in COUNTERS if counter != "no_expiry"] # it ends when all expired
    return [(counter, workload, LIST_UNITS if "list" in counter and workload.startswith("counter") else None)
            for counter, workload in found]


def figures_of(low, high):
    """Per unit, with what each call took of it."""
    figures = {key: measure.slope(low, high, key) for key in measure.EXACT + CALLS + tuple(c + " calls" for c in CALLS)}
    figures["held_bytes"] = high["held_bytes"]
    return figures


def measure_all(build):
    """Figures by counter, then by name of the measurement."""
    found = {counter: {} for counter in COUNTERS}
    wanted = runs()
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        def run(what):
            return measure.rows_of(build.program(*what[:2]), *what[1:], functions=CALLS)
        for (counter, _, _), rows in zip(wanted, pool.map(run, wanted)):
            for low, high in measure.pairs(rows):
                found[counter][low["name"]] = figures_of(low, high)
    return found


def write(folder, document):
    folder.mkdir(parents=True, exist_ok=True)
    folder.joinpath("overhead.md").write_text(overhead_report.markdown(document))
    folder.joinpath("overhead.svg").write_text(chart.draw(document))
    print("overhead: wrote overhead.md and overhead.svg in %s" % folder, file=sys.stderr)


def main(argv):
    options = arguments(argv)
    build = measure.Build(options.build)
    document = {"toolchain": build.toolchain(), "counters": measure_all(build)}
    if options.output_dir:
        write(options.output_dir, document)
    print(overhead_report.text(document))
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except (Failure, OSError, subprocess.CalledProcessError) as failure:
        print("overhead: %s" % failure, file=sys.stderr)
        sys.exit(1)
