# SPDX-License-Identifier: MIT
"""peers: compares the client-side cost of fetching and acknowledging a 100-byte job over TCP with plain hiredis and with disq."""

import argparse
import contextlib
import json
import os
import subprocess
import sys

import callgrind
import measure
import tables
from measure import Failure

UNITS = 320  # number of jobs; a multiple of the worker's batch size of 16
TIMED_UNITS = 16000


def parse_arguments(argv):
    parser = argparse.ArgumentParser(prog="peers", description=__doc__)
    parser.add_argument("--build", required=True, help=argparse.SUPPRESS)  # passed by build/PRESET/tools/peers
    parser.add_argument("--repeat", type=int, default=3, metavar="N",
                        help="report the best of N timed runs, or skip timing if N is 0 (default 3)")
    parser.add_argument("--json", action="store_true", help="print the results as JSON")
    return parser.parse_args(argv)


# ---- Measurement ----


@contextlib.contextmanager
def server(mockd):
    """Runs a mockd node on an ephemeral port, and yields its host and port as command-line arguments."""
    with subprocess.Popen([mockd, "--port", "0", "--exit-with-parent"], stdout=subprocess.PIPE, text=True) as process:
        try:
            node = json.loads(process.stdout.readline())["nodes"][0]
            yield [node["host"], str(node["port"])]
        finally:
            process.terminate()


def count(program, client, address):
    """Returns the instructions, allocations and system calls per job. These counts do not depend on server timing."""
    profiles, output = callgrind.run([program, client] + address + [str(UNITS)])
    low, high = [json.loads(line) for line in output.splitlines()]
    low["instructions"], high["instructions"] = [profile.total for profile in profiles]
    results = {key: measure.slope(low, high, key) for key in ("instructions", "allocations")}
    results["system_calls"] = sum(measure.slope(low, high, key) for key in ("sends", "receives", "waits"))
    return results


def measure_time(program, client, address, repeat):
    """Returns the client's CPU time per job in microseconds and its jobs per second, as the best of `repeat` runs."""
    rows = []
    for _ in range(repeat):
        result = subprocess.run([program, client] + address + [str(TIMED_UNITS)], stdout=subprocess.PIPE, text=True,
                              check=True)
        rows.append(json.loads(result.stdout.splitlines()[-1]))
    return {"cpu_us": min(row["cpu_ns"] / row["units"] / 1000 for row in rows),
            "jobs_s": max(row["units"] / row["took_ns"] * 1e9 for row in rows)}


def measure_all(build, repeat):
    """Returns the results for each client. All processes share one CPU, because waking another CPU costs more than a job."""
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    program = build.programs["peers"]
    listed = subprocess.run([program], stdout=subprocess.PIPE, text=True, check=True).stdout
    clients = {row["name"]: row["what"] for row in map(json.loads, listed.splitlines())}
    results = {}
    with server(build.programs["mockd"]) as address:
        for client, description in clients.items():
            print("peers: measuring %s (%d of %d)" % (client, len(results) + 1, len(clients)), file=sys.stderr)
            results[client] = {"what": description} | count(program, client, address)
            if repeat > 0:
                results[client] |= measure_time(program, client, address, repeat)
    return results


# ---- Output ----

EXACT = (("instructions", "instr", "%.0f"), ("allocations", "allocs", "%.2f"), ("system_calls", "sys calls", "%.2f"))
TIMED = (("cpu_us", "CPU us", "%.2f"), ("jobs_s", "jobs/s", "%.0f"))


def print_table(results):
    columns = EXACT + (TIMED if "cpu_us" in results["disq"] else ())
    print("Client cost of fetching and acknowledging one job. Counts are deterministic.%s\n" %
          ("\nCPU time and jobs/s vary between runs, so compare them only within this table." if columns != EXACT else ""))
    print(tables.text(["", ""] + [label for _, label, _ in columns],
                      [[name, row["what"].ljust(40)] + [fmt % row[key] for key, _, fmt in columns]
                       for name, row in results.items()]))


def main(argv):
    options = parse_arguments(argv)
    build = measure.Build(options.build)
    toolchain = build.toolchain()
    results = measure_all(build, options.repeat)
    if options.json:
        print(json.dumps({"toolchain": toolchain, "baselines": results}, indent=1))
        return 0
    print(tables.format_toolchain(toolchain) + "\n")
    print_table(results)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except (Failure, OSError, ValueError, subprocess.CalledProcessError) as failure:
        print("peers: %s" % failure, file=sys.stderr)
        sys.exit(1)
