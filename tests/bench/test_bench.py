# SPDX-License-Identifier: MIT
"""Tests bench.py and hotspots.py. usage: test_bench.py BUILD_DIR"""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

BUILD = None


def run(tool, *arguments):
    script = pathlib.Path(__file__).resolve().with_name(tool + ".py")
    return subprocess.run([sys.executable, script, "--build", BUILD, *arguments], text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, cwd="/", check=False)


def bench(*arguments):
    return run("bench", "count_incoming", *arguments)


class Bench(unittest.TestCase):
    def setUp(self):
        temp_dir = tempfile.TemporaryDirectory()
        self.addCleanup(temp_dir.cleanup)
        self.directory = pathlib.Path(temp_dir.name)

    def test_same_build_matches_baseline(self):
        self.assertEqual(bench("--update", self.directory).returncode, 0)
        result = bench("--compare", self.directory)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        self.assertRegex(result.stdout, r"count_incoming +instructions +([\d.]+) +\1 +=")
        self.assertNotIn("%", result.stdout)

    def test_detects_slower_counter(self):
        bench("--update", self.directory)
        result = bench("--counter", "slowed_down", "--compare", self.directory)
        self.assertEqual(result.returncode, 3, result.stdout + result.stderr)
        self.assertRegex(result.stdout, r"count_incoming +instructions .*\+[\d.]+ % !")

    def test_workload_without_baseline_fails(self):
        bench("--update", self.directory)
        result = bench("worker_16", "--compare", self.directory)
        self.assertEqual(result.returncode, 3, result.stdout + result.stderr)
        self.assertRegex(result.stdout, r"worker_16 +instructions .*!")

    def test_profile_selects_one_measurement(self):
        name = "counter_100_events_100_keys"
        cost = re.search(name + r" +([\d.]+)", run("bench", "counter").stdout)[1]
        result = run("hotspots", name)
        self.assertIn("%s: %s instructions" % (name, cost), result.stdout, result.stderr)

    def test_profile_rejects_unknown_measurement(self):
        result = run("hotspots", "count_incoming_tea")
        self.assertEqual((result.returncode, result.stdout), (1, ""))

    def test_update_creates_missing_directory(self):
        self.assertEqual(bench("--update", self.directory / "new" / "baseline").returncode, 0)
        self.assertEqual(len(list(self.directory.glob("new/baseline/*.json"))), 1)

    def test_profile_lists_hottest_line_first(self):
        result = run("hotspots", "count_incoming", "--source", "tests/bench/counter_workloads.c")
        self.assertRegex(result.stdout, r"including calls\n.*counter_workloads\.c:\d+ +disq_counter_add\(", result.stderr)

    def test_profile_does_not_charge_callers(self):
        result = run("hotspots", "count_incoming", "--top", "1")
        self.assertRegex(result.stdout, r"excluding calls\n.* disq_counter_add\n", result.stderr)

    def test_profile_excludes_cluster(self):
        profile = run("hotspots", "read_jobs", "--source", "mockd")
        self.assertEqual(profile.returncode, 0, profile.stderr)
        self.assertNotRegex(profile.stdout, r"mockd/\S+:\d+")

    def test_reports_missing_baseline(self):
        result = bench("--compare", self.directory)
        self.assertEqual(result.returncode, 4)
        self.assertIn("--update %s" % self.directory, result.stdout)

    def test_unknown_workload_lists_valid_names(self):
        result = bench("drink_tea")
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        self.assertRegex(result.stderr, "drink_tea.*read_jobs")


if __name__ == "__main__":
    BUILD = os.path.abspath(sys.argv.pop(1))
    unittest.main()
