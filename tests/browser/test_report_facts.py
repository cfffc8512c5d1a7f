# SPDX-License-Identifier: MIT
"""Tests that a report's verdicts, marks and links are true.

Usage: test_report_facts.py SCN, from the source root.
"""

import subprocess
import unittest
from pathlib import Path

from test_page import JOB, PARTITION, REQUEUE, SCN
from test_report import FileTest

LONG = "x" * 2000
RIGHT_JOB_ROW = ".pane + .pane .row.job .what"


class FactsTest(FileTest):
    def compare_scenarios(self, left, right):
        """Opens a report of both scenarios side by side, and returns what it says about them."""
        first = self.write_scenario(*left).rename(self.directory / "first.scn")
        self.open_comparison(first, self.write_scenario(*right))
        return self.text(".note")

    def open_in_new_page(self, url):
        self.browser.open_url("about:blank")
        self.browser.open_url(url)

    def reload(self):
        self.open_in_new_page(self.browser.run("location.href"))


class VerdictTest(FactsTest):
    @staticmethod
    def add_and_fetch(body, seed=1):
        return [f"cluster 1 seed={seed}", f"A> ADDJOB q {body} 0", "A> GETJOB FROM q"]

    def test_long_bodies_that_differ_at_end_diverge(self):
        note = self.compare_scenarios(self.add_and_fetch(f"{LONG}a"), self.add_and_fetch(f"{LONG}b"))

        self.assertIn("diverge where a job's body", note)

    def test_same_long_bodies_are_identical(self):
        self.assertIn(
            "identical", self.compare_scenarios(self.add_and_fetch(LONG), self.add_and_fetch(LONG, 2))
        )

    def test_truncated_request_without_job_is_not_called_identical(self):
        note = self.compare_scenarios(["cluster 1", f"A> QLEN {LONG}a"], ["cluster 1", f"A> QLEN {LONG}b"])

        self.assertIn("may differ in the truncated end of 1 event", note)

    def test_node_ids_are_no_difference(self):
        steps = ["A> HELLO", "A> CLUSTER NODES"]

        self.assertIn(
            "identical", self.compare_scenarios(["cluster 3", *steps], ["cluster 3 seed=2", *steps])
        )

    def test_id_of_failed_node_is_no_difference(self):
        steps = ["A> ADDJOB q x 0 REPLICATE 3 RETRY 3600\n  $job", "crash C", "wait 30s", "A> SHOW $job"]
        note = self.compare_scenarios(["cluster 3", *steps], ["cluster 3 seed=2", *steps])

        self.assertIn("FAIL", self.browser.probe("getRun")["log"])
        self.assertNotIn("diverge", note)

    def test_bodies_that_look_like_node_ids_diverge(self):
        self.assertIn(
            "diverge", self.compare_scenarios(self.add_and_fetch("a" * 40), self.add_and_fetch("b" * 40))
        )


class FailedReplyTest(FactsTest):
    @staticmethod
    def show_after(wait, first_step="A> PING", expected_ttl=60):
        """Returns a scenario whose SHOW fails unless the job's TTL, which was 60 s, is as expected."""
        add = "A> ADDJOB q x 0 TTL 60\n  $job"
        show = f'A> SHOW $job\n  {{"ttl": {expected_ttl}, ...}}'
        return ["cluster 1", first_step, add, f"wait {wait}", show, "A> QLEN q"]

    def test_timer_that_fails_one_run_is_marked_and_named(self):
        passing, failing = self.show_after("1ms"), self.show_after("2s")
        for left, right, side in ((passing, failing, "right"), (failing, passing, "left")):
            note = self.compare_scenarios(left, right)

            self.assertIn(f'fails only the {side} run (at ["ttl"]: expected 60, got 58)', note)
            self.assertEqual([row.split(":")[0] for row in self.marked_rows()], ["A.1 received"] * 2)

    def test_field_beyond_end_of_logged_reply_is_named(self):
        cluster = "cluster 9 jitter=no"  # the IDs of nine nodes fill the logged part of SHOW's reply
        remaining_ms = 5000 - 2 - 1  # RETRY, less a round trip for the replicas and the first wait
        add = "A> ADDJOB q x 0 REPLICATE 9 RETRY 5\n  $job"
        show = f'A> SHOW $job\n  {{"next-requeue-within": {remaining_ms}, ...}}'
        note = self.compare_scenarios([cluster, add, "wait 1ms", show], [cluster, add, "wait 2ms", show])

        self.assertNotIn("next-requeue-within", self.browser.probe("getRun")["log"])
        self.assertIn("next-requeue-within", note)

    def test_field_that_scenario_never_checks_is_not_named(self):
        info = "A> INFO server\n  /uptime_in_seconds:0/"
        note = self.compare_scenarios(
            ["cluster 1 config.hz=10", "wait 1ms", info], ["cluster 1 config.hz=20", "wait 2s", info]
        )

        self.assertIn("a reply that fails only the right run.", note)

    def test_pipelined_reply_is_blamed_instead_of_last_one(self):
        add = "A> ADDJOB q x 0 TTL 60\n  $job"
        ask = "A.w.2> PING\nA.w.2> SHOW $job\n  pipelined\nA.w.2> QLEN q"
        for read in ("", "\n  later\nA.w.2<"):
            show = f'{ask}{read}\n  {{"ttl": 60, ...}}\nA.w.2<\n  1'
            self.compare_scenarios(*(["cluster 1", add, f"wait {wait}", show] for wait in ("1ms", "2s")))

            for row in self.marked_rows():
                self.assertIn('A.w.2 received: ["id"', str(row))

    def test_failed_run_does_not_diverge_from_its_own_log(self):
        self.open_scenario("cluster 1", 'A> INFO\n  "nope"')
        log = self.directory / "own.log"
        log.write_text(self.browser.probe("getRun")["log"])
        self.compare_with_log(log)

        self.assertNotIn("diverge", self.text(".note"))

    def test_replies_of_connection_with_longer_name_are_not_counted(self):
        ping = "A.w> PING\n  later\nA.w<\n  +PONG"
        self.open_scenario("cluster 1", ping, "A.w.2> PING", "A.w> QLEN q\n  1")

        self.assertIn("A.w received", self.text(".details h3"))

    def test_reset_that_fails_one_run_differs_from_reply_at_same_time(self):
        ping = "A> PING\n  +PONG"
        note = self.compare_scenarios(["cluster 1", "fault A on PING : reset", ping], ["cluster 1", ping])

        self.assertIn("has its connection reset only in the left run", note)

    def test_earlier_difference_keeps_mark(self):
        self.compare_scenarios(self.show_after("1ms"), self.show_after("2s", first_step="A> QLEN q"))

        self.assertEqual(self.marked_rows(), ["A.1 sent: PING", "A.1 sent: QLEN q"])

    def test_timer_that_fails_both_runs_is_timing(self):
        self.assertIn("only in timing", self.compare_scenarios(self.show_after("2s"), self.show_after("3s")))

    def test_other_expectation_of_same_reply_is_no_difference(self):
        self.compare_scenarios(self.show_after("1ms"), self.show_after("1ms", expected_ttl=1))

        self.assertEqual(self.marked_rows(), ["A.1 sent: QLEN q", None])


class ComparedFailureTest(FactsTest):
    def test_divergence_does_not_cover_failure_at_end_of_log(self):
        self.show_log("cluster 1", result="failed", line=2)
        self.compare_with_log(self.write_log("longer", "cluster 1", 'A.1 > "PING"'))
        failure, divergence = self.boxes(".pane:first-child .mark span")

        self.assertLessEqual(failure.bottom, divergence.top)

    def test_diagnosis_names_its_run_only_in_comparison(self):
        get_label = "getComputedStyle(document.querySelector('.why li'), '::before').content"
        added = ["cluster 1 allow_unfinished=yes", "A> ADDJOB q x 0"]
        self.compare_scenarios([*added, "crash A"], added)
        self.assertIn("left run", self.browser.run(get_label))

        self.set_value(".compare", "")
        self.assertEqual(self.browser.run(get_label), "none")


class FailureTest(FactsTest):
    WRONG_LENGTH = ["cluster 2", "A> ADDJOB mail x 0", "A> QLEN mail\n  2"]

    def rows_above_mark(self):
        mark_top = self.get(".mark.failed", "offsetTop")
        rows = zip(self.texts(".row .what"), self.get_all(".row", "offsetTop"))
        return [text for text, top in rows if top < mark_top]

    def test_run_opens_on_failed_command(self):
        self.open_scenario(*self.WRONG_LENGTH)

        self.assertEqual(self.text(".mark"), "Line 3 failed here")
        self.assertEqual(self.rows_above_mark()[-2:], ["A.1 sent: QLEN mail", "A.1 received: 1"])
        self.assertTrue(self.browser.probe("isSelectionVisible"))
        self.assertEqual(self.count(".why .shown"), 0)

    def test_diagnosis_keeps_failed_command_above_mark(self):
        self.open_scenario(*self.WRONG_LENGTH)
        self.activate(".why li > a")

        self.assertEqual(self.rows_above_mark()[-1], "A.1 received: 1")

    def test_filter_hides_mark_with_its_command(self):
        self.open_scenario(*self.WRONG_LENGTH)
        self.filter_by_job(1)

        self.assertEqual(self.count(".mark"), 0)

    def test_step_without_events_does_not_blame_earlier_command(self):
        self.open_scenario("cluster 1", "A> ADDJOB mail x 0\n  $id", 'check why $id lost "never"')

        self.assertEqual(self.text(".mark"), "The run ended because line 4 failed")

    def test_failed_after_step_is_blamed_on_its_line_and_instant(self):
        self.open_scenario("cluster 2", "after 1s restart B", "wait 2s", "A> PING\n  +PONG")

        self.assertIn("after 1s restart B", self.text(".scenario .failed"))
        self.assertIn("B is up", self.text(".failure .reason"))
        self.assertEqual(self.text(".mark"), "Line 2 failed here")
        self.assertAlmostEqual(self.browser.box(".mark").top, self.browser.box(".row.selected").bottom)
        self.assertEqual(self.selected_event(), "Failed: restart B")

    def test_failure_in_repeat_names_its_iteration(self):
        self.open_scenario("cluster 1", "repeat 5", "A> ADDJOB q x 0 MAXLEN 2\n  $job", "end")

        self.assertIn("iteration 3 of 5", self.text(".failure .notes"))

    def test_replay_of_failed_test_blames_no_line(self):
        self.open_report("tests/stored/format-5/failed-tests/failed-assertion.scn", REQUEUE)
        self.assertNotIn("line 1", self.text(".list"))

        self.go_to_run(1)
        self.assertIn("the recorded test failed", self.text(".failure"))
        self.assertNotRegex(self.text(".run"), r"(?i)\bline \w+")
        self.assertEqual(self.count(".scenario .failed"), 0)

    def test_replay_of_failed_step_blames_its_line(self):
        self.open_report("tests/stored/format-5/failed-tests/failed-step.scn")

        self.assertIn("drain mail", self.text(".scenario .failed"))

    def test_list_calls_one_worker_of_several_an_example(self):
        fetches = [f"A> ADDJOB q x 0 RETRY 1\nA.{name}> GETJOB FROM q" for name in ("one", "two")]
        steps = ["cluster 1", *fetches, "wait 3s", "A> GETJOB COUNT 2 FROM q", "A> PING\n  +PANG"]
        self.open_report(self.write_scenario(*steps), REQUEUE)

        self.assertIn('2 jobs in queue "q" were redelivered, for example: A.one', self.text(".list"))

    def test_replies_are_visible_on_small_screen(self):
        self.browser.set_viewport(1366, 650)
        scenario = self.write_scenario(
            "# " + "A long title. " * 12,
            "cluster 1",
            f"A> ADDJOB mail {LONG} 0",
            f'A> GETJOB FROM mail\n  "{"y" * 600}"',
        )
        self.open_report(scenario, REQUEUE)
        self.go_to_run(1)
        story = self.browser.box(".story")

        self.assertGreaterEqual(self.browser.box(".failure .expected").top, story.top)
        self.assertLessEqual(self.browser.box(".failure .got").bottom, story.bottom + 1)

    def test_line_of_syntax_error_is_marked(self):
        self.open_scenario("cluster 1", "A> PING", "wait 10x", "A> PING")

        self.assertEqual(self.get_all(".scenario .line", "matches('.failed')"), [False, False, True])

    def test_job_is_not_called_job_twice(self):
        text = f"the later job {JOB} has the same body"
        self.show_log(
            f'A job {JOB} queued in "q"', f"why duplicate {JOB}: {text}", result="failed", line=1, got=text
        )

        for panel in (".failure", ".why"):
            self.assertIn("the later job 1 has", self.text(panel))

    def test_long_line_number_stays_on_its_line(self):
        self.open_scenario("cluster 1", "A> PING\n" * 1000)

        self.assertEqual(len(set(self.get_all(".scenario .line", "offsetHeight"))), 1)

    def test_clients_have_their_names(self):
        self.open_scenario("cluster 1", "A> CLIENT SETNAME alice", "A.mailer> CLIENT SETNAME bob")

        self.assertEqual(self.texts(".client-name"), ["alice", "bob (A.mailer)"])


class ServiceTest(FactsTest):
    """A replay has no events of the service itself. test_web_facts.py tests those."""

    def open_kill(self):
        self.open_scenario("""
            cluster 1
            supervised worker started
            A> ADDJOB mail done 0 RETRY 1
              $done
            A> ADDJOB mail held 0 RETRY 1
            A.worker> GETJOB COUNT 2 FROM mail
            A.worker> ACKJOB $done
            A> ADDJOB sms other 0 RETRY 1
            A.worker2> GETJOB FROM sms
            fault worker on PING : kill
            A.worker> PING
              nothing
            A.worker close
            supervised worker ended
            wait 2s
            A.worker.2> GETJOB FROM mail
            """)

    def test_diagnosis_shows_end_of_service(self):
        self.open_kill()

        self.assertIn("Job 2", self.text(".why .shown"))
        self.assertIn("Service worker ended.", self.rows())

    def test_only_job_that_service_held_has_its_end_in_history(self):
        self.open_kill()
        self.activate(".note a", "Show everything")
        for body, expected in (("done", False), ("held", True), ("other", False)):
            self.select(f'"{body}"')

            self.assertEqual("Service worker ended." in self.texts(".history a"), expected, body)

    def test_internal_steps_are_not_shown(self):
        self.open_kill()
        self.activate(".note a", "Show everything")

        self.assertNotIn("supervised", self.browser.probe("exportSvg"))


class ServerTest(FactsTest):
    def test_spawned_run_is_labeled_in_list_and_summary(self):
        server = Path(SCN).with_name("disque-server")
        first = self.write_scenario("cluster 1", "A> PING\n  +PONG").rename(self.directory / "first.scn")
        self.open_report("--allow-mockd", "--spawn", server, first, self.write_scenario(first.read_text()))
        self.assertEqual(self.texts(".list .tag"), ["real Disque (--spawn)"] * 2)

        self.go_to_run(1)
        self.assertIn("real Disque", self.text(".facts"))


class LinkTest(FactsTest):
    def test_link_restores_event_of_right_pane(self):
        self.open_comparison(REQUEUE, PARTITION)
        self.browser.click(RIGHT_JOB_ROW)
        line = self.text(".details .line")
        self.reload()

        self.assertEqual(self.count(".pane + .pane .row.selected"), 1)
        self.assertEqual(self.text(".details .line"), line)

    def test_link_asks_for_compared_file(self):
        log = self.directory / "other.log"
        self.open_report("--log", log, PARTITION)
        self.open_report(REQUEUE)
        self.compare_with_log(log)
        self.browser.click(RIGHT_JOB_ROW)
        self.reload()
        self.assertIn("compares the run with other.log", self.text(".compare-message"))

        self.compare_with_log(log)
        self.assertEqual(self.count(".pane + .pane .row.selected"), 1)

    def test_link_restores_run_chosen_from_compared_file(self):
        log = self.directory / "other.log"
        self.open_report("--log", log, REQUEUE, PARTITION)
        self.open_report(REQUEUE)
        self.compare_with_log(log)
        self.set_value(".compare", self.get(".compare optgroup option:last-child", "value"))
        self.reload()
        self.compare_with_log(log)

        self.assertEqual(self.texts(".run-name")[1], f"other.log: {PARTITION}")

    def test_link_restores_run_chosen_from_opened_file(self):
        log = self.directory / "other.log"
        self.open_report("--log", log, REQUEUE, PARTITION)
        self.open_log(log)
        self.go_to_run(2)
        self.reload()
        self.open_log(log)

        self.assertEqual(self.text("h2"), PARTITION)

    def test_link_restores_filters_of_list(self):
        self.open_report(REQUEUE, PARTITION)
        self.set_value(".find", "partition")
        self.activate(".only-failed")
        self.reload()

        self.assertEqual(self.text(".nothing"), 'No failed scenarios match "partition".')

    def test_link_restores_diagnosis_during_comparison(self):
        self.open_comparison(self.write_scenario("cluster 1", "A> ADDJOB mail x 0", "crash A"), REQUEUE)
        self.reload()

        self.assertIn("was lost", self.text(".why .shown"))

    def test_link_restores_filters(self):
        self.open_report(REQUEUE)
        self.set_value("select.node", "B")
        self.set_value(".picture .find", "job 1")
        rows = self.rows()
        self.reload()

        self.assertEqual(self.rows(), rows)

    def test_link_restores_event_types(self):
        self.open_report(REQUEUE)
        self.activate(".kinds label", "Commands")
        self.activate(".kinds label", "Connections")
        rows = self.rows()
        self.reload()

        self.assertEqual(self.rows(), rows)

    def test_link_restores_followed_job(self):
        self.open_scenario("cluster 1", "A> ADDJOB mail x 0", "A> ADDJOB sms x 0")
        self.select('"ADDJOB" "sms"')
        self.activate(".details button", "Follow job 2")
        self.reload()

        self.assertIn("sms", self.text(".rows"))
        self.assertNotIn("mail", self.text(".rows"))

    def test_link_restores_open_diagnosis(self):
        self.open_scenario("cluster 1", "A> ADDJOB mail x 0", "A> ADDJOB sms x 0", "crash A")
        self.activate(".why li > a", "sms")
        rows = self.rows()
        self.reload()

        self.assertIn("sms", self.text(".why .shown"))
        self.assertEqual(self.rows(), rows)

    def test_link_does_not_reopen_closed_diagnosis(self):
        self.open_scenario("cluster 1", "A> ADDJOB mail x 0", "crash A")
        self.activate(".note a", "Show everything")
        self.reload()

        self.assertEqual(self.count(".why .shown"), 0)

    def test_svg_has_end_of_long_run(self):
        self.open_scenario("cluster 1", "A> PING\n" * 1500, "A> QLEN last")

        self.assertIn("QLEN last", self.browser.probe("exportSvg"))

    def test_filters_have_values_of_right_run(self):
        self.compare_scenarios(["cluster 1", "A> PING"], ["cluster 2", "B> ADDJOB sms x 0"])

        self.assertLessEqual({"job 1", '"sms"', "B"}, set(self.get_all(".tools option", "value")))

    def test_history_link_has_address_of_its_event(self):
        self.open_report(REQUEUE)
        self.select("ADDJOB")
        text, url = self.texts(".history a")[-1], self.get_all(".history a", "href")[-1]
        self.open_in_new_page(url)

        self.assertEqual(self.selected_event(), text)

    def test_link_to_missing_run_says_so(self):
        for scenarios in ([REQUEUE], [REQUEUE, PARTITION]):
            self.open_in_new_page(f"file://{self.open_report(*scenarios)}#7")

            self.assertIn("run 7, which does not exist", self.text("#summary"))


class OmissionTest(FactsTest):
    def test_search_admits_dropped_events(self):
        self.show_log("A down", "A up", "B down")
        self.browser.probe("dropOldestEvents", 2)
        self.set_value(".picture .find", "restarted")

        self.assertIn("lacks 2 earlier events", self.text(".note"))

    def test_omitted_idle_polls_are_counted_and_keep_citations_true(self):
        self.show_run(log="1.000000 cluster 2\n#idle 40 2\n2.000000 A down\n2.000000 B down\n")

        self.assertIn("lacks 40 earlier events", self.text(".note"))
        self.assertEqual(self.browser.probe("findEventNode", "2.000000+3"), "B")

    def test_omitted_idle_polls_are_no_divergence(self):
        poll = '1.000000 A.w > "GETJOB" "NOHANG" "FROM" "q"\n1.000000 A.w < *-1\n'
        whole = self.directory / "whole.log"
        whole.write_text(poll * 3)
        self.show_run(log=f"{poll}#idle 2 4\n{poll}")
        self.compare_with_log(whole)

        self.assertIn("cannot be compared", self.text(".note"))

    def test_job_filter_counts_jobs_that_it_lacks(self):
        self.show_log(*(f'A.1 > "SHOW" "D-{i:08x}{JOB[10:]}"' for i in range(1003)))

        self.assertIn("3 more jobs", self.get("select.job option:last-child", "text"))

    def test_state_counts_nodes_that_it_lacks(self):
        self.show_log("cluster 53", "A down")
        self.select("A down")

        self.assertEqual(self.texts(".state dd")[-1], "and 3 more nodes")

    def test_every_failed_seed_is_listed(self):
        lossy = self.write_scenario(
            "cluster 2", "link A->B loss=50%", "A> ADDJOB q x 50 REPLICATE 2\n  $job", "A> DELJOB $job"
        )

        def fails(seed):
            return subprocess.run([SCN, "run", "--seed", seed, lossy], capture_output=True).returncode == 1

        failed = list(filter(fails, "123456"))
        expected = f"{len(failed)} of 6 seeds failed: {', '.join(failed)}"
        self.assertIn(len(failed), range(2, 6))

        self.open_report("--seed", "1..6", lossy, REQUEUE)
        self.assertEqual(self.texts(".list .tag"), [expected, "6 seeds passed"])
        self.go_to_run(1)
        self.assertIn(expected, self.text(".facts"))


class KeyboardTest(FactsTest):
    def test_opening_scenario_moves_focus_to_its_chart(self):
        self.open_report(REQUEUE, PARTITION)
        self.browser.click(".list a")
        self.wait_for_element(".chart")

        self.assertEqual(self.browser.run("document.activeElement.className"), "chart")

    def test_focus_ring_is_drawn_over_chart(self):
        ring = "getComputedStyle(document.querySelector('.scene'), '::after').borderTopWidth"
        self.open_report(REQUEUE)
        self.focus(".picture .find")
        self.assertEqual(self.browser.run(ring), "0px")

        self.focus(".chart")
        self.assertEqual(self.browser.run(ring), "2px")

    def test_job_buttons_keep_focus(self):
        self.open_report(REQUEUE)
        self.select("ADDJOB")
        for position, label in ((2, "Next →"), (3, "Stop following")):
            self.browser.click(f".details .steps button:nth-child({position})")

            self.assertEqual(self.browser.run("document.activeElement.textContent"), label)

    def test_escape_closes_menu_of_event_types(self):
        self.open_report(REQUEUE)
        self.browser.click(".kinds summary")
        self.browser.press("Escape")

        self.assertFalse(self.get(".kinds", "open"))


if __name__ == "__main__":
    unittest.main()
