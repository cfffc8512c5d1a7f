"""Tests how the notice of a stalled step reaches the user. test_progress.c covers its text and timing.

A notice takes ten real seconds, so one test starts all of the programs before it waits for any.
"""

import contextlib
import json
import os
import shutil
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PASSWORD = "opensesame"
NOTICE = "is still waiting"
NOTICE_TIMEOUT_S = 30

PYTEST_FILE = """
def test_stalls(disque):
    disque.start_service("worker", ["sh", "-c", "echo chatter; exec sleep 600"])
    disque.drain()
"""

BATS_FILE = f"""
@test stalls {{
    load '{ROOT}/fixtures/shell/mockd.sh'
    disque drain
}}
"""


@pytest.fixture
def start_stalled_daemon(program, scn):
    """A function that returns a daemon, and the replies on a connection whose `drain` fails after 11 s."""
    with contextlib.ExitStack() as stack:

        def start(first_command="ping", **options):
            mockd = program(scn.path.with_name("mockd")).start(
                "--port 0 --control 0 --clock auto", stdout=subprocess.PIPE, **options
            )
            ready = json.loads(mockd.stdout.readline())
            client = stack.enter_context(socket.create_connection(("127.0.0.1", ready["nodes"][0]["port"])))
            client.sendall(f"AUTH {PASSWORD}\r\nACKJOB wrong\r\n".encode())

            control = stack.enter_context(socket.create_connection(("127.0.0.1", ready["control"])))
            control.sendall(f"{first_command}\r\ndrain {PASSWORD} within 11s\r\n".encode())
            replies = stack.enter_context(control.makefile())
            replies.readline()
            return mockd, replies

        yield start


def open_full_pipe():
    reader, writer = os.pipe2(os.O_NONBLOCK)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writer, bytes(4096))
    os.set_blocking(writer, True)
    return os.fdopen(reader), os.fdopen(writer, "w")


def await_notice(process):
    """Returns the output of a process that is still running."""
    deadline = time.monotonic() + NOTICE_TIMEOUT_S
    while NOTICE not in process.read_output():
        assert process.poll() is None
        assert time.monotonic() < deadline
        time.sleep(0.05)
    assert process.poll() is None
    return process.read_output()


def test_notice_reaches_reader_at_once_and_needs_none(
    start_stalled_daemon, program, scn, pytestconfig, monkeypatch
):
    monkeypatch.setenv("MOCKD", str(scn.path.with_name("mockd")))
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "fixtures/pytest"))
    monkeypatch.setenv("FAULT", "drain")
    Path("test_stalls.py").write_text(PYTEST_FILE)
    Path("stalls.bats").write_text(BATS_FILE)

    in_pytest = program(sys.executable).start("-B -m pytest -p pytest_disque_mockd test_stalls.py")
    in_cmocka = program(pytestconfig.getoption("cmocka_service")).start("sends_mail true")
    in_bats = program("bats").start("--formatter tap13 stalls.bats") if shutil.which("bats") else None
    daemon, replies = start_stalled_daemon()
    swept, swept_replies = start_stalled_daemon("keep-requests")
    reader, writer = open_full_pipe()
    with reader, writer:
        _, replies_despite_full_pipe = start_stalled_daemon(stderr=writer)
        abandoned, replies_despite_closed_pipe = start_stalled_daemon(stderr=subprocess.PIPE)
        abandoned.stderr.close()

        for stream in replies, swept_replies, replies_despite_full_pipe, replies_despite_closed_pipe:
            assert stream.readline().startswith("-FAILED")

    notice = daemon.read_output()
    assert notice.count(NOTICE) == 1
    assert "BADID" in notice
    assert PASSWORD not in notice
    assert notice.endswith("\n\n")
    assert swept.read_output() == ""

    assert "chatter" not in await_notice(in_pytest)
    await_notice(in_cmocka)
    if in_bats is None:
        pytest.skip("bats is not installed")
    await_notice(in_bats)
