"""Sums gcov's counts once, and derives every report and the minimum from that sum.

usage: report.py BUILD_DIR [--settings FILE], in the project's root directory
"""

import argparse
import json
import os
import re
import subprocess
import sys
import time
from bisect import bisect
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cache
from pathlib import Path
from typing import Any, Collection, Iterator, NamedTuple
from xml.etree.ElementTree import Element, ElementTree, SubElement

from counters import write_gcda
from settings import read_settings

PARSER = argparse.ArgumentParser()
PARSER.add_argument("build", type=Path)
PARSER.add_argument("--settings", type=Path, default="gcovr.cfg")
ARGS = PARSER.parse_args()

OUT: Path = ARGS.build
EXCLUDED_DIRECTORIES = [Path(name).absolute() for name in ("build", "test", "tests", str(OUT))]
EXCLUDED_DIRECTORIES += [path.resolve() for path in EXCLUDED_DIRECTORIES]

COMMENT_OR_LITERAL = re.compile(r"""//.*|/\*.*?(\*/|$)|"(\\.|[^"\\])*"|'(\\.|[^'\\])'""")
ASSERTION = re.compile(r"(?<![\w.>:])assert\s*\([^;]*")
FUNCTION_HEADER = re.compile(r"^(?!else\b)\w[\w\s*]*[\s*]\w+\([^()]*\)\s*\{")
MAY_BRANCH = re.compile(r"[()?]|&&|\|\|")  # parentheses cover conditions, loops and macros
BLOCK_COMMENT_OR_LITERAL = re.compile(rf"/\*[\s\S]*?\*/|{COMMENT_OR_LITERAL.pattern}")
# The lookbehind keeps the search from starting again at each character of the text after the last one.
DECLARATION = re.compile(r"(?<![^;{}])[^;{}]*[;{}]")
# A function that is constexpr (perhaps through a macro), defaulted, or implicit and thus without parameters.
MAY_BE_CONSTANT = re.compile(r"(?i:constexpr|consteval)|=\s*default\b|^[^(]*$")


class Position(NamedTuple):
    line: int
    column: int


class Function(NamedTuple):
    line: int
    name: str  # empty for a template, so that its instantiations count as one function


class Compilation(NamedTuple):
    report: Any  # gcov's JSON
    compiled_file: str
    is_extra_pass: bool


@dataclass
class Source:
    """One file's execution counts. A branch is identified by its line, a function's name and an index."""

    lines: Counter[int] = field(default_factory=Counter)
    branches: dict[int, Counter[tuple[str, int]]] = field(default_factory=lambda: defaultdict(Counter))
    calls: Counter[Function] = field(default_factory=Counter)
    function_names: dict[Function, str] = field(default_factory=dict)


class Total:
    def __init__(self, counters: Collection[Counter[Any]]) -> None:
        self.valid = sum(len(counter) for counter in counters)
        self.covered = sum(len(+counter) for counter in counters)  # + keeps the positive counts
        self.rate = Fraction(self.covered, self.valid) if self.valid else Fraction(1)

    def __str__(self) -> str:
        percent = float(100 * self.rate)
        if 0 < self.rate < 1:
            percent = min(max(percent, 0.1), 99.9)  # as in genhtml
        return f"{percent:.1f}% ({self.covered} out of {self.valid})"


def get_totals(sources: Collection[Source]) -> dict[str, Total]:
    return {
        "lines": Total([source.lines for source in sources]),
        "functions": Total([source.calls for source in sources]),
        "branches": Total([line for source in sources for line in source.branches.values()]),
    }


def read_lines(path: Path) -> list[str]:
    return path.read_text("latin-1").split("\n")


def find_source(name: str, working_directory: Path, compiled_file: str) -> Path:
    """A #line directive is relative to wherever its generator ran, so also try above the compiled file."""
    directories = [working_directory, *(working_directory / compiled_file).parents]
    candidates = (directory / name for directory in directories)
    return next(filter(Path.is_file, candidates), working_directory / name)


def choose_name(path: Path) -> Path:
    """Follows symbolic links, unless they lead out of the project."""
    real = path.resolve()
    apparent = Path(os.path.normpath(path))
    leaves_project = apparent.is_relative_to(Path.cwd()) and not real.is_relative_to(Path.cwd())
    return apparent if leaves_project and apparent.resolve() == real else real


def is_measured(path: Path, settings: dict[str, list[str]]) -> bool:
    def matches(pattern: str) -> bool:
        return re.match(pattern, str(path) if os.path.isabs(pattern) else os.path.relpath(path)) is not None

    if any(map(path.is_relative_to, EXCLUDED_DIRECTORIES)) or any(map(matches, settings["exclude"])):
        return False
    return any(map(matches, settings["filter"])) if settings["filter"] else path.is_relative_to(Path.cwd())


@cache
def find_constant_declarations(path: Path) -> list[tuple[Position, Position]]:
    """Returns the start and end of each declaration that MAY_BE_CONSTANT matches."""
    text = path.read_text("latin-1")
    code = BLOCK_COMMENT_OR_LITERAL.sub(lambda match: re.sub(".", " ", match[0]), text)
    line_starts = [0, *(newline.end() for newline in re.finditer("\n", code))]

    def get_position(offset: int) -> Position:
        line = bisect(line_starts, offset)
        return Position(line, offset - line_starts[line - 1] + 1)

    declarations = [match for match in DECLARATION.finditer(code) if MAY_BE_CONSTANT.search(match[0])]
    return [(get_position(match.start()), get_position(match.end())) for match in declarations]


def remove_constant_functions(path: Path, file: dict[str, Any]) -> None:
    """The compiler may have evaluated those that only the extra pass emits, so no test can cover them."""
    names = set()
    for function in file["functions"]:
        position = Position(function["start_line"], function["start_column"])
        if any(start <= position < end for start, end in find_constant_declarations(path)):
            names.add(function["name"])
    file["functions"] = [function for function in file["functions"] if function["name"] not in names]
    file["lines"] = [line for line in file["lines"] if line.get("function_name") not in names]


def add_counts(source: Source, file: dict[str, Any], skips_throws: bool) -> None:
    one_line_functions = {}  # a macro can define several on a line, each with its own branches
    for function in file["functions"]:
        name = function["demangled_name"]
        key = Function(function["start_line"], "" if "<" in name else name)
        source.calls[key] += max(function["execution_count"], 0)
        source.function_names[key] = name
        if function["start_line"] == function["end_line"]:
            one_line_functions[function["name"]] = key.name

    # If a process ended in mid-computation, gcov may derive a negative count.
    for line in file["lines"]:
        source.lines[line["line_number"]] += max(line["count"], 0)
        owner = one_line_functions.get(line.get("function_name"), "")
        for index, branch in enumerate(line["branches"]):
            if not (branch["throw"] and skips_throws):
                source.branches[line["line_number"]][owner, index] += max(branch["count"], 0)


def run_gcov(notes: Path) -> Any:
    program = os.environ.get("GCOV") or "gcov"
    command = [program, "--branch-probabilities", "--json-format", "--stdout", str(notes)]
    gcov = subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace")
    if gcov.returncode != 0:
        sys.exit(f"{gcov.stderr}mockd-coverage: gcov failed on {notes}; set GCOV to the gcov of your gcc")
    return json.loads(gcov.stdout)


def run_gcov_on_build() -> Iterator[Compilation]:
    for link in sorted(OUT.rglob("*.gcno.files")):
        notes = link.with_suffix("")
        if not (notes.exists() and link.exists()):
            continue
        compiled_file = os.fsdecode((link / "source").read_bytes())
        write_gcda(notes, link)
        yield Compilation(run_gcov(notes), compiled_file, is_extra_pass=False)
        if (link / "inline.gcno").exists():
            yield Compilation(run_gcov(link / "inline.gcno"), compiled_file, is_extra_pass=True)


def read_counts(settings: dict[str, list[str]]) -> dict[Path, Source]:
    sources: dict[Path, Source] = defaultdict(Source)
    names: dict[Path, Path] = {}  # by real path, because several links can lead to one file
    for compilation in run_gcov_on_build():
        working_directory = Path(compilation.report["current_working_directory"])
        for file in compilation.report["files"]:
            path = choose_name(find_source(file["file"], working_directory, compilation.compiled_file))
            # A #line directive can name a file that does not exist.
            if not (file["lines"] and is_measured(path, settings) and path.is_file()):
                continue
            if compilation.is_extra_pass:
                remove_constant_functions(path, file)
            source = sources[names.setdefault(path.resolve(), path)]
            add_counts(source, file, "yes" in settings["exclude-throw-branches"])
    return dict(sorted(sources.items()))


def only_asserts(text: str) -> bool:
    """Returns whether only an assertion can branch on this line. No passing test takes all its branches."""
    other_code, assertions = ASSERTION.subn("", COMMENT_OR_LITERAL.sub("", text))
    return assertions > 0 and not MAY_BRANCH.search(FUNCTION_HEADER.sub("", other_code))


def only_has_braces(text: str) -> bool:
    return COMMENT_OR_LITERAL.sub("", text).strip("{} \t") == ""


def find_marked_lines(path: Path, prefix: str) -> set[int]:
    """Returns the lines that the markers LINE, START and STOP exclude, where each follows the prefix."""
    marked = set()
    start = None
    for number, text in enumerate(read_lines(path), 1):
        markers = re.findall(rf"(?:LCOV|GCOVR?)_{prefix}(\w+)", text)
        if "START" in markers and start is not None:
            break  # this section's STOP must not end the previous one
        if "START" in markers:
            start = number
        if start is not None or "LINE" in markers:
            marked.add(number)
        if "STOP" in markers:
            start = None
    if start is not None:
        sys.exit(f"{os.path.relpath(path)}:{start}: LCOV_{prefix}START has no matching LCOV_{prefix}STOP")
    return marked


def remove_excluded_lines(path: Path, source: Source) -> None:
    excluded = find_marked_lines(path, "EXCL_")
    without_branches = find_marked_lines(path, "EXCL_BR_")
    source.calls = Counter({key: count for key, count in source.calls.items() if key.line not in excluded})

    for number, text in enumerate(read_lines(path), 1):
        # In C++, a closing brace holds the cleanup code that only an exception reaches.
        is_unreached_brace = source.lines.get(number) == 0 and only_has_braces(text)
        if number in excluded or is_unreached_brace:
            del source.lines[number]
            source.branches.pop(number, None)
        elif number in without_branches or only_asserts(text):
            source.branches.pop(number, None)


def write_html(sources: dict[Path, Source]) -> None:
    records = []
    for path, source in sources.items():
        records.append(f"SF:{path}")
        for function, count in sorted(source.calls.items()):
            # lcov needs unique names, and version 1 ends a name at a comma.
            name = f"{source.function_names[function]}:{function.line}".replace(",", ";")
            records += [f"FN:{function.line},{name}", f"FNDA:{count},{name}"]
        for line, count in sorted(source.lines.items()):
            records.append(f"DA:{line},{count}")
            for index, taken in enumerate(source.branches[line].values()):
                records.append(f"BRDA:{line},0,{index},{taken}")
        records.append("end_of_record\n")
    (OUT / "coverage.info").write_text("\n".join(records), "utf-8")

    # lcov 2 would guess where each function ends, and reject a called function whose lines are excluded.
    options = ["--branch-coverage", "--rc", "derive_function_end_line=0", "--rc", "check_data_consistency=0"]
    subprocess.check_call(["genhtml", *options, "-o", OUT / "html", OUT / "coverage.info"], stdout=sys.stderr)


def describe_rates(totals: dict[str, Total]) -> dict[str, str]:
    line_rate = float(totals["lines"].rate)
    branch_rate = float(totals["branches"].rate)
    return {"line-rate": str(line_rate), "branch-rate": str(branch_rate), "complexity": "0"}


def write_cobertura(sources: dict[Path, Source], totals: dict[str, Total]) -> None:
    root = Element(
        "coverage", describe_rates(totals), version="mockd-coverage", timestamp=str(int(time.time()))
    )
    for kind in "lines", "branches":
        root.set(f"{kind}-covered", str(totals[kind].covered))
        root.set(f"{kind}-valid", str(totals[kind].valid))
    SubElement(SubElement(root, "sources"), "source").text = os.getcwd()
    package = SubElement(SubElement(root, "packages"), "package", describe_rates(totals), name="")
    classes = SubElement(package, "classes")

    for path, source in sources.items():
        name = os.path.relpath(path)
        file = SubElement(classes, "class", describe_rates(get_totals([source])), name=name, filename=name)
        SubElement(file, "methods")
        lines = SubElement(file, "lines")
        for number, count in sorted(source.lines.items()):
            line = SubElement(lines, "line", number=str(number), hits=str(count), branch="false")
            branches = Total([source.branches[number]])
            if branches.valid:
                percent = int(100 * branches.rate)
                line.set("branch", "true")
                line.set("condition-coverage", f"{percent}% ({branches.covered}/{branches.valid})")
    ElementTree(root).write(OUT / "coverage.xml", "utf-8", xml_declaration=True)


def meets_minimum(kind: str, total: Total, values: list[str]) -> bool:
    if values and 100 * total.rate < Fraction(values[-1].rstrip("%")):
        print(f"mockd-coverage: {total} of the {kind} is below the minimum of {values[-1]}", file=sys.stderr)
        return False
    return True


def main() -> int:
    settings = read_settings(ARGS.settings)
    sources = read_counts(settings)
    for path, source in sources.items():
        remove_excluded_lines(path, source)
    sources = {path: source for path, source in sources.items() if source.lines}
    if not sources:
        reason = f"every compiled source is excluded or outside {os.getcwd()}"
        sys.exit(f"mockd-coverage: nothing to measure; {reason}")

    totals = get_totals(sources.values())
    write_cobertura(sources, totals)
    write_html(sources)
    for kind, total in totals.items():
        print(f"{kind}: {total}")

    status = 0  # the bits are gcovr's
    if not meets_minimum("lines", totals["lines"], settings["fail-under-line"]):
        status |= 2
    if not meets_minimum("branches", totals["branches"], settings["fail-under-branch"]):
        status |= 4
    return status


sys.exit(main())
