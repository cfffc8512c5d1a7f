"""Tests mockd_discover_tests by running CTest on the project in discovery/.

The environment variable MOCKD_BUILD names the build to install. CFLAGS and LDFLAGS must suit its libraries.
"""

import json
import os
import re
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

PROJECT = Path(__file__).with_name("discovery")
MOCKD_BUILD = os.environ.get("MOCKD_BUILD", Path(__file__).parents[2] / "build/dev")
CTEST_FAILED = 8


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    prefix = tmp_path_factory.mktemp("prefix")
    directory = tmp_path_factory.mktemp("my shop")
    subprocess.check_call(["cmake", "--install", MOCKD_BUILD, "--prefix", prefix])
    subprocess.check_call(
        ["cmake", "-GNinja", "-S", PROJECT, "-B", directory, f"-DCMAKE_PREFIX_PATH={prefix}"]
    )
    subprocess.check_call(["cmake", "--build", directory])
    return directory


@pytest.fixture
def ctest(program, build):
    def run(options, *, status, bug=""):
        """Returns the JUnit cases by name."""
        report = Path("junit.xml").absolute()
        paths = ["--test-dir", build, "--output-junit", report]
        variables = {"BUG": bug, "MARKER": str(Path("marker").absolute())}
        program("ctest").run(options, *paths, status=status, env=os.environ | variables)
        return {case.get("name"): case for case in ElementTree.parse(report).iter("testcase")}

    return run


def get_statuses(cases):
    return {name: case.get("status") for name, case in cases.items()}


def test_each_test_is_a_junit_case_with_its_own_result(ctest):
    assert get_statuses(ctest("-R ^fixture --parallel 6", status=CTEST_FAILED)) == {
        "fixture.passes": "run",
        "fixture.*": "run",
        'fixture.A | B; ["${x}" <é> \\': "run",
        "fixture.row 1": "fail",
        "fixture.row 1 (2)": "fail",
        "fixture.row/1": "fail",
    }


def test_each_case_runs_only_its_own_test(ctest):
    for name, case in ctest("-R ^fixture --parallel 6", status=CTEST_FAILED).items():
        [started] = re.findall(r"\[ RUN +\] (.*)", case.findtext("system-out"))
        assert name.removesuffix(" (2)") == f"fixture.{started}"


def test_similar_names_get_their_own_failure_files(ctest, build):
    ctest("-R row --parallel 3", status=CTEST_FAILED)
    for suffix, queue in ("", "first"), (".2", "second"), (".3", "third"):
        report = build / f"mockd-failures/fixture.row_1{suffix}.txt"
        assert report.read_text().startswith(f'queue "{queue}"')


def test_properties_apply_to_each_test(program, build):
    tests = json.loads(program("ctest").passes("--show-only=json-v1 -R ^fixture --test-dir", build))["tests"]
    assert len(tests) == 6
    for test in tests:
        assert {"name": "TIMEOUT", "value": 120} in test["properties"]
        assert {"name": "LABELS", "value": ["fast", "mail"]} in test["properties"]


def test_plain_cmocka_tests_are_registered(ctest):
    assert get_statuses(ctest("-R ^plain", status=0)) == {
        "plain.has_its_settings": "run",
        "plain.may_hang": "run",
        "plain.skips": "notrun",
    }


def test_timeout_fails_only_the_test_that_hangs(ctest):
    statuses = get_statuses(ctest("-R ^plain --timeout 3", status=CTEST_FAILED, bug="hang"))
    assert statuses["plain.may_hang"] == "fail"
    assert statuses["plain.has_its_settings"] == "run"


def test_filtered_test_is_reported_as_skipped(ctest):
    assert get_statuses(ctest("-R ^plain", status=0, bug="filter"))["plain.may_hang"] == "notrun"


@pytest.mark.parametrize("bug, reason", [("no tests", "passed no test"), ("fails", "failed (1)")])
def test_program_that_cannot_be_listed_fails(ctest, bug, reason):
    cases = ctest("-R '^plain|passes'", status=CTEST_FAILED, bug=bug)
    assert get_statuses(cases) == {"fixture.passes": "run", "plain_NOT_LISTED": "fail"}
    assert reason in cases["plain_NOT_LISTED"].findtext("system-out")


def test_program_that_was_not_built_fails(ctest):
    assert get_statuses(ctest("-R ^unbuilt", status=CTEST_FAILED)) == {"unbuilt_NOT_LISTED": "fail"}


def test_listed_test_that_never_runs_fails(ctest):
    [case] = ctest("-R may_hang", status=CTEST_FAILED, bug="fewer tests").values()
    assert "without reaching this test" in case.findtext("system-out")


def test_test_that_was_not_listed_fails_the_others(ctest):
    [case] = ctest("-R may_hang", status=CTEST_FAILED, bug="more tests").values()
    assert "were not listed" in case.findtext("system-out")


def test_each_test_gets_its_own_xml_file(ctest, monkeypatch, tmp_path):
    monkeypatch.setenv("CMOCKA_MESSAGE_OUTPUT", "xml")
    monkeypatch.setenv("CMOCKA_XML_FILE", str(tmp_path / "results.xml"))
    ctest("-R ^plain", status=0)

    names = {
        path.name: ElementTree.parse(path).find(".//testcase").get("name") for path in Path().glob("res*")
    }
    assert names == {
        "results.plain.1.xml": "has_its_settings",
        "results.plain.2.xml": "may_hang",
        "results.plain.3.xml": "skips",
    }


def test_program_still_runs_all_of_its_tests_by_itself(program, build):
    assert "Running 4 test(s)" in program(build / "fixture").fails("")
