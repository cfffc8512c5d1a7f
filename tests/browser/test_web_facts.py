# SPDX-License-Identifier: MIT
"""Tests that the web UI names every client, queue and fault, and says when it is not live.

Usage: test_web_facts.py MOCKD
"""

import signal
import socket
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

from browser import TIMEOUT_S, query_all
from live_page import FLOOD, MOCKD, NODE_A, NODE_B, StateTest

LONG_PREFIX = "q" * 64
KILL_AND_RESTART = [
    "Service worker got SIGKILL.",
    "Service worker died of signal 9 (Killed).",
    "Service worker restarted.",
]
SERVICE = """
import socket, sys
client = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
client.sendall(b"CLIENT SETNAME alice\\r\\nGETJOB FROM mail\\r\\n")
client.makefile().read()
"""
ACKING_SERVICE = """
import socket, sys
client = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
client.sendall(b"GETJOB FROM mail\\r\\n")
for line in client.makefile("rb"):
    if line.startswith(b"D-"):
        client.sendall(b"ACKJOB " + line)
"""


class FactsTest(StateTest):
    def connect(self, name=None):
        """Connects to A. Returns a function that sends a command and returns the start of its reply."""
        client = self.enterContext(socket.create_connection(("127.0.0.1", self.ports[0]), TIMEOUT_S))

        def send(command):
            client.sendall(f"{command}\r\n".encode())
            return client.recv(10000).decode()

        send("PING" if name is None else f"CLIENT SETNAME {name}")
        return send

    def wait_for_count(self, selector, count):
        self.browser.wait(f"{query_all(selector)}.length === {count}")


class NameTest(FactsTest):
    def test_column_row_and_panel_have_name(self):
        self.start("--clock", "manual")
        alice = self.connect("alice")
        alice("ADDJOB mail x 0 REPLICATE 1")
        alice("GETJOB FROM mail")

        self.wait_for_text(".rows", "A dequeued job 1 for alice (A.1).")
        self.wait_for_text(NODE_A, "job 1 active, fetched by alice (A.1)")
        self.assertEqual(self.texts(".client-name"), ["alice"])

    def test_backlog_does_not_hide_worker(self):
        self.start_mockd("--clock", "manual")
        alice = self.connect("alice")
        self.send_step("produce A queue=backlog count=20 replicate=1 then advance 1s")
        alice("ADDJOB mail x 0 REPLICATE 1")
        alice("GETJOB FROM mail")
        self.browser.open_url(self.url)
        self.wait_for_text(NODE_A, "backlog")

        self.assertIn("job 21 active, fetched by alice (A.1)", self.text(NODE_A))

    def test_service_has_both_of_its_names(self):
        self.start("--control", "0")
        supervise = [MOCKD, "supervise", "--control", str(self.control_port), "--name", "worker", "--"]
        command = [*supervise, sys.executable, "-c", SERVICE, str(self.ports[0])]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as supervisor:
            try:
                self.wait_for_text(".rows", "alice (A.worker) sent: GETJOB")
            finally:
                supervisor.terminate()

        self.assertEqual(self.texts(".client-name"), ["alice (A.worker)"])

    def test_name_of_closed_connection_survives_reload(self):
        self.start_mockd("--clock", "manual")
        alice = self.connect("alice")
        self.send_step(FLOOD)
        alice("GETJOB FROM flood")
        alice("QUIT")
        self.browser.open_url(self.url)

        self.wait_for_text(".rows", "A dequeued job 1 for alice (A.1).")

    def test_diagnosis_has_name_although_its_events_are_gone(self):
        self.start_mockd("--clock", "manual")
        alice = self.connect("alice")
        alice("ADDJOB mail x 0 REPLICATE 1 RETRY 1")
        alice("GETJOB FROM mail")
        alice("QUIT")
        self.send_step("advance 3s")
        self.send_command("GETJOB FROM mail")
        self.send_step(FLOOD)
        self.browser.open_url(self.url)

        self.wait_for_text(".why", "alice (A.1)")

    def test_diagnosis_names_right_user_of_reused_label(self):
        self.start_mockd("--clock", "manual")
        self.send_step("produce B queue=mail replicate=3 retry=5s then advance 1s")
        alice = self.connect("alice")
        alice("GETJOB NOHANG FROM mail")  # makes A ask for the job
        self.send_step("advance 1s")
        self.assertIn("D-", alice("GETJOB NOHANG FROM mail"))
        self.send_step("crash A then restart A")
        bob = self.connect("bob")
        for step in ("consume B queue=mail count=1 then advance 20s", FLOOD):
            self.send_step(step)
        bob("PING")
        self.browser.open_url(self.url)

        self.wait_for_text(".why", "alice (A.1)")

    def test_reused_label_does_not_inherit_name(self):
        self.start("--clock", "manual")
        self.connect("alice")("QLEN before")
        self.send_step("crash A then restart A")
        self.connect()("QLEN after")
        self.wait_for_text(".rows", "QLEN after")

        self.assertIn("alice (A.1) sent: QLEN before", self.texts(".row .what"))
        self.assertIn("A.1 sent: QLEN after", self.texts(".row .what"))
        self.assertEqual(self.texts(".client-name"), ["A.1", "alice"])

    def test_name_stays_text(self):
        name = "<b>$&</b>"
        self.start("--clock", "manual")
        send = self.connect(name)
        send("ADDJOB mail x 0 REPLICATE 1")
        send("GETJOB FROM mail")
        self.wait_for_text(NODE_A, f"fetched by {name} (A.1)")
        self.send_step("crash A")

        self.wait_for_text(".rows", f"A dequeued job 1 for {name} (A.1).")
        self.assertEqual(self.texts(".client-name"), [name])

    def test_renaming_leaves_earlier_rows_alone(self):
        self.start("--clock", "manual")
        send = self.connect("alice")
        for command in ("QLEN before", "CLIENT SETNAME bob", "QLEN after"):
            send(command)

        self.wait_for_text(".rows", "bob (A.1) sent: QLEN after")
        self.assertIn("alice (A.1) sent: QLEN before", self.text(".rows"))

    def test_names_of_many_clients_are_whole(self):
        self.start("--clock", "manual")
        for i in range(20):
            self.connect(f"worker-{i}")
        self.wait_for_text(".heads", "worker-19")

        self.assertEqual(
            self.get_all(".client-name", "scrollWidth"), self.get_all(".client-name", "clientWidth")
        )


class QueueTest(FactsTest):
    def add_jobs(self, queue, count):
        self.send_step(f"produce A queue={queue} count={count} replicate=1 then advance 1s")

    def test_longest_queue_is_first_and_all_are_reachable(self):
        self.start_mockd("--clock", "manual")
        for i in range(20):
            self.send_command(f"PAUSE idle{i} out")  # creates the queue
        self.add_jobs("short", 1)
        self.send_step(FLOOD)
        self.browser.open_url(self.url)
        self.wait_for_text(NODE_A, "flood")

        self.assertEqual(
            self.texts(".node-state p")[:2], ['queue "flood": 1100 jobs', 'queue "short": 1 job']
        )
        self.assertIn('"idle19"', self.get_all("select.queue option", "value"))
        self.assertNotIn("idle19", self.text(NODE_A))
        self.click(NODE_A, "Show all 22 queues")
        self.assertIn('queue "idle19": empty', self.text(NODE_A))

    def test_long_names_are_not_merged(self):
        self.start("--clock", "manual")
        self.add_jobs(f"{LONG_PREFIX}a", 1)
        self.add_jobs(f"{LONG_PREFIX}b", 2)
        self.send_step("freeze B")
        self.wait_for_text(".rows", "B was frozen")
        self.wait_for_text(NODE_B, "frozen")
        self.browser.probe("selectEvent", "B frozen")

        for panel in (NODE_A, ".details .state"):
            self.assertIn(f'queue "{LONG_PREFIX}a": 1 job', self.text(panel))
            self.assertIn(f'queue "{LONG_PREFIX}b": 2 jobs', self.text(panel))

    def test_filter_tells_very_long_names_apart(self):
        self.start("--clock", "manual")
        for last in "ab":
            self.send_command(f"ADDJOB {'q' * 1000}{last} x 0 REPLICATE 1")
        self.wait_for_text(NODE_A, "job 2 queued")

        self.assertEqual(self.count("select.queue option"), 3)  # includes "All queues"

    def test_filter_survives_reload(self):
        self.start("--clock", "manual")
        self.add_jobs("mail", 1)
        self.wait_for_text(NODE_A, "mail")
        self.set_value("select.queue", '"mail"')
        self.browser.open_url(self.browser.run("location.href").replace("#", "?#"))
        self.wait_for_text(NODE_A, "mail")

        self.assertEqual(self.get("select.queue", "value"), '"mail"')

    def test_followed_job_survives_reload(self):
        self.start("--clock", "manual")
        self.add_jobs("mail", 1)
        self.add_jobs("sms", 1)
        self.wait_for_text(NODE_A, "job 2 queued")
        self.click(NODE_A, "job 2 queued")
        self.browser.open_url(self.browser.run("location.href").replace("#", "?#"))

        self.wait_for_text(".note", "Show everything")
        self.assertNotIn("job 1", self.text(".rows"))


class FaultTest(FactsTest):
    def test_every_fault_is_listed_and_can_be_removed(self):
        self.start("--clock", "manual")
        for step in (
            "fault mailer on GETJOB : close",
            r'fault A.1 on PING : reply "a \"$b\" then \\ \xff"',
            "hold slow = A->B",
            "link B->C delay=1s for 1h",
            "consume A queue=mail",
        ):
            self.send_step(step)
        self.wait_for_count(".faults li", 5)

        for remaining in reversed(range(5)):
            self.browser.click(".faults button")
            self.wait_for_count(".faults li", remaining)
        self.assertEqual(self.list_faults(), [])

    def test_double_click_removes_one_fault(self):
        self.start()
        self.send_step("hold A->B then hold A->C")
        self.wait_for_count(".faults li", 2)
        point = self.browser.click(".faults button")
        self.wait_for_count(".faults li", 1)
        self.browser.click_at(*point, click_count=2)

        self.assertIn("hold A->B", self.text("#steps output"))
        self.assertEqual(self.list_faults(), ["hold A->C"])

    def test_double_click_does_not_undo_outage(self):
        self.start()
        for position, step, undo in ((3, "freeze A", "Thaw"), (4, "crash A", "Restart")):
            point = self.browser.click(f"{NODE_A} .steps button:nth-child({position})")
            self.wait_for_text(NODE_A, undo)
            self.browser.click_at(*point, click_count=2)

            self.assertIn(step, self.text("#steps output"))

    def test_removing_chaos_ends_it_and_its_faults(self):
        self.start()
        with ThreadPoolExecutor() as executor:
            chaos = executor.submit(self.send_step, "chaos for 1h link=1/200ms duration=1m")
            self.wait_for_text(".faults", "link chaos-")
            self.activate(".faults button")

            self.assertEqual(chaos.result(), "+OK")
        self.wait_for_count(".faults li", 0)

    def test_finished_chaos_is_not_listed(self):
        self.start_mockd("--clock", "manual")
        self.send_step("chaos for 10s crash=1/1s")

        self.assertEqual(self.list_faults(), [])

    def test_chaos_that_reload_abandons_is_not_listed(self):
        self.start()
        self.run_step("chaos for 1000h crash=1/1000h")
        self.wait_for_text(".faults", "chaos for")
        self.browser.open_url(self.url)

        self.browser.wait_for(lambda: self.list_faults() == [], "the end of chaos")

    def test_heal_button_promises_only_links(self):
        self.start()
        self.complete_steps("hold A->B", "fault mailer on GETJOB : close")
        self.wait_for_count(".faults li", 2)
        self.click("#steps", "Heal links")
        self.wait_for_count(".faults li", 1)

        self.assertIn("mailer", self.text(".faults"))


class ServiceTest(FactsTest):
    @contextmanager
    def kill_worker(self, fault):
        """Gives a job to a service that `fault` kills, and waits for its restart."""
        self.start("--control", "0")
        supervise = [MOCKD, "supervise", "--control", str(self.control_port), "--name", "worker", "--"]
        command = [*supervise, sys.executable, "-c", ACKING_SERVICE, str(self.ports[0])]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as supervisor:
            try:
                self.wait_for_text(".rows", "Service worker started.")
                self.send_step(fault)
                self.send_command("ADDJOB mail x 0 REPLICATE 1 RETRY 1")
                self.wait_for_text(".rows", "Service worker restarted.")
                yield
            finally:
                supervisor.terminate()

    def test_kill_restart_and_note_are_shown(self):
        with self.kill_worker("fault worker on ACKJOB : execute-then kill"):
            rows = [row for row in self.texts(".row .what") if row.startswith("Service")]

            self.assertEqual(rows, ["Service worker started.", *KILL_AND_RESTART])
            self.assertNotIn("supervised", self.text(".rows"))
            self.wait_for_text(".why", "service worker was killed after it acknowledged job 1")

    def test_redelivery_shows_kill_and_restart(self):
        with self.kill_worker("fault worker on ACKJOB : kill"):
            self.wait_for_text(".why", "redelivered")
            self.activate(".why li > a", "redelivered")

            for selector in (".row .what", ".history a"):
                rows = [row for row in self.texts(selector) if row.startswith("Service")]
                self.assertEqual(rows, KILL_AND_RESTART, selector)


class StatusTest(FactsTest):
    def test_header_names_real_server(self):
        self.start()
        self.assertEqual(self.text("h1"), "Live cluster")

        self.browser.probe("append", "2000000000.000000 cluster 3 on real Disque server v=1.0-rc1\n")
        self.wait_for_text("h1", "Live cluster on real Disque")

    def test_empty_search_admits_dropped_events_and_suggests_no_filter(self):
        self.start_and_flood("crash C")
        self.set_value(".picture .find", "went down")
        self.wait_for_text(".note", "No events match")

        self.assertIn("a search cannot find", self.text(".note"))
        self.assertNotIn("Filter by", self.text(".note"))

    def test_nodes_without_panel_are_counted(self):
        self.start("--clock", "manual")
        self.send_step("new 52")

        self.wait_for_text(".story", "and 2 more nodes")

    def test_sixth_tab_is_live(self):
        """A browser opens at most six connections to a server."""
        self.start_mockd()
        with ExitStack() as tabs:
            for _ in range(6):
                tabs.enter_context(self.browser.new_tab())
                self.browser.open_url(self.url)
                self.wait_for_text(".rows", "with 3 nodes")
            self.complete_steps("crash A")

            self.wait_for_text(".rows", "A went down")
            self.wait_for_text("#summary", "Live.")

    def test_selected_text_is_reported_as_pause(self):
        self.start()
        self.select_text(".node-state")
        self.send_step("crash A")
        self.wait_for_text("#summary", "Paused while text is selected")

        self.browser.click(".top > button:last-child")
        self.wait_for_text(NODE_A, "down")
        self.wait_for_text("#summary", "Live.")

    def test_suspended_mockd_is_reported(self):
        self.start()
        live_color = self.style(".top", "backgroundColor")
        self.mockd.send_signal(signal.SIGSTOP)
        try:
            self.wait_for_text("#summary", "not responding")
            self.assertNotEqual(self.style(".top", "backgroundColor"), live_color)
        finally:
            self.mockd.send_signal(signal.SIGCONT)

        self.wait_for_text("#summary", "Live.")


class OutputTest(FactsTest):
    def test_advice_stays_open_when_another_diagnosis_appears(self):
        self.start("--clock", "manual")
        self.send_step(
            "produce A queue=mail replicate=1 then produce B queue=sms replicate=1 then advance 1s"
        )
        self.send_step("crash A")
        self.wait_for_text(".why", "mail")
        self.browser.click(".why summary")
        self.send_step("crash B")
        self.wait_for_text(".why", "sms")

        self.assertEqual(self.count(".why details[open]"), 1)

    def test_open_diagnosis_survives_reload(self):
        self.start("--clock", "manual")
        self.send_step("produce A queue=mail replicate=1 then advance 1s then crash A")
        self.wait_for_text(".why", "mail")
        self.activate(".why li > a")
        self.browser.open_url(self.browser.run("location.href").replace("#", "?#"))

        self.wait_for_text(".why .shown", "mail")
        self.assertIn("A went down", self.text(".row.decisive"))

    def test_latest_diagnosis_is_first(self):
        self.start("--clock", "manual")
        for node, queue in (("A", "mail"), ("B", "sms")):
            self.send_step(f"produce {node} queue={queue} replicate=1 then advance 1s then crash {node}")
            self.wait_for_text(".why", queue)

        self.assertIn("sms", self.text(".why li"))

    def test_jobs_are_listed_despite_no_break_space(self):
        self.start()
        self.send_command('ADDJOB mail "a\u00a0b" 0')
        self.complete_steps("jobs")

        self.assertIn(r"body a\xc2\xa0b", self.text("#steps output"))
        self.assertNotIn("[", self.text("#steps output"))


if __name__ == "__main__":
    unittest.main()
