"""Tests that an unusable MOCKD_REAL is refused with the reason, and never falls back to the mock."""

from pathlib import Path

import pytest


@pytest.fixture(autouse=True)
def scenario(working_directory):
    Path("ping.scn").write_text("# A node replies.\ncluster 1\nA> PING\n  +PONG\n")


@pytest.fixture
def stand_ins(scn):
    """The directory with the builds of tests/lockstep/stand_in_server.c."""
    return scn.path.parents[1] / "tests/lockstep"


@pytest.fixture
def refusal(scn, monkeypatch):
    """A function that runs a scenario on a server, and returns the reason why scn refuses it."""

    def run(server):
        monkeypatch.setenv("MOCKD_REAL", str(server))
        _before, prefix, reason = scn.fails("run ping.scn").partition(f"cannot use MOCKD_REAL={server}: ")
        assert prefix
        return reason

    return run


def test_empty_variable_selects_mock(scn, monkeypatch):
    monkeypatch.setenv("MOCKD_REAL", "")
    assert "real Disque" not in scn.passes("run ping.scn")


def test_missing_file_is_refused(refusal):
    assert "No such file" in refusal("./missing")


def test_file_that_is_not_executable_is_refused(refusal):
    assert "Permission denied" in refusal("./ping.scn")


def test_wrapper_script_is_refused_before_it_runs(refusal, tmp_path):
    wrapper = tmp_path / "wrapper"
    wrapper.write_text(f"#!/bin/sh\n: >'{tmp_path}/ran'\n")
    wrapper.chmod(0o755)
    assert "does not export Disque's symbol" in refusal(wrapper)
    assert not Path("ran").exists()


def test_static_executable_is_refused(refusal, stand_ins):
    server = stand_ins / "stand_in_static"
    if not server.exists():
        pytest.skip("libc cannot be linked statically")
    assert "does not load a preloaded library" in refusal(server)


def test_error_of_loader_is_quoted(refusal, program):
    Path("main.c").write_text("int main(void) { return 0; }\n")
    program("cc").passes("-shared -o libgone.so main.c")
    program("cc").passes("-o server main.c -L. -Wl,--no-as-needed -lgone")
    Path("libgone.so").unlink()
    assert "libgone.so" in refusal("./server")


def test_own_disque_server_is_refused(refusal, scn):
    server = scn.path.with_name("disque-server")
    assert server.exists()
    assert refusal(server)


def test_other_job_layout_is_refused(refusal, stand_ins):
    assert "its jobs have another layout" in refusal(stand_ins / "stand_in")


def test_other_server_layout_is_refused(refusal, stand_ins):
    assert "its event loop is not where" in refusal(stand_ins / "stand_in_misplaced_loop")


def test_failure_to_start_shows_cause_without_rest_of_crash_report(refusal, stand_ins):
    reason = refusal(stand_ins / "stand_in_failing")
    assert "the stand-in cannot start" in reason
    assert "report line 1\n" in reason
    assert "report line 100" not in reason


def test_name_is_searched_in_path(refusal, stand_ins, monkeypatch):
    monkeypatch.setenv("PATH", str(stand_ins), prepend=":")
    assert "its jobs have another layout" in refusal("stand_in")


def test_refusal_leaves_no_files(refusal, stand_ins, monkeypatch, tmp_path):
    directory = tmp_path / "temporary"
    directory.mkdir()
    monkeypatch.setenv("TMPDIR", str(directory))
    assert "another layout" in refusal(stand_ins / "stand_in")
    assert list(directory.iterdir()) == []


def test_missing_temporary_directory_is_named(refusal, stand_ins, monkeypatch, tmp_path):
    monkeypatch.setenv("TMPDIR", str(tmp_path / "missing"))
    assert f"cannot write to {tmp_path}/missing/" in refusal(stand_ins / "stand_in")


def test_sweep_does_not_fall_back(scn, monkeypatch):
    monkeypatch.setenv("MOCKD_REAL", "./missing")
    assert "cannot use MOCKD_REAL=./missing" in scn.errors("sweep -- touch ran")
    assert not Path("ran").exists()


@pytest.mark.parametrize("arguments", ["ping.scn", "-- true"])
def test_bench_does_not_fall_back(scn, monkeypatch, arguments):
    monkeypatch.setenv("MOCKD_REAL", "./missing")
    assert "unset MOCKD_REAL" in scn.errors(f"bench {arguments}")


@pytest.mark.parametrize(
    "arguments, reason",
    [
        ("--port 0", "cannot use MOCKD_REAL=./missing"),
        ("--port 0 --nodes 101", "at most 100 nodes"),
        ("--port 55535 --nodes 2", "ports above 55535"),
    ],
)
def test_daemon_does_not_fall_back(scn, program, monkeypatch, arguments, reason):
    monkeypatch.setenv("MOCKD_REAL", "./missing")
    assert reason in program(scn.path.with_name("mockd")).errors(arguments)
