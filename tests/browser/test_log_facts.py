# SPDX-License-Identifier: MIT
"""Tests that a report does not guess what its log lacks. Usage: test_log_facts.py SCN"""

import os
import subprocess
import sys
import unittest
from textwrap import dedent

from browser import BrowserTest

SCN = os.path.abspath(sys.argv.pop(1))

REDELIVERY = """
    cluster 1
    A> ADDJOB {arguments}
      $job
    A> GETJOB FROM mail
      [["mail", $job, "retry"]]
    wait 3s
"""

# The large requests push the first events out of the log, which keeps the last 16 to 32 MB.
TRUNCATED = f"""
    cluster 3
    C> ADDJOB mail hello 0 REPLICATE 1
      $job
    crash C
    hold A->C for 1h
    produce A queue=flood count=30000 replicate=1 ttl=1s body={"x" * 1000}
    wait 40s
    freeze B
"""


class LogFactsTest(BrowserTest):
    def open_scenario(self, text):
        """Runs a scenario and opens its report. Returns the path of its log file."""
        scenario, report, log = (self.directory / name for name in ("test.scn", "report.html", "run.log"))
        scenario.write_text(dedent(text), encoding="utf-8")
        subprocess.run([SCN, "run", "--quiet", "--html", report, "--log", log, scenario], check=True)
        self.browser.open(report)
        return log

    def describe(self, text):
        """Selects the first event whose log line contains `text`, and returns the details panel's text."""
        self.browser.probe("selectEvent", text)
        return self.text(".details")

    def test_report_shows_default_retry(self):
        self.open_scenario(REDELIVERY.format(arguments="mail retry 5000 TTL 20"))

        self.assertIn("because RETRY 2 s elapsed", self.describe("queued by RETRY"))

    def test_log_file_shows_last_retry_option(self):
        log = self.open_scenario(REDELIVERY.format(arguments="mail retry 5000 RETRY 9 retry 2"))
        self.browser.probe("openFile", log.name, log.read_text(encoding="utf-8"))

        self.assertIn("because RETRY 2 s elapsed", self.describe("queued by RETRY"))

    def test_truncated_report_shows_old_faults_and_admits_gap(self):
        self.open_scenario(TRUNCATED)
        details = self.describe("B frozen")

        self.assertIn("Earlier events are missing", details)
        self.assertEqual(self.texts(".state dd:last-child .incident"), ["down", "hold A->C for 1h"])


if __name__ == "__main__":
    unittest.main()
