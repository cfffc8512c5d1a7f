# SPDX-License-Identifier: MIT
"""bench: measures the client's cost with deterministic counts, and compares the results with a baseline."""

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
EXIT_FAILED, EXIT_REGRESSION, EXIT_NO_BASELINE = 1, 3, 4

EPILOG = """exit status: 0 success; 1 measurement or comparison failed; 2 usage error; 3 a measurement exceeded its baseline by
more than %g%%; 4 no baseline exists for this toolchain.""" % LIMIT

COLUMNS = (("instructions", "instr", "%.1f"), ("allocations", "allocs", "%.3f"),
           ("sends", "sends", "%.2f"), ("receives", "receives", "%.2f"), ("waits", "waits", "%.2f"),
           ("clock_reads", "clock", "%.2f"), ("held_bytes", "held bytes", "%d"))


def parse_arguments(argv):
    parser = argparse.ArgumentParser(prog="bench", description=__doc__, epilog=EPILOG)
    parser.add_argument("workloads", nargs="*", metavar="WORKLOAD", help="workloads to run (default all except counter_large)")
    parser.add_argument("--build", required=True, help=argparse.SUPPRESS)  # passed by build/PRESET/tools/bench
    parser.add_argument("--counter", default="ours", help="counter implementation: ours, sorted_list, append_list, "
                        "no_expiry or slowed_down (default ours)")
    parser.add_argument("--compare", type=pathlib.Path, metavar="DIR", help="compare with this toolchain's baseline in DIR")
    parser.add_argument("--update", type=pathlib.Path, metavar="DIR", help="save the results as this toolchain's baseline in DIR")
    return parser.parse_args(argv)


def select_workloads(options, build):
    """Returns the names to measure. A misspelled name is reported now rather than after the other measurements."""
    for name in options.workloads:
        build.find(options.counter, name)
    return options.workloads or [name for name in build.workloads(options.counter) if name != "counter_large"]


def measure_all(build, counter, names):
    results = {}
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for name, rows in zip(names, pool.map(lambda name: build.run(counter, name), names)):
            print("bench: measured %s" % name, file=sys.stderr)
            results.update(measure.per_unit_costs(rows))
    return results


def load_baseline(path, toolchain):
    """Returns the saved baseline. Raises Failure if it was recorded with a different toolchain."""
    saved = json.loads(path.read_text())
    for key, value in toolchain.items():
        if saved["toolchain"].get(key) != value:
            raise Failure('%s: baseline has %s "%s", but this build has "%s"' % (path, key, saved["toolchain"].get(key), value))
    return saved["baselines"]


def save_baseline(path, results, toolchain):
    """Saves the results as the baseline. Entries for other workloads are kept unless the toolchain has changed."""
    if path.exists() and json.loads(path.read_text())["toolchain"] == toolchain:
        results = load_baseline(path, toolchain) | results
    lines = ",\n".join("  %s: %s" % (json.dumps(name), json.dumps(row)) for name, row in results.items())
    path.write_text('{\n "toolchain": %s,\n "baselines": {\n%s\n }\n}\n' % (json.dumps(toolchain), lines))
    print("bench: saved baseline to %s" % path, file=sys.stderr)


def compare(old, new):
    """Prints a comparison table and returns the number of measurements that increased by more than LIMIT percent.
    A workload that the baseline lacks counts too, because it would otherwise pass unchecked."""
    rows, regressions = [], 0
    for name in new:
        if name not in old:
            rows.append([name, "instructions", "", "%.10g" % new[name]["instructions"], "no baseline !"])
            regressions += 1
            continue
        for key in measure.EXACT:
            before, now = old[name][key], new[name][key]
            regressed = now > before * (1 + LIMIT / 100)
            if regressed:
                regressions += 1
            change = "=" if now == before else "%+.2f %%" % (100 * (now - before) / before) if before else "new"
            if key == "instructions" or before != now:
                rows.append([name, key, "%.10g" % before, "%.10g" % now, change + (" !" if regressed else "")])
    print(tables.text(["", "per unit", "old", "new", "change"], rows))
    if regressions:
        print("\n%d measurement(s), marked with !, increased by more than %g%% or have no baseline. If this is intended, run\n"
              "`make bench-update` and explain the increase in the commit message." % (regressions, LIMIT))
    return regressions


def main(argv):
    options = parse_arguments(argv)
    build = measure.Build(options.build)
    names = select_workloads(options, build)
    toolchain = build.toolchain()
    file = measure.toolchain_name(toolchain) + ".json"
    if options.compare and not options.compare.joinpath(file).exists():
        print("bench: %s has no baseline for this toolchain; record one before changing the code, with `make bench-update` "
              "or `bench --update %s`" % ((options.compare,) * 2))
        return EXIT_NO_BASELINE
    baseline = load_baseline(options.compare / file, toolchain) if options.compare else None
    if options.update:
        options.update.mkdir(parents=True, exist_ok=True)
    results = measure_all(build, options.counter, names)
    if options.update:
        save_baseline(options.update / file, results, toolchain)
    if options.compare:
        return EXIT_REGRESSION if compare(baseline, results) else 0
    print("%s\n\nCost per job, call or event (deterministic counts):\n" % tables.format_toolchain(toolchain))
    print(tables.text([""] + [label for _, label, _ in COLUMNS],
                      [[name] + [fmt % row[key] for key, _, fmt in COLUMNS] for name, row in results.items()]))
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except (Failure, OSError, subprocess.CalledProcessError) as failure:
        print("bench: %s" % failure, file=sys.stderr)
        sys.exit(EXIT_FAILED)
