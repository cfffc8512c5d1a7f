# SPDX-License-Identifier: MIT
"""hotspots: lists the functions and source lines that execute the most instructions in a workload."""

import argparse
import collections
import linecache
import pathlib
import subprocess
import sys

import measure
from measure import Failure

ROOT = pathlib.Path(__file__).resolve().parents[2]


def parse_arguments(argv):
    parser = argparse.ArgumentParser(prog="hotspots", description=__doc__)
    parser.add_argument("workload", metavar="WORKLOAD", help="any name that `make bench` prints")
    parser.add_argument("--build", required=True, help=argparse.SUPPRESS)  # passed by build/PRESET/tools/hotspots
    parser.add_argument("--counter", default="ours", help="counter implementation (default ours)")
    parser.add_argument("--source", default="client", metavar="PATH",
                        help="list lines from this file or directory, relative to the source tree (default client)")
    parser.add_argument("--top", type=int, default=8, metavar="N", help="number of rows per table (default 8)")
    return parser.parse_args(argv)


def per_unit(rows, costs_of):
    """Returns (key, instructions per unit) pairs, hottest first. One-time costs cancel out, as in measure.slope."""
    costs, units = collections.Counter(), 0
    for low, high in measure.pairs(rows):
        costs.update(costs_of(high["profile"]))
        costs.subtract(costs_of(low["profile"]))
        units += high["units"] - low["units"]
    return [(key, cost / units) for key, cost in costs.most_common() if cost > 0]


def print_table(title, rows, total):
    print("\n   Instr      %%  %s" % title)
    for label, cost in rows:
        print("%8.1f %6.1f  %s" % (cost, 100 * cost / total, label))


def main(argv):
    options = parse_arguments(argv)
    source = (ROOT / options.source).resolve()
    if not source.exists() or not source.is_relative_to(ROOT):
        raise Failure("--source: expected a file or directory in %s, got %s" % (ROOT, options.source))
    rows = measure.Build(options.build).run(options.counter, options.workload)
    [(_, total)] = per_unit(rows, lambda profile: {"total": profile.total})
    lines = []
    for (file, number), cost in per_unit(rows, lambda profile: profile.lines):
        path = pathlib.Path(file).resolve()
        if path.is_relative_to(source) and path.is_file():
            lines.append(("%s:%d  %s" % (path.relative_to(ROOT), number, linecache.getline(str(path), number).strip()), cost))
    print("%s: %.1f instructions per job or event" % (options.workload, total))
    print_table("Function, excluding calls", per_unit(rows, lambda profile: profile.functions)[:options.top], total)
    print_table("Line in %s, including calls" % options.source, lines[:options.top], total)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except (Failure, OSError, subprocess.CalledProcessError) as failure:
        sys.exit("hotspots: %s" % failure)
