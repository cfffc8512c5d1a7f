# SPDX-License-Identifier: MIT
"""Runs a program under callgrind, and reads what callgrind wrote: how many instructions each function took."""

import collections
import pathlib
import shutil
import subprocess
import tempfile

# Counts repeat to the instruction when nothing around the program varies: hence an environment of its own, with
# symbols bound at the start, and processor features masked down to what every x86-64 has, because glibc picks its
# memcpy by them.
MASKED = "-AVX2,-ERMS,-AVX_Fast_Unaligned_Load"
ENVIRONMENT = {"LD_BIND_NOW": "1", "GLIBC_TUNABLES": "glibc.cpu.hwcaps=" + MASKED}


class Failure(Exception):
    """What cannot be measured, and why."""


class Profile:
    """What one measured stretch cost."""

    def __init__(self):
        self.total = 0
        self.calls = collections.Counter()  # (caller, callee): how often
        self.called = collections.Counter()  # (caller, callee): cost, with what the callee called
        self.functions = collections.Counter()  # function: cost, excluding calls
        self.lines = collections.Counter()  # (file, line number): cost, including calls

    def inclusive_of(self, function):
        """Returns the cost of all calls to the function, including its callees."""
        return sum(cost for (caller, callee), cost in self.called.items() if callee == function != caller)

    def calls_of(self, function):
        return sum(count for (_, callee), count in self.calls.items() if callee == function)


def read(text):
    """Reads callgrind's format as `run` asks for it, with nothing abbreviated. The line after calls= has their cost."""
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
                profile.called[function, callee] += cost
            if count != 0:
                profile.lines[file, number] += cost
            count = None
    return profile


def valgrind():
    path = shutil.which("valgrind")
    if path is None:
        raise Failure("valgrind is needed to count instructions, and not installed: apt-get install valgrind")
    return path


def version():
    return subprocess.run([valgrind(), "--version"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def run(command, toggles=("measured",)):
    """The profiles of all calls of the function `measured`, and what the program printed."""
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        out = pathlib.Path(folder, "out")
        arguments = [valgrind(), "--quiet", "--tool=callgrind", "--callgrind-out-file=%s" % out, "--compress-strings=no",
                     "--compress-pos=no", "--zero-before=measured", "--dump-after=measured"]
        arguments += ["--toggle-collect=" + name for name in toggles]
        done = subprocess.run(arguments + ["--"] + list(command), env=ENVIRONMENT, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, check=False)
        parts = sorted(out.parent.glob("out.*"), key=lambda part: int(part.suffix[1:]))
        if done.returncode != 0 or not parts:
            raise Failure("under valgrind, this failed: %s\n%s" % (" ".join(command), done.stderr.strip()))
        return [read(part.read_text()) for part in parts], done.stdout
