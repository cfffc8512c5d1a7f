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
PAGE = (DOCS / "coverage.md").read_text("utf-8")
BUILD = sys.argv.pop(1)
CODE_BLOCK = re.compile(r"^```\w*\n(.*?)^```", re.MULTILINE | re.DOTALL)
NEW_TEST_ENTRY = re.compile(r"`(mockd_unit_test\(.*?\))`")
SKIP_STATUS = 77


def find_blocks(start):
    return [block for block in CODE_BLOCK.findall(PAGE) if block.startswith(start)]


[SOURCE] = find_blocks("/* mail.c */")
[FIRST_TEST] = find_blocks("/* tests/test_outbox.c */")
[CMAKE_LISTS] = find_blocks("# CMakeLists.txt")
[FAULT_TEST] = find_blocks("static void counts_rejected_mail")
[FIRST_SESSION, SECOND_SESSION] = find_blocks("$ ")


class CoverageGuide(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        prefix = cls.enterClassContext(tempfile.TemporaryDirectory())
        subprocess.check_output(["cmake", "--install", BUILD, "--prefix", prefix])
        os.environ["CMAKE_PREFIX_PATH"] = prefix

    def setUp(self):
        self.project = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(DOCS / "ci/coverage.sh", self.project)
        (self.project / "mail.c").write_text(SOURCE)
        (self.project / "CMakeLists.txt").write_text(CMAKE_LISTS)
        (self.project / "tests").mkdir()

    def measure(self, test_source, session):
        """Runs the session's command, and checks that it prints each line that the session quotes."""
        (self.project / "tests/test_outbox.c").write_text(test_source)
        command, *quoted_lines = session.removeprefix("$ ").splitlines()

        output = subprocess.check_output(command, shell=True, cwd=self.project, text=True)
        for line in quoted_lines:
            if line != "...":
                self.assertIn(line, output.splitlines())
        self.assertTrue((self.project / "build/coverage/html/index.html").exists())

    def assert_error_line_count(self, count):
        line_number = SOURCE.count("\n", 0, SOURCE.index("failed_mails++")) + 1
        tracefile = (self.project / "build/coverage/coverage.info").read_text()
        self.assertIn(f"DA:{line_number},{count}", tracefile.splitlines())

    def test_error_line_is_uncovered_without_fault(self):
        self.measure(FIRST_TEST, FIRST_SESSION)
        self.assert_error_line_count(0)

    def test_fault_covers_error_line(self):
        [entry] = NEW_TEST_ENTRY.findall(PAGE)
        both_tests = FIRST_TEST.replace("int main", f"{FAULT_TEST}\nint main")
        both_tests = both_tests.replace("tests[] = {", "tests[] = {" + entry + ",")

        self.measure(both_tests, SECOND_SESSION)
        self.assert_error_line_count(1)


if __name__ == "__main__":
    if shutil.which("genhtml") is None:
        print("skipped: lcov is not installed")
        sys.exit(SKIP_STATUS)
    unittest.main()
