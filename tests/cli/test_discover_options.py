"""Tests that mockd_discover_tests agrees with add_test, by building discovery/small.c in various projects."""

import shutil
from pathlib import Path

import pytest

PROJECT = Path(__file__).with_name("discovery")
CTEST_FAILED = 8

# The function must also work with the policies of a project that was written for an older CMake.
SMALL_PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(small {language})
include({function})
find_package(PkgConfig REQUIRED)
pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
enable_testing()
add_executable(small {source})
target_link_libraries(small PRIVATE PkgConfig::CMOCKA)
{settings}
mockd_discover_tests(small {options})
"""
FUNCTION = Path(__file__).parents[2] / "packaging/discovery/mockdDiscoverTests.cmake"


def write_small_project(options="", settings="", language="C"):
    source = "small.c" if language == "C" else "small.cpp"
    shutil.copy(PROJECT / "small.c", source)
    Path("CMakeLists.txt").write_text(SMALL_PROJECT.format(function=FUNCTION, **locals()))


@pytest.fixture
def build_small(program):
    def run(*, generator="Ninja", **project):
        write_small_project(**project)
        program("cmake").passes("-S . -B build -G", generator)
        program("cmake").passes("--build build")

    return run


@pytest.mark.parametrize(
    "options, message",
    [
        ("EXTRA_ARGS -v", 'got "EXTRA_ARGS"'),
        ("PROPERTIES TIMEOUT 10 TEST_PREFIX unit.", 'got "TEST_PREFIX"'),
        ("PROPERTIES TIMEOUT", "a value after TIMEOUT"),
    ],
)
def test_other_option_is_refused(program, options, message):
    write_small_project(options)
    assert message in " ".join(program("cmake").fails("-S . -B build -G Ninja").split())


@pytest.mark.parametrize(
    "project",
    [
        {"options": "PROPERTIES ENVIRONMENT EXTRA=1"},
        {"options": "PROPERTIES ENVIRONMENT_MODIFICATION EXTRA=set:1"},
        {"settings": "set_property(TARGET small PROPERTY CROSSCOMPILING_EMULATOR env EXTRA=1)"},
    ],
    ids=["environment", "modification", "emulator"],
)
def test_tests_are_listed_as_they_are_run(program, build_small, project):
    build_small(**project)
    program("ctest").run("--test-dir build", status=CTEST_FAILED).assert_lines("*small.fails (Failed)*")


def test_launcher_runs_each_test(program, build_small):
    build_small(settings="set_property(TARGET small PROPERTY TEST_LAUNCHER env $<1:EXTRA=1>)")
    program("ctest").run("--test-dir build", status=CTEST_FAILED).assert_lines("*small.fails (Failed)*")


@pytest.mark.parametrize(
    "project",
    [
        {"options": "WORKING_DIRECTORY $<TARGET_FILE_DIR:small>"},
        {"language": "CXX"},
        {"settings": "target_link_options(small PRIVATE LINKER:--wrap=getenv,--wrap=getpid,--wrap=printf)"},
    ],
    ids=["generator_expression", "only_cxx", "mocked_libc"],
)
def test_ordinary_project_passes(program, build_small, project):
    build_small(**project)
    program("ctest").passes("--test-dir build").assert_lines("*small.passes*Passed*")


def test_configuration_is_chosen_as_for_add_test(program, build_small):
    build_small(generator="Ninja Multi-Config")
    program("ctest").passes("--test-dir build -C debug").assert_lines("*small.passes*Passed*")
    assert "-C <config>" in program("ctest").run("--test-dir build", status=CTEST_FAILED)


def test_expected_failure_does_not_excuse_unlisted_program(program, build_small):
    build_small(options="PROPERTIES WILL_FAIL ON ENVIRONMENT UNAVAILABLE=1")
    program("ctest").run("--test-dir build", status=CTEST_FAILED).assert_lines("*small_NOT_LISTED (Failed)*")


def test_program_can_skip_itself(program, build_small):
    build_small(options="PROPERTIES SKIP_RETURN_CODE 77 ENVIRONMENT UNAVAILABLE=1")
    program("ctest").passes("--test-dir build").assert_lines("*small_NOT_LISTED (Skipped)*")
