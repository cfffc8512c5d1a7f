"""Reads gcovr's configuration file. As a program, only checks it.

usage: settings.py FILE, in the project's root directory
"""

import re
import sys
from pathlib import Path
from typing import Optional

SUPPORTED = ["exclude", "filter", "exclude-throw-branches", "fail-under-line", "fail-under-branch", "root"]

# These affect only what gcovr writes and how it runs, and not the figures. The names are those of gcovr 5 to
# 8. A prefix would not do, because it would accept typos, and json-add-tracefile.
IGNORED = """
    output print-summary verbose no-color force-color timestamp source-encoding calls decisions
    sort sort-branches sort-percentage sort-uncovered sort_reverse
    medium-threshold medium-threshold-branch medium-threshold-line
    high-threshold high-threshold-branch high-threshold-line
    clover clover-pretty clover-project cobertura cobertura-pretty xml xml-pretty
    coveralls coveralls-pretty csv
    html html-absolute-paths html-block-ids html-css html-details html-details-syntax-highlighting
    html-encoding html-nested html-self-contained html-single-page html-static-report
    html-syntax-highlighting html-tab-size html-template-dir html-theme html-title
    html-medium-threshold html-medium-threshold-branch html-medium-threshold-line
    html-high-threshold html-high-threshold-branch html-high-threshold-line
    jacoco jacoco-pretty jacoco-report-name
    json json-base json-pretty json-summary json-summary-pretty json-trace-data-source
    lcov lcov-comment lcov-test-name lcov_format_version
    markdown markdown-file-link markdown-heading-level markdown-summary markdown-theme markdown-title
    sonarqube sonarqube-metric sonarqube-pretty
    txt txt-branch txt-covered txt-metric txt-metrics txt-summary
    trace-exclude trace-include warn-excluded-lines-with-hits
    delete-gcov-files delete-input-files keep-gcov-files keep-intermediate-files
    gcov-ignore-errors gcov-ignore-parse-errors gcov-parallel gcov-suspicious-hits-threshold
    gcov-executable gcov-object-directory object-directory
""".split()

PERCENTAGE = re.compile(r"(100(\.0*)?|\d?\d(\.\d*)?|\.\d+)%?")


def get_value_error(name: str, value: str) -> Optional[str]:
    if not value:
        return "expected a value"
    if name == "root":
        return None if Path(value).resolve() == Path.cwd() else "expected the directory of this command"
    if name == "exclude-throw-branches":
        return None if value in ("yes", "no") else "expected yes or no"
    if name.startswith("fail-under-"):
        return None if PERCENTAGE.fullmatch(value) else "expected a number from 0 to 100"
    try:
        re.compile(value)
    except re.error as error:
        return f"expected a regular expression ({error})"
    return None


def read_settings(config: Path) -> dict[str, list[str]]:
    """Returns the values of each supported setting, or exits if the file has an error."""
    settings: dict[str, list[str]] = {name: [] for name in SUPPORTED}
    text = config.read_text("utf-8-sig", "replace") if config.exists() else ""
    for number, line in enumerate(text.split("\n"), 1):
        name, _, value = map(str.strip, line.partition("#")[0].partition("="))
        is_blank = not name and not value
        if is_blank or name in IGNORED:
            continue

        if name not in SUPPORTED:
            advice = f"use one of {', '.join(SUPPORTED)}, or move it to gcovr's command line"
            sys.exit(f'{config}:{number}: unsupported setting "{name}"; {advice}')
        error = get_value_error(name, value)
        if error:
            sys.exit(f'{config}:{number}: {error}, got "{line}"')
        settings[name].append(value)
    return settings


if __name__ == "__main__":
    read_settings(Path(sys.argv[1]))
