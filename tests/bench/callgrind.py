# SPDX-License-Identifier: MIT
"""Runs a program under callgrind and parses the instruction counts from its output."""

import collections
import pathlib
import shutil
import subprocess
import tempfile

# A fixed environment makes instruction counts reproducible. Symbols are bound at startup rather than lazily, and
# optional x86-64 CPU features are masked because glibc uses them to select its memcpy implementation.
MASKED = "-AVX2,-ERMS,-AVX_Fast_Unaligned_Load"
ENVIRONMENT = {"LD_BIND_NOW": "1", "GLIBC_TUNABLES": "glibc.cpu.hwcaps=" + MASKED}


class Failure(Exception):
    """A measurement or comparison failed. The message is shown to the user."""


class Profile:
    """Instruction counts for one call to measured()."""

    def __init__(self):
        self.total = 0
        self.calls = collections.Counter()  # (caller, callee): number of calls
        self.call_costs = collections.Counter()  # (caller, callee): inclusive cost
        self.functions = collections.Counter()  # function: cost, excluding calls
        self.lines = collections.Counter()  # (file, line number): cost, including calls

    def inclusive_cost(self, function):
        """Returns the cost of all calls to the function, including its callees."""
        return sum(cost for (caller, callee), cost in self.call_costs.items() if callee == function != caller)

    def call_count(self, function):
        return sum(count for (_, callee), count in self.calls.items() if callee == function)


def parse(text):
    """Parses uncompressed callgrind output. The line after each calls= line holds the cost of those calls."""
    profile = Profile()
    file = function = callee = None
    count = None  # from the preceding calls= line; 0 for a call that started before the measurement
    for line in text.splitlines():
        key, _, value = line.partition("=")
        if key in ("fl", "fi", "fe"):  # fi and fe enter and leave inlined code
            file = value
        elif key == "fn":
            function = value
        elif key == "cfn":
            callee = value
        elif key == "calls":
            count = int(value.split()[0])
        elif line.startswith("totals:"):
            profile.total = int(line.split()[1])
        elif line[:1].isdigit():
            number, cost = map(int, (line + " 0").split()[:2])  # a zero cost may be omitted
            if count is None:
                profile.functions[function] += cost
            elif count > 0:
                profile.calls[function, callee] += count
                profile.call_costs[function, callee] += cost
            if count != 0:
                profile.lines[file, number] += cost
            count = None
    return profile


def valgrind():
    path = shutil.which("valgrind")
    if path is None:
        raise Failure("valgrind is required to count instructions; install it with `apt-get install valgrind`")
    return path


def version():
    return subprocess.run([valgrind(), "--version"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def run(command, toggles=("measured",)):
    """Runs the command under callgrind. Returns a list with one Profile per call to measured(), and the command's output."""
    with tempfile.TemporaryDirectory(prefix="bench-") as directory:
        out = pathlib.Path(directory, "out")
        arguments = [valgrind(), "--quiet", "--tool=callgrind", "--callgrind-out-file=%s" % out, "--compress-strings=no",
                     "--compress-pos=no", "--zero-before=measured", "--dump-after=measured"]
        arguments += ["--toggle-collect=" + name for name in toggles]
        result = subprocess.run(arguments + ["--"] + list(command), env=ENVIRONMENT, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, check=False)
        parts = sorted(out.parent.glob("out.*"), key=lambda part: int(part.suffix[1:]))
        if result.returncode != 0 or not parts:
            raise Failure("command failed under valgrind: %s\n%s" % (" ".join(command), result.stderr.strip()))
        return [parse(part.read_text()) for part in parts], result.stdout
