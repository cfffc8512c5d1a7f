"""Tests each migration of an older recording, with steps that would fail without it."""

import textwrap
from pathlib import Path

import pytest

TITLE = "# Recorded by mockd: 1 request in 1s"
CURRENT_FORMAT = 5

FORMAT_1 = {
    "random faults need not match": """
        cluster 2
        link A->B loss=1% only=SETACK
        fault A on QLEN 1% : close
        check finished
        """,
    "closed connection reopens": """
        cluster 1 config.timeout=1
        A> PING
        wait 5s
        A> PING
        """,
    "ignore refuses": """
        cluster 1
        ignore A
        A> PING
          refused
        """,
    "delayed ignore refuses": """
        cluster 1
        after 1s ignore A
        wait 2s
        A> PING
          refused
        """,
    "ignore refuses as the action of a fault": """
        cluster 1
        fault A on QLEN : execute-then ignore here
        A.1> QLEN mail
        A.2> PING
          refused
        """,
    "produce waits a second whatever its RETRY": """
        cluster 2
        freeze B
        produce A queue=mail retry=1s
        wait 700ms
        A> INFO clients
          /blocked_clients:1/
        wait 1s
        """,
    "settle allows losses": """
        cluster 1
        A> ADDJOB mail hello 0
        crash A
        settle mail within 10s
        """,
    "resent ADDJOB is no duplicate": """
        cluster 1
        fault A on ADDJOB : execute-then close
        A> ADDJOB mail hello 0 RETRY 0
          closed
        A> ADDJOB mail hello 0 RETRY 0
        A> GETJOB COUNT 2 FROM mail
        check guarantees duplicates=0
        """,
    "x0 forbids only the listed arguments": """
        cluster 1
        A> GETJOB NOHANG FROM mail
        expect A GETJOB FROM mail x0
        """,
    "expect counts a request once it has run": """
        cluster 1
        freeze A
        A> QLEN mail
          later
        expect A QLEN x0
        thaw A
        A<
          0
        expect A QLEN x1
        """,
}

FORMAT_2 = {
    "produce sends each ADDJOB once": """
        cluster 1
        fault A on ADDJOB : close
        produce p = A queue=mail count=3
        wait 1s
        hits p 2
        """,
    "produce makes one attempt by default": """
        cluster 1
        produce A queue=mail replicate=2
        wait 1s
        """,
    "produce leaves its replicas to the node": """
        cluster 3
        produce A queue=mail
        wait 1s
        A> QPEEK mail 1
          [[_, $job, _]]
        A> SHOW $job
          {"repl": 3, ...}
        """,
    "settle does not wait for a fault that began during it": """
        cluster 3
        crash C for 5m
        wait 20s
        settle within 1m
        """,
}

BURST_SURVIVES_CRASH = """
        A> ADDJOB mail first 0
        A> ADDJOB mail second 0
        crash A
        restart A
        A> INFO jobs
          /registered_jobs:2/
        """

FORMAT_3 = {
    "every write reaches the file": """
        cluster 1 config.appendonly=yes"""
    + BURST_SURVIVES_CRASH,
    "appendfsync has no effect": """
        cluster 1 config.appendonly=yes config.appendfsync=everysec"""
    + BURST_SURVIVES_CRASH,
    "every write reaches a file that was enabled later": """
        cluster 1 config.hz=20
        A> CONFIG SET appendonly yes
        A> CONFIG REWRITE
        wait 1s"""
    + BURST_SURVIVES_CRASH,
}


def write_recording(title, steps):
    Path("test.scn").write_text(title + textwrap.dedent(steps))


@pytest.mark.parametrize("steps", FORMAT_1.values(), ids=FORMAT_1)
def test_format_1_is_migrated(scn, steps):
    write_recording(TITLE, steps)

    assert "replayed" in scn.passes("run test.scn")


@pytest.mark.parametrize("title", [TITLE, f"{TITLE} (format 2)"])
@pytest.mark.parametrize("steps", FORMAT_2.values(), ids=FORMAT_2)
def test_format_2_is_migrated(scn, title, steps):
    write_recording(title, steps)

    assert "replayed" in scn.passes("run test.scn")


@pytest.mark.parametrize("title", [TITLE, f"{TITLE} (format 3)"])
@pytest.mark.parametrize("steps", FORMAT_3.values(), ids=FORMAT_3)
def test_format_3_is_migrated(scn, title, steps):
    write_recording(title, steps)

    assert "replayed" in scn.passes("run test.scn")


@pytest.mark.parametrize("steps", FORMAT_1.values(), ids=FORMAT_1)
def test_format_2_keeps_its_stricter_rules(scn, steps):
    write_recording(f"{TITLE} (format 2)", steps)

    assert "an earlier mockd" in scn.fails("run test.scn")


@pytest.mark.parametrize("steps", [*FORMAT_2.values(), *FORMAT_3.values()], ids=[*FORMAT_2, *FORMAT_3])
def test_current_format_is_not_migrated(scn, steps):
    write_recording(f"{TITLE} (format {CURRENT_FORMAT})", steps)

    assert "an earlier mockd" not in scn.fails("run test.scn")


@pytest.mark.parametrize("version, is_doubted", [(3, True), (4, False)])
def test_replies_are_doubted_only_before_format_4(scn, version, is_doubted):
    write_recording(f"{TITLE} (format {version})", "\ncluster 1\nA> PING\n  +WRONG")

    assert ("an earlier mockd" in scn.fails("run test.scn")) == is_doubted


def test_name_that_resembles_step_is_kept(scn):
    steps = """
        cluster 1
        fault ignore on QLEN : close
        A.ignore> QLEN mail
          closed
        """
    write_recording(TITLE, steps)

    scn.passes("run test.scn")


@pytest.mark.parametrize("title", [TITLE, f"{TITLE} (format 2)"])
def test_configuration_with_its_own_quotes_and_comments_opens(scn, title):
    steps = """
        cluster 1 config.#="it's fast" config.= config.hz="'20'" config.logfile="''"
        A> CONFIG GET hz
          ["hz", "20"]
        """
    write_recording(title, steps)

    scn.passes("run test.scn")
