"""Tests `scripts/lint` and `scripts/check-clang` on a miniature source archive."""

import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from textwrap import dedent

import pytest

ROOT = Path(__file__).parents[2]


@dataclass
class Language:
    tool: str
    source: str  # path of a source file
    test: str  # path of a test
    template: str  # a file in which VALUE stands for `correct` or `wrong`
    correct: str
    wrong: str
    finding: str

    def write(self, path, value):
        write_file(path, dedent(self.template).lstrip().replace("VALUE", value))


C = Language(
    tool="clang-tidy",
    source="src/new.c",
    test="tests/test_new.c",
    template="""
        int get(void)
        {
            int *pointer = VALUE;
            return *pointer;
        }
        """,
    correct="&(int){FROM_CMAKE}",
    wrong="0",
    finding="NullDereference",
)
PYTHON = Language(
    tool="mypy",
    source="src/new.py",
    test="src/test_new.py",
    template="count: int = VALUE\n",
    correct="1",
    wrong='"one"',
    finding="Incompatible types",
)
JAVASCRIPT = Language(
    tool="npm",
    source="src/new.js",
    test="src/new.test.js",
    template='require("node:path").basename(VALUE);\n',
    correct='"mail"',
    wrong="1",
    finding="not assignable",
)
GO = Language(
    tool="go",
    source="src/new.go",
    test="src/new_test.go",
    template="""
        package src

        import "fmt"

        func init() { fmt.Printf("%d", VALUE) }
        """,
    correct="1",
    wrong='"one"',
    finding="wrong type",
)


def write_file(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def write_header(path, text):
    guard = Path(path).stem.upper()
    write_file(path, f"#ifndef {guard}\n#define {guard}\n{text}\n#endif\n")


def exempt(path):
    write_file("scripts/lint-exempt.txt", f"old.c\n{path}\n")


@pytest.fixture
def lint(program):
    write_file("scripts/lint-exempt.txt", "old.c\n")
    write_file("old.c", "int old;\n")
    write_file(
        "CMakeLists.txt",
        """
        cmake_minimum_required(VERSION 4.4)
        project(miniature C)
        set(CMAKE_C_STANDARD 23)
        set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
        add_compile_definitions(FROM_CMAKE=1)
        include_directories(mockd/include)
        add_compile_options($<$<BOOL:${MOCKD_WERROR}>:-Werror>)
        add_library(old old.c)
        """,
    )
    for name in ("scripts/lint", "scripts/check-clang", ".clang-tidy", ".gitignore"):
        shutil.copy(ROOT / name, name)
    return program(Path("scripts/lint").absolute())


def require(tool):
    if shutil.which(tool) is None:
        pytest.skip(f"{tool} is not installed")
    if tool == "npm" and subprocess.run(["npm", "view", "--prefer-offline", "typescript@7"]).returncode != 0:
        pytest.skip("npm cannot download TypeScript")


@pytest.fixture(autouse=True)
def require_git():
    require("git")


@pytest.fixture
def require_clang_tidy():
    command = shutil.which("clang-tidy-22") or shutil.which("clang-tidy")
    if command is None or " 22." not in subprocess.check_output([command, "--version"], text=True):
        pytest.skip("clang-tidy 22 is not installed")


@pytest.fixture(params=[C, PYTHON, JAVASCRIPT, GO], ids=["c", "python", "javascript", "go"])
def language(request):
    if request.param is C:
        request.getfixturevalue("require_clang_tidy")
    else:
        require(request.param.tool)
    return request.param


def test_correct_file_passes(lint, language):
    language.write(language.source, language.correct)

    lint.passes("--new")


@pytest.mark.parametrize(
    "declaration, status",
    [
        ("[[gnu::format(printf, 1, 2)]] void say(const char *, ...);", 0),
        ("void say(const char *, ...) [[gnu::format(printf, 1, 2)]];", 123),  # the status of xargs
    ],
)
def test_clang_checks_old_file(lint, program, declaration, status):
    require("clang-check-22")
    write_file("old.c", declaration)

    program(Path("scripts/check-clang").absolute()).run("", status=status)


def test_defect_in_new_file_fails(lint, language):
    language.write(language.source, language.wrong)

    assert language.finding in lint.fails("--new")


def test_old_file_is_exempt(lint, language):
    old_path = language.source.replace("src/new", "old/old")
    language.write(old_path, language.wrong)
    language.write(language.source, language.correct)
    exempt(old_path)

    lint.passes("--new")


def test_only_c_tests_are_checked(lint, language):
    language.write(language.test, language.wrong)
    language.write(language.source, language.correct)

    lint.run("--new", status=1 if language is C else 0)


def test_missing_list_fails(lint):
    Path("scripts/lint-exempt.txt").unlink()

    assert "cannot tell which files are new" in lint.fails("--new")


@pytest.mark.usefixtures("require_clang_tidy")
class TestC:
    @pytest.mark.parametrize("name", ["new.h", "café.c", 'a "quoted" name.c'])
    def test_defect_is_found_under_any_name(self, lint, name):
        C.write(f"src/{name}", C.wrong)

        assert C.finding in lint.fails("--new")

    @pytest.mark.parametrize("include", ["#include <mockd/internal/cmocka_new.h>", ""])
    def test_defect_in_part_of_cmocka_fixture_fails(self, lint, include):
        part = C.template.replace("VALUE", "NULL")  # only the public header defines NULL
        write_header("mockd/include/mockd/internal/cmocka_new.h", part)
        write_header("mockd/include/mockd/cmocka.h", f"#include <stddef.h>\n{include}")
        exempt("mockd/include/mockd/cmocka.h")

        assert C.finding in lint.fails("--new")

    @pytest.mark.parametrize(
        "assertion, status",
        [
            ("assert_true(value != NULL)", 0),
            ('if (value == NULL) fail_msg("%s", "unset")', 0),
            ('if (value == NULL) print_error("unset")', 1),
        ],
    )
    def test_failed_assertion_ends_path(self, lint, assertion, status):
        write_file("tests/test.h", (ROOT / "tests/support/test.h").read_text())
        exempt("tests/test.h")
        write_file(
            C.test,
            f"""
            #include "test.h"

            size_t measure(const char *value)
            {{
                {assertion};
                return strlen(value);
            }}
            """,
        )

        lint.run("--new", status=status)

    def test_archive_in_ignored_directory_is_checked(self, lint, program):
        C.write(C.source, C.wrong)
        shutil.copytree(".", "vendor/archive", ignore=shutil.ignore_patterns("vendor"))
        write_file(".gitignore", "vendor/\n")
        program("git").passes("init")

        assert C.finding in program("vendor/archive/scripts/lint").fails("--new")

    def test_file_that_does_not_compile_fails(self, lint):
        write_file(C.source, "#include <missing.h>\n")

        assert "missing.h" in lint.fails("--new")

    def test_missing_compile_database_fails(self, lint):
        write_file(C.source, "int correct;\n")
        write_file("CMakeLists.txt", 'message(FATAL_ERROR "no libevent")\n')

        assert "no libevent" in lint.fails("--new")


@pytest.mark.parametrize("interpreter", ["/usr/bin/python3", "/usr/bin/env python"])
def test_python_needs_annotations(lint, interpreter):
    require("mypy")
    write_file("src/tool", f"#!{interpreter}\ndef double(number):\n    return 2 * number\n")

    assert "missing a type annotation" in lint.fails("--new")


def test_script_sees_globals_of_old_scripts(lint):
    require("npm")
    write_file("page/old.js", 'const title = "report";\n')
    write_file("page/new.js", "document.title = title.toFixed();\n")
    exempt("page/old.js")

    assert "'toFixed' does not exist" in lint.fails("--new")


def test_javascript_may_require_package(lint):
    require("npm")
    write_file(JAVASCRIPT.source, 'const Redis = require("ioredis");\nnew Redis().ping();\n')

    lint.passes("--new")


def test_go_outside_module_may_import_redigo(lint):
    require("go")
    if not Path("/usr/share/gocode/src/github.com/gomodule/redigo").exists():
        pytest.skip("golang-github-gomodule-redigo-dev is not installed")
    write_file(GO.source, 'package src\n\nimport "github.com/gomodule/redigo/redis"\n\nvar conn redis.Conn\n')

    lint.passes("--new")


def write_program(path, commands):
    write_file(path, f"#!/bin/sh\n{commands}\n")
    Path(path).chmod(0o755)


def write_black(path, version):
    write_program(path, f"echo black, {version}")


class TestBlack:
    @pytest.fixture(autouse=True)
    def stub_tools(self, monkeypatch):
        for tool in "npx", "gofmt":
            write_program(f"bin/{tool}", "true")
        write_program("bin/clang-format-22", "echo version 22.1")
        write_black("bin/black", "23.1.0")
        write_black("download/black", "26.5.1")
        write_program(
            "bin/micromamba",
            """
            until [ "$1" = --prefix ]; do shift; done
            install -D download/black "$2/bin/black" && echo >>downloads
            """,
        )
        write_file("src/a.py", "count = 1\n")
        write_file("src/a.js", "let count;\n")
        write_file("src/a.go", "package src\n")
        monkeypatch.setenv("PATH", os.path.abspath("bin"), prepend=":")
        monkeypatch.delenv("INSTALL_DEPS", raising=False)

    def test_old_version_is_replaced_by_one_download(self, lint):
        assert "black, 26.5.1" in lint.passes("--format")
        assert "black, 26.5.1" in lint.passes("--format")
        assert Path("downloads").read_text() == "\n"

    def test_right_version_on_path_is_used(self, lint):
        write_black("bin/black", "26.1.0")

        assert "black, 26.1.0" in lint.passes("--format")
        assert not Path("downloads").exists()

    def test_download_can_be_declined(self, lint, monkeypatch):
        monkeypatch.setenv("INSTALL_DEPS", "no")

        assert "Install black=26" in lint.passes("--format")
        assert not Path("downloads").exists()
