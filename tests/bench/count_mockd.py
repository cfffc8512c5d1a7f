# SPDX-License-Identifier: MIT
"""Prints the instructions and system calls that a job costs in the daemon and in the C fixtures.

Each figure is the difference between a large and a small run, which leaves out the cost of starting. For the
idle workloads, it is the cost of a virtual second, and for the others without jobs, that of one repetition.

usage: count_mockd.py BUILD_DIR
"""

import re
import resource
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import redis
from clusters import FIXTURE_OPTIONS, Load, start_mockd, start_process, wait_until

SMALL_JOBS = 320
LARGE_JOBS = 1600
DESCRIPTORS_MIN = 4096

# usage: SERVICE PORT COUNT DONE_PATH. Opens COUNT connections, one after the other, and keeps them.
SERVICE = """
import pathlib, signal, socket, sys
kept = []
for _ in range(int(sys.argv[2])):
    kept.append(socket.create_connection(("127.0.0.1", int(sys.argv[1]))))
    kept[-1].sendall(b"PING\\r\\n")
    kept[-1].recv(64)
pathlib.Path(sys.argv[3]).touch()
signal.pause()
"""

TOTAL = re.compile(r"^totals: (?P<count>\d+)", re.MULTILINE)

# The line on which a call blocks is followed by another for its result, which does not match.
SYSTEM_CALL = re.compile(r"^SYSCALL\[[\d,]+\]\(\d+\) (?:sys_)?(?P<name>\w+)", re.MULTILINE)

# Only under valgrind does reading the clock enter the kernel.
CLOCK_CALLS = {"clock_gettime", "gettimeofday", "time"}


@dataclass
class Counts:
    instructions: int
    system_calls: int


def run_daemon(options, pipeline, build, valgrind, jobs, added_jobs=None):
    # With several connections, the number of iterations would depend on the scheduler.
    producer = Load(connections=1, pipeline=pipeline, jobs=added_jobs or jobs)
    worker = Load(connections=1, pipeline=pipeline, jobs=jobs)

    # The seed fixes the job IDs, and with them the collisions in hash tables.
    with start_mockd([*valgrind, build / "bin/mockd", *options, "--seed", "1"]) as cluster:
        producer.run(build, "add", cluster.port)
        worker.run(build, "work", cluster.port)


def run_skip(steps, build, valgrind, seconds):
    """Runs `steps`, and then drains a job with a delay of `seconds` while a worker is blocked in GETJOB."""
    with start_mockd([*valgrind, build / "bin/mockd", *FIXTURE_OPTIONS, "--seed", "1"]) as cluster:
        worker = redis.Connection(port=cluster.port, host="127.0.0.1")
        control = redis.Connection(port=cluster.control_port, host="127.0.0.1")

        worker.send_command("ADDJOB", "q", "body", 0, "DELAY", seconds)
        job_id = worker.read_response()
        for step in steps:
            control.send_command(step)
            control.read_response()

        worker.send_command("GETJOB", "FROM", "q")
        worker.send_command("ACKJOB", job_id)
        control.send_command("drain", "q")
        control.read_response()


def run_service(build, valgrind, connections):
    """A service opens half of the connections, and the test then opens the others."""
    mockd = build / "bin/mockd"
    options = "--nodes 1 --port 0 --control 0 --clock manual --seed 1".split()  # no timer fires

    with start_mockd([*valgrind, mockd, *options]) as cluster, tempfile.TemporaryDirectory() as directory:
        done = Path(directory, "done")
        service = [sys.executable, "-c", SERVICE, str(cluster.port), str(connections // 2), done]
        supervisor = [mockd, "supervise", f"--control={cluster.control_port}", "--name=pool", "--", *service]

        with start_process(supervisor, stdout=subprocess.DEVNULL):
            wait_until(done.exists, "the service did not open its connections")
            pool = [redis.Connection(port=cluster.port, host="127.0.0.1") for _ in range(connections // 2)]
            for connection in pool:
                connection.send_command("PING")
                connection.read_response()


def run_link_ramp(build, valgrind, repetitions):
    lines = ["cluster 3", f"repeat {repetitions} as i", "link A->B delay=${i}us", "wait 1s", "end"]
    with tempfile.NamedTemporaryFile("w", suffix=".scn") as scenario:
        print(*lines, sep="\n", file=scenario, flush=True)
        subprocess.run(
            [*valgrind, build / "bin/scn", "run", scenario.name], stdout=subprocess.DEVNULL, check=True
        )


def run_fixture(test, build, valgrind, jobs):
    command = [*valgrind, build / "tests/bench-fixture", test, str(jobs)]
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if result.returncode != 0:
        sys.exit(f"bench: bench-fixture {test} failed:\n{result.stdout}")


WORKLOADS = {
    "one_node_64": partial(run_daemon, "--nodes 1 --port 0 --control 0".split(), 64),
    "fixture_1": partial(run_daemon, FIXTURE_OPTIONS, 1),
    # Both runs add the same number of jobs, so this counts only GETJOB and ACKJOB.
    "fetch_1": partial(run_daemon, FIXTURE_OPTIONS, 1, added_jobs=LARGE_JOBS),
    "fixture_64": partial(run_daemon, FIXTURE_OPTIONS, 64),
    "cmocka_libevent": partial(run_fixture, "libevent"),
    "cmocka_hiredis": partial(run_fixture, "hiredis"),
    "cmocka_pool": partial(run_fixture, "pool"),
    "lab": partial(run_fixture, "lab"),
    "idle_daemon": partial(run_skip, []),
    "idle_node_down": partial(run_skip, ["crash C"]),
    "idle_cmocka": partial(run_fixture, "idle"),
    "idle_long_poll": partial(run_fixture, "long_poll"),
    "idle_workers": partial(run_fixture, "workers"),
    "cmocka_timers": partial(run_fixture, "timers"),
    "link_ramp": run_link_ramp,
    "service_pool": run_service,
}


def count(workload, build, jobs):
    with tempfile.TemporaryDirectory() as directory:
        profile = Path(directory, "profile")
        log = Path(directory, "log")
        files = [f"--callgrind-out-file={profile}", f"--log-file={log}"]
        workload(build, ["valgrind", "--tool=callgrind", "--trace-syscalls=yes", *files], jobs)

        calls = [
            name for name in SYSTEM_CALL.findall(log.read_text(errors="replace")) if name not in CLOCK_CALLS
        ]
        if not calls:
            sys.exit("bench: valgrind reported no system calls")
        return Counts(int(TOTAL.search(profile.read_text())["count"]), len(calls))


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build = Path(sys.argv[1])
    jobs = LARGE_JOBS - SMALL_JOBS

    # Under valgrind, a program cannot raise this limit itself.
    soft_limit, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft_limit, DESCRIPTORS_MIN), hard_limit))

    for name, workload in WORKLOADS.items():
        small = count(workload, build, SMALL_JOBS)
        large = count(workload, build, LARGE_JOBS)
        print(f"{'mockd/' + name:28} {(large.instructions - small.instructions) / jobs:8.1f}")
        print(f"{'syscalls/' + name:28} {(large.system_calls - small.system_calls) / jobs:8.2f}", flush=True)


if __name__ == "__main__":
    main()
