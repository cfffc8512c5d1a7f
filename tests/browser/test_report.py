# SPDX-License-Identifier: MIT
"""Tests the HTML report's links, search, log files and comparisons in a real browser.

Usage: test_report.py SCN, from the source root.
"""
import json
import unittest
from collections import Counter
from pathlib import Path

from test_page import JOB, PARTITION, REQUEUE, START_S, PageTest

LOSSES = "scenarios/losses"
CRASH_LOSS = "scenarios/losses/crash-loses-replicate-1-job.scn"
SEARCH = ".picture .find"

# Follows each link, starting from the list, and returns the log line of the row that is then highlighted.
FOLLOW_LINKS = """async (links) => {
    const go = (hash) => new Promise((resolve) => {
        addEventListener("hashchange", resolve, { once: true });
        location.hash = hash;
    });
    const lines = [];

    for (const link of links) {
        await go(link);
        const row = document.querySelector(".row.selected:not(.fold)")?.getBoundingClientRect();
        const top = document.querySelector(".heads").getBoundingClientRect().bottom;
        const isVisible = row !== undefined && row.top >= top && row.bottom <= innerHeight;

        lines.push(isVisible ? document.querySelector(".details .line").textContent : null);
        await go("");
    }
    return lines;
}"""


class ReportTest(PageTest):
    def setUp(self):
        super().setUp()
        self.browser.set_viewport(1280, 800)

    def descriptions(self):
        return self.get_all(".row .what", "textContent")


class LinkTest(ReportTest):
    def test_every_link_shows_its_event(self):
        log = self.directory / "run.log"
        self.open_report(
            "--log", log, CRASH_LOSS, "scenarios/why/fastack-during-partition-causes-duplicate.scn"
        )
        expected = {}
        for number, run in enumerate(log.read_text(encoding="utf-8").split("# scenarios")[1:], 1):
            offsets = Counter()
            for line in run.splitlines()[1:]:
                time, text = line.split(" ", 1)
                if not text.startswith("why "):
                    expected[f"#{number}/{time.replace('.', '')}.{offsets[time]}"] = text
                    offsets[time] += 1

        shown = self.browser.run(f"({FOLLOW_LINKS})({json.dumps(list(expected))})")

        self.assertGreater(len(expected), 40)
        self.assertEqual(shown, list(expected.values()))

    def test_link_shows_repeated_message(self):
        self.show_log(*(f'A->B NEEDJOBS "q" #{number}' for number in range(1, 6)))
        self.select("#3")

        self.assertEqual(self.text(".row.selected .time"), "2.000")
        self.assertEqual(self.texts(".row .time"), ["0.000", "2.000", "3.000"])

    def test_history_link_shows_event_that_search_hides(self):
        self.open_report(REQUEUE)
        self.select("ADDJOB")
        self.set_value(SEARCH, "ADDJOB")
        self.activate(".history a", "RETRY 10 s")

        self.assertIn("RETRY 10 s", self.text(".row.selected"))

    def test_changing_filter_hides_linked_event_again(self):
        self.open_report(REQUEUE)
        self.select("connected")
        self.assertIn("connected", self.text(".row.selected"))
        self.set_value(SEARCH, "ADDJOB")

        self.assertNotIn("connected", self.text(".rows"))

    def test_diagnosis_shows_event_that_node_filter_hides(self):
        self.open_report(CRASH_LOSS)
        self.set_value(".node", "B")
        self.activate(".why li > a")

        self.assertIn("A went down", self.text(".row.selected"))

    def test_link_to_missing_event_says_so(self):
        self.open_report(REQUEUE)
        self.browser.run(f"location.hash = '#1/{START_S}000000.999'")
        self.browser.wait_for_redraw()

        self.assertIn("linked event is not in this log", self.text(".note"))
        self.assertEqual(self.count(".row.selected"), 0)

    def test_link_survives_trimming(self):
        self.show_run(log="".join(f"{START_S}.000000 {node} down\n" for node in "ABC"))
        self.browser.probe("dropOldestEvents", 1)
        self.set_value(SEARCH, "")  # redraws the chart
        self.select("C down")

        self.assertEqual(self.browser.run("location.hash"), f"#1/{START_S}000000.2")

    def test_selection_stays_visible_when_window_shrinks(self):
        self.open_scenario("cluster 1", "A> PING\n" * 10, "A> QLEN q", "A> PING\n" * 30)
        self.select("QLEN")
        self.browser.set_viewport(1280, 500)
        self.browser.wait_for_redraw()

        self.assertTrue(self.browser.probe("isSelectionVisible"))


class SearchTest(ReportTest):
    def search(self, query):
        self.set_value(SEARCH, query)
        return self.descriptions()

    def test_every_description_finds_its_row(self):
        self.open_report(PARTITION)
        descriptions = set(self.descriptions())

        def without_count(row):
            return row.split(" × ")[-1]

        self.assertTrue(any("blocked" in each for each in descriptions))
        for description in descriptions:
            self.assertIn(without_count(description), map(without_count, self.search(description.swapcase())))

    def test_request_is_found_as_shown_and_as_logged(self):
        self.open_scenario("cluster 1", "A> ADDJOB mail tea 0", "A> ADDJOB news cups 0")

        for query in ("ADDJOB mail", " addjob   MAIL ", '"ADDJOB" "mail"'):
            self.assertEqual(self.search(query), ["A.1 sent: ADDJOB mail tea 0"], query)

    def test_label_is_found(self):
        self.show_log(f"A job {JOB} wait-repl by A.1 ADDJOB", f"A job {JOB} gone by maxmemory")

        self.assertEqual(self.search("deleted"), ["A evicted job 1 to free memory."])

    def test_case_is_ignored_in_any_language(self):
        queries = {
            "café": "CAFE\u0301",
            "Straße": "STRASSE",
            "οδός": "ΟΔΟΣ",
            "İzmir": "izmir",
            "Очередь": "оЧЕРЕДЬ",
            "注文": "注文",
            "😀(": "😀(",
        }
        self.show_log(*(f'A.1 > "QLEN" "{name}"' for name in queries))

        for name, query in queries.items():
            self.assertEqual(self.search(query), [f"A.1 sent: QLEN {name}"])

    def test_job_name_does_not_find_longer_number(self):
        self.open_scenario("cluster 1", "A> ADDJOB q x 0\n" * 12)
        rows = self.search("job 1")

        self.assertIn("A queued job 1.", rows)
        self.assertNotIn("job 12", " ".join(rows))

    def test_empty_result_is_explained(self):
        self.open_report(REQUEUE)

        self.assertEqual(self.search("teapot"), [])
        self.assertIn('No events match "teapot"', self.text(".note"))

    def test_matches_of_hidden_type_are_counted(self):
        self.show_log("A.1 connected", "A.2 connected", "A down")

        self.assertEqual(self.search("connected"), [])
        self.assertIn("hide 2 events", self.text(".note"))


class ListSearchTest(ReportTest):
    def listed(self):
        return self.texts(".list tbody tr:not([hidden]) a")

    def test_reason_and_result_are_found(self):
        failing = self.write_scenario("# Straße.", "cluster 1", "A> PING\n  +PANG")
        self.open_report(REQUEUE, failing)

        for query in ("expected +pang", "✗ failed", "STRASSE"):
            self.set_value(".find", query)
            self.assertEqual(self.listed(), ["Straße."], query)

    def test_search_survives_visit_to_run(self):
        self.open_report(REQUEUE, PARTITION)
        self.set_value(".find", Path(PARTITION).stem)
        listed = self.listed()
        self.go_to_run(2)
        self.activate(".back a")
        self.wait_for_element(".list")

        self.assertEqual(self.get(".find", "value"), Path(PARTITION).stem)
        self.assertEqual(self.listed(), listed)
        self.assertEqual(len(listed), 1)

    def test_empty_result_is_explained(self):
        self.open_report(REQUEUE, PARTITION)
        self.set_value(".find", "teapot")

        self.assertIn('No scenarios match "teapot"', self.text(".suite"))


if __name__ == "__main__":
    unittest.main()
