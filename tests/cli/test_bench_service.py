"""Tests `scn bench -- COMMAND` on a service that serves its own cluster, and whose features have known costs.

tests/bench/test_figures.py measures the documented example.
"""

import platform
import re
import shutil
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCE = ROOT / "tests/cli/programs/planted_service.c"
COMPARE = "bench --count 20 --compare ON=1"
PLANTED_COST = pytest.approx(1000, abs=3)

# With its caller: single-stepped on x86-64, and counted in the machine code on arm64.
NATIVE_CLOCK_READ = pytest.approx(60 if platform.machine() == "aarch64" else 90, abs=10)

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("valgrind"), reason="valgrind is not installed"),
]


@pytest.fixture
def build_service(pytestconfig, program, monkeypatch):
    """A function that builds ./service with the libraries of the uninstrumented build."""
    release_scn = pytestconfig.getoption("release_scn")
    if release_scn is None:
        pytest.skip("measuring a service requires uninstrumented libraries; pass --release-scn=PATH")

    build = release_scn.parents[1]
    monkeypatch.setenv("CPATH", f"{ROOT}/client/include:{ROOT}/mockd/include", prepend=":")
    monkeypatch.setenv("LIBRARY_PATH", f"{build}:{build}/mockd", prepend=":")
    monkeypatch.setenv("LD_LIBRARY_PATH", str(build), prepend=":")

    def run_compiler(mockd="-lmockd-clock -lmockd"):
        shutil.copy(SOURCE, "service.c")
        program("cc").passes(f"-O2 -o service service.c {mockd} -ldisq -levent_core -lhiredis")

    return run_compiler


@pytest.fixture
def service(build_service):
    build_service()


def get_overhead(output):
    [(low, high)] = re.findall(r"Per job: (\S+) to (\S+)", output)
    return (float(low) + float(high)) / 2


@pytest.mark.parametrize(
    "worker, place",
    [
        ("libevent", "nested"),
        ("dispatch", "direct"),
        ("hiredis", "signal"),
        ("disq", "child"),
    ],
)
def test_planted_cost_is_found_without_work_of_cluster(scn, service, worker, place):
    output = scn.passes(f"{COMPARE} --limit 1100 -- ./service {worker} {place} {{jobs}}")
    assert get_overhead(output) == PLANTED_COST
    output.assert_lines("Kernel:  +0.00 system calls per job")


def test_clock_read_has_native_cost_and_is_no_system_call(scn, service):
    output = scn.passes(f"{COMPARE} --limit 200 -- ./service hiredis clock {{jobs}}")
    assert get_overhead(output) == NATIVE_CLOCK_READ


def test_uncontended_timed_lock_is_no_system_call(scn, service):
    output = scn.passes(f"{COMPARE} --limit 200 -- ./service hiredis lock {{jobs}}")
    output.assert_lines("Kernel:  +0.00 system calls per job")


@pytest.mark.parametrize("call", ["write", "getppid", "cputime"])
def test_added_system_call_exceeds_limit(scn, service, call):
    output = scn.fails(f"{COMPARE} --limit 100 -- ./service libevent {call} {{jobs}}")
    output.assert_lines("Kernel:  +1.00 system calls per job")


def test_job_count_is_checked_in_ledger(scn, service):
    output = scn.fails("bench --count 20 -- ./service hiredis direct 19")
    output.assert_lines("*19 completed, but {jobs} is 20*")


def test_static_libmockd_is_refused(scn, build_service):
    build_service(mockd="-l:libmockd_clock.a -l:libmockd.a")
    scn.errors("bench --count 2 -- ./service hiredis direct {jobs}").assert_lines("*shared libraries*")
