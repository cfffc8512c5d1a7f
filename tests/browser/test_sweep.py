# SPDX-License-Identifier: MIT
"""Tests the sweep report in a real browser. Usage: test_sweep.py SCN, from the source root."""
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest

from browser import BrowserTest

SCN = os.path.abspath(sys.argv.pop(1))
DATA = '<script type="application/json" class="run-data">'
XSS_PAYLOAD = "<img src=x onerror=document.title='owned'></script><script>document.title='owned'</script><!--"
DUPLICATE_TRIAL = "#reply-lost-at-ADDJOB-1"


class SweepTest(BrowserTest):
    @classmethod
    def setUpClass(cls):
        """Runs a sweep on a client that resends ADDJOB when it receives no reply."""
        super().setUpClass()
        cls.directory = tempfile.TemporaryDirectory(prefix="page-")
        cls.report = os.path.join(cls.directory.name, "report.html")
        result = subprocess.run(
            [
                SCN,
                "sweep",
                "--quick",
                "--only",
                "ADDJOB,GETJOB,closed,reply-lost",
                "--html",
                cls.report,
                "--",
                sys.executable,
                "docs/sweep/shop.py",
                "{nodes}",
                "resend",
            ],
            stdout=subprocess.DEVNULL,
        )
        assert result.returncode == 1, result
        with open(cls.report, encoding="utf-8") as file:
            cls.page, _, data = file.read().rpartition(DATA)
        cls.data = data.removesuffix("</script>\n")

    @classmethod
    def tearDownClass(cls):
        super().tearDownClass()
        cls.directory.cleanup()

    def setUp(self):
        self.browser.set_viewport(1440, 900)

    def open_sweep(self, sweep):
        """Opens a copy of the report that contains the results in `sweep`. Returns the file size in bytes."""
        path = os.path.join(self.directory.name, "other.html")
        with open(path, "w", encoding="utf-8") as file:
            file.write(self.page + DATA + json.dumps(sweep).replace("<", "\\u003c") + "</script>\n")
        self.browser.open(path)
        return os.path.getsize(path)

    def make_trials(self, commands, is_failure=lambda command, fault: False):
        """Returns synthetic sweep results with one trial for each combination of fault and command, modeled on the real trials."""
        sweep = json.loads(self.data)
        templates = {trial["address"]: trial for trial in sweep["trials"]}
        sweep["trials"] = []
        sweep["failures"] = []
        sweep["commands"] = [{"name": command, "sent": 2, "hit": 1} for command in commands]
        for command in commands:
            for fault in sweep["faults"]:
                index = len(sweep["trials"])
                failed = is_failure(command, fault["name"])
                trial = {
                    **templates[DUPLICATE_TRIAL if failed else "#closed-at-ADDJOB-1"],
                    "command": command,
                    "fault": fault["name"],
                    "address": f"#{fault['name']}-at-{command}-1",
                    "group": index,
                }
                sweep["trials"].append(trial)
                sweep["failures"] += [index] if failed else []
        return sweep

    def texts(self, selector):
        return self.browser.run(
            f"[...document.querySelectorAll({json.dumps(selector)})].map((each) => each.innerText)"
        )

    def assert_no_overflow(self):
        self.assertEqual(
            self.browser.run("document.documentElement.scrollWidth"), self.browser.run("innerWidth")
        )
        self.assertEqual(
            self.browser.run(
                """[...document.querySelectorAll('.cell, .badge, .executions, h2, button')].filter((each) =>
            each.getBoundingClientRect().right > innerWidth).length"""
            ),
            0,
        )

    def test_failure_shows_cause_and_transcript(self):
        self.browser.open(self.report)

        self.assertEqual(self.text(".verdict"), "1 distinct failure in 1 of 4 runs")
        self.assertEqual(self.text(".detail h2"), "jobs added to queue orders: 4 instead of 3")
        self.assertEqual(
            self.text(".cause"),
            "ADDJOB is executed, but the connection is reset before the reply. "
            "The client resends the command, so it is executed twice.",
        )
        self.assertIn(
            "inset", self.browser.run("getComputedStyle(document.querySelector('.cell.related')).boxShadow")
        )
        self.assertEqual(self.texts(".executions"), ["1", "2"])
        self.assertEqual(self.texts(".transcript mark"), ["tea", "tea"])
        self.assertIn("--fault 'fault any on ADDJOB : execute-then reset'", self.text(".repeat code"))

    def test_rejected_command_is_not_counted_as_executed(self):
        sweep = json.loads(self.data)
        trial = next(each for each in sweep["trials"] if each["address"] == DUPLICATE_TRIAL)
        trial["transcript"], count = re.subn(
            "(# Hit by .*\n.*\n  )reset", r"\1-NOREPL not enough nodes", trial["transcript"]
        )
        self.assertEqual(count, 1)
        self.open_sweep(sweep)

        self.assertEqual(self.texts(".executions"), ["1"])
        self.assertIn("-NOREPL not enough nodes", self.text(".transcript .error"))

    def test_pipelined_request_shows_its_fault(self):
        sweep = json.loads(self.data)
        trial = next(each for each in sweep["trials"] if each["address"] == DUPLICATE_TRIAL)
        trial["transcript"], count = re.subn(
            "(# Hit by .*\n.*\n  )reset", r"\1pipelined", trial["transcript"]
        )
        self.assertEqual(count, 1)
        self.open_sweep(sweep)

        self.assertEqual(self.texts(".transcript .fault"), ["reply-lost"])
        self.assertNotIn("pipelined", self.text(".transcript"))

    def test_passed_trial_supports_back_navigation(self):
        self.browser.open(self.report)
        self.browser.click('.cell[href="#closed-at-ADDJOB-1"]')
        self.browser.wait("document.querySelector('.detail h2').innerText === 'The test passed'")
        self.assertEqual(self.texts(".executions"), ["1"])
        self.assertEqual(
            self.text(".cause"),
            "The connection closes before ADDJOB is executed. The client resends the command.",
        )

        self.browser.run("history.back()")
        self.browser.wait("document.querySelector('.detail h2').innerText.startsWith('jobs added')")

    def test_transcript_gap_expands_on_click(self):
        self.browser.open(self.report)
        shown = len(self.texts(".transcript .request"))
        self.browser.click(".transcript .gap button")
        self.assertGreater(len(self.texts(".transcript .request")), shown)
        self.assertEqual(self.texts(".transcript .gap button"), [])
        self.assert_no_overflow()

    def test_keys_navigate_failures_and_map(self):
        self.open_sweep(
            self.make_trials(["ADDJOB", "GETJOB", "ACKJOB"], lambda command, fault: fault == "crash-restart")
        )
        self.assertEqual(self.texts(".failures li b"), ["1", "2", "3"])
        address = "decodeURIComponent(location.hash)"

        self.browser.press("n")
        self.browser.wait(f"{address} === '#crash-restart-at-GETJOB-1'")
        self.browser.press("p", "p")
        self.browser.wait(f"{address} === '#crash-restart-at-ACKJOB-1'")
        self.browser.click('.cell[href="#crash-restart-at-ACKJOB-1"]')
        self.browser.press("ArrowUp", "ArrowRight")
        self.browser.wait(f"{address} === '#partition-at-GETJOB-1'")
        self.assertEqual(self.browser.run("document.activeElement.hash"), "#partition-at-GETJOB-1")
        self.browser.press("ArrowDown", "ArrowLeft")
        self.browser.wait(f"{address} === '#crash-restart-at-ACKJOB-1'")

    def test_mobile_layout_shows_one_pane(self):
        is_visible = "document.querySelector('{}').checkVisibility()"
        self.browser.set_viewport(390, 844, True)
        self.browser.open(self.report)
        self.assert_no_overflow()
        self.assertFalse(self.browser.run(is_visible.format(".detail")))

        self.browser.click(".failures a")
        self.browser.wait(is_visible.format(".detail"))
        self.assert_no_overflow()
        self.assertFalse(self.browser.run(is_visible.format(".overview")))
        self.browser.click(".back")
        self.browser.wait(is_visible.format(".overview"))

    def test_large_map_folds_passing_rows(self):
        names = [f"COMMAND{i}" for i in range(60)]
        size = self.open_sweep(
            self.make_trials(names, lambda command, fault: command == "COMMAND30" and fault == "hang")
        )

        self.assertLess(size, 6e6)  # the report contains 720 trials
        self.assertEqual(len(self.texts(".map tbody tr:not([hidden])")), 3)
        self.browser.click(".folded button")
        self.assertEqual(len(self.texts(".map tbody tr:not([hidden])")), 33)
        self.browser.set_viewport(390, 844)
        self.assert_no_overflow()

    def test_clean_sweep_reports_no_failures(self):
        self.open_sweep(self.make_trials(["ADDJOB", "GETJOB"]))
        self.assertRegex(self.text(".verdict"), "^No new failures in [0-9]+ runs$")
        self.assertEqual(self.text(".failures"), "")
        self.assertEqual(self.text(".detail h2"), "The test passed")

    def test_verdict_reports_stopped_sweep(self):
        sweep = self.make_trials(["ADDJOB"])
        for trial in sweep["trials"]:
            trial["result"] = "cancelled"
        self.open_sweep(sweep)
        self.assertEqual(
            self.text(".verdict"),
            f"No new failures in 0 runs; stopped early, {len(sweep['trials'])} cancelled",
        )
        self.assertIn("The sweep was stopped", self.text(".untested"))

    def test_sweep_data_is_html_escaped(self):
        sweep = self.make_trials([XSS_PAYLOAD], lambda command, fault: fault == "crash-restart")
        for trial in sweep["trials"]:
            trial.update(
                summary=XSS_PAYLOAD,
                diagnoses=XSS_PAYLOAD,
                outputTail=XSS_PAYLOAD,
                newOutput=XSS_PAYLOAD,
                transcript=f"A.1> {XSS_PAYLOAD}\n  {XSS_PAYLOAD}",
                rerunCommand=XSS_PAYLOAD,
                test=XSS_PAYLOAD,
            )
            trial[
                "wasResent"
            ] = False  # otherwise the transcript would be collapsed, because it contains no resend
        self.open_sweep({**sweep, "test": XSS_PAYLOAD, "only": XSS_PAYLOAD})
        self.assertNotEqual(self.browser.run("document.title"), "owned")
        self.assertEqual(self.browser.run("document.querySelectorAll('img').length"), 0)
        self.assertEqual(self.text(".detail h2"), XSS_PAYLOAD)
        self.assertEqual(self.text(".transcript .reply"), XSS_PAYLOAD)


if __name__ == "__main__":
    unittest.main()
