# SPDX-License-Identifier: MIT
"""Measures the project in docs/coverage.md, without and with the test that injects a fault.

usage: coverage_guide.py BUILD_DIR

LDFLAGS must contain any flags that the libraries in BUILD_DIR require.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"
EXAMPLES = DOCS.parent / "client/examples"
PAGE = (DOCS / "coverage.md").read_text("utf-8")
BUILD = sys.argv.pop(1)
CODE_BLOCK = re.compile(r"^```\w*\n(.*?)^```", re.MULTILINE | re.DOTALL)
NEW_TEST_ENTRY = re.compile(r"`(mockd_unit_test\(.*?\))`")
NUMBER = re.compile(r"[\d.]+")
REPORT_PATH = re.compile(r"`(build/coverage/[^`]+)`")
SKIP_STATUS = 77


def find_blocks(start):
    return [block for block in CODE_BLOCK.findall(PAGE) if block.startswith(start)]


SOURCE = (EXAMPLES / "mailer.c").read_text()
TESTS = (EXAMPLES / "test_mailer.c").read_text()
[CMAKE_LISTS] = find_blocks("# CMakeLists.txt")
[MINIMUM] = find_blocks("fail-under-line")
[FAULT_TEST] = find_blocks("static void keeps_job")
[SESSION] = find_blocks("$ ")


class CoverageGuide(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        prefix = cls.enterClassContext(tempfile.TemporaryDirectory())
        subprocess.check_output(["cmake", "--install", BUILD, "--prefix", prefix])
        os.environ["CMAKE_PREFIX_PATH"] = prefix
        os.environ["PATH"] = f"{prefix}/bin:{os.environ['PATH']}"
        os.environ["CTEST_PARALLEL_LEVEL"] = "8"  # the tests mostly wait

    def setUp(self):
        self.project = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.project / "mailer.c").write_text(SOURCE)
        (self.project / "CMakeLists.txt").write_text(CMAKE_LISTS)
        (self.project / "gcovr.cfg").write_text(MINIMUM)
        (self.project / "tests").mkdir()

    def measure(self, test_source):
        """Runs the session's command, and checks that it meets the minimum and prints the quoted lines."""
        (self.project / "tests/test_mailer.c").write_text(test_source)
        command, *quoted_lines = SESSION.removeprefix("$ ").splitlines()

        output = subprocess.check_output(command, shell=True, cwd=self.project, text=True)
        # The totals depend on what each thread is doing when the service stops.
        for line in quoted_lines:
            if line != "...":
                self.assertIn(NUMBER.sub("N", line), NUMBER.sub("N", output).splitlines())
        for path in REPORT_PATH.findall(PAGE):
            self.assertTrue((self.project / path).exists(), path)

    def read_error_line_count(self):
        """Returns how often the line after the call to add_dead_letter ran."""
        call_line_number = SOURCE.count("\n", 0, SOURCE.index("if (!add_dead_letter(")) + 1
        tracefile = (self.project / "build/coverage/coverage.info").read_text()
        [count] = re.findall(rf"^DA:{call_line_number + 1},(\d+)", tracefile, re.MULTILINE)
        return int(count)

    def test_error_line_is_uncovered_without_fault(self):
        self.measure(TESTS)
        self.assertEqual(self.read_error_line_count(), 0)

    def test_fault_covers_error_line(self):
        [entry] = NEW_TEST_ENTRY.findall(PAGE)
        all_tests = TESTS.replace("int main", f"{FAULT_TEST}\nint main")
        all_tests = all_tests.replace("tests[] = {", "tests[] = {" + entry + ",")

        self.measure(all_tests)
        self.assertGreater(self.read_error_line_count(), 0)


if __name__ == "__main__":
    if shutil.which("genhtml") is None:
        print("skipped: lcov is not installed")
        sys.exit(SKIP_STATUS)
    unittest.main()
