# SPDX-License-Identifier: MIT
"""Measures a workload's cost per unit (a job, call or event). Each result is the slope (count at 3N - count at N) / 2N,
so one-time costs cancel out."""

import json
import os
import pathlib
import platform
import re
import subprocess

import callgrind
from callgrind import Failure

# Metrics that the workload program reports itself. Instruction counts come from callgrind.
SELF_REPORTED = ("allocations", "sends", "receives", "waits", "clock_reads")
EXACT = ("instructions",) + SELF_REPORTED + ("held_bytes",)


class Build:
    """The paths of the workload programs and the toolchain that built them, as recorded in build.json."""

    def __init__(self, directory):
        path = pathlib.Path(directory, "build.json")
        if not path.exists():
            raise Failure("%s not found; configure the build with cmake first" % path)
        info = json.loads(path.read_text())
        self.programs_by_counter = info.pop("workloads")
        self.programs = info.pop("programs")
        self.build_info = info

    def workloads(self, counter):
        """Maps each workload's name to the program that runs it with this counter."""
        if counter not in self.programs_by_counter:
            raise Failure('unknown counter "%s"; expected one of: %s' % (counter, ", ".join(self.programs_by_counter)))
        programs = {}
        for program in self.programs_by_counter[counter]:
            if not os.access(program, os.X_OK):
                raise Failure("%s has not been built; run `cmake --build --preset release --target bench-workloads`" % program)
            listing = subprocess.run([program], stdout=subprocess.PIPE, text=True, check=True).stdout
            programs.update((json.loads(line)["name"], program) for line in listing.splitlines())
        return programs

    def find(self, counter, name):
        """Returns the program and the workload that produce `name`, which is a workload or one of its measurements. A workload
        with several measurements prefixes their names with its own, as in backlog_resend."""
        programs = self.workloads(counter)
        candidates = [workload for workload in programs if name == workload or name.startswith(workload + "_")]
        if not candidates:
            raise Failure('unknown workload "%s"; expected one of: %s' % (name, ", ".join(programs)))
        workload = max(candidates, key=len)
        return programs[workload], workload

    def run(self, counter, name, units=None, functions=()):
        """Runs a workload or one of its measurements. Returns the rows described in run_workload."""
        program, workload = self.find(counter, name)
        rows = run_workload(program, workload, units, functions)
        if name == workload:
            return rows
        selected = [row for row in rows if row["name"] == name]
        if not selected:
            names = [low["name"] for low, _ in pairs(rows)]
            raise Failure('unknown workload "%s"; did you mean one of these: %s?' % (name, ", ".join(names)))
        return selected

    def toolchain(self):
        """Describes the toolchain and CPU. Only a few CPU features matter, because valgrind emulates a small set of CPU models."""
        return dict(self.build_info, libc=os.confstr("CS_GNU_LIBC_VERSION"), valgrind=callgrind.version(),
                    processor=processor() + ", glibc.cpu.hwcaps=" + callgrind.MASKED)


def processor():
    flags = set()
    info = pathlib.Path("/proc/cpuinfo")
    if info.exists():
        found = re.search(r"^flags\s*: (.*)$", info.read_text(), re.MULTILINE)
        flags = set(found.group(1).split()) if found else flags
    return " ".join([platform.machine()] + [name for name in ("sse4_2", "avx", "avx2") if name in flags])


def toolchain_name(toolchain):
    """Returns the name of the toolchain's baseline file, without the extension."""
    words = [re.sub(r".*\) ?", "gcc ", toolchain["compiler"]), toolchain["libc"], toolchain["valgrind"],
             toolchain["hiredis"].split(",")[0], toolchain["processor"].split(",")[0]]
    if "clang" in toolchain["compiler"]:
        words[0] = re.sub(r".*(clang) version ([\d.]+).*", r"\1 \2", toolchain["compiler"])
    return re.sub(r"[^\w.]+", "-", " ".join(words))


def pairs(rows):
    """Groups consecutive rows into pairs: the measurement at N units and the measurement at 3N units."""
    return [(rows[i], rows[i + 1]) for i in range(0, len(rows), 2)]


def slope(low, high, key):
    return round((high[key] - low[key]) / (high["units"] - low["units"]), 4)


def run_workload(program, workload, units, functions):
    """Runs a workload and returns the totals of each measurement, including the call count and cost of each of `functions`."""
    command = [program, workload] + ([str(units)] if units else [])
    profiles, output = callgrind.run(command, toggles=("measured", "outside_*"))
    rows = [json.loads(line) for line in output.splitlines()]
    if len(rows) != len(profiles):
        raise Failure("got %d callgrind profiles for %d measurements: %s" % (len(profiles), len(rows), " ".join(command)))
    for row, profile in zip(rows, profiles):
        row["instructions"] = profile.total
        row["profile"] = profile
        for name in functions:
            row[name] = profile.inclusive_cost(name)
            row[name + " calls"] = profile.call_count(name)
    return rows


def per_unit_costs(rows):
    """Returns a workload's per-unit costs, keyed by measurement name. Most workloads have one measurement."""
    results = {}
    for low, high in pairs(rows):
        results[low["name"]] = {key: slope(low, high, key) for key in EXACT}
        results[low["name"]]["held_bytes"] = high["held_bytes"]
    return results
