# SPDX-License-Identifier: MIT
"""bench: what the client's work costs, in counts that repeat to the instruction, and how that compares with before."""

import argparse
import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys

import measure
import tables
from measure import Failure

LIMIT = 1.0  # percent
EXIT_FAILED, EXIT_WORSE, EXIT_NO_FIGURES = 1, 3, 4

EPILOG = """exit status: 0 all is well; 1 something could not be measured or compared; 2 usage; 3 a figure rose by more
than %g %%; 4 there are no figures of this toolchain to compare with.""" % LIMIT

COLUMNS = (("instructions", "instr", "%.1f"), ("allocations", "allocs", "%.3f"),
           ("sends", "sends", "%.2f"), ("receives", "receives", "%.2f"), ("waits", "waits", "%.2f"),
           ("clock_reads", "clock", "%.2f"), ("held_bytes", "held bytes", "%d"))


def arguments(argv):
    parser = argparse.ArgumentParser(prog="bench", description=__doc__, epilog=EPILOG)
    parser.add_argument("workloads", nargs="*", metavar="WORKLOAD", help="all but counter_large, if there is none")
    parser.add_argument("--build", required=True, help=argparse.SUPPRESS)  # given by the program in build/PRESET/tools
    parser.add_argument("--counter", default="ours", help="the counter to measure with: ours, sorted_list, append_list, "
                        "no_expiry or slowed_down")
    parser.add_argument("--compare", type=pathlib.Path, metavar="DIR", help="compare with the figures of this toolchain")
    parser.add_argument("--update", type=pathlib.Path, metavar="DIR", help="save the figures as those of this toolchain")
    return parser.parse_args(argv)


def choose(options, build):
    """Maps each selected workload to its program."""
    names = options.workloads or [name for name in build.workloads(options.counter) if name != "counter_large"]
    return {name: build.program(options.counter, name) for name in names}


def measure_all(programs):
    figures = {}
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for name, found in zip(programs, pool.map(measure.count, programs.values(), programs)):
            print("bench: measured %s" % name, file=sys.stderr)
            figures.update(found)
    return figures


def load(path, toolchain):
    """What was saved, if it can be compared with the figures of this build."""
    saved = json.loads(path.read_text())
    for key, value in toolchain.items():
        if saved["toolchain"].get(key) != value:
            raise Failure("%s: not comparable, %s was \"%s\" and is \"%s\"" % (path, key, saved["toolchain"].get(key), value))
    return saved["baselines"]


def update(path, figures, toolchain):
    """Saves the figures. Those of workloads that were not chosen stay, unless the compiler flags changed."""
    if path.exists() and json.loads(path.read_text())["toolchain"] == toolchain:
        figures = load(path, toolchain) | figures
    lines = ",\n".join("  %s: %s" % (json.dumps(name), json.dumps(row)) for name, row in figures.items())
    path.write_text('{\n "toolchain": %s,\n "baselines": {\n%s\n }\n}\n' % (json.dumps(toolchain), lines))
    print("bench: recorded in %s" % path, file=sys.stderr)


def compare(old, new):
    """Prints old, new and change. How many figures rose beyond the limit?"""
    rows, worse = [], 0
    for name in new:
        if name not in old:
            rows.append([name, "instructions", "", "%.10g" % new[name]["instructions"], "new"])
            continue
        for key in measure.EXACT:
            before, now = old[name][key], new[name][key]
            is_worse = now > before * (1 + LIMIT / 100)
            worse += is_worse
            change = "=" if now == before else "%+.2f %%" % (100 * (now - before) / before) if before else "new"
            if key == "instructions" or before != now:
                rows.append([name, key, "%.10g" % before, "%.10g" % now, change + (" !" if is_worse else "")])
    print(tables.text(["", "per unit", "old", "new", "change"], rows))
    if worse:
        print("\n%d figures rose by more than %g %%: marked with !. If that is meant, say why in the commit, and record it:\n"
              "make bench-update" % (worse, LIMIT))
    return worse


def main(argv):
    options = arguments(argv)
    build = measure.Build(options.build)
    programs = choose(options, build)
    toolchain = build.toolchain()
    file = measure.toolchain_name(toolchain) + ".json"
    if options.compare and not options.compare.joinpath(file).exists():
        print("bench: %s has no baseline for this toolchain; record one before changing the code, with `make bench-update` "
              "or `bench --update %s`" % ((options.compare,) * 2))
        return EXIT_NO_FIGURES
    baseline = load(options.compare / file, toolchain) if options.compare else None
    if options.update:
        options.update.mkdir(parents=True, exist_ok=True)
    figures = measure_all(programs)
    if options.update:
        update(options.update / file, figures, toolchain)
    if options.compare:
        return EXIT_WORSE if compare(baseline, figures) else 0
    print("%s\n\nThe client's work per job, call or event, exact:\n" % tables.head(toolchain))
    print(tables.text([""] + [label for _, label, _ in COLUMNS],
                      [[name] + [form % row[key] for key, _, form in COLUMNS] for name, row in figures.items()]))
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except (Failure, OSError, subprocess.CalledProcessError) as failure:
        print("bench: %s" % failure, file=sys.stderr)
        sys.exit(EXIT_FAILED)
