# SPDX-License-Identifier: MIT
"""What people do with the page of a sweep, in a real browser. usage: test_sweep.py SCN, in the source tree"""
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
HOSTILE = "<img src=x onerror=document.title='owned'></script><script>document.title='owned'</script><!--"
TWICE = "#reply-lost-at-ADDJOB-1"


class SweepTest(BrowserTest):
    @classmethod
    def setUpClass(cls):
        """Sweeps a client that adds a job again if there was no reply."""
        super().setUpClass()
        cls.folder = tempfile.TemporaryDirectory(prefix="page-")
        cls.report = os.path.join(cls.folder.name, "report.html")
        result = subprocess.run([SCN, "sweep", "--quick", "--only", "ADDJOB,GETJOB,closed,reply-lost", "--html", cls.report, "--",
                                 sys.executable, "tests/system/shop.py", "{nodes}", "resend"], stdout=subprocess.DEVNULL)
        assert result.returncode == 1, result
        with open(cls.report, encoding="utf-8") as file:
            cls.page, _, data = file.read().rpartition(DATA)
        cls.data = data.removesuffix("</script>\n")

    @classmethod
    def tearDownClass(cls):
        super().tearDownClass()
        cls.folder.cleanup()

    def setUp(self):
        self.browser.look(1440, 900)

    def open_sweep(self, sweep):
        """Opens the page with other results. Returns its size in bytes."""
        path = os.path.join(self.folder.name, "other.html")
        with open(path, "w", encoding="utf-8") as file:
            file.write(self.page + DATA + json.dumps(sweep).replace("<", "\\u003c") + "</script>\n")
        self.browser.open(path)
        return os.path.getsize(path)

    def make_trials(self, commands, is_failure=lambda command, fault: False):
        """Trials like those that were run, with each fault at each of these commands."""
        sweep = json.loads(self.data)
        like = {trial["address"]: trial for trial in sweep["trials"]}
        sweep["trials"] = []
        sweep["failures"] = []
        sweep["commands"] = [{"name": command, "sent": 2, "hit": 1} for command in commands]
        for command in commands:
            for fault in sweep["faults"]:
                at = len(sweep["trials"])
                is_bad = is_failure(command, fault["name"])
                trial = {**like[TWICE if is_bad else "#closed-at-ADDJOB-1"], "command": command, "fault": fault["name"],
                         "address": f"#{fault['name']}-at-{command}-1", "group": at}
                sweep["trials"].append(trial)
                sweep["failures"] += [at] if is_bad else []
        return sweep

    def texts(self, selector):
        return self.browser.run(f"[...document.querySelectorAll({json.dumps(selector)})].map((each) => each.innerText)")

    def assert_fits(self):
        self.assertEqual(self.browser.run("document.documentElement.scrollWidth"), self.browser.run("innerWidth"))
        self.assertEqual(self.browser.run("""[...document.querySelectorAll('.cell, .badge, .executions, h2, button')].filter((each) =>
            each.getBoundingClientRect().right > innerWidth).length"""), 0)

    def test_a_failure_explains_itself(self):
        self.browser.open(self.report)

        self.assertEqual(self.text(".verdict"), "1 distinct failure in 1 of 4 runs")
        self.assertEqual(self.text(".detail h2"), "jobs added to queue orders: 4 instead of 3")
        self.assertEqual(self.text(".cause"), "ADDJOB is executed, but the connection is reset before the reply. "
                                              "The client resends the command, so it is executed twice.")
        self.assertEqual(self.texts(".executions"), ["1", "2"])
        self.assertEqual(self.texts(".transcript mark"), ["tea", "tea"])
        self.assertIn("--fault 'fault any on ADDJOB : execute-then reset'", self.text(".repeat code"))

    def test_what_the_server_has_refused_did_not_run(self):
        sweep = json.loads(self.data)
        trial = next(each for each in sweep["trials"] if each["address"] == TWICE)
        trial["said"], count = re.subn("(# Hit by .*\n.*\n  )reset", r"\1lost: -NOREPL not enough nodes", trial["said"])
        self.assertEqual(count, 1)
        self.open_sweep(sweep)

        self.assertEqual(self.texts(".executions"), ["1"])
        self.assertIn("-NOREPL not enough nodes", self.texts(".transcript .lost"))

    def test_green_cells_open_and_back_returns(self):
        self.browser.open(self.report)
        self.browser.click('.cell[href="#closed-at-ADDJOB-1"]')
        self.browser.wait("document.querySelector('.detail h2').innerText === 'The test passed'")
        self.assertEqual(self.texts(".executions"), ["1"])
        self.assertEqual(self.text(".cause"), "The connection closes before ADDJOB is executed. The client resends the command.")

        self.browser.run("history.back()")
        self.browser.wait("document.querySelector('.detail h2').innerText.startsWith('jobs added')")

    def test_what_is_left_out_of_a_conversation_opens(self):
        self.browser.open(self.report)
        shown = len(self.texts(".transcript .request"))
        self.browser.click(".transcript .gap button")
        self.assertGreater(len(self.texts(".transcript .request")), shown)
        self.assertEqual(self.texts(".transcript .gap button"), [])
        self.assert_fits()

    def test_keys_go_through_failures_and_through_the_map(self):
        self.open_sweep(self.make_trials(["SET", "GET", "DEL"], lambda command, fault: fault == "crash-restart"))
        self.assertEqual(self.texts(".failures li b"), ["1", "2", "3"])
        address = "decodeURIComponent(location.hash)"

        self.browser.press("n")
        self.browser.wait(f"{address} === '#crash-restart-at-GET-1'")
        self.browser.press("p", "p")
        self.browser.wait(f"{address} === '#crash-restart-at-DEL-1'")
        self.browser.click('.cell[href="#crash-restart-at-DEL-1"]')
        self.browser.press("ArrowUp", "ArrowRight")
        self.browser.wait(f"{address} === '#partition-at-GET-1'")
        self.assertEqual(self.browser.run("document.activeElement.hash"), "#partition-at-GET-1")

    def test_a_phone_shows_the_map_then_one_run(self):
        can_be_seen = "document.querySelector('{}').checkVisibility()"
        self.browser.look(390, 844, True)
        self.browser.open(self.report)
        self.assert_fits()
        self.assertFalse(self.browser.run(can_be_seen.format(".detail")))

        self.browser.click(".failures a")
        self.browser.wait(can_be_seen.format(".detail"))
        self.assert_fits()
        self.assertFalse(self.browser.run(can_be_seen.format(".overview")))
        self.browser.click(".back")
        self.browser.wait(can_be_seen.format(".overview"))

    def test_sixty_commands_are_no_problem(self):
        names = [f"COMMAND{i}" for i in range(60)]
        size = self.open_sweep(self.make_trials(names, lambda command, fault: command == "COMMAND30" and fault == "hang"))

        self.assertLess(size, 6e6)  # 720 runs
        self.assertEqual(len(self.texts(".map tbody tr:not([hidden])")), 3)
        self.browser.click(".folded button")
        self.assertEqual(len(self.texts(".map tbody tr:not([hidden])")), 33)
        self.browser.look(390, 844)
        self.assert_fits()

    def test_without_a_failure_the_page_says_so(self):
        self.open_sweep(self.make_trials(["SET", "GET"]))
        self.assertRegex(self.text(".verdict"), "^No new failures in [0-9]+ runs$")
        self.assertEqual(self.text(".failures"), "")
        self.assertEqual(self.text(".detail h2"), "The test passed")

    def test_the_first_line_says_that_a_sweep_was_stopped(self):
        sweep = self.make_trials(["SET"])
        for trial in sweep["trials"]:
            trial["result"] = "cancelled"
        self.open_sweep(sweep)
        self.assertEqual(self.text(".verdict"), f"No new failures in 0 runs; stopped early, {len(sweep['trials'])} cancelled")
        self.assertIn("The sweep was stopped", self.text(".untested"))

    def test_markup_stays_text_wherever_it_comes_from(self):
        sweep = self.make_trials([HOSTILE], lambda command, fault: fault == "crash-restart")
        for trial in sweep["trials"]:
            trial.update(why=HOSTILE, reasons=HOSTILE, printed=HOSTILE, news=HOSTILE, said=f"A.1> {HOSTILE}\n  {HOSTILE}", repeat=HOSTILE, test=HOSTILE)
        self.open_sweep({**sweep, "test": HOSTILE, "omissions": HOSTILE})
        self.assertNotEqual(self.browser.run("document.title"), "owned")
        self.assertEqual(self.browser.run("document.querySelectorAll('img').length"), 0)
        self.assertEqual(self.text(".detail h2"), HOSTILE)


if __name__ == "__main__":
    unittest.main()
