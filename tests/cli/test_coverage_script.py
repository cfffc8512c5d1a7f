"""Tests the settings of docs/ci/coverage.sh, and what it counts in projects that could mislead it."""

import os
import re
import shutil
import tempfile
from pathlib import Path
from xml.etree import ElementTree

import pytest
from inputs import write_shell_script

ROOT = Path(__file__).parents[2]
SCRIPT = ROOT / "docs/ci/coverage.sh"
GUIDE = ROOT / "docs/coverage.md"

PROJECT = """
cmake_minimum_required(VERSION 4.4)
{before_project}
project(shop {languages})
{before_target}
add_executable(shop tests/main.{suffix} shop.{suffix})
{after_target}
enable_testing()
add_test(NAME shop COMMAND shop)
set_tests_properties(shop PROPERTIES TIMEOUT 60)
"""

MAIN = "int run(void);\nint main(void) { return run(); }\n"
RUN = "int run(void) { return 0; }\n"
UNTESTED = "int refund(void) { return 1; }\n"

# The optimizer would remove line 4.
PRICE = """static int price(int count)
{
    if (count > 100)
        return count * 2;
    return count;
}
int run(void) { return price(0); }
"""

FLAG_CHECK = """
#if !defined(USER_FLAG) || defined(__OPTIMIZE__) || defined(NDEBUG)
#error expected the flags of the user, followed by -O0 and -UNDEBUG
#endif
"""

# Only the child runs line 6, and only the parent runs line 7. It exits with 0 if the child ends as expected.
WORKER = """#define _DEFAULT_SOURCE
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>
static void work(int fd) {{ write(fd, "x", 1); }}
static int check(int status) {{ return !({is_expected}); }}
static void on_signal(int number) {{ _exit(7); }}
static void reraise(int number) {{ signal(number, SIG_DFL); raise(number); }}
int run(void)
{{
    int fds[2], status = pipe(fds), pid = {fork}();
    if (pid == 0) {{
        {set_up};
        work(fds[1]);
        {end};
    }}
    read(fds[0], &status, 1);
    {stop};
    waitpid(pid, &status, 0);
    return check(status);
}}
"""
EXITED = "WIFEXITED(status) && WEXITSTATUS(status) == 7"
TERMINATED = "WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM"

# Stops workers at varying moments, and fails unless each ends as expected and without a stall.
SUPERVISOR = """#include <signal.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
void work(int fd);
int main(void)
{{
    int fds[2], status = pipe(fds);
    for (int i = 0; i < {workers}; i++) {{
        int pid = fork();
        if (pid == 0) work(fds[1]);
        read(fds[0], &status, 1);
        usleep({delay_us});
        time_t start = time(0);
        kill(pid, SIGTERM);
        waitpid(pid, &status, 0);
        if (!({is_expected}) || time(0) - start > 8) return 1;
    }}
    return 0;
}}
"""

WORKER_HEADERS = """#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
"""

ALLOCATOR = """static void on_signal(int number) {{ _exit(7); }}
static void *idle(void *arg) {{ pause(); return arg; }}
void work(int fd)
{{
    void *blocks[64] = {{0}};
    pthread_t thread;
    {set_up};
    write(fd, "x", 1);
    for (unsigned i = 0;; i++) {{
        free(blocks[i % 64]);
        blocks[i % 64] = malloc(2000 + i * 977 % 6000);
    }}
}}
"""

# The loop itself reports readiness, so that it has run however late the thread is scheduled.
SPINNER = """int sum;
static void on_signal(int number) {{ _exit(7); }}
static void *spin(void *fd)
{{
    for (long i = 0;; i++) {{
        if (i == 1000)
            write(*(int *)fd, "x", 1);
        sum = sum * 31 + 7;
    }}
}}
void work(int fd) {{ pthread_t thread; {start}; }}
"""


@pytest.fixture(autouse=True)
def toolchain(monkeypatch):
    for tool in ("gcc", "g++", "genhtml"):
        if not shutil.which(tool):
            pytest.skip(f"{tool} is not installed")

    monkeypatch.setenv("CC", "gcc")
    monkeypatch.setenv("CXX", "g++")
    for variable in ("CFLAGS", "CXXFLAGS", "GCOV"):
        monkeypatch.delenv(variable, raising=False)


def write(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def write_project(source, suffix="c", before_project="", before_target="", after_target=""):
    languages = "C" if suffix == "c" else "CXX"
    write("CMakeLists.txt", PROJECT.format(**locals()))
    write(f"tests/main.{suffix}", MAIN)
    write(f"shop.{suffix}", source)


def write_supervised_project(source, workers, delay_us, is_expected=TERMINATED):
    write_project(WORKER_HEADERS + source, after_target="target_link_libraries(shop pthread)")
    write("tests/main.c", SUPERVISOR.format(**locals()))


def write_embedded_file(name):
    write(name, re.search(rf"{name}\" <<'END'\n(.*?\n)END\n", SCRIPT.read_text(), re.DOTALL)[1])


def assert_total(output, kind, covered, valid):
    """Checks the terminal, the XML and the HTML."""
    output.assert_lines(f"{kind}: *% ({covered} out of {valid})")

    root = ElementTree.parse("build/coverage/coverage.xml").getroot()
    assert int(root.get(f"{kind}-covered")) == covered
    assert int(root.get(f"{kind}-valid")) == valid

    # lcov 1 and 2 order the two columns differently.
    html = Path("build/coverage/html/index.html").read_text()
    row = html.partition(f">{kind.capitalize()}:<")[2].partition("</tr>")[0]
    assert sorted(map(int, re.findall(r">(\d+)<", row))) == [covered, valid]


def read_hits(path):
    root = ElementTree.parse("build/coverage/coverage.xml")
    lines = root.findall(f".//class[@filename='{path}']/lines/line")
    return {int(line.get("number")): int(line.get("hits")) for line in lines}


@pytest.mark.parametrize(
    "settings",
    [
        {"before_target": 'string(APPEND CMAKE_C_FLAGS " -O2")'},
        {"before_target": 'set(CMAKE_CXX_FLAGS "-O2")', "suffix": "cpp"},
        {"before_target": "set(CMAKE_BUILD_TYPE Release)\nset(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)"},
        {"before_target": "add_compile_options(-O3 -ffile-prefix-map=${PROJECT_SOURCE_DIR}=/usr/src)"},
        {"before_target": "set(CMAKE_C_COMPILER_LAUNCHER env)\nset(CMAKE_C_LINKER_LAUNCHER env)"},
        {"before_target": "set(CMAKE_UNITY_BUILD ON)"},
        {"before_target": "add_compile_options(-fno-profile-arcs -fno-test-coverage)"},
        {"before_project": "set(CMAKE_C_COMPILER gcc)"},
        {"before_target": "add_compile_options(-fprofile-dir=elsewhere -fprofile-exclude-files=shop)"},
        {"before_target": "add_compile_options(-fsanitize=undefined -Wall -Wpedantic -Werror)"},
        {"before_target": "add_link_options(-Wl,--wrap=open,--wrap,malloc -Xlinker --wrap=getpid)"},
        {"before_target": "add_compile_options(-O2 -fhardened -Werror)"},
    ],
    ids="append replace lto prefix_map launcher unity disabled cc profile sanitizer mocks hardened".split(),
)
def test_project_settings_do_not_hide_untested_line(program, settings):
    write_project(PRICE, **settings)

    output = program(SCRIPT).passes("")
    assert_total(output, "lines", 4, 5)
    assert_total(output, "branches", 1, 2)


def test_environment_does_not_move_counters(program, monkeypatch, tmp_path):
    write_project(RUN)
    monkeypatch.setenv("GCOV_PREFIX", str(tmp_path / "elsewhere"))

    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)


def test_multi_config_generator_runs_tests(program):
    write_project(RUN)

    assert_total(program(SCRIPT).passes("-G 'Ninja Multi-Config'"), "lines", 1, 1)


def test_cxx_module_counts(program):
    module = "target_sources(shop PRIVATE FILE_SET CXX_MODULES FILES price.cppm)"
    source = "import price;\nint run() { return price(); }\n"
    write_project(source, "cpp", before_target="set(CMAKE_CXX_STANDARD 20)", after_target=module)
    write("price.cppm", f"export module price;\nexport int price() {{ return 0; }}\n{UNTESTED}")

    program(SCRIPT).passes("-G Ninja")
    assert read_hits("price.cppm") == {2: 1, 3: 0}


def test_subdirectory_with_own_flags_counts(program):
    write_project(RUN, after_target="add_subdirectory(lib)")
    write("lib/CMakeLists.txt", "set(CMAKE_C_FLAGS -Wall)\nadd_library(refund refund.c)\n")
    write("lib/refund.c", UNTESTED)

    assert_total(program(SCRIPT).passes(""), "lines", 1, 2)


def test_external_project_in_source_tree_counts(program):
    external = 'ExternalProject_Add(lib SOURCE_DIR ${PROJECT_SOURCE_DIR}/lib INSTALL_COMMAND "")'
    write_project(RUN, after_target=f"include(ExternalProject)\n{external}")
    write(
        "lib/CMakeLists.txt",
        "cmake_minimum_required(VERSION 4.4)\nproject(lib C)\nadd_library(lib refund.c)",
    )
    write("lib/refund.c", UNTESTED)

    assert_total(program(SCRIPT).passes(""), "lines", 1, 2)


@pytest.mark.skipif(not shutil.which("ccache"), reason="ccache is not installed")
def test_project_with_own_compiler_and_ccache_counts(program):
    write_project(PRICE, before_project="set(CMAKE_C_COMPILER gcc)\nset(CMAKE_C_COMPILER_LAUNCHER ccache)")

    assert_total(program(SCRIPT).passes(""), "lines", 4, 5)


def test_object_that_bypasses_wrapper_fails_script(program):
    write_project(RUN, before_project="set(CMAKE_C_COMPILER gcc)\nset(CMAKE_C_COMPILER_LAUNCHER env)")

    program(SCRIPT).fails("").assert_lines("coverage.sh: *.c.o was built without coverage*")


@pytest.mark.parametrize(
    "suffix, function",
    [
        ("c", "static inline int refund(void) { return not_linked(); }"),
        ("cpp", "struct Shop { int refund(int, int) { return not_linked(); } };"),
    ],
    ids=["c", "cpp"],
)
@pytest.mark.parametrize(
    "after_target", ["", "target_precompile_headers(shop PRIVATE shop.h)"], ids=["plain", "pch"]
)
def test_uncalled_inline_function_counts_and_need_not_link(program, suffix, function, after_target):
    write_project(f'#include "shop.h"\n{RUN}', suffix, after_target=after_target)
    write("shop.h", f"#pragma once\nint not_linked(void);\n{function}\n")

    assert_total(program(SCRIPT).passes(""), "lines", 1, 2)


def test_instantiations_of_template_share_its_branches(program):
    source = """template <class T, class U> T price(T count, U unused)
    {
        if (count > 100)
            return count * 2;
        return count;
    }
    int run(void) { return price(0, 0) + price(0L, 0); }
    """
    write_project(source, "cpp")

    output = program(SCRIPT).passes("")
    assert_total(output, "lines", 4, 5)
    assert_total(output, "branches", 1, 2)


def test_both_definitions_of_function_count(program):
    source = """#ifdef PRODUCTION
    int run(void) { return 1; }
    #else
    int run(void) { return 0; }
    #endif
    """
    library = "add_library(real shop.c)\ntarget_compile_definitions(real PRIVATE PRODUCTION)"
    write_project(source, after_target=library)

    assert_total(program(SCRIPT).passes(""), "lines", 1, 2)


def test_markers_exclude_lines_and_branches(program):
    source = """int size;
    int run(void) { /* LCOV_EXCL_LINE */
        /* LCOV_EXCL_START */
        if (size) size++;
        /* LCOV_EXCL_STOP */
        /* LCOV_EXCL_BR_START */
        if (size) size++;
        /* LCOV_EXCL_BR_STOP */
        if (size) size++; /* GCOVR_EXCL_BR_LINE */
        if (size) size++;
        return 0;
    }
    """
    write_project(source)

    assert_total(program(SCRIPT).passes(""), "branches", 1, 2)
    assert list(read_hits("shop.c")) == [7, 9, 10, 11]


def test_program_run_by_build_is_untested(program):
    generator = (
        "add_executable(generate generate.c)\nadd_custom_command(TARGET generate POST_BUILD COMMAND generate)"
    )
    write_project(RUN, after_target=generator)
    write("generate.c", "int main(void) { return 0; }\n")

    assert_total(program(SCRIPT).passes(""), "lines", 1, 2)


def test_only_branches_of_assertions_are_excluded(program):
    write_project(
        """#include <assert.h>
        #define IF_STRICT(n) if (strict > n)
        int strict, size = 1;
        int run(void)
        {
            assert(size > 0 && ":)"); assert(size < 9); /* if (full) */
            assert(size > 0 &&
                   size < 9);
            if (strict) size++; /* assert(size) */
            assert(size); IF_STRICT(0) size++;
            return 0;
        }
        """
    )

    # The last assertion shares its line, so it adds two branches to those of the two conditions.
    assert_total(program(SCRIPT).passes(""), "branches", 3, 6)


@pytest.mark.parametrize("fork, end", [("fork", "_exit(7)"), ("fork", "_Exit(7)"), ("vfork", "_exit(7)")])
def test_child_that_skips_exit_handlers_counts(program, fork, end):
    write_project(WORKER.format(fork=fork, set_up="", end=end, stop="", is_expected=EXITED))

    program(SCRIPT).passes("")
    hits = read_hits("shop.c")
    assert (hits[6], hits[7]) == (1, 1)


@pytest.mark.parametrize(
    "set_up, is_expected",
    [
        ("", TERMINATED),
        ("signal(SIGTERM, SIG_DFL)", TERMINATED),
        ("signal(SIGTERM, reraise)", TERMINATED),
        ("if (signal(SIGTERM, on_signal) != SIG_DFL) abort()", EXITED),
        (
            "struct sigaction a; sigaction(SIGTERM, 0, &a); if (!a.sa_handler) signal(SIGTERM, on_signal)",
            EXITED,
        ),
    ],
    ids=["default", "restored", "raised_again", "own_handler", "own_handler_if_default"],
)
def test_terminated_child_counts_and_ends_as_usual(program, set_up, is_expected):
    stop = "kill(pid, SIGTERM)"
    write_project(
        WORKER.format(fork="fork", set_up=set_up, end="pause()", stop=stop, is_expected=is_expected)
    )

    program(SCRIPT).passes("")
    hits = read_hits("shop.c")
    assert (hits[6], hits[7]) == (1, 1)


@pytest.mark.parametrize("fork, flags", [("fork", "-std=c11"), ("vfork", "")])
def test_child_that_calls_exec_counts(program, fork, flags):
    end = 'execlp("sh", "sh", "-c", "exit 7", NULL)'
    source = WORKER.format(fork=fork, set_up="", end=end, stop="", is_expected=EXITED)
    write_project(source, before_target=f"add_compile_options({flags})")

    program(SCRIPT).passes("")
    hits = read_hits("shop.c")
    assert (hits[6], hits[7]) == (1, 1)


@pytest.mark.parametrize("name", ["SIGINT", "SIGABRT"])
def test_child_that_other_signal_ends_counts(program, name):
    set_up = f"signal({name}, SIG_DFL)"
    is_expected = f"WTERMSIG(status) == {name}"
    stop = f"kill(pid, {name})"
    write_project(
        WORKER.format(fork="fork", set_up=set_up, end="pause()", stop=stop, is_expected=is_expected)
    )

    program(SCRIPT).passes("")
    assert read_hits("shop.c")[6] == 1


def test_killed_child_is_an_error(program):
    write_project(WORKER.format(fork="fork", set_up="", end="pause()", stop="kill(pid, 9)", is_expected="1"))

    output = program(SCRIPT).fails("")
    output.assert_lines("coverage.sh: build/coverage/shop could not save its counters in 1 of 2 processes")
    assert "lines:" not in output


def test_killed_child_that_ran_only_shared_library_is_an_error(program):
    library = "add_library(refund SHARED refund.c)\ntarget_link_libraries(shop refund)"
    source = WORKER.format(
        fork="fork", set_up="refund()", end="pause()", stop="kill(pid, 9)", is_expected="1"
    )
    write_project(f"int refund(void);\n{source}", after_target=library)
    write("refund.c", UNTESTED)
    write("gcovr.cfg", "exclude = shop.c\n")

    assert "could not save its counters" in program(SCRIPT).fails("")


@pytest.mark.skipif(os.getuid() != 0, reason="only root can change its user")
@pytest.mark.parametrize("mode, status", [(0o755, 0), (0o700, 1)], ids=["reachable", "private"])
def test_child_that_drops_root_counts_or_is_an_error(program, monkeypatch, mode, status):
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:  # pytest's directories are private
        os.chmod(directory, mode)
        monkeypatch.chdir(directory)
        write_project(
            WORKER.format(fork="fork", set_up="setuid(1)", end="exit(7)", stop="", is_expected=EXITED)
        )

        output = program(SCRIPT).run("", status=status)
        assert "could not save" in output if status else read_hits("shop.c")[6] == 1


@pytest.mark.parametrize(
    "set_up, workers, is_expected",
    [("pthread_create(&thread, 0, idle, 0)", 3, TERMINATED), ("signal(SIGTERM, on_signal)", 300, EXITED)],
    ids=["default", "own_handler"],
)
def test_child_terminated_in_malloc_ends_as_usual(program, set_up, workers, is_expected):
    write_supervised_project(ALLOCATOR.format(set_up=set_up), workers, 2000, is_expected)

    program(SCRIPT).start("").wait()  # it fails if a worker could not save its counters
    assert ElementTree.parse("build/coverage/ctest.xml").find("testcase").get("status") == "run"


def test_child_terminated_around_exec_ends_as_usual(program):
    source = 'void work(int fd) { write(fd, "x", 1); execlp("sleep", "sleep", "20", NULL); }'
    write_supervised_project(source, 100, "i % 20 * 20")

    program(SCRIPT).passes("")


@pytest.mark.parametrize(
    "start, is_expected",
    [
        ("spin(&fd)", TERMINATED),
        ("signal(SIGTERM, on_signal); spin(&fd)", EXITED),
        ("pthread_create(&thread, 0, spin, &fd); pause()", TERMINATED),
    ],
    ids=["default", "own_handler", "other_thread"],
)
def test_terminated_busy_child_counts(program, start, is_expected):
    write_supervised_project(SPINNER.format(start=start), 3, 50000, is_expected)

    program(SCRIPT).passes("")
    lines = Path("shop.c").read_text().splitlines()
    assert read_hits("shop.c")[lines.index("        sum = sum * 31 + 7;") + 1] > 0


def test_terminated_child_with_idle_thread_counts(program):
    source = """static void *idle(void *fd) { write(*(int *)fd, "x", 1); pause(); return fd; }
    void work(int fd) { pthread_t thread; pthread_create(&thread, 0, idle, &fd); pause(); }
    """
    write_supervised_project(source, 1, 200000)

    assert_total(program(SCRIPT).passes(""), "lines", 2, 2)


@pytest.mark.parametrize(
    "option", ["--exclude-libs,ALL", "--version-script=${PROJECT_SOURCE_DIR}/refund.map"]
)
def test_library_with_hidden_symbols_counts_after_exit_without_handlers(program, option):
    library = f"""add_library(refund SHARED refund.c)
    target_link_options(refund PRIVATE LINKER:{option},--no-undefined)
    target_link_libraries(shop refund)
    """
    write_project(
        "#include <unistd.h>\nint refund(void);\nint run(void) { _exit(refund() - 1); }", after_target=library
    )
    write("refund.c", UNTESTED)
    write("refund.map", "{ global: refund; local: *; };")

    program(SCRIPT).passes("")
    assert read_hits("refund.c") == {1: 1}


@pytest.mark.skipif(not shutil.which("valgrind"), reason="valgrind is not installed")
def test_saving_counters_under_valgrind_does_not_repeat_output(program):
    write_project('#include <stdio.h>\n#include <unistd.h>\nint run(void) { puts("sold"); _exit(0); }')
    program(SCRIPT).passes("")

    program("sh").passes("-c 'valgrind -q build/coverage/shop >output'")
    assert Path("output").read_text().count("sold") <= 1


def test_unloaded_library_counts_once(program):
    source = """#include <dlfcn.h>
    #include <unistd.h>
    int run(void)
    {
        void *library = dlopen("./librefund.so", RTLD_NOW);
        ((int (*)(void))dlsym(library, "refund"))();
        _exit(dlclose(library));
    }
    """
    write_project(source, after_target="add_library(refund MODULE refund.c)\ntarget_link_libraries(shop dl)")
    write("refund.c", UNTESTED)

    program(SCRIPT).passes("")
    assert read_hits("refund.c") == {1: 1}
    assert read_hits("shop.c")[7] == 1


def test_loaded_library_counts_after_exit_without_handlers(program):
    source = """#include <dlfcn.h>
    #include <unistd.h>
    int run(void) { _exit(((int (*)(void))dlsym(dlopen("./librefund.so", RTLD_NOW), "refund"))() - 1); }
    """
    write_project(source, after_target="add_library(refund MODULE refund.c)\ntarget_link_libraries(shop dl)")
    write("refund.c", UNTESTED)

    program(SCRIPT).passes("")
    assert read_hits("refund.c") == {1: 1}


def test_header_with_two_names_counts_once(program):
    source = '#include "include/price.h"\nint run(void) { return price(); }\n'
    write_project(source, after_target="add_library(other other.c)")
    write("other.c", '#include "public/price.h"\n')
    write("include/price.h", "static inline int price(void) { return 0; }\n")
    Path("public").symlink_to("include")

    assert_total(program(SCRIPT).passes(""), "lines", 2, 2)


def test_linked_build_directory_is_excluded(program):
    copy = "configure_file(refund.in refund.c)\nadd_library(refund ${PROJECT_BINARY_DIR}/refund.c)"
    write_project(RUN, after_target=copy)
    write("refund.in", UNTESTED)
    Path("scratch").mkdir()
    Path("build").symlink_to("scratch")

    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)


def test_configured_exclusion_applies_to_every_report(program):
    write_project(RUN, after_target="add_library(refund vendor/refund.c)")
    write("vendor/refund.c", UNTESTED)
    write("gcovr.cfg", "exclude = vendor/\n")

    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)


def test_configured_filter_limits_reports(program):
    write_project(RUN, after_target="add_library(refund src/refund.c)")
    write("src/refund.c", UNTESTED)
    write("gcovr.cfg", "filter = src/ # without shop.c\n")

    assert_total(program(SCRIPT).passes(""), "lines", 0, 1)
    assert read_hits("src/refund.c") == {1: 0}


@pytest.mark.parametrize("setting, branches", [("no", 2), ("yes", 1)])
def test_branches_for_exceptions_can_be_excluded(program, setting, branches):
    source = """struct Lock { ~Lock() {} };
    void sell() {}
    int run() { Lock lock; sell(); return 0; }
    """
    write_project(
        source, "cpp", before_target="add_compile_options(-fPIC)"
    )  # lets gcc assume that sell throws
    write("gcovr.cfg", f"exclude-throw-branches = {setting}\n")

    assert_total(program(SCRIPT).passes(""), "branches", 1, branches)


@pytest.mark.parametrize(
    "setting",
    [
        "fail-under-lines = 90",
        "fail-under-line = 90 percent",
        "fail-under-branch = 101",
        "exclude-throw-branches = true",
        "exclude = vendor(",
    ],
)
def test_invalid_setting_fails_before_build(program, setting):
    write_project(RUN)
    write("gcovr.cfg", f"# minimum\n{setting}\n")

    program(SCRIPT).fails("").assert_lines(f'gcovr.cfg:2: expected *"{setting}"')
    assert not Path("build/coverage/CMakeCache.txt").exists()


def test_branch_minimum_has_own_status(program):
    write_project(PRICE)
    write("gcovr.cfg", "fail-under-branch = 51\n")

    program(SCRIPT).run("", status=4).assert_lines("branches: 50.0% (1 out of 2)")


@pytest.mark.parametrize("minimum, status", [("66.6", 0), ("66.7", 2)])
def test_minimum_applies_before_rounding(program, minimum, status):
    write_project(f"static int price(void) {{ return 0; }}\nint run(void) {{ return price(); }}\n{UNTESTED}")
    write("gcovr.cfg", f"fail-under-line = {minimum}\n")

    program(SCRIPT).run("", status=status).assert_lines("lines: 66.7% (2 out of 3)")


def test_project_without_measured_source_fails(program):
    write_project(RUN)
    write("gcovr.cfg", "exclude = shop.c\n")

    program(SCRIPT).fails("").assert_lines("coverage.sh: nothing to measure*")


def test_ctest_parallel_level_runs_tests_together(program, monkeypatch):
    # Opening a FIFO blocks until the other end is open too.
    tests = """
    execute_process(COMMAND mkfifo ${PROJECT_BINARY_DIR}/fifo)
    enable_testing()
    add_test(NAME reader COMMAND sh -c "cat fifo && ./shop")
    add_test(NAME writer COMMAND sh -c "echo >fifo && ./shop")
    set_tests_properties(reader writer PROPERTIES TIMEOUT 60)
    """
    write_project(RUN, after_target=tests)
    monkeypatch.setenv("CTEST_PARALLEL_LEVEL", "3")

    program(SCRIPT).passes("")
    assert read_hits("shop.c") == {1: 3}


@pytest.mark.parametrize("variable, suffix", [("CFLAGS", "c"), ("CXXFLAGS", "cpp")])
def test_user_flags_apply_but_keep_debug_build(program, monkeypatch, variable, suffix):
    write_project(f"#include <string.h>{FLAG_CHECK}{RUN}", suffix)
    monkeypatch.setenv(variable, "-DUSER_FLAG -O2 -DNDEBUG -Werror -Wp,-D_FORTIFY_SOURCE=2")

    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)


def test_documented_minimum_fails_script_only_if_coverage_is_lower(program):
    [settings] = re.findall(r"```ini\n([^`]*)", GUIDE.read_text())
    write("gcovr.cfg", settings)

    write_project(RUN)
    program(SCRIPT).passes("")

    write_project(RUN + UNTESTED)
    assert_total(program(SCRIPT).run("", status=2), "lines", 1, 2)


def test_gcov_variable_replaces_default_gcov(program, monkeypatch, tmp_path):
    write_project(RUN)
    monkeypatch.setenv("GCOV", shutil.which("gcov"))
    write_shell_script("exit 1", path="gcov")
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")

    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)


def test_running_from_parent_directory_includes_sibling_sources(program):
    write_project(RUN, after_target="target_sources(shop PRIVATE ../common/refund.c)")
    Path("shop").mkdir()
    for name in "CMakeLists.txt", "shop.c", "tests":
        shutil.move(name, "shop")
    write("common/refund.c", UNTESTED)
    write("gcovr.cfg", "exclude = shop/tests/\n")
    write("coverage.sh", SCRIPT.read_text().replace("-S .", "-S shop"))

    assert_total(program("sh").passes("coverage.sh"), "lines", 1, 2)


def test_brace_that_only_exception_reaches_does_not_count(program):
    source = """#include <string>
    std::string greet()
    {
        std::string text = "hello";
        text += "!";
        return text;
    } // greet
    int run() { return greet().empty(); }
    """
    write_project(source, "cpp")

    assert_total(program(SCRIPT).passes(""), "lines", 5, 5)


def test_constexpr_function_counts_only_if_called_at_run_time(program):
    source = """constexpr int twice(int n) { return 2 * n; }
    constexpr int half(int n) { return n / 2; }
    static_assert(twice(1) == 2, "");
    int refund(int n) { return half(n); }
    int run() { return 0; }
    """
    write_project(source, "cpp")

    program(SCRIPT).passes("")
    assert read_hits("shop.cpp") == {2: 0, 4: 0, 5: 1}


def test_function_that_compiler_evaluates_does_not_count(program):
    source = """struct Stats { Stats() = default; int done = 0; };
    struct Implicit { int done = 0; };
    constexpr int /* ; */
    twice(int n) { return 2 * n; }
    /* Not
       constexpr. */ inline int refund() { return 1; }
    int run() { Stats a; Implicit b; constexpr int c = twice(0); return a.done + b.done + c; }
    """
    write_project(source, "cpp")

    program(SCRIPT).passes("")
    assert read_hits("shop.cpp") == {6: 0, 7: 1}


def test_functions_from_one_macro_count_separately(program):
    source = """#define SIGN(name) int name(int n) { if (n < 0) return -1; return 1; }
    SIGN(tested) SIGN(untested)
    int run(void) { return tested(-1) + tested(1); }
    """
    write_project(source)

    output = program(SCRIPT).passes("")
    assert_total(output, "branches", 2, 4)
    output.assert_lines("functions: 66.7% (2 out of 3)")


@pytest.mark.parametrize(
    "markers",
    ["LCOV_EXCL_START", "LCOV_EXCL_BR_START", "LCOV_EXCL_START\n// LCOV_EXCL_START\n// LCOV_EXCL_STOP"],
)
def test_unterminated_section_fails(program, markers):
    write_project(f"{RUN}// {markers}\n{UNTESTED}")

    program(SCRIPT).fails("").assert_lines("shop.c:2: *_STOP")


@pytest.mark.parametrize("name", ["src/refund.c", "refund.c"])
def test_source_with_relative_line_directive_counts(program, name):
    write_project(RUN, after_target="add_library(refund src/refund.c)")
    write("src/refund.c", f'#line 2 "{name}"\n{UNTESTED}')

    program(SCRIPT).passes("")
    assert read_hits("src/refund.c") == {2: 0}


def test_source_behind_link_out_of_project_counts(program, tmp_path_factory):
    write_project(RUN, after_target="add_library(refund common/refund.c)")
    Path("common").symlink_to(tmp_path_factory.mktemp("common"))
    write("common/refund.c", UNTESTED)

    assert_total(program(SCRIPT).passes(""), "lines", 1, 2)
    assert read_hits("common/refund.c") == {1: 0}


def test_missing_compiler_is_not_replaced_by_wrapper(program, monkeypatch, tmp_path_factory):
    programs = tmp_path_factory.mktemp("bin")
    for directory in os.get_exec_path():
        for path in Path(directory).glob("*"):
            if path.name != "c++" and not (programs / path.name).is_symlink():
                (programs / path.name).symlink_to(path)
    monkeypatch.setenv("PATH", str(programs))
    monkeypatch.delenv("CXX")
    write_project(RUN, "cpp")

    program(SCRIPT).fails("").assert_lines("*c++: not found*")


@pytest.mark.skipif(not shutil.which("clang-22"), reason="clang-22 is not installed")
def test_clang_fails_before_build(program, monkeypatch):
    write_project(RUN)
    monkeypatch.setenv("CC", "clang-22")

    program(SCRIPT).fails("").assert_lines("coverage.sh: *CC=gcc*")
    assert not Path("build/coverage/shop").exists()


def test_build_directory_can_be_rebuilt_without_script(program):
    write_project(RUN)
    program(SCRIPT).passes("")

    program("cmake").passes("--build build/coverage --clean-first")


@pytest.mark.parametrize(
    "name, tool, arguments",
    [
        ("coverage-wrap", "shellcheck", ""),
        ("report.py", "flake8", "--max-line-length=120"),
        ("report.py", "mypy", "--strict"),
        ("save_counters.c", "gcc", "-fsyntax-only -Wall -Wextra -Werror"),
        ("save_counters.c", "gcc", "-fsyntax-only -Wall -Wextra -Werror -DSHARED_LIBRARY"),
        ("receipt.c", "gcc", "-fsyntax-only -Wall -Wextra -Werror"),
        ("save_counters.c", "clang-tidy-22", "--"),
        ("save_counters.c", "clang-tidy-22", "-- -DSHARED_LIBRARY"),
    ],
)
def test_embedded_file_passes_linter(program, name, tool, arguments):
    if not shutil.which(tool):
        pytest.skip(f"{tool} is not installed")
    write_embedded_file(name)
    shutil.copy(ROOT / ".clang-tidy", ".")

    program(tool).passes(f"{name} {arguments}")
