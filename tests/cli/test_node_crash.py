"""Tests how scn reports the crash that a client causes by deleting the job of a blocked ADDJOB (S-30)."""

import shutil
from pathlib import Path

import pytest

REMEDY = "give ADDJOB a timeout well below its DELAY plus RETRY"


def write_steps(*steps, options="", ttl=100):
    """Writes a scenario in which A delivers a job whose ADDJOB is still blocked, and then runs `steps`."""
    lines = [
        "# A blocked ADDJOB.",
        f"cluster 3 {options}",
        "C> PAUSE mail in",
        f"A.producer> ADDJOB mail hello 0 RETRY 1 TTL {ttl}",
        "  later",
        "wait 2s",
        "A> GETJOB FROM mail",
        '  [["mail", $job, "hello"]]',
        *steps,
    ]
    Path("crash.scn").write_text("\n".join(lines) + "\n")


@pytest.mark.parametrize(
    "deletion",
    ["A> ACKJOB $job", "A> FASTACK $job", "A> DELJOB $job", "B> ACKJOB $job"],
)
def test_deleting_job_fails_scenario(scn, deletion):
    write_steps(deletion, "wait 1s", "A.producer<", "  closed")
    assert scn.fails("run crash.scn").count(f"{REMEDY} of 1s") == 1


def test_expiry_fails_scenario(scn):
    write_steps("wait 10s", "A.producer<", "  closed", ttl=5)
    assert REMEDY in scn.fails("run crash.scn")


def test_timeline_gives_reason_for_crash(scn):
    write_steps(
        "A> ADDJOB other hello 0 REPLICATE 1",
        "link B->C delay=5ms",  # with a second fault, the job gets a timeline instead of a cause
        "A> DELJOB $job",
        "wait 1s",
        "restart A",
        options="config.appendonly=yes config.appendfsync=always",
    )
    output = " ".join(scn.fails("run crash.scn").split())
    _before, _label, timeline = output.partition("timeline since")
    assert "A cannot continue: a job was deleted" in timeline.partition("A down")[0]


def test_immediate_acknowledgment_names_its_remedy(scn):
    Path("crash.scn").write_text("""\
# An ACKJOB that precedes the reply to ADDJOB.
cluster 2
freeze B
A.producer> ADDJOB mail hello 100
  later
A> JSCAN 0
  [_, [$job]]
A> ACKJOB $job
thaw B
wait 1s
""")
    assert "read its reply before you acknowledge the job" in scn.fails("run crash.scn")


def test_allow_unfinished_does_not_excuse_crash(scn):
    write_steps("A> FASTACK $job", "A.producer close", options="allow_unfinished=yes")
    assert REMEDY in scn.fails("run crash.scn")


def test_step_that_meets_crashed_node_names_remedy(scn):
    write_steps("A> FASTACK $job", "wait 1s", "A.other> PING")
    output = scn.fails("run crash.scn")
    assert "refused" in output
    assert f"{REMEDY} of 1s" in output


def test_deleting_job_after_producer_has_left_passes(scn):
    write_steps("A.producer close", "A> ACKJOB $job", "  1", "wait 1s", "A> PING")
    scn.passes("run crash.scn")


@pytest.mark.skipif(shutil.which("redis-cli") is None, reason="redis-cli is not installed")
def test_crash_fails_run_of_sweep(scn):
    steps = [
        "crash C",
        "produce A queue=mail retry=1s timeout=0s replicate=3",
        "consume A queue=mail count=1",
        "after 10s restart C",
        "advance 30s",
    ]
    Path("steps").write_text("\n".join(steps) + "\n")
    script = 'redis-cli -p "${DISQUE_NODES##*:}" PING && redis-cli -p "${MOCKD_CONTROL##*:}" <steps'

    output = scn.errors("sweep -- sh -c", script)

    assert "the program made a node crash" in output
    assert REMEDY in output
