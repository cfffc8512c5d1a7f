# SPDX-License-Identifier: MIT
"""Checks the results of `scn bench` against the C workloads and the documentation. usage: test_figures.py BUILD_DIR SCN"""

import collections
import functools
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

import measure

ROOT = pathlib.Path(__file__).resolve().parents[2]
READ_JOBS, FOLLOW_ORIGIN, WORKER = ("scenarios/bench/%s.scn" % name for name in ("read-jobs", "follow-origin", "worker"))
BUILD = SCN = None

Comparison = collections.namedtuple("Comparison", "off on difference")  # instructions per job


def scn_bench(*arguments):
    return subprocess.run([SCN, "bench", *arguments], cwd=ROOT, text=True, stdout=subprocess.PIPE, check=True).stdout


@functools.cache
def compare(scenario):
    return scn_bench("--compare", "count_origins=yes", scenario)


def find(pattern, text):
    """Returns the groups of the first match. A space in the pattern also matches a line break."""
    match = re.search(pattern.replace(" ", r"\s+"), text)
    if match is None:
        raise AssertionError("expected %r in:\n%s" % (pattern, text))
    return match.groups()


def parse_comparison(output):
    return Comparison(*map(float, find(r"Per job: (\S+) instructions off, (\S+) on, (\S+)", output)))


def workload_cost(name):
    return measure.per_unit_costs(BUILD.run("ours", name))[name]["instructions"]


class Workloads(unittest.TestCase):
    """The C workloads share no measuring code with scn. They cost somewhat less, because scn includes the client's setup and
    polls the client as an event loop would."""

    def test_read_jobs_agrees(self):
        scenario = parse_comparison(compare(READ_JOBS))
        off, on = workload_cost("read_jobs"), workload_cost("read_jobs_counting")
        self.assertAlmostEqual(scenario.off / off, 1, delta=0.08)
        self.assertAlmostEqual(scenario.difference / (on - off), 1, delta=0.15)

    def test_worker_agrees(self):
        [per_job] = find(r"Per job: (\S+)", scn_bench(WORKER))
        self.assertAlmostEqual(float(per_job) / workload_cost("worker"), 1, delta=0.25)


class Documentation(unittest.TestCase):
    """A total may drift by 1%, as in the regression gate, before the documentation has to be updated."""

    def setUp(self):
        self.readme = (ROOT / "README.md").read_text()
        [quoted], [actual] = (find(r"Toolchain: (.*)", text) for text in (self.readme, compare(READ_JOBS)))
        if quoted != actual:
            self.skipTest('the documentation quotes "%s", but this build uses "%s"' % (quoted, actual))

    def assert_totals_match(self, quoted, actual):
        self.assertAlmostEqual(quoted.off / actual.off, 1, delta=0.01, msg=actual)
        self.assertAlmostEqual(quoted.on / actual.on, 1, delta=0.01, msg=actual)

    def test_overhead(self):
        actual = parse_comparison(compare(READ_JOBS))
        self.assert_totals_match(parse_comparison(self.readme), actual)
        for page in ("README.md", "CHANGELOG.md", "docs/benchmarking.md"):
            [quoted] = find(r"adds \W*(\d+) instructions per job", (ROOT / page).read_text())
            self.assertAlmostEqual(int(quoted), actual.difference, delta=3, msg=page)

    def test_saving_from_following_the_origin(self):
        actual = parse_comparison(compare(FOLLOW_ORIGIN))
        self.assert_totals_match(parse_comparison((ROOT / "docs/benchmarking.md").read_text()), actual)
        [percent] = find(r"instruction count by about (\d+)%", self.readme)
        self.assertAlmostEqual(int(percent), -100 * actual.difference / actual.off, delta=1)


if __name__ == "__main__":
    if shutil.which("valgrind") is None:
        print("skipped: valgrind is not installed")
        sys.exit(77)
    BUILD, SCN = measure.Build(sys.argv[1]), sys.argv[2]
    unittest.main(argv=sys.argv[:1], verbosity=2)
