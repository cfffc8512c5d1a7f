# SPDX-License-Identifier: MIT
"""Starts the clusters that the benchmarks measure, and runs bench-load against them."""

import contextlib
import json
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import redis

# What the pytest, Node, Go and Bash fixtures pass to mockd.
FIXTURE_OPTIONS = "--nodes 3 --port 0 --control 0 --clock auto".split()
START_TIMEOUT_S = 30


@dataclass
class Cluster:
    port: int  # of the first node
    pids: list[int]
    control_port: int | None = None


@dataclass
class Load:
    connections: int
    pipeline: int
    jobs: int

    def run(self, build, phase, port):
        """Runs the phase `add` or `work`, and returns the seconds that it took."""
        rounds, remainder = divmod(self.jobs, self.connections * self.pipeline)
        assert remainder == 0
        numbers = [port, self.connections, self.pipeline, rounds]
        return float(subprocess.check_output([Path(build, "tests/bench-load"), phase, *map(str, numbers)]))


@contextlib.contextmanager
def start_process(command, **options):
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.terminate()


@contextlib.contextmanager
def start_mockd(command):
    with start_process(command, stdout=subprocess.PIPE) as process:
        ready_line = process.stdout.readline()
        if not ready_line:
            sys.exit(f"bench: {command[0]} did not start")
        ready = json.loads(ready_line)
        yield Cluster(ready["nodes"][0]["port"], [process.pid], ready.get("control"))


def wait_until(condition, problem):
    deadline = time.monotonic() + START_TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"bench: {problem}")
        time.sleep(0.01)


def start_disque_node(stack, executable, port):
    """Returns the node's process ID. Waits for the node's own log, so that no other server is contacted."""
    directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    log = directory / "log"
    command = [executable, "--port", str(port), "--bind", "127.0.0.1", "--dir", directory]
    process = stack.enter_context(start_process(command, stdout=stack.enter_context(log.open("w"))))

    def is_ready():
        if process.poll() is not None:
            sys.exit(f"bench: Disque cannot start on port {port}; set PORT to another\n{log.read_text()}")
        return "ready to accept connections" in log.read_text()

    wait_until(is_ready, f"Disque did not start on port {port}")
    return process.pid


def count_reachable_nodes(client):
    nodes = client.execute_command("HELLO")[2:]
    return sum(priority == b"1" for _id, _host, _port, priority in nodes)


@contextlib.contextmanager
def start_disque(executable, first_port):
    """Starts three nodes on consecutive ports, and joins them into a cluster."""
    ports = range(first_port, first_port + 3)
    with contextlib.ExitStack() as stack:
        pids = [start_disque_node(stack, executable, port) for port in ports]
        clients = [stack.enter_context(redis.Redis("127.0.0.1", port)) for port in ports]

        # Meeting every pair is faster than waiting for gossip.
        for index, client in enumerate(clients):
            for port in ports[:index]:
                client.execute_command("CLUSTER", "MEET", "127.0.0.1", port)
        for client in clients:
            wait_until(lambda: count_reachable_nodes(client) == len(ports), "Disque's nodes did not meet")
            wait_until(lambda: b"handshake" not in client.execute_command("CLUSTER", "NODES"), "no handshake")
        time.sleep(0.3)  # a node updates its list of replication targets every 100 ms

        yield Cluster(first_port, pids)
