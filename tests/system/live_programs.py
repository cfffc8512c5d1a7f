# SPDX-License-Identifier: MIT
"""Tests that the automatic clock skips long waits, but breaks no program that is correct on a real cluster.

usage: live_programs.py MOCKD [PROGRAM ...]

The programs spend most of their time asleep, so they all run at once, each against its own mockd. To tolerate
a loaded machine, every pause is several seconds shorter than the limit that it must stay within.
"""

import json
import socket
import subprocess
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

LONG_PAUSE_S = 7  # long enough to pass for a failure
TIMEOUT_S = 90  # real time allowed for any one wait
SKIPPED_S = 300  # a wait that exceeds TIMEOUT_S unless the clock skips it
CRLF = "\r\n"

PROGRAMS = {}  # the functions marked with @program, by name


class Connection:
    """A blocking connection to a node or to the control port."""

    def __init__(self, port):
        # Outlast a step that waits for TIMEOUT_S, so that its own error is reported.
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_S + 10)
        self.stream = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stream.close()
        self.socket.close()

    def call(self, command):
        """Sends an inline command and returns the reply. An error reply fails the program."""
        self.socket.sendall((command + CRLF).encode())
        return self.read_reply(command)

    def read_reply(self, command):
        line = self.stream.readline().decode()
        if not line:
            raise ConnectionError(f"{command}: connection closed")

        kind = line[0]
        text = line[1:].removesuffix(CRLF)
        assert kind != "-", f"{command}: {text}"
        if kind == "+":
            return text
        if kind == ":":
            return int(text)
        if text == "-1":
            return None
        if kind == "*":
            return [self.read_reply(command) for _ in range(int(text))]
        bulk_string = self.stream.read(int(text) + len(CRLF)).decode()
        return bulk_string.removesuffix(CRLF)


class OneShotClient:
    """A client that opens a new connection for each command."""

    def __init__(self, port):
        self.port = port

    def call(self, command):
        with Connection(self.port) as connection:
            return connection.call(command)


class Cluster:
    """A three-node cluster, and the building blocks of the programs. Job bodies are consecutive numbers."""

    def __init__(self, control_port):
        self.step = Connection(control_port).call
        # Each node is an array of alternating field names and values.
        nodes = [dict(zip(fields[::2], fields[1::2])) for fields in self.step("nodes")]
        self.ports = {node["name"]: node["port"] for node in nodes}
        self.producer = self.connect("A")  # stays open while idle, like a pooled connection
        self.added = 0
        self.received = []  # bodies of the jobs that workers have received, including duplicates
        self.errors = []  # failures of background threads

    def connect(self, node):
        return Connection(self.ports[node])

    def one_shot(self, node):
        return OneShotClient(self.ports[node])

    def add(self, count=1, options=""):
        """Adds jobs to the mail queue, and returns the ID of the last."""
        for _ in range(count):
            self.added += 1
            job_id = self.producer.call(f"ADDJOB mail {self.added} 0 {options}")
        return job_id

    def start_thread(self, function, *args, delay_s=0, **kwargs):
        def run():
            time.sleep(delay_s)
            try:
                function(*args, **kwargs)
            except ConnectionError:
                pass  # the node has crashed, or the program has ended
            except Exception:
                self.errors.append(traceback.format_exc())

        threading.Thread(target=run, daemon=True).start()

    def fetch_forever(self, client, handle, options="", queue="mail"):
        """Fetches jobs one at a time, and passes the ID of each to `handle`."""
        while True:
            jobs = client.call(f"GETJOB {options} FROM {queue}") or []
            if not jobs and options == "NOHANG":
                time.sleep(0.1)
            for _, job_id, body in jobs:
                self.received.append(int(body))
                handle(job_id)

    def start_worker(self, node, takes_s=0, options="", queue="mail", delay_s=0):
        """Starts a worker that acknowledges each job on the connection that fetched it."""

        def run():
            client = self.connect(node)
            self.fetch_forever(client, lambda job_id: finish_job(client, job_id, takes_s), options, queue)

        self.start_thread(run, delay_s=delay_s)

    def wait_for_delivery(self):
        deadline = time.monotonic() + TIMEOUT_S
        while not self.received:
            assert time.monotonic() < deadline, "no job was delivered"
            time.sleep(0.05)

    def drain(self, options=""):
        self.step(f"drain mail {options} within {TIMEOUT_S}s")

    def assert_received_once(self, count):
        assert sorted(self.received) == list(range(1, count + 1)), f"workers received {sorted(self.received)}"

    def assert_processed_once(self, count):
        self.drain()
        self.assert_received_once(count)


def finish_job(client, job_id, takes_s):
    time.sleep(takes_s)
    client.call(f"ACKJOB {job_id}")


def program(function):
    PROGRAMS[function.__name__] = function
    return function


def with_options(*options):
    """Passes more options to the program's mockd."""

    def decorate(function):
        function.options = options
        return function

    return decorate


# ---- Programs that a skip or a paused clock would break ----


@program
def two_workers(cluster):
    cluster.add(20)
    cluster.start_worker("A", takes_s=0.1)
    cluster.start_worker("B", takes_s=0.17)
    cluster.assert_processed_once(20)


WORKER_SCRIPT = """
import sys
from live_programs import Connection, finish_job

client = Connection(int(sys.argv[1]))
while True:
    [[_, job_id, body]] = client.call("GETJOB FROM mail")
    print(body, flush=True)
    finish_job(client, job_id, takes_s=0.2)
"""


def start_worker_process(port):
    """Starts a worker that prints the body of each job. It runs in this directory to import this module."""
    command = [sys.executable, "-B", "-c", WORKER_SCRIPT, str(port)]
    return subprocess.Popen(command, cwd=Path(__file__).parent, stdout=subprocess.PIPE)


@program
def two_processes(cluster):
    cluster.add(8)
    workers = [start_worker_process(cluster.ports[node]) for node in "AB"]
    try:
        cluster.drain()
    finally:
        for worker in workers:
            worker.kill()
            output, _ = worker.communicate()
            cluster.received += [int(body) for body in output.split()]
    cluster.assert_received_once(8)


@program
def backlog_with_short_ttl(cluster):
    cluster.add(5, "TTL 60 RETRY 30")
    cluster.start_worker("A", takes_s=0.3, options="TIMEOUT 500")
    cluster.start_worker("B", options="TIMEOUT 20000", queue="sms")
    cluster.assert_processed_once(5)


@program
def slow_handlers_keep_all_workers_busy(cluster):
    cluster.add(2)
    cluster.start_worker("A", takes_s=LONG_PAUSE_S)
    cluster.start_worker("A", takes_s=LONG_PAUSE_S + 1)
    cluster.assert_processed_once(2)


@program
def slow_handler_beside_idle_worker(cluster):
    cluster.add()
    cluster.start_worker("A", takes_s=LONG_PAUSE_S)
    cluster.start_worker("A", takes_s=LONG_PAUSE_S)
    cluster.assert_processed_once(1)


@program
def slow_handler_sends_working_once(cluster):
    def work(client):
        def handle(job_id):
            client.call(f"WORKING {job_id}")
            finish_job(client, job_id, LONG_PAUSE_S)

        cluster.fetch_forever(client, handle)

    cluster.add()
    cluster.start_thread(work, cluster.connect("A"))
    cluster.start_thread(work, cluster.connect("A"))
    cluster.assert_processed_once(1)


@program
def heartbeats_outlast_retry(cluster):
    def work(client):
        def handle(job_id):
            deadline = time.monotonic() + LONG_PAUSE_S
            while time.monotonic() < deadline:
                client.call(f"WORKING {job_id}")
                time.sleep(0.5)
            client.call(f"ACKJOB {job_id}")

        cluster.fetch_forever(client, handle)

    cluster.start_thread(work, cluster.connect("A"))
    cluster.start_thread(work, cluster.connect("A"))
    cluster.add(1, "RETRY 5 TTL 120")
    cluster.assert_processed_once(1)


@program
def handlers_in_thread_pool(cluster):
    def handle(job_id):
        cluster.start_thread(finish_job, cluster.one_shot("A"), job_id, takes_s=0.5)

    cluster.add(4, "RETRY 20")
    cluster.start_thread(cluster.fetch_forever, cluster.connect("A"), handle)
    cluster.assert_processed_once(4)


@program
def backlog_behind_prefetcher(cluster):
    """All jobs are fetched at once, and one finishes each second."""
    job_count = LONG_PAUSE_S

    def handle(job_id):
        cluster.start_thread(finish_job, cluster.connect("A"), job_id, takes_s=len(cluster.received))

    cluster.add(job_count)
    cluster.start_thread(cluster.fetch_forever, cluster.connect("A"), handle)
    cluster.assert_processed_once(job_count)


@program
def connection_per_command(cluster):
    client = cluster.one_shot("A")

    def handle(job_id):
        finish_job(client, job_id, takes_s=0.5)

    cluster.add()
    for _ in range(2):
        cluster.start_thread(cluster.fetch_forever, client, handle)
    cluster.assert_processed_once(1)


@program
def node_crashes_during_job(cluster):
    def handle(job_id):
        cluster.start_worker("B")
        finish_job(cluster.one_shot("B"), job_id, takes_s=1)

    cluster.add()
    cluster.start_thread(cluster.fetch_forever, cluster.connect("A"), handle)
    cluster.wait_for_delivery()
    cluster.step("crash A")
    cluster.assert_processed_once(1)


@program
def worker_starts_late(cluster):
    cluster.add(1, "TTL 60")
    cluster.start_worker("B", options="TIMEOUT 120000", queue="sms")
    cluster.start_worker("A", delay_s=LONG_PAUSE_S)
    cluster.assert_processed_once(1)


@program
def drain_before_first_job(cluster):
    cluster.start_worker("A")
    cluster.start_thread(cluster.add, delay_s=1)
    cluster.assert_processed_once(1)


@program
def drain_before_last_job(cluster):
    cluster.start_worker("A")
    cluster.add()
    cluster.start_thread(cluster.add, delay_s=LONG_PAUSE_S)
    cluster.drain("added=2")
    cluster.assert_received_once(2)


@program
def producer_pauses(cluster):
    cluster.start_thread(cluster.add, delay_s=LONG_PAUSE_S)
    assert cluster.connect("A").call("GETJOB TIMEOUT 20000 FROM mail"), "GETJOB timed out early"


@program
def delayed_job_is_canceled(cluster):
    cluster.start_worker("A")
    job_id = cluster.add(1, "DELAY 60")
    time.sleep(1)
    assert cluster.producer.call(f"DELJOB {job_id}") == 1
    cluster.assert_received_once(0)


@program
def polls_with_nohang(cluster):
    cluster.add(1, "DELAY 1")
    cluster.start_worker("A", options="NOHANG")
    cluster.wait_for_delivery()


@program
def sleeps_past_ttl(cluster):
    cluster.add(1, "TTL 1 RETRY 0 REPLICATE 1")
    time.sleep(3.5)  # the TTL, plus a margin for a loaded machine
    assert cluster.producer.call("QLEN mail") == 0, "the job did not expire"


@program
def connected_worker_never_acknowledges(cluster):
    cluster.add(1, "RETRY 5")
    with cluster.connect("A") as stuck:
        stuck.call("GETJOB FROM mail")
        cluster.start_worker("A")
        cluster.assert_processed_once(1)


# ---- Programs with a long wait that the clock must skip ----


@program
@with_options("--idle-timeout", "1s")
def delay_with_blocked_client(cluster):
    cluster.add(1, f"DELAY {SKIPPED_S}")
    assert cluster.connect("A").call("GETJOB FROM mail")


@program
def delay_with_polling_worker(cluster):
    cluster.add(1, f"DELAY {SKIPPED_S}")
    cluster.start_worker("A", takes_s=0.1, options="TIMEOUT 1000")
    cluster.assert_processed_once(1)


@program
def delay_beside_unread_queue(cluster):
    cluster.producer.call("ADDJOB audit entry 0")
    cluster.add(1, f"DELAY {SKIPPED_S}")
    cluster.start_worker("A", options="NOHANG")
    cluster.assert_processed_once(1)


@program
@with_options("--idle-timeout", "1s")
def empty_queue_times_out(cluster):
    assert cluster.connect("A").call(f"GETJOB TIMEOUT {SKIPPED_S * 1000} FROM mail") is None


@program
@with_options("--handler-timeout", "5s")
def worker_dies(cluster):
    cluster.add(1, f"RETRY {SKIPPED_S}")
    cluster.one_shot("A").call("GETJOB FROM mail")
    cluster.start_worker("B", takes_s=0.1)
    cluster.assert_processed_once(1)


@program
@with_options("--handler-timeout", "5s")
def handler_fails(cluster):
    client = cluster.connect("B")

    def handle(job_id):
        is_redelivery = len(cluster.received) > 1
        if is_redelivery:
            client.call(f"ACKJOB {job_id}")

    cluster.add(1, f"RETRY {SKIPPED_S}")
    cluster.start_thread(cluster.fetch_forever, client, handle, options="TIMEOUT 1000")
    cluster.drain()
    assert cluster.received == [1, 1], f"the worker received {cluster.received}"


@program
@with_options("--handler-timeout", "5s")
def failed_job_was_fetched_on_idle_connection(cluster):
    cluster.add(1, f"RETRY {SKIPPED_S}")
    with cluster.connect("A") as pooled:
        pooled.call("GETJOB FROM mail")
        cluster.start_worker("A", options="TIMEOUT 1000")
        cluster.assert_processed_once(1)


@program
def node_crashes_before_delivery(cluster):
    cluster.add(1, f"RETRY {SKIPPED_S}")
    cluster.step("crash A")
    cluster.start_worker("B", takes_s=0.1, options="TIMEOUT 1000")
    cluster.assert_processed_once(1)


# ---- Programs that use other steps that wait ----


@program
def produce_step(cluster):
    cluster.start_worker("A", takes_s=0.1, options="TIMEOUT 1000")
    cluster.step("produce A queue=mail count=10 every=30s retry=10s ttl=20s")
    cluster.step("drain mail within 10m")  # in cluster time, for as long as the producer runs
    cluster.assert_received_once(10)


@program
def settle_step(cluster):
    cluster.add(5)
    cluster.start_worker("B", takes_s=0.3, options="TIMEOUT 1000", delay_s=0.5)
    cluster.step("partition A | B C")
    cluster.step("settle")
    cluster.assert_received_once(5)


@program
def outage_takes_real_time(cluster):
    outage_s = 3
    cluster.add(1, f"DELAY {SKIPPED_S}")
    cluster.start_worker("A")

    started_at = time.monotonic()
    cluster.step(f"crash B for {outage_s}s")
    cluster.assert_processed_once(1)
    assert time.monotonic() - started_at > outage_s - 0.01, "drain shortened the outage"


# ---- Running the programs ----


def run_program(mockd, name):
    """Runs a program against a new mockd. Returns the descriptions of its failures."""
    options = ["--nodes", "3", "--port", "0", "--control", "0", "--clock", "auto", "--exit-with-parent"]
    options += getattr(PROGRAMS[name], "options", ())
    with subprocess.Popen([mockd, *options], stdout=subprocess.PIPE) as process:
        try:
            cluster = Cluster(json.loads(process.stdout.readline())["control"])
            PROGRAMS[name](cluster)
            failures = list(cluster.errors)
        except Exception:
            failures = [traceback.format_exc()]
        finally:
            process.terminate()

    if process.returncode != 0:
        failures.append(f"mockd exited with status {process.returncode}\n")
    return failures


def main(mockd, *names):
    names = names or list(PROGRAMS)
    with ThreadPoolExecutor(len(names)) as pool:
        results = list(pool.map(lambda name: run_program(mockd, name), names))

    for name, failures in zip(names, results):
        print(f"{name}: {'FAILED' if failures else 'ok'}")
        print(*failures, sep="", end="")
    return 1 if any(results) else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
