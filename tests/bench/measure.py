# SPDX-License-Identifier: MIT
"""What a workload costs per unit: a job, a call, an event. Each figure is a slope, (count at 3 N - count at N) / 2 N,
so that whatever a run does only once cancels out."""

import json
import os
import pathlib
import platform
import re
import subprocess

import callgrind
from callgrind import Failure

# What a workload tells of itself; instructions are callgrind's.
TOLD = ("allocations", "sends", "receives", "waits", "clock_reads")
EXACT = ("instructions",) + TOLD + ("held_bytes",)


class Build:
    """Where CMake put the workloads, and what they were made with."""

    def __init__(self, folder):
        path = pathlib.Path(folder, "build.json")
        if not path.exists():
            raise Failure("%s is not there: configure with cmake first" % path)
        told = json.loads(path.read_text())
        self.loads = told.pop("loads")
        self.programs = told.pop("programs")
        self.made_with = told

    def workloads(self, counter):
        """Maps each workload's name to the program that runs it with this counter."""
        if counter not in self.loads:
            raise Failure("there is no counter %s; there are: %s" % (counter, ", ".join(self.loads)))
        programs = {}
        for program in self.loads[counter]:
            if not os.access(program, os.X_OK):
                raise Failure("%s is not built: cmake --build --preset release --target bench-loads" % program)
            listing = subprocess.run([program], stdout=subprocess.PIPE, text=True, check=True).stdout
            programs.update((json.loads(line)["name"], program) for line in listing.splitlines())
        return programs

    def program(self, counter, workload):
        programs = self.workloads(counter)
        if workload not in programs:
            raise Failure("there is no workload %s; there are: %s" % (workload, ", ".join(programs)))
        return programs[workload]

    def toolchain(self):
        """Whatever figures depend on. Valgrind shows a program one of a few processors, whatever the real one."""
        return dict(self.made_with, libc=os.confstr("CS_GNU_LIBC_VERSION"), valgrind=callgrind.version(),
                    processor=processor() + ", libc told " + callgrind.MASKED)


def processor():
    flags = set()
    info = pathlib.Path("/proc/cpuinfo")
    if info.exists():
        found = re.search(r"^flags\s*: (.*)$", info.read_text(), re.MULTILINE)
        flags = set(found.group(1).split()) if found else flags
    return " ".join([platform.machine()] + [name for name in ("sse4_2", "avx", "avx2") if name in flags])


def toolchain_name(toolchain):
    """A file name for it."""
    words = [re.sub(r".*\) ?", "gcc ", toolchain["compiler"]), toolchain["libc"], toolchain["valgrind"],
             toolchain["hiredis"].split(",")[0], toolchain["processor"].split(",")[0]]
    if "clang" in toolchain["compiler"]:
        words[0] = re.sub(r".*(clang) version ([\d.]+).*", r"\1 \2", toolchain["compiler"])
    return re.sub(r"[^\w.]+", "-", " ".join(words))


def pairs(rows):
    """The measurements at N and at 3 N of each name."""
    return [(rows[i], rows[i + 1]) for i in range(0, len(rows), 2)]


def slope(low, high, key):
    return round((high[key] - low[key]) / (high["units"] - low["units"]), 4)


def rows_of(program, workload, units=None, functions=()):
    """What each measurement counted in all; of functions, how often they were called and what that took."""
    command = [program, workload] + ([str(units)] if units else [])
    profiles, printed = callgrind.run(command, toggles=("measured", "outside_*"))
    rows = [json.loads(line) for line in printed.splitlines()]
    if len(rows) != len(profiles):
        raise Failure("valgrind wrote %d counts of %d measurements: %s" % (len(profiles), len(rows), " ".join(command)))
    for row, profile in zip(rows, profiles):
        row["instructions"] = profile.total
        row["profile"] = profile
        for name in functions:
            row[name] = profile.inclusive_of(name)
            row[name + " calls"] = profile.calls_of(name)
    return rows


def count(program, workload, units=None):
    """The exact figures, by name: most workloads have one."""
    rows = rows_of(program, workload, units)
    figures = {}
    for low, high in pairs(rows):
        figures[low["name"]] = {key: slope(low, high, key) for key in EXACT}
        figures[low["name"]]["held_bytes"] = high["held_bytes"]
    return figures
