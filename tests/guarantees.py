# SPDX-License-Identifier: MIT
"""Checks docs/guarantees.md and scenarios/losses against the current output of `scn survive`, or regenerates them with --write.
Usage: guarantees.py SCN [--write], from the source root.

- In each table, the header row links to scenarios, and every other row corresponds to a line of `scn survive` output.
- The second line of each scenario in scenarios/losses is a comment with the command that generates that scenario.
- The tables use the fault durations that `scn survive` selects. This script also checks that other durations give no worse outcome."""
import pathlib
import re
import subprocess
import sys
import tempfile

PAGE = pathlib.Path("docs/guarantees.md")
LINK = re.compile(r"scenarios/guarantees/([a-z0-9-]+)\.scn")
OUTCOMES = ["not-added", "once", "duplicate", "after-ack", "lost"]
DURATIONS_MS = [3, 10, 30, 100, 300, 700, 1100, 1500, 1700, 1900, 2100, 2300, 2600, 3000, 3500, 4000, 5000, 6500, 7600, 10000, 13000,
                14900, 15050, 15150, 16000, 20000, 31000, 61000, 121000]


def run_survive(scn, *arguments):
    return subprocess.run([scn, "survive", *arguments], stdout=subprocess.PIPE, text=True, check=False).stdout


def survive(scn, *arguments):
    """Returns a dictionary that maps each fault kind to its number of runs, followed by a count for each entry in OUTCOMES."""
    rows = re.findall(r"^(no fault|[a-z-]+ and [a-z-]+|[a-z-]+)\b.*?((?: +\d+){6})$", run_survive(scn, *arguments), re.MULTILINE)
    return {kind: [int(number) for number in numbers.split()] for kind, numbers in rows}


def worst_outcome(numbers):
    return max(outcome for outcome, count in enumerate(numbers[1:]) if count > 0 or outcome == OUTCOMES.index("once"))


def cell_text(numbers):
    worst = worst_outcome(numbers)
    if OUTCOMES[worst] == "once" or numbers[0] == 1:
        return OUTCOMES[worst]
    text = f"{OUTCOMES[worst]}: {numbers[1 + worst]} of {numbers[0]}"
    return f"**{text}**" if OUTCOMES[worst] == "lost" else text


def fill_outputs(text, scn):
    """Regenerates the output shown below each `$ scn survive` command in `text`, unless that output starts with an ellipsis."""
    return re.sub(r"(    \$ scn survive (.*)\n)(?!    \.\.\.)(?:    .*\n|\n(?=    ))*",
                  lambda match: match[1] + re.sub("^(?=.)", "    ", run_survive(scn, *match[2].split()), flags=re.MULTILINE), text)


def fill_tables(text, found):
    columns, lines = [], []
    for line in text.split("\n"):
        if not line.startswith("|"):
            columns = []
        elif LINK.search(line):
            columns = LINK.findall(line)
        elif columns and not line.startswith("| ---"):
            title = line.split("|")[1].strip()
            kind = (re.findall(r"`([a-z -]+)`", title) or [title])[0]
            line = "| " + " | ".join([title] + [cell_text(found[name][kind]) for name in columns]) + " |"
        lines.append(line)
    return "\n".join(lines)


def check_other_durations(scn, name, rows):
    """Yields a message for each fault kind whose outcome is worse with the durations in DURATIONS_MS."""
    durations = ",".join(f"{ms}ms" for ms in DURATIONS_MS)
    others = survive(scn, "--only", "crash-restart,partition,freeze,message-late", "--durations", durations, f"scenarios/guarantees/{name}.scn")
    for kind, numbers in others.items():
        if worst_outcome(numbers) > worst_outcome(rows[kind]):
            yield f"{name}, {kind}: {cell_text(rows[kind])}, but {cell_text(numbers)} with --durations {durations}"


def regenerate_case(scn, path):
    """Regenerates a scenario by running the command on its second line. Keeps the first two lines and any `check why` steps."""
    title, command, steps = path.read_text(encoding="utf-8").split("\n", 2)
    checks = "".join(re.findall(r"^check why .*\n", steps, re.M))
    with tempfile.TemporaryDirectory(prefix="guarantees-") as directory:
        run_survive(scn, "--output-dir", directory, *command.split()[3:])  # skip the "# scn survive" prefix
        [case] = pathlib.Path(directory).glob("*.scn")
        return "\n".join([title, command, case.read_text(encoding="utf-8").split("\n", 2)[2]]) + checks


def main():
    scn, should_write = sys.argv[1], "--write" in sys.argv
    names = sorted(path.stem for path in pathlib.Path("scenarios/guarantees").glob("*.scn"))
    cases = sorted(pathlib.Path("scenarios/losses").glob("*.scn"))
    found, errors = {}, []
    for name in names:
        path = f"scenarios/guarantees/{name}.scn"
        found[name] = {**survive(scn, path), **survive(scn, "--max-faults", "2", "--only", "crash-stop,crash-restart", path)}
        errors += check_other_durations(scn, name, found[name])
    expected = {path: regenerate_case(scn, path) for path in cases}
    expected[PAGE] = fill_outputs(fill_tables(PAGE.read_text(encoding="utf-8"), found), scn)
    for path, new in expected.items():
        old = path.read_text(encoding="utf-8")
        if should_write:
            path.write_text(new, encoding="utf-8")
        elif old != new:
            errors += [f"{path} is out of date:\n  found:    {before}\n  expected: {after}"
                       for before, after in zip(old.split("\n"), new.split("\n")) if before != after]
    print(*errors, f"{len(names)} scenarios, {len(cases)} cases: {len(errors)} errors", sep="\n")
    sys.exit(bool(errors))


if __name__ == "__main__":
    main()
