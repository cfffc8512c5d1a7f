# SPDX-License-Identifier: MIT
"""Tests bench.py and hotspots.py. usage: test_bench.py BUILD_DIR"""

import os
import pathlib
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
        holder = tempfile.TemporaryDirectory()
        self.addCleanup(holder.cleanup)
        self.folder = pathlib.Path(holder.name)

    def test_the_same_build_has_the_same_figures(self):
        self.assertEqual(bench("--update", self.folder).returncode, 0)
        done = bench("--compare", self.folder)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertRegex(done.stdout, r"count_incoming +instructions +([\d.]+) +\1 +=")
        self.assertNotIn("%", done.stdout)

    def test_a_counter_that_was_slowed_down_is_found(self):
        bench("--update", self.folder)
        done = bench("--counter", "slowed_down", "--compare", self.folder)
        self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
        self.assertRegex(done.stdout, r"count_incoming +instructions .*\+[\d.]+ % !")

    def test_update_creates_missing_directory(self):
        self.assertEqual(bench("--update", self.folder / "new" / "baseline").returncode, 0)
        self.assertEqual(len(list(self.folder.glob("new/baseline/*.json"))), 1)

    def test_profile_lists_hottest_line_first(self):
        done = run("hotspots", "count_incoming", "--source", "tests/bench/counter_workloads.c")
        self.assertRegex(done.stdout, r"including calls\n.*counter_load\.c:\d+ +disq_counter_add\(", done.stderr)

    def test_profile_does_not_charge_callers(self):
        done = run("hotspots", "count_incoming", "--top", "1")
        self.assertRegex(done.stdout, r"excluding calls\n.* disq_counter_add\n", done.stderr)

    def test_profile_excludes_cluster(self):
        profile = run("hotspots", "read_jobs", "--source", "mockd")
        self.assertEqual(profile.returncode, 0, profile.stderr)
        self.assertNotRegex(profile.stdout, r"mockd/\S+:\d+")

    def test_figures_of_another_toolchain_are_not_compared(self):
        done = bench("--compare", self.folder)
        self.assertEqual(done.returncode, 4)
        self.assertIn("--update %s" % self.folder, done.stdout)

    def test_an_unknown_workload_is_named_with_those_that_there_are(self):
        done = bench("drink_tea")
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertRegex(done.stderr, "drink_tea; there are: .*read_jobs")


if __name__ == "__main__":
    BUILD = os.path.abspath(sys.argv.pop(1))
    unittest.main()
