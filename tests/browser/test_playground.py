# SPDX-License-Identifier: MIT
"""Tests the playground in a real browser. Usage: test_playground.py PAGE, where PAGE is the output of `make playground`."""
import json
import os
import re
import sys
import tempfile
import unittest

from browser import BrowserTest

PAGE = os.path.abspath(sys.argv.pop(1))
SIZE_MAX = 2 * 1000 * 1000
LONG_SCENARIO = "cluster 1\nproduce q every=1ms\nwait 3000d\n"


class PlaygroundTest(BrowserTest):
    def setUp(self):
        self.open(PAGE)

    def open(self, path, fragment=""):
        self.browser.open("/dev/null")  # changing only the URL fragment would not reload the page
        self.browser.call("Page.navigate", url=f"file://{path}{fragment}")
        self.browser.wait("typeof playground === 'object' && document.readyState === 'complete' && page.view !== undefined")

    def click(self, selector):
        self.browser.run(f"document.querySelector({json.dumps(selector)}).click()")

    def type_scenario(self, text):
        """Replaces the contents of the editor by typing `text`."""
        self.browser.run("playground.text.focus(); playground.text.select()")
        self.browser.call("Input.insertText", text=text)

    def run_scenario(self, text):
        self.type_scenario(text)
        self.click(".start")
        self.browser.wait("playground.worker === undefined")

    def test_opens_with_example_results(self):
        self.assertIn("passed", self.text(".story .result"))
        self.assertIn("REPLJOB", self.text(".rows"))
        self.assertLess(os.path.getsize(PAGE), SIZE_MAX)

    def test_lessons_match_their_descriptions(self):
        checks = [self.check_replication, self.check_requeue, self.check_federation, self.check_partition,
                  self.check_leaving, self.check_lost_ack]
        self.assertEqual(self.browser.run("TOUR.length"), len(checks))
        for check in checks:
            with self.subTest(check.__name__):
                self.assertIn("passed", self.text(".story .result"))
                self.assertNotEqual(self.text(".lesson"), "")
                check()
            self.click(".next")
            self.browser.wait("playground.worker === undefined")

    def event_times(self, pattern):
        """Returns the times, in milliseconds, of the diagram rows whose event text matches `pattern` at its start."""
        events = self.browser.run("page.view.chart.panes[0].placement.rows.map(({us, text}) => [us, text])")
        return [us / 1000 for us, text in events if re.match(pattern, text)]

    def assert_events(self, *patterns):
        """Asserts that the diagram shows matching events in this order."""
        events = iter(self.browser.run("page.view.chart.panes[0].placement.rows.map(({text}) => text)"))
        for pattern in patterns:
            self.assertTrue(any(re.match(pattern, text) for text in events), f"missing or out of order: {pattern}")

    def apply_suggested_edit(self, old, new):
        self.assertRegex(self.text(".lesson"), f"{old}.*{new}")
        source = self.browser.run("playground.text.value")
        self.assertEqual(source.count(old), 1)
        self.run_scenario(source.replace(old, new))
        self.assertIn("passed", self.text(".story .result"))

    def check_replication(self):
        for node in "BC":
            self.assert_events(f"A->{node} REPLJOB", f"{node}=>A GOTJOB", r"A\S* < \+D-")
        self.apply_suggested_edit("REPLICATE 3", "REPLICATE 1")
        self.assertNotIn("REPLJOB", self.text(".rows"))
        [sent], [replied] = self.event_times(r'A\S* > "ADDJOB"'), self.event_times(r"A\S* < \+D-")
        self.assertEqual(sent, replied)

    def check_requeue(self):
        self.assert_events(r"B job \S+ active", "A down", r"B job \S+ queued", r"B\S* < \*1 .*D-")
        [crashed], [queued] = self.event_times("A down"), self.event_times(r"B job \S+ queued")
        self.assertAlmostEqual(queued - crashed, 10000, delta=100)

    def check_federation(self):
        self.assert_events(r"A job \S+ queued", "B->A NEEDJOBS", "A->B YOURJOBS", r"B\S* < \*1 .*D-")

    def check_partition(self):
        for node in "AB":
            self.assert_events(r"fault \d+ begins partition", rf"{node} job \S+ queued")
        self.run_scenario(self.browser.run("playground.text.value") +
                          "".join(f'{node}> GETJOB NOHANG FROM q\n  [["q", $job, "body"]]\n' for node in "AB"))
        self.assertIn("passed", self.text(".story .result"))

    def check_leaving(self):
        self.assert_events(r'A\S* > "CLUSTER" "LEAVING"', r"A job \S+ queued", r"A\S* < \*1 .*D-", r"A job \S+ gone .*ACKJOB")

    def check_lost_ack(self):
        self.assert_events("A->B SETACK", "A->B lost", "A=>B SETACK", r"B job \S+ gone")
        self.assert_events("A=>B SETACK", r"A job \S+ gone")
        first, second = self.event_times("A->B SETACK")
        self.assertAlmostEqual(second - first, 1000, delta=10)

    def test_failed_line_is_scrolled_into_view(self):
        self.run_scenario("cluster 1\nA> PING\n  +PANG\n" + "A> PING\n  +PONG\n" * 50)  # typing leaves the cursor on the last line

        line, editor = (self.browser.run(f"document.querySelector('{each}').getBoundingClientRect().toJSON()")
                        for each in (".editor .failed", ".editor"))
        self.assertGreaterEqual(line["top"], editor["top"])
        self.assertLessEqual(line["bottom"], editor["bottom"])

    def test_ctrl_enter_runs_scenario(self):
        self.type_scenario("# My scenario.\ncluster 1\nA> PING\n  +PONG\n")
        self.browser.run("playground.text.dispatchEvent(new KeyboardEvent('keydown', {key: 'Enter', ctrlKey: true}))")
        self.browser.wait("playground.worker === undefined")

        self.assertEqual(self.text(".story h2").split(), ["✓", "passed", "My", "scenario."])

    def test_failed_line_is_highlighted(self):
        self.run_scenario("cluster 1\nA> PING\n  +PANG\n")

        self.assertIn("A> PING", self.text(".editor .failed"))
        self.assertIn("PONG", self.text(".failure"))
        self.assertIn("scenarios/scenario.scn", self.text(".failure"))  # the name of the previously loaded example must not be reused

    def test_syntax_error_shows_line_and_column(self):
        self.run_scenario("cluster 1\nA> PING\n  PANG\n")

        self.assertIn("line 3, column 3", self.text(".errors"))
        self.assertEqual(self.text(".editor .failed mark"), "PANG")
        self.click(".errors button")
        self.assertEqual(self.browser.run("playground.text.selectionStart"), len("cluster 1\nA> PING\n  "))

    def test_stop_button_cancels_long_scenario(self):
        self.type_scenario(LONG_SCENARIO)
        self.click(".start")
        self.assertIn("Running", self.text(".status"))
        self.click(".stop")

        self.assertIn("Stopped", self.text(".status"))

    def test_shared_link_restores_scenario(self):
        text = "# Ünïcode <b>.\ncluster 1\nA> PING\n  +PONG\n"
        self.type_scenario(text)
        self.browser.run("playground.share()")
        self.open(PAGE, self.browser.run("location.hash"))

        self.assertEqual(self.browser.run("playground.text.value"), text)
        self.assertIn("Ünïcode <b>.", self.text(".story h2"))

    def test_invalid_link_is_reported(self):
        self.browser.run("location.hash = 'scenario=!'")
        self.browser.wait("playground.find('.status').textContent.includes('Invalid link')")

    def test_saved_page_restores_result(self):
        self.run_scenario("# </script><b>Saved</b>\ncluster 1\nA> PING\n  +PANG\n")
        with tempfile.TemporaryDirectory() as directory:
            with open(f"{directory}/saved.html", "w", encoding="utf-8") as file:
                file.write(self.browser.run("playground.buildPage()"))
            self.open(f"{directory}/saved.html")

            self.assertIn("failed", self.text(".story .result"))
            self.assertIn("</script><b>Saved</b>", self.text(".story h2"))
            self.run_scenario("cluster 1\nA> PING\n  +PONG\n")
            self.assertIn("passed", self.text(".story .result"))

    def test_missing_webassembly_is_reported(self):
        self.browser.run("delete window.WebAssembly")
        self.click(".start")

        self.assertIn("WebAssembly", self.text(".status"))

    def test_layout_fits_viewport_width(self):
        for width, is_dark in ((400, True), (1400, False)):
            self.browser.set_viewport(width, 900, is_dark)
            self.assertLessEqual(self.browser.run("document.documentElement.scrollWidth"), width)


if __name__ == "__main__":
    unittest.main()
