# SPDX-License-Identifier: MIT
"""Compares mockd, started as the fixtures start it, with three nodes of Disque, and prints a Markdown table.

Every round runs each load on a new cluster of each kind in turn. A figure is the median of the rounds'
ratios, so a change in the machine's speed affects both sides alike. Disque listens on PORT and the next two
ports, and on those plus 10000.

usage: [PORT=7811] [ROUNDS=7] compare_with_disque.py BUILD_DIR PACKAGED_MOCKD DISQUE_SERVER
"""

import os
import re
import sys
from collections import defaultdict
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

from clusters import FIXTURE_OPTIONS, Load, start_disque, start_mockd

LOADS = [Load(connections=10, pipeline=1, jobs=10_000), Load(connections=10, pipeline=64, jobs=32_000)]
PHASES = {"add": "ADDJOB", "work": "GETJOB and ACKJOB"}
PEAK_MEMORY = re.compile(r"^VmHWM:\s*(?P<kilobytes>\d+)", re.MULTILINE)


@dataclass
class Result:
    seconds: float
    cpu_seconds: float  # this and the memory are the totals of the cluster's processes
    peak_kilobytes: int


def read_cpu_seconds(pid):
    nanoseconds = Path(f"/proc/{pid}/schedstat").read_text().split()[0]
    return int(nanoseconds) / 1e9


def read_peak_kilobytes(pid):
    return int(PEAK_MEMORY.search(Path(f"/proc/{pid}/status").read_text())["kilobytes"])


def run_phase(build, load, phase, cluster):
    cpu_before = sum(map(read_cpu_seconds, cluster.pids))
    seconds = load.run(build, phase, cluster.port)
    cpu_after = sum(map(read_cpu_seconds, cluster.pids))
    return Result(seconds, cpu_after - cpu_before, sum(map(read_peak_kilobytes, cluster.pids)))


def measure(build, load, starters, rounds):
    """Returns the results of all rounds, by phase and then by kind of cluster."""
    results = {phase: defaultdict(list) for phase in PHASES}
    for _ in range(rounds):
        for name, start in starters.items():
            with start() as cluster:
                for phase in PHASES:
                    results[phase][name].append(run_phase(build, load, phase, cluster))
    return results


def median_ratio(field, numerators, denominators):
    return median(getattr(a, field) / getattr(b, field) for a, b in zip(numerators, denominators))


def print_row(label, jobs, results):
    disque = results["disque"]
    builds = [results["source"], results["packaged"]]
    throughputs = [median_ratio("seconds", disque, mockd) for mockd in builds]
    cpu_times = [median_ratio("cpu_seconds", mockd, disque) for mockd in builds]
    jobs_per_second = round(jobs / median(result.seconds for result in disque), -3)

    ratios = [f"{ratio:.2f}" for ratio in throughputs + cpu_times]
    print(f"| {label} | {jobs_per_second:,.0f} | {' | '.join(ratios)} |", flush=True)


def print_memory(jobs, results):
    megabytes = {name: median(run.peak_kilobytes for run in runs) / 1024 for name, runs in results.items()}
    print(
        f"\nAfter {jobs:,} jobs, the peak memory was {megabytes['source']:.0f} MB for the source build, "
        f"{megabytes['packaged']:.0f} MB for the packaged binary and {megabytes['disque']:.0f} MB for Disque."
    )


def main():
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    build, packaged_mockd, disque_server = sys.argv[1:]
    starters = {
        "disque": partial(start_disque, disque_server, int(os.environ.get("PORT", 7811))),
        "source": partial(start_mockd, [Path(build, "bin/mockd"), *FIXTURE_OPTIONS]),
        "packaged": partial(start_mockd, [packaged_mockd, *FIXTURE_OPTIONS]),
    }

    print(
        "| Load | Disque's jobs per second | Throughput, source | Throughput, packaged "
        "| CPU time, source | CPU time, packaged |"
    )
    print("| --- | ---: | ---: | ---: | ---: | ---: |")
    for load in LOADS:
        results = measure(build, load, starters, int(os.environ.get("ROUNDS", 7)))
        suffix = f", {load.pipeline} pipelined" if load.pipeline > 1 else ""
        for phase, commands in PHASES.items():
            print_row(commands + suffix, load.jobs, results[phase])
    print_memory(load.jobs, results["work"])


if __name__ == "__main__":
    main()
