# SPDX-License-Identifier: MIT
"""Tests the HTML report's links, search, log files and comparisons in a real browser.

Usage: test_report.py SCN, from the source root.
"""

import itertools
import json
import unittest
from collections import Counter
from pathlib import Path

from browser import query, query_all
from test_page import JOB, OTHER_JOB, PARTITION, REQUEUE, START_S, STORED, PageTest

LOSSES = "scenarios/losses"
CRASH_LOSS = "scenarios/losses/crash-loses-replicate-1-job.scn"
SEARCH = ".picture .find"
WHOLE_CHARS_MIN = 70  # a comparison must show the whole of a description of this length
IS_CUT = "(each) => each.scrollWidth > each.clientWidth || each.scrollHeight > each.clientHeight"

# Follows each link, starting from the list, and returns the log line of the row that is then highlighted.
FOLLOW_LINKS = """async (links) => {
    const go = (hash) => new Promise((resolve, reject) => {
        setTimeout(() => reject(new Error(`failed to navigate to "${hash}"`)), 60000);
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

        self.assertIn("linked event cannot be found", self.text(".note"))
        self.assertEqual(self.count(".row.selected"), 0)

    def test_link_survives_trimming(self):
        self.show_run(log="".join(f"{START_S}.000000 {node} down\n" for node in "ABC"))
        self.browser.probe("dropOldestEvents", 1)
        self.select("C down")

        self.assertEqual(self.browser.run("location.hash"), f"#1/{START_S}000000.2")

    def test_link_survives_longer_gap(self):
        def show_after_gap(missing, nodes):
            lines = ["1.000000 cluster 4", f"# {missing} events are missing here"]
            lines += [f"2.000000 {node} down" for node in nodes]
            self.browser.probe("showRun", {"log": "\n".join(lines)})

        self.open_report(REQUEUE)
        show_after_gap(5, "ABCD")
        self.select("C down")
        show_after_gap(6, "BCD")
        self.browser.probe("followLinkInUrl")

        self.assertIn("C went down", self.text(".row.selected"))

    def test_selection_stays_visible_when_window_shrinks(self):
        self.open_scenario("cluster 1", "A> PING\n" * 10, "A> QLEN q", "A> PING\n" * 30)
        self.select("QLEN")
        self.browser.set_viewport(1280, 500)
        self.browser.wait_for_redraw()

        self.assertTrue(self.browser.probe("isSelectionVisible"))


class SearchTest(ReportTest):
    def search(self, typed):
        self.set_value(SEARCH, typed)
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

        for typed in ("ADDJOB mail", " addjob   MAIL ", '"ADDJOB" "mail"'):
            self.assertEqual(self.search(typed), ["A.1 sent: ADDJOB mail tea 0"], typed)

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

        for name, typed in queries.items():
            self.assertEqual(self.search(typed), [f"A.1 sent: QLEN {name}"])

    def test_vowel_marks_are_ignored(self):
        arabic = ("طلبات", "طَلَبَات")
        hebrew = ("שלום", "שָׁלוֹם")

        for spellings in (arabic, hebrew):
            self.show_log(*(f'A.1 > "QLEN" "{name}"' for name in spellings), "A down")
            for typed in spellings:
                self.assertEqual(self.search(typed), [f"A.1 sent: QLEN {name}" for name in spellings])

    def test_pasted_text_finds_its_escaped_form(self):
        escaped_forms = {
            "山田\u3000太郎": r"山田\xe3\x80\x80太郎",
            "12\u202f€": r"12\xe2\x80\xaf€",
            '"to":"Zoë"': r"{\"to\":\"Zoë\"}",
            '"total":"5\u202f000"': r"{\"total\":\"5\xe2\x80\xaf000\"}",
            "C:\\mail\tbox": r"C:\\mail\tbox",
        }
        self.show_log(*(f'A.1 > "PING" "{escaped}"' for escaped in escaped_forms.values()))

        for pasted, escaped in escaped_forms.items():
            with self.subTest(pasted):
                self.assertEqual(self.search(pasted), [f'A.1 sent: PING "{escaped}"'])

    def test_job_name_does_not_find_longer_number(self):
        self.open_scenario("cluster 1", "A> ADDJOB q x 0\n" * 12)
        rows = self.search("job 1")

        self.assertIn("A queued job 1.", rows)
        self.assertNotIn("job 12", " ".join(rows))

    def test_long_log_is_searched_without_blocking_input(self):
        self.show_log(*(f'A.1 > "QLEN" "q{i}"' for i in range(25_000)))  # more than SEARCH_BATCH_EVENTS
        rows_after_input = self.browser.run(f"""{query(SEARCH)}.value = "QLEN q24999";
            {query(SEARCH)}.dispatchEvent(new Event("input"));
            probes.countRows()""")

        self.assertEqual(rows_after_input, 25_000)
        self.browser.wait("probes.countRows() === 1")
        self.assertEqual(self.descriptions(), ["A.1 sent: QLEN q24999"])

    def test_bars_of_jobs_without_matches_are_not_drawn(self):
        self.show_log(f"A job {JOB} queued by A.1 ADDJOB", f"A job {JOB} gone by TTL", 'A.1 > "PING"')

        self.assertEqual(self.search("PING"), ["A.1 sent: PING"])
        self.assertEqual(self.count(".replica"), 0)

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

        for typed in ("expected +pang", "✗ failed", "STRASSE"):
            self.set_value(".find", typed)
            self.assertEqual(self.listed(), ["Straße."], typed)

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


class FileTest(ReportTest):
    def write_log(self, name, *lines, start_s=START_S, pause_s=1):
        """Writes a log with the given events, evenly spaced. Returns its path."""
        path = self.directory / name
        text = "".join(f"{start_s + i * pause_s:.6f} {line}\n" for i, line in enumerate(lines))
        path.write_text(text, encoding="utf-8")
        return path

    def choose_file(self, selector, path):
        """Gives a file to the input, and waits until the page has read it and reset the input."""
        file_input = self.browser.call("Runtime.evaluate", expression=query(selector))["result"]
        self.browser.run(f"window.fileInput = {query(selector)}; undefined")
        self.browser.call("DOM.setFileInputFiles", files=[str(path)], objectId=file_input["objectId"])
        self.browser.wait("fileInput.value === ''")

    def open_log(self, path):
        self.choose_file("#file", path)

    def compare_with_log(self, path):
        self.choose_file(".compare-file", path)

    def marked_rows(self):
        """Returns the description below the mark of each pane."""
        rows = []
        for pane in (".pane:first-child", ".pane:last-child"):
            mark_top = self.get(f"{pane} .mark.difference", "offsetTop")
            placed = zip(self.texts(f"{pane} .row .what"), self.get_all(f"{pane} .row", "offsetTop"))
            rows.append(next((text for text, top in placed if top >= mark_top), None))
        return rows


class OpenLogTest(FileTest):
    def open_bytes(self, contents):
        path = self.directory / "saved.log"
        path.write_bytes(contents)
        self.open_log(path)

    def test_log_replaces_report(self):
        self.open_report(REQUEUE, PARTITION)
        self.go_to_run(2)
        self.select("ADDJOB")
        self.open_log(self.write_log("run.log", "cluster 1", "A down"))

        self.assertEqual(self.text("#summary"), "run.log")
        self.assertEqual(self.browser.run("location.hash"), "")
        self.assertFalse(self.get(".back", "checkVisibility()"))
        self.assertEqual(self.get(".compare", "options.length"), 2)  # none of the report's runs

    def test_back_button_restores_report(self):
        self.open_report(REQUEUE, PARTITION)
        self.open_log(self.write_log("run.log", "cluster 1", "A down"))
        self.browser.run("history.back()")
        self.wait_for_element(".list")

        self.assertEqual(self.text("#summary"), "2 scenarios, 2 passed")

    def test_link_into_log_asks_for_that_log(self):
        log = self.write_log("run #1.log", "cluster 1", "A down")
        self.open_report(REQUEUE)
        self.open_log(log)
        self.select("A down")
        url = self.browser.run("location.href")
        self.browser.open_url("about:blank")
        self.browser.open_url(url)

        self.assertIn("refers to run #1.log", self.text("#summary"))
        self.assertEqual(self.count(".chart"), 0)

        self.open_log(log)
        self.assertIn("A went down", self.text(".row.selected"))

    def test_each_cluster_is_a_run(self):
        self.open_report(REQUEUE)
        self.open_log(self.write_log("d.log", "cluster 3", "C down", "cluster 2", "B down"))

        self.assertEqual(self.texts(".list a"), ["d.log, cluster 1 of 2", "d.log, cluster 2 of 2"])
        self.go_to_run(2)
        self.assertEqual(self.texts(".heads .node-name"), ["A", "B"])

    def test_list_of_clusters_omits_results_and_times(self):
        self.open_report(REQUEUE, PARTITION)
        self.assertEqual(self.text(".list thead").split(), "Result Scenario Cluster time Real time".split())

        self.open_log(self.write_log("d.log", "cluster 3", "cluster 2"))
        self.assertEqual(self.text(".list thead").split(), ["Scenario"])
        self.assertFalse(self.get(".only-failed", "checkVisibility()"))

    def test_details_reach_bottom_of_window(self):
        self.open_report(REQUEUE)
        self.open_log(STORED / "scn.log")
        self.go_to_run(1)
        self.select("ADDJOB")

        self.assertAlmostEqual(self.browser.box(".details").bottom, self.browser.run("innerHeight"), delta=1)

    def test_truncated_log_names_real_server(self):
        self.open_report(REQUEUE)
        self.open_bytes(
            b"1700000000.000000 cluster 2 on real Disque server v=1.0-rc1\n"
            b"# 5 events are missing here\n"
            b"1700000001.000000 A down\n"
        )

        self.assertIn("real Disque server v=1.0-rc1", self.text(".facts"))

    def test_gap_does_not_start_a_run(self):
        self.open_report(REQUEUE)
        self.open_bytes(b"1.000000 cluster 1\n# 12 events are missing here\n2.000000 A down\n")

        self.assertIn("12 events are missing", self.text(".mark"))

    def test_saved_forms_give_same_result(self):
        text = (STORED / "scn.log").read_text(encoding="utf-8")
        windows_text = "\ufeff" + text.replace("\n", "\r\n")
        self.open_report(REQUEUE)

        def show(contents):
            self.open_bytes(contents)
            names = self.texts(".list a")
            self.go_to_run(2)
            return names, self.text(".picture")

        expected = show(text.encode())
        for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
            self.assertEqual(show(windows_text.encode(encoding)), expected, encoding)

    def test_cut_line_is_not_drawn_as_another_event(self):
        self.open_report(REQUEUE)
        self.open_bytes(b"1.000000 cluster 2\n2.000000 A node B fail")  # the rest of the line is "?"

        self.assertEqual(self.descriptions(), ["The cluster started with 2 nodes."])
        self.assertIn("may be truncated", self.text(".note"))

    def test_cut_timestamp_does_not_shift_times(self):
        self.open_report(REQUEUE)
        self.open_bytes(b"001.000000 A down\n1700000002.000000 A up\n1700000003.000000 B down\n")

        self.assertEqual(self.texts(".row .time"), ["0.000", "1.000"])

    def test_header_may_start_with_number(self):
        self.open_report(REQUEUE)
        self.open_bytes(b"# 12 workers.scn\n1.000000 cluster 1\n")

        self.assertEqual(self.text("h2"), "12 workers.scn")

    def test_other_files_are_refused(self):
        self.open_report(REQUEUE, PARTITION)
        monitor_output = b'1700000000.123456 [0 127.0.0.1:50000] "PING"\n'

        for contents in (
            Path(REQUEUE).read_bytes(),
            b"<!doctype html><p>Hi",
            bytes(range(256)),
            monitor_output,
        ):
            self.open_bytes(contents)
            self.assertIn("saved.log is not an event log", self.text("#summary .problem"))
            self.assertEqual(self.count(".list tbody tr"), 2)

        self.go_to_run(1)
        self.assertEqual(self.text("#summary"), "2 scenarios, 2 passed")


class CompareTest(FileTest):
    EVENTS = ["cluster 2", 'A.1 > "PING"', "A.1 < +PONG", "B down"]
    REAL_CLUSTER = "cluster 2 on real Disque server v=1.0-rc1"

    def compare_logs(self, left, right):
        self.open_report(REQUEUE)
        self.open_log(left)
        self.compare_with_log(right)

    def compare_instants(self, left, right):
        """Compares two logs in which everything happens at once, and returns what the page says."""
        self.compare_logs(self.write_log("a", *left, pause_s=0), self.write_log("b", *right, pause_s=0))
        return self.text(".note")

    def test_report_is_accepted_like_log(self):
        other = self.open_report(PARTITION, REQUEUE).rename(self.directory / "ci.html")
        self.open_report(REQUEUE)
        self.compare_with_log(other)

        self.assertIn("identical", self.text(".note"))
        self.assertEqual(self.texts(".run-name")[1], f"ci.html: {REQUEUE}, seed 1")

    def test_truncated_report_is_reported(self):
        other = self.directory / "ci.html"
        other.write_bytes(self.open_report(REQUEUE, PARTITION).read_bytes()[:-3000])
        self.open_report(REQUEUE)
        self.compare_with_log(other)

        self.assertIn("ci.html is truncated", self.text(".compare-message"))

    def test_report_without_log_is_refused(self):
        other = self.open_report(self.write_scenario("wait 10x")).rename(self.directory / "ci.html")
        self.open_report(REQUEUE)
        self.compare_with_log(other)

        self.assertIn("without an event log", self.text(".compare-message"))

    def test_events_of_nodes_are_no_difference(self):
        note = self.compare_instants(self.EVENTS, ["cluster 2", 'B->A NEEDJOBS "q" #1', *self.EVENTS[1:3]])
        left_top, right_top = self.get_all(".row.client", "offsetTop")[::2]

        self.assertIn("identical", note)
        self.assertEqual(left_top, right_top)

    def test_runs_without_clients_are_not_called_identical(self):
        self.assertIn("Neither run has a request", self.compare_instants(["A down"], ["B down"]))

    def test_order_of_clients_within_instant_is_no_difference(self):
        tea = ['A.x > "ADDJOB" "q" "tea" "0"', f"A.x < +{JOB}"]
        cups = ['A.y > "ADDJOB" "q" "cups" "0"', f"A.y < +{OTHER_JOB}"]

        self.assertIn("identical", self.compare_instants(tea + cups, cups + tea))

    def test_swapped_replies_to_one_client_diverge(self):
        requests = ['A.1 > "QLEN" "a"', 'A.1 > "QLEN" "b"']
        replies = ["A.1 < :0", "A.1 < :1"]

        self.assertIn("diverge", self.compare_instants(requests + replies, requests + replies[::-1]))

    def test_request_for_other_job_diverges(self):
        added = [f"A.1 < +{JOB}", f"A.1 < +{OTHER_JOB}"]
        note = self.compare_instants(
            [*added, f'A.1 > "SHOW" "{JOB}"'], [*added, f'A.1 > "SHOW" "{OTHER_JOB}"']
        )

        self.assertIn("A.1 sends a different request", note)

    def test_differing_reply_is_marked_in_both_panes(self):
        self.compare_instants(['A.1 > "QLEN" "q"', "A.1 < :0"], ['A.1 > "QLEN" "q"', "B down", "A.1 < :1"])

        self.assertEqual(self.marked_rows(), ["A.1 received: 0", "A.1 received: 1"])
        self.assertEqual(len(set(self.get_all(".mark", "offsetTop"))), 1)

    def test_missing_reply_diverges(self):
        note = self.compare_instants(self.EVENTS[:2], self.EVENTS)

        self.assertIn("A.1 receives a reply only in the right run", note)
        self.assertEqual(self.marked_rows(), [None, "A.1 received: PONG"])

    def test_connection_event_is_not_called_request_or_reply(self):
        ping, pong = 'A.1 > "PING"', "A.1 < +PONG"
        refused = 'A.1 refused with "PING"'
        for left, right, expected in (
            ([ping, pong], [refused], "fails to connect only in the right run"),
            ([refused], [ping, pong], "fails to connect only in the left run"),
            ([ping], [ping, "A.1 reset"], "has its connection reset only in the right run"),
            ([ping, pong], [ping, "A.1 closed"], "is disconnected only in the right run"),
        ):
            self.assertIn(f"A.1 {expected}", self.compare_instants(left, right))

    def test_list_names_real_server(self):
        self.open_report(REQUEUE)
        self.open_log(self.write_log("d.log", "cluster 3", self.REAL_CLUSTER))

        self.assertEqual(["real Disque" in row for row in self.texts(".list tbody tr")], [False, True])

    def test_each_pane_names_its_real_server(self):
        for left, right in itertools.permutations(["cluster 2", self.REAL_CLUSTER]):
            self.compare_instants([left], [right])

            self.assertEqual(
                [name.startswith("Real Disque") for name in self.texts(".run-name")],
                [left == self.REAL_CLUSTER, right == self.REAL_CLUSTER],
            )

    def test_run_with_same_name_is_chosen(self):
        log = self.directory / "losses.log"
        self.open_report("--log", log, LOSSES)
        self.go_to_run(7)
        path = self.browser.probe("getRun")["path"]
        self.compare_with_log(log)

        self.assertIn("identical", self.text(".note"))
        self.assertEqual(self.texts(".run-name"), [f"{path}, seed 1", f"losses.log: {path}"])
        self.assertIn(f"losses.log: {path}", self.browser.probe("exportSvg"))

    def test_run_from_other_directory_is_chosen(self):
        log = self.directory / "run.log"
        self.open_report("--log", log, Path(PARTITION).absolute(), Path(REQUEUE).absolute())
        self.open_report(REQUEUE)
        self.compare_with_log(log)

        self.assertIn("identical", self.text(".note"))

    def test_user_chooses_among_other_runs(self):
        self.open_report(REQUEUE)
        self.compare_with_log(STORED / "scn.log")

        self.assertIn("scn.log has 2 runs", self.text(".compare-message"))
        self.assertEqual(self.count(".pane"), 1)

        self.set_value(".compare", self.get(".compare optgroup option:last-child", "value"))
        self.assertEqual(self.texts(".run-name")[1], "scn.log: settle-with-lost-jobs.scn")
        self.assertEqual(self.text(".compare-message"), "")

    def test_other_file_is_refused(self):
        self.open_report(REQUEUE)
        self.compare_with_log(Path(REQUEUE).absolute())

        self.assertIn("is not an event log", self.text(".compare-message"))
        self.assertEqual(self.count(".pane"), 1)

    def test_real_server_is_no_difference(self):
        self.compare_logs(
            self.write_log("mock.log", *self.EVENTS),
            self.write_log("real.log", self.REAL_CLUSTER, *self.EVENTS[1:]),
        )

        self.assertIn("identical", self.text(".note"))

    def test_start_time_is_no_difference(self):
        self.compare_logs(
            self.write_log("a", *self.EVENTS), self.write_log("b", *self.EVENTS, start_s=START_S + 99)
        )

        self.assertIn("identical", self.text(".note"))

    def test_same_events_are_level_despite_timing(self):
        self.compare_logs(self.write_log("a", *self.EVENTS), self.write_log("b", *self.EVENTS, pause_s=1.5))
        tops = self.get_all(".row", "offsetTop")

        self.assertIn("differ only in timing", self.text(".note"))
        self.assertEqual(tops[:4], tops[4:])
        self.assertEqual(self.get_all(".idle text", "textContent"), ["1 s later"] * 3 + ["1.5 s later"] * 3)

    def record_inspection(self, name, wait):
        """Returns the log of a run that asks for everything that depends on the clock."""
        scenario, log = self.directory / f"{name}.scn", self.directory / f"{name}.log"
        steps = ["cluster 1", f"wait {wait}", "A> ADDJOB mail x 0 RETRY 0 REPLICATE 1", "  $id"]
        steps += [f"wait {wait}", "A> SHOW $id", "A> JSCAN REPLY all", "A> QSTAT mail", "A> TIME"]
        steps += ["A> INFO server", "A> CLIENT LIST", "A> CLUSTER NODES"]
        scenario.write_text("\n".join(steps), encoding="utf-8")
        self.open_report("--log", log, scenario)
        return log

    def test_times_in_replies_are_timing(self):
        self.compare_logs(self.record_inspection("a", "1s"), self.record_inspection("b", "200s"))

        self.assertIn("differ only in timing", self.text(".note"))

    def test_body_that_older_log_truncates_is_no_divergence(self):
        start = "x" * 63
        old = self.write_log("old", rf'A.1 > "ADDJOB" "q" "{start}\xc3"... "0"')

        self.compare_logs(old, self.write_log("same", f'A.1 > "ADDJOB" "q" "{start}été" "0"'))
        self.assertIn("The logs match", self.text(".note"))

        for arguments in (f'"y{start}" "0"', f'"{start}été" "1"', f'"{start}été" "0" "ASYNC"'):
            self.compare_logs(old, self.write_log("other", f'A.1 > "ADDJOB" "q" {arguments}'))
            self.assertIn("diverge", self.text(".note"))

    def test_other_values_in_replies_diverge(self):
        request = 'A.1 > "QSTAT" "mail"'

        for field in ("len", "import-rate"):
            left, right = ([request, f"A.1 < *4 $3 age :{n} ${len(field)} {field} :{n}"] for n in (1, 2))
            self.assertIn("receives a different reply.", self.compare_instants(left, right))

    def test_divergence_is_found_despite_timing(self):
        self.compare_logs(
            self.write_log("a", *self.EVENTS, 'A.1 > "HELLO"'),
            self.write_log("b", *self.EVENTS, 'A.2 > "INFO"', pause_s=1.5),
        )

        self.assertEqual(self.marked_rows(), ["A.1 sent: HELLO", "A.2 sent: INFO"])

    def test_revealed_event_is_shown_in_both_panes(self):
        log = self.write_log("a", "cluster 1", "A.1 connected", "A down")
        self.compare_logs(log, log)
        self.select("connected")

        self.assertEqual(self.descriptions().count("A.1 connected."), 2)

    def test_gap_is_no_divergence(self):
        with_gap = self.directory / "gap.log"
        with_gap.write_text("1.000000 cluster 2\n# 2 events are missing here\n4.000000 B down\n")
        self.compare_logs(self.write_log("a", *self.EVENTS), with_gap)

        self.assertIn("cannot be compared", self.text(".note"))

    def test_label_does_not_cover_its_bar(self):
        crowded = self.write_scenario("cluster 3", "A> ADDJOB mail hello 0", "B> ADDJOB mail hello 0")
        self.open_comparison(crowded, crowded)
        labels = [box for box in self.boxes(".label.job") if box.width > 0]

        self.assertGreater(len(labels), 0)
        for label, bar in itertools.product(labels, self.boxes(".replica")):
            self.assertFalse(label.left < bar.right and bar.left < label.right, (label, bar))

    def test_last_heading_is_not_covered(self):
        crowded = self.write_scenario("cluster 3", "A> ADDJOB mail hello 0", "C.dispatcher> QLEN mail")
        self.open_comparison(crowded, crowded)
        box = self.browser.box(".heads [title='C.dispatcher']")

        topmost = self.browser.run(f"document.elementFromPoint({box.right - 1}, {box.top + 5}).textContent")
        self.assertEqual(topmost, "C.dispatcher")

    def test_descriptions_are_whole_and_on_screen(self):
        clients = [f"{node}.worker> PING" for node in "ABCDEFGHI"]
        wide = self.write_scenario("cluster 9", "A> ADDJOB mail hello 0", *clients, "A.w> GETJOB FROM mail")

        for other in (REQUEUE, wide):
            self.open_comparison(PARTITION, other)
            cut = self.browser.run(f"{query_all('.row .what')}.filter({IS_CUT}).map((each) => each.title)")

            self.assertEqual([each for each in cut if len(each) <= WHOLE_CHARS_MIN], [])
            self.assertEqual(self.get(".chart", "scrollWidth"), self.get(".chart", "clientWidth"))


if __name__ == "__main__":
    unittest.main()
