# SPDX-License-Identifier: MIT
"""Tests that the web UI shows what the cluster knows. Usage: test_web_state.py MOCKD"""

import json
import unittest

from browser import TIMEOUT_S, query
from live_page import FLOOD, NODE_A, NODE_B, NODE_C, StateTest

# Adds a few rows to the diagram, below those of the previous step.
TRAILER = "produce A queue=trailer replicate=1 then advance 1ms"
ROWS = ".rows .row"
GONE = "no longer in the log"


class ReloadTest(StateTest):
    def test_panel_shows_old_faults_and_jobs(self):
        self.start_and_flood(
            "produce C queue=mail count=3 replicate=1 then advance 1s",
            "partition C | A B then advance 20s",
            "fault C on GETJOB : close",
        )

        self.wait_for_text(NODE_C, 'queue "mail": 3 jobs')
        self.assertEqual(
            self.texts(f"{NODE_C} .incident"), ["partition C | A B", "fault C on GETJOB : close"]
        )
        self.assertEqual(self.texts(f"{NODE_C} .key"), ["job 1 queued", "job 2 queued", "job 3 queued"])
        self.assertIn('queue "flood": 1100 jobs', self.text(NODE_A))
        self.assertIn("and 1088 more", self.text(NODE_A))

    def test_panel_shows_every_old_outage(self):
        self.start_and_flood("refuse C", "freeze C then advance 20s")

        self.assertEqual(self.texts(f"{NODE_C} .incident"), ["frozen", "refusing"])

    def assert_bands_end_at(self, selector, row_text):
        """Asserts that the bands come down from the start of the diagram, and end at the given row."""
        self.wait_for_text(".rows", row_text)
        self.wait_until_scrolled_to_end()
        self.browser.wait_for_redraw()
        position = next(i for i, text in enumerate(self.texts(ROWS)) if row_text in text)
        row = self.boxes(ROWS)[position]
        bands = self.boxes(selector)

        self.assertNotEqual(bands, [])
        for band in bands:
            self.assertLess(band.top, self.browser.box(".chart").top)
            self.assertAlmostEqual(band.bottom, row.top, delta=row.bottom - row.top)

    def reload_after_flood(self, first_step, last_step):
        """Opens a page that receives the events of the last step, but not those of the first."""
        self.start_mockd("--clock", "manual")
        for step in (first_step, FLOOD, last_step, TRAILER):
            self.send_step(step)
        self.browser.open_url(self.url)
        self.wait_for_text(".rows", "Ended: produce A queue=trailer")

    def test_old_fault_is_drawn_until_it_ends(self):
        self.start_and_flood("partition C | A B then advance 20s")
        self.complete_steps("heal", TRAILER)
        self.wait_for_text(".rows", "Ended: produce A queue=trailer")

        self.assert_bands_end_at(".chart .incident", "Ended: partition C | A B")

    def test_old_refusal_is_drawn_until_node_accepts(self):
        self.reload_after_flood("refuse C", "accept C")

        self.assert_bands_end_at(".chart .incident.refusing", "C resumed accepting")

    def test_old_refusal_is_drawn_until_node_ignores(self):
        self.reload_after_flood("refuse C", "ignore C")

        self.assert_bands_end_at(".chart .incident.refusing", "C stopped answering")

    def test_old_freeze_is_drawn_until_node_crashes(self):
        self.reload_after_flood("freeze C then advance 20s", "crash C")

        self.assert_bands_end_at(".chart .incident.frozen", "C went down")

    def test_old_fault_is_drawn_although_it_has_ended(self):
        self.start_mockd("--clock", "manual")
        for step in ("hold C->A only=SETACK", FLOOD, "heal"):
            self.send_step(step)
        self.browser.open_url(self.url)

        self.wait_for_text(".rows", "Ended: hold C->A only=SETACK")
        self.assertEqual(self.count(".chart .incident"), 2)
        self.assertEqual(self.count(".nodes .incident"), 0)

    def test_state_at_event_admits_missing_events(self):
        self.start_and_flood("produce C queue=mail count=3 replicate=1 then advance 1s", "crash B")
        self.browser.probe("selectEvent", "A.produce <")

        self.assertIn("Earlier events are missing", self.text(".details"))
        self.assertNotIn("no jobs", self.text(".details"))

    def test_new_job_continues_numbering(self):
        self.start_and_flood()
        self.wait_for_text(".rows", "job 1100")

        self.click(NODE_B, "Add job")
        self.wait_for_text(".rows", "B queued job 1101.")

    def test_old_job_keeps_its_number(self):
        self.start_and_flood("produce C queue=mail count=2 replicate=1 then advance 1s")
        self.complete_steps("consume C queue=mail count=2", "advance 1s")

        self.wait_for_text(".rows", "C dequeued job 2 for C.consume.")

    def test_queue_filter_lists_queue_without_events(self):
        self.start_and_flood("produce C queue=mail replicate=1 then advance 1s")

        self.assertIn('"mail"', self.get_all("select.queue option", "value"))

    def test_queue_filter_finds_new_events_of_old_job(self):
        self.start_mockd("--clock", "manual")
        for step in ("produce C queue=mail replicate=1", FLOOD, "consume C queue=mail then advance 1s"):
            self.send_step(step)
        self.browser.open_url(self.url)
        self.wait_for_text(".rows", "C deleted job")
        self.set_value("select.queue", '"mail"')

        self.assertIn("C dequeued job", self.text(".rows"))
        self.assertNotIn("REPLJOB", self.text(".rows"))

    def test_job_without_events_shows_its_id_and_queue(self):
        self.start_mockd("--clock", "manual")
        job_id = self.send_command("ADDJOB café hello 0 REPLICATE 1").split()[-1].removeprefix("+")
        self.send_step(FLOOD)
        self.browser.open_url(self.url)
        self.wait_for_text(".rows", "Ended: produce A queue=flood")
        self.click(NODE_A, "job 1 queued")

        self.assertIn(f'no events for job 1 in queue "café" ({job_id})', self.text(".note"))

    def test_followed_job_without_events_shows_its_next_events(self):
        self.start_and_flood("produce C queue=mail replicate=1 then advance 1s")
        self.click(NODE_C, "job 1 queued")
        self.browser.probe("limitEvents", 200)
        self.complete_steps("hold A->B")
        self.wait_for_text(".note", "of 100 events")

        self.complete_steps("consume C queue=mail then advance 1s")
        self.wait_for_text(".rows", "C dequeued job 1")
        self.assertNotIn("no events", self.text(".note"))

    def test_old_held_message_is_named_on_release(self):
        self.start_and_flood(
            "hold C->B only=REPLJOB", "produce C queue=mail replicate=3 timeout=1h then advance 1s"
        )
        self.complete_steps("release C->B")

        self.wait_for_text(".rows", "B received REPLJOB for job 1 from C.")

    def test_diagnosis_says_that_its_events_are_gone(self):
        self.start_and_flood("produce C queue=mail replicate=1 then advance 1s", "crash C then advance 20s")
        self.wait_for_text(".why", 'Job 1 in queue "mail" was lost')

        self.assertIn(GONE, self.text(".why"))

    def test_diagnosis_has_its_events_until_page_discards_them(self):
        self.start("--clock", "manual")
        self.browser.probe("limitEvents", 200)
        self.complete_steps("produce C queue=mail replicate=1 then advance 1s", "crash C")
        self.wait_for_text(".why", "was lost")
        self.assertNotIn(GONE, self.text(".why"))

        self.complete_steps("produce A queue=mail count=100 replicate=1 then advance 1s")
        self.wait_for_text(".why", GONE)


class PanelTest(StateTest):
    def start_on_laptop(self, *steps):
        self.browser.set_viewport(1280, 800)
        self.start("--clock", "manual")
        self.complete_steps(*steps)

    def assert_first_job_is_in_view(self):
        self.assertLessEqual(self.browser.box(".nodes .key").bottom, self.browser.box(".node-state").bottom)

    def test_panels_use_height_of_window(self):
        self.start_on_laptop(*(f"produce A queue=q{i} replicate=1" for i in range(5)), "advance 1s")
        self.wait_for_text(NODE_A, "job 5 queued")

        self.assert_first_job_is_in_view()
        self.assertEqual(self.get(".story", "scrollHeight"), self.get(".story", "clientHeight"))

    def open_details(self):
        self.start_on_laptop("produce A queue=mail replicate=3", "advance 1s")
        self.wait_for_text(NODE_A, "job 1 queued")
        self.browser.click(".row.job .what")
        self.wait_for_text(".details", "History of job 1")

    def test_details_leave_buttons_of_last_node_in_view(self):
        self.open_details()

        self.assertLessEqual(self.browser.box(f"{NODE_C} .steps").bottom, self.browser.box(".details").top)

    def test_closed_details_stay_closed(self):
        self.open_details()
        self.browser.click(".details .close")
        self.complete_steps("crash B")
        self.wait_for_text(NODE_B, "down")

        self.assertFalse(self.get(".details", "checkVisibility()"))

    def test_escape_closes_details(self):
        self.open_details()
        self.browser.press("Escape")

        self.assertFalse(self.get(".details", "checkVisibility()"))

    def test_open_history_gains_events(self):
        self.open_details()
        self.send_step("crash B")
        self.wait_for_text(".rows", "B went down")

        self.assertIn("B went down", self.text(".history"))

    def test_unrelated_events_leave_details_in_place(self):
        """Replacing a button between the press and the release would lose the click."""
        self.open_details()
        self.browser.run("window.closeButton = document.querySelector('.details .close'); undefined")
        self.send_command("PING")
        self.wait_for_text(".rows", "PONG")

        self.assertTrue(self.browser.run("closeButton.isConnected"))

    def test_selected_job_id_survives_update(self):
        self.open_details()
        self.select_text(".details .id")
        self.send_step("crash B")
        self.browser.wait_for_probe("hasReceived", "B down")
        self.browser.probe("flush")

        self.assertRegex(self.browser.run("getSelection().toString()"), "^D-")

    def test_address_follows_announcement(self):
        self.start()
        self.complete_steps("announce A localhost:9000")
        self.wait_for_text(NODE_A, "localhost:9000")
        self.assertIn("redis-cli -p 9000 ", self.text(".story"))

        self.complete_steps("announce none")
        self.wait_for_text(NODE_A, f"127.0.0.1:{self.ports[0]}")

    def test_selected_address_survives_update(self):
        self.start()
        self.select_text(f"{NODE_A} .facts")
        self.send_command("ADDJOB mail hello 0")
        self.wait_for_text(NODE_A, "job 1 queued")

        self.assertEqual(self.browser.run("getSelection().toString().trim()"), f"127.0.0.1:{self.ports[0]}")

    def test_empty_queues_leave_jobs_in_view(self):
        self.start_on_laptop()
        for i in range(10):
            self.send_command(f"PAUSE idle{i} out")  # creates the queue
        self.send_command("ADDJOB mail hello 0 REPLICATE 1")
        self.wait_for_text(NODE_A, "job 1 queued")

        self.assertIn('queue "idle9": empty', self.text(NODE_A))
        self.assert_first_job_is_in_view()


class DiagnosisTest(StateTest):
    def setUp(self):
        super().setUp()
        self.start("--clock", "manual")
        self.send_step("produce B queue=mail replicate=1 then advance 1s then crash B")
        self.send_step("produce A queue=other count=20 replicate=1 then advance 1s")  # fills the screen
        self.wait_for_text(".rows", "Ended: produce A")
        self.wait_for_text(".why", "was lost")

    def open_diagnosis(self):
        self.browser.click(".why li > a")
        self.wait_for_element(".why .shown")

    def test_escape_closes_diagnosis_and_then_details(self):
        self.open_diagnosis()
        self.browser.press("Escape")
        self.assertEqual(self.count(".why .shown"), 0)
        self.assertTrue(self.get(".details", "checkVisibility()"))

        self.browser.press("Escape")
        self.assertFalse(self.get(".details", "checkVisibility()"))

    def test_escape_in_input_field_leaves_diagnosis_open(self):
        self.open_diagnosis()
        self.focus(".picture .find")
        self.browser.press("Escape")

        self.assertEqual(self.count(".why .shown"), 1)

    def shows_next_event(self):
        self.send_step("crash C")
        self.browser.wait_for_probe("hasEvent", "C down")
        self.browser.wait_for_redraw()
        return self.browser.probe("isLastRowVisible")

    def test_diagram_follows_new_events_after_diagnosis_is_closed(self):
        self.open_diagnosis()
        self.activate(".note a", "Show everything")

        self.assertTrue(self.shows_next_event())

    def test_diagram_follows_new_events_after_second_diagnosis_is_closed(self):
        self.open_diagnosis()
        self.open_diagnosis()
        self.browser.press("Escape")

        self.assertTrue(self.shows_next_event())

    def scroll_to_top(self):
        chart = query(".chart")
        self.browser.run(f"{chart}.scrollTop = 0; {chart}.dispatchEvent(new Event('scroll'))")

    def test_closing_diagnosis_keeps_place_of_reader_who_scrolled_up(self):
        self.scroll_to_top()
        self.open_diagnosis()
        self.browser.press("Escape")

        self.assertFalse(self.shows_next_event())

    def test_closing_details_keeps_place_of_reader_who_scrolled_up(self):
        self.browser.probe("selectEvent", "count=20")
        self.scroll_to_top()
        self.browser.probe("selectEvent", "B down")
        self.activate(".details .close")

        self.assertFalse(self.shows_next_event())

    def test_selected_event_stays_in_view_when_job_is_no_longer_followed(self):
        self.browser.probe("selectEvent", "ADDJOB")
        self.activate(".details button", "Follow")
        self.browser.press("Escape")

        self.assertTrue(self.browser.probe("isSelectionVisible"))


class ButtonTest(StateTest):
    def test_add_job_shows_error_reply(self):
        self.start("--clock", "manual")
        self.complete_steps("hold *->*")
        self.click(NODE_A, "Add job")
        self.wait_for_text("#steps output", "waiting")

        self.send_step("advance 2s")
        self.wait_for_text("#steps .failed", "NOREPL")

    def test_add_job_uses_chosen_number_of_replicas(self):
        self.start()
        self.complete_steps("crash B", "crash C")
        self.set_value("#steps .replicas", "1")
        self.click(NODE_A, "Add job")

        self.wait_for_text("#steps output", "replicate=1: OK")
        self.wait_for_text(NODE_A, "job 1 queued")

    def test_get_job_succeeds_only_once_it_has_a_job(self):
        self.start()
        self.click(NODE_A, "Get job")
        self.wait_for_text("#steps output", "waiting")

        self.send_command("ADDJOB mail hello 0")
        self.wait_for_text("#steps output", "count=1: OK")

    def test_double_click_starts_one_fault(self):
        self.start()
        for root, label in ((NODE_C, "Isolate"), (".links", "Hold"), (".links", "Drop")):
            self.browser.run(f"""for (const button of document.querySelectorAll("{root} button")) {{
                    if (button.textContent === "{label}") {{ button.click(); button.click(); }}
                }}""")
            self.wait_for_text("#steps output", "already in effect")

        self.assertEqual(self.list_faults(), ["link *->* loss=100%", "hold *->*", "partition C | A B"])

    def test_isolate_recognizes_same_partition_in_other_words(self):
        self.start()
        self.complete_steps("partition B A | C")
        self.click(NODE_C, "Isolate")
        self.wait_for_text("#steps output", "already in effect")

        self.click(NODE_A, "Isolate")
        self.wait_for_text("#steps output", "partition A | B C: OK")

    def test_retry_comes_from_cluster(self):
        self.start("--clock", "manual")
        self.send_command("ADDJOB mail retry 5000 TTL 20")  # RETRY defaults to a tenth of the TTL
        self.send_command("GETJOB FROM mail")
        self.complete_steps("advance 3s")

        self.wait_for_text(".rows", "because RETRY 2 s elapsed")


class ConnectionTest(StateTest):
    def tearDown(self):
        self.browser.open_url("about:blank")

        # Chromium logs an error for each request that fails.
        self.browser.errors = [error for error in self.browser.errors if "net::ERR_" not in error]
        super().tearDown()

    def stop_mockd(self):
        self.mockd.terminate()
        self.mockd.wait(TIMEOUT_S)
        self.wait_for_text("#summary", "Lost the connection")

    def test_restart_clears_result_of_old_step(self):
        self.start()
        self.complete_steps("crash A")
        self.stop_mockd()
        self.mockd.stdout.close()
        self.start_mockd(web_port=self.web_port)
        self.wait_for_text("#summary", "Live.")

        self.assertEqual(self.text("#steps output"), "")
        self.assertNotIn("A went down", self.text(".rows"))

    def test_new_cluster_keeps_only_result_of_its_own_step(self):
        self.start()
        self.complete_steps("new 2")
        self.wait_for_text(".rows", "with 2 nodes")
        self.assertEqual(self.text("#steps output"), "new 2: OK")

        self.send_step("new 4")
        self.wait_for_text(".rows", "with 4 nodes")
        self.assertEqual(self.text("#steps output"), "")

    def test_replaced_cluster_does_not_draw_its_last_events(self):
        self.start()
        self.browser.wait_for_probe("isFlushed")

        # Both calls are in one task, so that the event is still pending when its view is replaced.
        self.browser.run("probes.append('2000000000.000000 A down\\n'), probes.showRun({log: ''})")
        self.browser.run("new Promise((resolve) => setTimeout(resolve, FLUSH_DELAY_MAX_MS))")
        self.browser.wait_for_redraw()

        self.assertEqual(self.browser.errors, [])

    def test_diagnoses_outlive_mockd(self):
        self.start("--clock", "manual")
        self.complete_steps("produce C queue=mail replicate=1 then advance 1s", "crash C")
        self.wait_for_text(".why", "was lost")
        self.stop_mockd()

        self.watch_diagnosis_refreshes()
        self.browser.probe("flush")  # as if the last events had just arrived
        self.browser.wait("window.hasRefreshed")
        self.assertIn("was lost", self.text(".why"))

    def test_pause_does_not_claim_that_stopped_cluster_is_running(self):
        self.start()
        self.stop_mockd()

        # Read the summary in the same task, because the next attempt to reconnect would correct it.
        summary = self.browser.run(
            "document.querySelector('.top > button:last-child').click(), "
            "document.querySelector('#summary').textContent"
        )
        self.assertIn("Lost the connection", summary)


class RequestTest(StateTest):
    def test_opening_page_changes_neither_log_nor_recording(self):
        self.start_mockd("--clock", "manual")
        self.send_command("ADDJOB mail hello 0")
        self.send_step("crash B")
        before = self.send_step("log"), self.send_step("transcript")

        self.browser.open_url(self.url)
        self.watch_diagnosis_refreshes()
        self.wait_for_text(".rows", "B went down")
        self.browser.probe("flush")
        self.browser.wait("window.hasRefreshed")

        self.assertEqual((self.send_step("log"), self.send_step("transcript")), before)

    def test_state_lists_few_jobs_and_all_queues(self):
        self.start_mockd("--clock", "manual")
        for i in range(20):
            self.send_step(f"produce A queue=q{i} count=50 replicate=1")
        self.send_step("advance 1s")
        node = json.loads(self.request("/state")[1])["nodes"][0]

        self.assertEqual((node["jobCount"], len(node["jobs"])), (1000, 12))
        self.assertEqual(len(node["queues"]), 20)

    def test_other_sites_are_refused(self):
        self.start_mockd()
        for path in ("/state", "/diagnoses"):
            self.assertEqual(self.request(path)[0], 200)
            self.assertEqual(self.request(path, Host="other.example")[0], 403)
            self.assertEqual(self.request(path, Origin="http://other.example")[0], 403)

    def test_passwords_are_not_shown(self):
        self.start_mockd("--clock", "manual")
        self.send_command("CONFIG SET requirepass hunter2")
        self.browser.open_url(self.url)

        # The page receives the first request among the earlier events, and the others as they happen.
        self.wait_for_text(".rows", "requirepass")
        self.send_command("AUTH hunter2")
        self.send_step("expect A AUTH hunter2")
        self.wait_for_text(".rows", "expect A AUTH")

        for event in (
            'A.1 > "CONFIG" "SET" "requirepass" "password1"',
            'A.2 > "AUTH" "password1"',
            "step expect A AUTH password1",
        ):
            self.assertTrue(self.browser.probe("hasEvent", event), event)
        self.assertNotIn("hunter2", self.get("body", "innerText"))


if __name__ == "__main__":
    unittest.main()
