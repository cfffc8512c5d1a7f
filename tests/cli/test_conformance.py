"""Tests how `make conformance` judges the runs in lockstep. A script stands in for scn and Disque."""

import sys
from pathlib import Path

import pytest

SOURCE = Path(__file__).resolve().parents[2]
SCRIPT = SOURCE / "tests/lockstep/conformance.py"

# The last argument is a scenario, which here contains the exit status.
FAKE_SCN = """#!/bin/sh
for scenario; do :; done
[ "$MOCKD_REAL" = usable ] && echo "ran on real Disque in lockstep: 1.0-rc1"
exit "$(cat "$scenario")"
"""


@pytest.fixture
def check(program):
    """A function that runs the script with a list of differences, and returns its output."""
    Path("scn").write_text(FAKE_SCN)
    Path("scn").chmod(0o755)
    Path("passing.scn").write_text("0")
    Path("failing.scn").write_text("1")

    def run(differences, *, status, server="usable"):
        Path("list.txt").write_text(differences)
        return program(sys.executable).run(
            "-B", SCRIPT, "--differences", "list.txt", "./scn", server, ".", status=status
        )

    return run


def test_listed_failure_passes(check):
    assert "1 passed, 1 differed as expected" in check("# A reason.\nfailing.scn\n", status=0)


def test_skipped_scenario_is_counted(check):
    assert "1 passed, 0 differed as expected, 1 skipped" in check("# Slow.\nskip failing.scn\n", status=0)


def test_unlisted_failure_fails(check):
    assert "failing.scn fails unexpectedly" in check("", status=1)


def test_listed_scenario_that_passes_fails(check):
    assert "passing.scn passes" in check("# A reason.\nfailing.scn\npassing.scn\n", status=1)


def test_listed_scenario_that_is_missing_fails(check):
    assert "gone.scn does not exist" in check("# A reason.\nfailing.scn\ngone.scn\n", status=1)


def test_scenario_without_reason_fails(check):
    assert "failing.scn has no reason" in check("# Another paragraph.\n\nfailing.scn\n", status=1)


def test_crash_of_scn_is_no_expected_difference(check):
    Path("failing.scn").write_text("139")
    assert "failing.scn fails unexpectedly" in check("# A reason.\nfailing.scn\n", status=1)


def test_refused_server_fails(check):
    output = check("# A reason.\nfailing.scn\n", status=1, server="refused")
    assert "no scenario ran on real Disque" in output


def test_project_lists_only_existing_scenarios(check, program):
    program(sys.executable).passes(
        "-B", SCRIPT, Path("scn").absolute(), "usable", Path("passing.scn").absolute(), cwd=SOURCE
    )
