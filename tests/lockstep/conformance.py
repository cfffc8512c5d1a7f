# SPDX-License-Identifier: MIT
"""Runs scenarios on real Disque in lockstep, and compares the failures with the expected differences."""

import argparse
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

REAL_NOTICE = "ran on real Disque in lockstep: "
SKIP_PREFIX = "skip "
SCENARIO_FAILED = 1  # any other nonzero status means that scn itself has failed


@dataclass
class Difference:
    reason: str
    is_skipped: bool


def read_differences(path: Path) -> dict[Path, Difference]:
    """Parses the list of expected differences, whose first paragraph describes its format."""
    differences: dict[Path, Difference] = {}
    for paragraph in path.read_text().split("\n\n"):
        lines = paragraph.splitlines()
        reason = " ".join(line.removeprefix("#").strip() for line in lines if line.startswith("#"))

        for line in lines:
            if line == "" or line.startswith("#"):
                continue
            scenario = Path(line.removeprefix(SKIP_PREFIX))
            if reason == "":
                sys.exit(f"{path}: {scenario} has no reason; start its paragraph with a comment")
            if not scenario.is_file():
                sys.exit(f"{path}: {scenario} does not exist; remove it from the list")
            if scenario.resolve() in differences:
                sys.exit(f"{path}: {scenario} is listed twice")
            differences[scenario.resolve()] = Difference(reason, line.startswith(SKIP_PREFIX))
    return differences


def find_scenarios(paths: list[Path]) -> list[Path]:
    scenarios = []
    for path in paths:
        scenarios += sorted(path.rglob("*.scn")) if path.is_dir() else [path]
    return scenarios


def run_scenario(scn: str, server: str, scenario: Path) -> subprocess.CompletedProcess[str]:
    # The timeout is long, so that no verdict depends on the speed of the machine.
    return subprocess.run(
        [scn, "run", "--quiet", "--timeout", "10m", scenario],
        env=os.environ | {"MOCKD_REAL": server},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )


def describe_surprise(run: subprocess.CompletedProcess[str], expected: Difference | None) -> str | None:
    """Returns None if the run has the expected verdict."""
    if run.returncode == 0 and expected is None:
        return None
    if run.returncode == SCENARIO_FAILED and expected is not None:
        return None

    if run.returncode == 0 and expected is not None:
        return f"passes, so remove it from the expected differences, which say: {expected.reason}"
    return f"fails unexpectedly, with exit status {run.returncode}:\n{run.stdout}"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--differences", type=Path, default=Path(__file__).with_name("differences.txt"))
    parser.add_argument("scn")
    parser.add_argument("server", help="the real disque-server")
    parser.add_argument("paths", type=Path, nargs="+", help="scenarios, or directories of them")
    return parser.parse_args()


def main() -> None:
    arguments = parse_arguments()
    differences = read_differences(arguments.differences)
    skipped = {path for path, difference in differences.items() if difference.is_skipped}
    found = find_scenarios(arguments.paths)
    scenarios = [path for path in found if path.resolve() not in skipped]
    if not scenarios:
        sys.exit("no scenario to run")

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        runs = list(pool.map(lambda path: run_scenario(arguments.scn, arguments.server, path), scenarios))
    if not any(REAL_NOTICE in run.stdout for run in runs):
        sys.exit(f"no scenario ran on real Disque:\n{runs[0].stdout}")

    passed = differed = surprising = 0
    for scenario, run in zip(scenarios, runs):
        surprise = describe_surprise(run, differences.get(scenario.resolve()))
        if surprise is not None:
            print(scenario, surprise)
            surprising += 1
        elif run.returncode == 0:
            passed += 1
        else:
            differed += 1

    print(
        f"lockstep: {passed} passed, {differed} differed as expected, "
        f"{len(found) - len(scenarios)} skipped, {surprising} unexpected"
    )
    sys.exit(1 if surprising > 0 else 0)


if __name__ == "__main__":
    main()
