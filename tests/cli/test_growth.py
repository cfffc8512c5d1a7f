"""Checks that ten times the input costs about ten times the instructions, which valgrind counts."""

import re
import shutil
from pathlib import Path

import pytest

pytestmark = pytest.mark.skipif(not shutil.which("valgrind"), reason="valgrind is not installed")

GROWTH_MAX = 12  # linear growth gives at most 10, and sorting a little more
INSTRUCTIONS = re.compile(r"I +refs: +(?P<count>[\d,]+)")


def each(count, template):
    return "".join(template.format(i=i) for i in range(1, count + 1))


def variables(count):
    return each(count, "A> ADDJOB q x 0\n  $job{i}\nA> ACKJOB $job{i}\n")


def variables_used_once(count):
    return each(count, "A> ADDJOB q x 0\n  $job{i}\n")


def queues_of_one_step(count):
    return (
        each(count, "A> ADDJOB q{i} x 0 RETRY 0 REPLICATE 1\nA> GETJOB FROM q{i}\n")
        + "drain"
        + each(count, " q{i}")
    )


def closed_connections(count):
    return each(count, "A.{i}> PING\nA.{i} close\n")


def open_connections(count):
    return each(count, "A.c{i}> PING\n")


def blocked_connections(count):
    return each(count, "A.{i}> GETJOB FROM q\n  blocked\n") + each(count, "A> ADDJOB q x 0\nA.{i}<\n  _\n")


def consumers(count):
    return each(count, "consume A queue=q takes=10ms\n") + f"produce A queue=q count={count}\ndrain\nsettle"


def pending_after_steps(count):
    outages = each(count, "after {i}s freeze A for 100ms\n")
    return outages + f"consume A queue=q\nproduce A queue=q count={4 * count} every=300ms\ndrain"


def pending_ends_of_faults(count):
    outages = each(count, "after {i}s refuse A\nafter {i}500ms accept A\n")
    return outages + f"consume A queue=q\nproduce A queue=q count={4 * count} every=300ms\ndrain"


def timed_faults(count):
    return each(count, "fault A on QLEN queue=q{i} optional : close for 1s\n") + "wait 1s"


def expect_after_each_request(count):
    return each(count, "A> QLEN q\nexpect A QLEN q\nexpect A QLEN other x0\n")


def expects_at_end(count):
    return each(count, "A> QLEN q{i}\n") + each(count, "expect A QLEN q{i}\n")


def expect_x0_with_common_words(count):
    return each(count, "A> ADDJOB q x 0 RETRY 50\nexpect any ADDJOB RETRY 0 x0\n")


def expect_x0_with_consumed_requests(count):
    return each(count, "A> ADDJOB q x 0 RETRY 50\nexpect A ADDJOB q ...\nexpect A ADDJOB RETRY 0 x0\n")


def expect_on_one_of_two_nodes(count):
    return each(count, "B> QLEN q\nA> QLEN q\nexpect A QLEN q\n")


@pytest.fixture
def count_instructions(program, pytestconfig):
    def count(steps, title="", options=()):
        Path("test.scn").write_text(f"{title}\ncluster 3\n{steps}\n")
        output = program("valgrind").passes(
            "--tool=cachegrind --cache-sim=no --cachegrind-out-file=/dev/null",
            pytestconfig.getoption("release_scn"),
            "run",
            *options,
            "test.scn",
        )
        return int(INSTRUCTIONS.search(output)["count"].replace(",", ""))

    return count


@pytest.mark.parametrize(
    "write_steps, count",
    [
        (variables, 200),
        (variables_used_once, 200),
        (queues_of_one_step, 300),
        (closed_connections, 200),
        (open_connections, 200),
        (blocked_connections, 200),
        (consumers, 200),
        (timed_faults, 200),
        (pending_after_steps, 100),
        (pending_ends_of_faults, 100),
        (expect_after_each_request, 200),
        (expects_at_end, 200),
        (expect_x0_with_common_words, 200),
        (expect_x0_with_consumed_requests, 200),
        (expect_on_one_of_two_nodes, 200),
    ],
)
def test_cost_is_linear(count_instructions, write_steps, count):
    assert count_instructions(write_steps(10 * count)) < GROWTH_MAX * count_instructions(write_steps(count))


def test_largest_cluster_stops_quickly(program, pytestconfig):
    """Limits CPU time to several times the usual, because cache misses dominate the cost."""
    Path("test.scn").write_text("cluster 1000\nA> PING\n")

    program("sh").passes(
        """-c 'ulimit -t 8; exec "$0" run test.scn'""", pytestconfig.getoption("release_scn")
    )


def test_passing_replay_is_not_searched_for_passwords(count_instructions):
    steps = 'A> ADDJOB q "' + "some words " * 10_000 + '" 0'
    title = "# Recorded by mockd: 1 request in 0ms (format 4)"
    without_report = count_instructions(steps, title, options=["--quiet"])
    assert count_instructions(steps, title) < without_report * 1.1
