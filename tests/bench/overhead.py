# SPDX-License-Identifier: MIT
"""overhead: measures the cost of counting job origins with the client's counter and with three alternatives."""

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

# The list counters get fewer iterations, because each iteration can take over a million instructions.
LIST_UNITS = 100


def parse_arguments(argv):
    parser = argparse.ArgumentParser(prog="overhead", description=__doc__)
    parser.add_argument("--build", required=True, help=argparse.SUPPRESS)  # passed by build/PRESET/tools/overhead
    parser.add_argument("--output-dir", type=pathlib.Path, metavar="DIR", help="write overhead.md and overhead.svg to DIR")
    return parser.parse_args(argv)


# ---- Measurement ----


def runs():
    """Returns a (counter, workload, units) tuple for each run, with the slowest runs first."""
    found = [(counter, "counter_large") for counter in reversed(COUNTERS)]
    found += [(counter, "counter") for counter in reversed(COUNTERS)]
    found += [("ours", workload) for workload in OFF]
    found += [(counter, workload) for counter in COUNTERS for workload in ON]
    found += [(counter, "count_incoming") for counter in COUNTERS if counter != "no_expiry"]  # no_expiry would never finish
    return [(counter, workload, LIST_UNITS if "list" in counter and workload.startswith("counter") else None)
            for counter, workload in found]


def per_unit_costs(low, high):
    """Returns the per-unit costs, including the cost and call count of each function in CALLS."""
    results = {key: measure.slope(low, high, key) for key in measure.EXACT + CALLS + tuple(c + " calls" for c in CALLS)}
    results["held_bytes"] = high["held_bytes"]
    return results


def measure_all(build):
    """Returns all results, keyed by counter and then by measurement name."""
    found = {counter: {} for counter in COUNTERS}
    planned = runs()
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        def run(spec):
            return build.run(*spec, functions=CALLS)
        for (counter, _, _), rows in zip(planned, pool.map(run, planned)):
            for low, high in measure.pairs(rows):
                found[counter][low["name"]] = per_unit_costs(low, high)
    return found


def write(directory, document):
    directory.mkdir(parents=True, exist_ok=True)
    directory.joinpath("overhead.md").write_text(overhead_report.markdown(document))
    directory.joinpath("overhead.svg").write_text(chart.draw(document))
    print("overhead: wrote overhead.md and overhead.svg to %s" % directory, file=sys.stderr)


def main(argv):
    options = parse_arguments(argv)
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
