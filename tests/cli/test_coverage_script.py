"""Tests the settings of mockd-coverage, and what it counts in projects that could mislead it."""

import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path
from xml.etree import ElementTree

import pytest
from inputs import write_shell_script

ROOT = Path(__file__).parents[2]
SCRIPT = ROOT / "coverage/mockd-coverage"
GUIDE = ROOT / "docs/coverage.md"
CTEST_FAILED = 8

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
KILLED = "WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL"

# Has a template, a thunk, a lambda, an exception and an asm label.
VARIED_FUNCTIONS = """struct Item { virtual int price() { return 1; } virtual ~Item() {} };
struct Taxed { virtual int tax() { return 2; } };
struct Book : Item, Taxed { int tax() override { return 3; } };
template <class T> T twice(T n) { return n > 5 ? n : 2 * n; }
int sell(int n) asm("renamed");
int sell(int n) { if (n == 3) throw n; return n; }
int run()
{
    Book book;
    Taxed *taxed = &book;
    auto add = [&](int n) { return twice(n) + twice(1L) + taxed->tax(); };
    for (int i = 0; i < 9; i++) {
        try { add(sell(i)); } catch (int) { book.price(); }
    }
    return 0;
}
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
        {"before_target": "add_compile_options(-O2 -fhardened -Werror -pipe)"},
    ],
    ids="append replace lto prefix_map launcher unity disabled cc profile sanitizer mocks hardened".split(),
)
def test_project_settings_do_not_hide_untested_line(program, settings):
    write_project(PRICE, **settings)

    output = program(SCRIPT).passes("")
    assert_total(output, "lines", 4, 5)
    assert_total(output, "branches", 1, 2)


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
@pytest.mark.parametrize(
    "settings",
    [
        "set(CMAKE_C_COMPILER gcc)\nset(CMAKE_C_COMPILER_LAUNCHER ccache)",
        "set_property(GLOBAL PROPERTY RULE_LAUNCH_COMPILE ccache)",
    ],
    ids=["launcher", "rule"],
)
def test_project_with_ccache_counts(program, settings):
    write_project(PRICE, before_project=settings)

    assert_total(program(SCRIPT).passes(""), "lines", 4, 5)


@pytest.fixture
def sccache_server(monkeypatch, tmp_path_factory):
    """Keeps the test away from the user's own cache and server."""
    with socket.create_server(("127.0.0.1", 0)) as reserved:
        monkeypatch.setenv("SCCACHE_SERVER_PORT", str(reserved.getsockname()[1]))
    monkeypatch.delenv("SCCACHE_SERVER_UDS", raising=False)
    monkeypatch.setenv("SCCACHE_DIR", str(tmp_path_factory.mktemp("sccache")))
    yield
    subprocess.run(["sccache", "--stop-server"], timeout=60)


@pytest.mark.skipif(not shutil.which("sccache"), reason="sccache is not installed")
def test_project_with_sccache_counts_in_second_run(program, sccache_server):
    write_project(PRICE, before_project="set(CMAKE_C_COMPILER_LAUNCHER sccache)")
    program(SCRIPT).passes("")

    assert_total(program(SCRIPT).passes(""), "lines", 4, 5)


def test_objects_of_cmake_check_need_no_coverage(program):
    write_project(PRICE, before_target="include(CheckIPOSupported)\ncheck_ipo_supported()")

    assert_total(program(SCRIPT).passes(""), "lines", 4, 5)


def test_object_that_bypasses_wrapper_fails_script(program):
    write_project(RUN, before_project="set(CMAKE_C_COMPILER gcc)\nset(CMAKE_C_COMPILER_LAUNCHER env)")

    program(SCRIPT).fails("").assert_lines("mockd-coverage: *.c.o was built without coverage*")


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
    write_project("""#include <assert.h>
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
        """)

    # The last assertion shares its line, so it adds two branches to those of the two conditions.
    assert_total(program(SCRIPT).passes(""), "branches", 3, 6)


def test_counts_match_those_of_libgcov(program):
    def read_gcov(notes):
        [file] = json.loads(subprocess.check_output(["gcov", "-b", "--json-format", "--stdout", notes]))[
            "files"
        ]
        return file["functions"], file["lines"]

    write_project(VARIED_FUNCTIONS, "cpp")
    program("g++").passes("--coverage shop.cpp tests/main.cpp -o plain")
    program("./plain").passes("")

    program(SCRIPT).passes("")
    assert read_gcov("build/coverage/CMakeFiles/shop.dir/shop.cpp.gcno") == read_gcov("plain-shop.gcno")


@pytest.mark.parametrize(
    "link_options", ["", "-static", "-fuse-ld=gold -Wl,--gc-sections"], ids=["default", "static", "gold"]
)
def test_killed_child_counts(program, link_options):
    if "gold" in link_options and not shutil.which("ld.gold"):
        pytest.skip("gold is not installed")
    source = WORKER.format(
        fork="fork", set_up="", end="pause()", stop="kill(pid, SIGKILL)", is_expected=KILLED
    )
    write_project(source, before_target=f"add_link_options({link_options})")

    program(SCRIPT).passes("")
    hits = read_hits("shop.c")
    assert (hits[6], hits[7]) == (1, 1)


@pytest.mark.parametrize("fork", ["fork", "vfork"])
def test_child_counts_until_exec(program, fork):
    end = 'execlp("sh", "sh", "-c", "exit 7", NULL);\nabort()'
    write_project(WORKER.format(fork=fork, set_up="", end=end, stop="", is_expected=EXITED))

    program(SCRIPT).passes("")
    hits = read_hits("shop.c")
    line_after_exec = Path("shop.c").read_text().splitlines().index("abort();") + 1
    assert (hits[6], hits[7], hits[line_after_exec]) == (1, 1, 0)


@pytest.mark.skipif(os.getuid() != 0, reason="only root can change its user")
def test_program_that_starts_unprivileged_counts_or_says_why_not(program, monkeypatch):
    test = "add_test(NAME unprivileged COMMAND setpriv --reuid=1 ./shop)"
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:  # pytest's directories are private
        os.chmod(directory, 0o755)
        monkeypatch.chdir(directory)
        write_project(RUN, after_target=f"enable_testing()\n{test}")

        program(SCRIPT).passes("")
        assert read_hits("shop.c") == {1: 2}

        os.chmod("build/coverage/coverage-tools", 0o700)
        output = program("ctest").run("--test-dir build/coverage --output-on-failure", status=CTEST_FAILED)
        output.assert_lines("mockd-coverage: this process cannot map its counters*")


def test_call_from_earlier_constructor_counts(program):
    library = "add_library(early SHARED early.c)\ntarget_link_libraries(shop early)"
    write_project(
        "int early(void);\nint price(void) { return 0; }\nint run(void) { return early(); }\n",
        after_target=library,
    )
    write(
        "early.c",
        """int price(void);
        __attribute__((constructor)) static void set_up(void) { price(); }
        int early(void) { return 0; }
        """,
    )

    program(SCRIPT).passes("")
    assert read_hits("shop.c") == {2: 1, 3: 1}


def test_project_may_call_libgcov(program):
    write_project("#include <gcov.h>\nint run(void) { __gcov_dump(); __gcov_reset(); return 0; }\n")

    program(SCRIPT).passes("")
    assert read_hits("shop.c") == {2: 1}


def test_program_compiled_and_linked_by_one_command_counts(program):
    build = "${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}/tool.c ${PROJECT_SOURCE_DIR}/shop.c -o tool"
    test = f"add_custom_target(build_tool ALL {build})\nenable_testing()\nadd_test(NAME tool COMMAND ./tool)"
    write_project(RUN, after_target=test)
    write("tool.c", MAIN)

    program(SCRIPT).passes("")
    assert read_hits("tool.c") == {2: 1}
    assert read_hits("shop.c") == {1: 2}


def test_one_command_with_two_sources_of_same_name_is_refused(program):
    build = "${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}/tool/shop.c ${PROJECT_SOURCE_DIR}/shop.c -o tool"
    write_project(RUN, after_target=f"add_custom_target(build_tool ALL {build})")
    write("tool/shop.c", MAIN)

    program(SCRIPT).run("", status=2).assert_lines("mockd-coverage: */tool/shop.c and * same base name*")


def test_stale_program_does_not_affect_rebuilt_one(program):
    write_project(RUN, after_target="enable_testing()\nadd_test(NAME rebuild COMMAND sh ../../rebuild.sh)")
    write("new.c", UNTESTED + RUN)
    write(
        "rebuild.sh",
        "mv shop stale && cp ../../new.c ../../shop.c && cmake --build . --clean-first && ./stale",
    )

    program(SCRIPT).passes("")
    assert read_hits("shop.c") == {1: 0, 2: 1}


def test_object_outside_build_directory_works_in_next_run(program):
    vendored = """execute_process(COMMAND make -C ${PROJECT_SOURCE_DIR}/vendor price.o)
    target_link_libraries(shop ${PROJECT_SOURCE_DIR}/vendor/price.o)
    """
    write_project("int price(void);\nint run(void) { return price(); }\n", after_target=vendored)
    write("vendor/price.c", "int price(void) { return 0; }\n")

    program(SCRIPT).passes("")
    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)
    assert sorted(os.listdir("vendor")) == ["price.c", "price.o"]


def test_system_library_is_found(program):
    write_project(RUN, after_target="find_library(MATH m REQUIRED)")

    program(SCRIPT).passes("")


def test_project_without_tests_fails_without_report(program):
    write_project(RUN)
    write("CMakeLists.txt", Path("CMakeLists.txt").read_text().partition("enable_testing")[0])

    assert "lines:" not in program(SCRIPT).run("", status=CTEST_FAILED)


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
        "fail-under-line =",
        "fail-under-line = 90 percent",
        "fail-under-branch = 101",
        "exclude-throw-branches = true",
        "exclude = vendor(",
        "root = src",
    ],
)
def test_invalid_setting_fails_before_build(program, setting):
    write_project(RUN)
    write("gcovr.cfg", f"# minimum\n{setting}\n")

    program(SCRIPT).fails("").assert_lines(f'gcovr.cfg:2: expected *"{setting}"')
    assert not Path("build/coverage/CMakeCache.txt").exists()


@pytest.mark.parametrize(
    "name", ["fail-under-lines", "html-detail", "json-add-tracefile", "exclude-unreachable-branches"]
)
def test_unknown_or_unimplemented_setting_is_refused(program, name):
    write("gcovr.cfg", f"{name} = yes\n")

    program(SCRIPT).fails("").assert_lines(f'gcovr.cfg:1: unsupported setting "{name}"; *')


def test_settings_for_output_of_gcovr_are_ignored(program):
    settings = """root = .
    print-summary = yes
    output = report.html
    html-details = yes
    xml = report.xml
    gcov-parallel = 4
    fail-under-line = 81
    """
    write_project(PRICE)
    write("gcovr.cfg", settings)

    assert_total(program(SCRIPT).run("", status=2), "lines", 4, 5)
    assert not list(Path().glob("report.*"))


def test_second_run_is_refused_and_leaves_first_intact(program):
    write_project(RUN, after_target="enable_testing()\nadd_test(NAME second COMMAND sh ../../second.sh)")
    write("second.sh", f"cd ../.. && mkdir once && ! '{SCRIPT}' 2>second.log")

    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)
    assert "another run" in Path("second.log").read_text()


def test_leftover_processes_do_not_block_next_run(program):
    daemons = """execute_process(COMMAND sh ${PROJECT_SOURCE_DIR}/daemon.sh)
    add_custom_target(daemon ALL sh ${PROJECT_SOURCE_DIR}/daemon.sh)
    enable_testing()
    add_test(NAME daemon COMMAND sh ${PROJECT_SOURCE_DIR}/daemon.sh)
    """
    write_project(RUN, after_target=daemons)
    write("daemon.sh", "setsid sleep 600 >/dev/null 2>&1 &")

    program(SCRIPT).passes("")
    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)


def test_long_text_after_last_declaration_does_not_stall_report(program):
    # A quadratic search would take many times the test's timeout.
    defines = "".join(f"#define REGISTER_{number} {'0' * 1000}\n" for number in range(1000))
    write_project(RUN + defines)

    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)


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

    program(SCRIPT).fails("").assert_lines("mockd-coverage: nothing to measure*")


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

    assert_total(program(SCRIPT).passes("-S shop"), "lines", 1, 2)


def test_settings_in_other_source_directory_are_refused(program, monkeypatch):
    write_project(RUN)
    write("gcovr.cfg", "fail-under-line = 100\n")
    Path("elsewhere").mkdir()
    monkeypatch.chdir("elsewhere")

    program(SCRIPT).fails("-S ..").assert_lines("mockd-coverage: */gcovr.cfg would be ignored*")


@pytest.mark.parametrize("option", ["-h", "--help"])
def test_help_keeps_last_report(program, option):
    write("build/coverage/coverage.xml", "")

    program(SCRIPT).passes(option).assert_lines("usage: mockd-coverage *")
    assert Path("build/coverage/coverage.xml").exists()


def test_missing_gcov_fails_before_build(program, monkeypatch):
    write_project(RUN)
    monkeypatch.setenv("GCOV", "/missing/gcov")

    program(SCRIPT).fails("").assert_lines("mockd-coverage: cannot find /missing/gcov; *")
    assert not Path("build").exists()


def test_run_that_skips_every_test_fails(program):
    write_project(RUN)
    write("tests/main.c", "int main(void) { return 77; }\n")
    write("CMakeLists.txt", Path("CMakeLists.txt").read_text().replace("TIMEOUT 60", "SKIP_RETURN_CODE 77"))

    program(SCRIPT).fails("").assert_lines("mockd-coverage: nothing was tested*")


@pytest.mark.parametrize("compiler", ["{directory}/my gcc", "gcc -g"])
def test_compiler_may_have_space_in_path_or_arguments(program, monkeypatch, compiler):
    write_project(RUN)
    write_shell_script('exec gcc "$@"', path="my gcc")
    monkeypatch.setenv("CC", compiler.format(directory=Path.cwd()))

    assert_total(program(SCRIPT).passes(""), "lines", 1, 1)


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


@pytest.mark.parametrize("compiler", ["clang-22", "gcc-12"])
def test_other_compiler_fails_before_build(program, monkeypatch, compiler):
    if not shutil.which(compiler):
        pytest.skip(f"{compiler} is not installed")
    write_project(RUN)
    monkeypatch.setenv("CC", compiler)

    program(SCRIPT).fails("").assert_lines("mockd-coverage: GCC 16 is required*")
    assert not Path("build/coverage/shop").exists()


def test_build_directory_can_be_rebuilt_without_script(program):
    write_project(RUN)
    program(SCRIPT).passes("")

    program("cmake").passes("--build build/coverage --clean-first")
