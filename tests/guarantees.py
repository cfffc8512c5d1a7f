# SPDX-License-Identifier: MIT
"""Compares docs/guarantees.md and scenarios/losses with what `scn survive` finds now, or writes them anew.
usage: guarantees.py SCN [--write], in the source tree

- A table of the page names scenarios in its first line, by links, and a line of the output of `scn survive` in each other one.
- A case in scenarios/losses says in its second line which command finds it.
- The faults of the tables end when `scn survive` thinks that it matters. Here they last for other times too: no cell may get worse."""
import pathlib
import re
import subprocess
import sys
import tempfile

PAGE = pathlib.Path("docs/guarantees.md")
LINK = re.compile(r"scenarios/guarantees/([a-z0-9-]+)\.scn")
FATES = ["not-added", "once", "duplicate", "after-ack", "lost"]
DURATIONS_MS = [3, 10, 30, 100, 300, 700, 1100, 1500, 1700, 1900, 2100, 2300, 2600, 3000, 3500, 4000, 5000, 6500, 7600, 10000, 13000,
                14900, 15050, 15150, 16000, 20000, 31000, 61000, 121000]


def run_survive(scn, *arguments):
    return subprocess.run([scn, "survive", *arguments], stdout=subprocess.PIPE, text=True, check=False).stdout


def survive(scn, *arguments):
    """Returns the numbers of each line: runs, then one for each of FATES."""
    rows = re.findall(r"^(no fault|[a-z-]+ and [a-z-]+|[a-z-]+)\b.*?((?: +\d+){6})$", run_survive(scn, *arguments), re.MULTILINE)
    return {kind: [int(number) for number in numbers.split()] for kind, numbers in rows}


def worst_fate(numbers):
    return max(fate for fate, count in enumerate(numbers[1:]) if count > 0 or fate == FATES.index("once"))


def cell_text(numbers):
    worst = worst_fate(numbers)
    if FATES[worst] == "once" or numbers[0] == 1:
        return FATES[worst]
    text = f"{FATES[worst]}: {numbers[1 + worst]} of {numbers[0]}"
    return f"**{text}**" if FATES[worst] == "lost" else text


def fill_outputs(text, scn):
    """Puts the output below each `$ scn survive` that is shown with all of it."""
    return re.sub(r"(    \$ scn survive (.*)\n)(?!    \.\.\.)(?:    .*\n|\n(?=    ))*",
                  lambda shown: shown[1] + re.sub("^(?=.)", "    ", run_survive(scn, *shown[2].split()), flags=re.MULTILINE), text)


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


def find_worse(scn, name, rows):
    """Yields what gets worse if faults last for other times."""
    durations = ",".join(f"{ms}ms" for ms in DURATIONS_MS)
    others = survive(scn, "--only", "crash-restart,partition,freeze,message-late", "--durations", durations, f"scenarios/guarantees/{name}.scn")
    for kind, numbers in others.items():
        if worst_fate(numbers) > worst_fate(rows[kind]):
            yield f"{name}, {kind}: {cell_text(rows[kind])}, but {cell_text(numbers)} with --durations {durations}"


def find_case(scn, path):
    """Returns the case with its two lines of comment, and the steps that the command in the second one finds."""
    title, command, _ = path.read_text(encoding="utf-8").split("\n", 2)
    with tempfile.TemporaryDirectory(prefix="guarantees-") as folder:
        run_survive(scn, "--output-dir", folder, *command.split()[3:])  # after "# scn survive"
        [case] = pathlib.Path(folder).glob("*.scn")
        return "\n".join([title, command, case.read_text(encoding="utf-8").split("\n", 2)[2]])


def main():
    scn, must_write = sys.argv[1], "--write" in sys.argv
    names = sorted(path.stem for path in pathlib.Path("scenarios/guarantees").glob("*.scn"))
    cases = sorted(pathlib.Path("scenarios/losses").glob("*.scn"))
    found, problems = {}, []
    for name in names:
        path = f"scenarios/guarantees/{name}.scn"
        found[name] = {**survive(scn, path), **survive(scn, "--max-faults", "2", "--only", "crash-stop,crash-restart", path)}
        problems += find_worse(scn, name, found[name])
    wanted = {path: find_case(scn, path) for path in cases}
    wanted[PAGE] = fill_outputs(fill_tables(PAGE.read_text(encoding="utf-8"), found), scn)
    for path, new in wanted.items():
        old = path.read_text(encoding="utf-8")
        if must_write:
            path.write_text(new, encoding="utf-8")
        elif old != new:
            problems += [f"{path} says:  {before}\nbut it is:  {after}"
                         for before, after in zip(old.split("\n"), new.split("\n")) if before != after]
    print(*problems, f"{len(names)} scenarios, {len(cases)} cases: {len(problems)} problems", sep="\n")
    sys.exit(bool(problems))


if __name__ == "__main__":
    main()
