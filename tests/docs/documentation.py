# SPDX-License-Identifier: MIT
"""Runs the commands shown in the documentation. usage: documentation.py SOURCE DIR BIN PAGE...

BIN contains the built programs, and DIR is a scratch directory. Each page runs in a separate shell, with private network and PID
namespaces, in a copy of the source tree whose path contains a space to expose quoting bugs. Each indented block must be one of:

- `$ COMMAND` followed by its output, where `...` matches any number of lines;
- commands, one per line, which must succeed;
- a scenario, which must pass;
- steps, which mockd's control port must accept;
- a block listed in NOT_RUN.
"""
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

SOURCE, DIR, BIN = (Path(argument).resolve() for argument in sys.argv[1:4])
TREE, OUTPUT = DIR / "a tree", DIR / "output"

# Maps the prefix of each skipped block to the reason for skipping it.
NOT_RUN = {
    "     0.000 s  A>": "sample output",
    "✗ ": "sample output",
    "pip install": "covered by tests/fixtures",
    "PYTHONPATH=": "tests/fixtures runs pytest",
    "docker run": "tests/release runs the programs in the image",
    "docker build": "covered by make test-dockerfile",
    "npm install": "tests/fixtures uses the package",
    "micromamba create": "takes minutes and uses 2 GB",
    "pytest test_mail.py": "tests/fixtures runs the example with pytest",
    "node --test mail.test.js": "tests/fixtures runs the example with node --test",
    "go test -run TestJobSurvivesCrash": "tests/fixtures runs the example with go test",
    "bash test_mail.sh": "tests/fixtures runs the example with bash",
    "go mod edit": "tests/fixtures runs it",
    "client w nodes=": "requires an existing job",
}
# Maps the prefix of each skipped command to the reason, which is usually the test that covers it.
RUN_ELSEWHERE = {
    "make demo": "tests/debian.sh; this test uses the programs in BIN instead",
    "make coverage": "tests/debian.sh",
    "make conformance": "requires real Disque; tests/cli/test_spawn.py covers --spawn",
    "scn run --spawn": "requires real Disque; tests/cli/test_spawn.py covers --spawn",
    "sudo apt-get": "would modify the host's packages",
    "sudo ldconfig": "the libraries are installed in DESTDIR",
    "npm install": "make test-npm",
    "make test": "already part of make test-all",
    "python3 docs/workers/worker.py": "runs until SIGTERM; covered by tests/docs/workers.sh",
    "./mail_worker": "runs until SIGTERM; covered by tests/docs/test_guides.c",
}
SHORT_SWEEP = "--quick --only GETJOB,closed -- python3 docs/sweep/shop.py {nodes}"
# Substitutions that fill in placeholders and shorten slow commands.
SUBSTITUTIONS = {
    "sudo cmake": "cmake",
    "-- COMMAND": SHORT_SWEEP,
    "-- pytest tests/test_shop.py::test_orders": SHORT_SWEEP,
    "-- bash docs/sweep/add_and_work.sh python3 docs/workers/worker.py": SHORT_SWEEP,
    "-- bash docs/sweep/worker.sh ./worker": '--quick --only GETJOB -- docs/sweep/worker.sh "$BIN/../examples/worker"',
    "python3 docs/sweep/orders.py": f"{sys.executable} docs/sweep/orders.py",  # the interpreter that has python3-redis
    "python3 docs/workers/worker.py localhost": f"{sys.executable} docs/workers/worker.py localhost",
    "FILE.scn": "scenarios/requeue/job-survives-node-crash.scn",
    "/etc/disque.conf": "disque.conf",
    "--budget 10m": "--budget 1s",
    "1..5000000": "1..20",
    "5000001..10000000": "21..40",
}
# Maps a command prefix to a setup command that must run first.
SETUP_COMMANDS = {
    "disque-server disque.conf": "touch disque.conf",
    "cmake --install build/release --prefix": "unset DESTDIR",
    "pkg-config": "export PKG_CONFIG_PATH=../installed/usr/local/lib/pkgconfig",
    "cc test_mail.c": "cp tests/docs/test_mail.c .",
    "cc -o": "export LD_LIBRARY_PATH=../installed/usr/local/lib PKG_CONFIG_PATH=../installed/usr/local/lib/pkgconfig",
    "cc -o test_mail": "cp tests/docs/test_mail.c .",
    "cc -o add_async": r"sed -n '/^\/\* add_async.c/,/^```/p' docs/c-library.md | sed '$d' >add_async.c",
    "cc -o mail_worker": r"sed -n '/^\/\* mail_worker.c/,/^```/p' docs/c-worker.md | sed '$d' >mail_worker.c",
}

# A foreground server runs until the next one starts, whereas a server started with `&` keeps running. Steps are sent to port 6710.
PRELUDE = r"""
shopt -s lastpipe  # a subshell could not wait for the previous server to release its ports and files
ip link set lo up
export PATH="$BIN:$PATH" DESTDIR="$PWD/../installed"
serve() {
    if [[ -n $server ]]; then
        kill "$server"
        wait "$server" || return
        server=
    fi
    start "$@" || return
    server=$!
}
start() {
    exec {ready}< <(exec "$@" --ready-fd 3 3>&1 >/dev/null)
    read -r -t 60 -u "$ready"
}
start "$BIN/mockd" --port 6711 --control 6710 --clock auto
mockd() { serve "$BIN/mockd" "$@"; }
disque-server() { serve "$BIN/disque-server" "$@"; }
redis-cli() { command redis-cli --no-raw "$@"; }
"""


def copy_tree():
    """Copies changed source files into TREE, so that make builds incrementally, and removes top-level files left by earlier runs."""
    files = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=SOURCE,
        check=True,
        stdout=subprocess.PIPE,
        text=True,
    ).stdout.split("\0")[:-1]
    subprocess.run(
        [
            "find",
            TREE,
            "-mindepth",
            "1",
            "-maxdepth",
            "1",
            "!",
            "-name",
            "build",
            *(word for name in {file.split("/")[0] for file in files} for word in ("!", "-name", name)),
            "-exec",
            "rm",
            "-r",
            "{}",
            "+",
        ],
        check=True,
    )
    for file in files:
        old, new = SOURCE / file, TREE / file
        if old.is_file() and not (new.is_file() and new.read_bytes() == old.read_bytes()):
            new.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(old, new)


def find_blocks(text):
    """Yields (line number, lines) for each indented block that is not inside a code fence."""
    text = re.sub(
        r"^```.*?^```$", lambda fence: re.sub("^", "|", fence[0], flags=re.M), text, flags=re.M | re.S
    )
    for block in re.finditer(r"(?<=\n\n)(?:    .*\n|\n(?=    ))+", text):
        yield text.count("\n", 0, block.start()) + 1, [line[4:] for line in block[0].splitlines()]


def replace(line):
    for old, new in SUBSTITUTIONS.items():
        line = line.replace(old, new)
    return re.sub(
        r"^((?:mockd|disque-server) .*) &$", r'start "$BIN"/\1', line
    )  # wait for a background server to be ready before the next command


def is_command(line):
    word = line.split()[0]
    return word == "export" or "/" in word or (BIN / word).exists() or shutil.which(word) is not None


def parse_block(lines):
    """Yields (command, expected output) pairs. The expected output is None if the command only has to succeed."""
    if lines[0].startswith("$ "):
        for part in re.split(r"^\$ ", "\n".join(lines), flags=re.M)[1:]:
            command, _, output = part.partition("\n")
            yield replace(command), output
    elif re.match("#|cluster", lines[0]):
        if (
            len(lines) == 1
        ):  # an example of cluster options needs a step, because scn fails a scenario that has none
            lines = [*lines, "wait 1ms"]
        yield "cat >crash.scn <<'END'\n%s\nEND\nscn run crash.scn" % "\n".join(lines), None
    elif is_command(lines[0]):
        for line in map(replace, lines):
            yield from ((setup, None) for prefix, setup in SETUP_COMMANDS.items() if line.startswith(prefix))
            if not line.startswith(tuple(RUN_ELSEWHERE)):
                yield line, None
    else:
        yield "redis-cli -p 6710 new 3", None
        for line in lines:
            yield "redis-cli -p 6710 %s" % shlex.quote(line.partition("  #")[0]), None


def has_expected_output(output, expected):
    for pattern in (r"D-[0-9a-f]{8}-[\w+/]{24}-[0-9a-f]{4}", r"[\d.]+ s of real time"):
        output, expected = re.sub(pattern, "...", output), re.sub(pattern, "...", expected)
    pattern = "".join(
        r"(.*\n)*" if line == "..." else re.escape(line) + r"\s*\n" for line in expected.splitlines()
    )
    return re.fullmatch(pattern, output) is not None


def find_commands(page):
    """Returns a (line number, command, expected output) tuple for each command to run."""
    return [
        (number, *command)
        for number, lines in find_blocks((SOURCE / page).read_text())
        if not lines[0].startswith(tuple(NOT_RUN))
        for command in parse_block(lines)
    ]


def run_page(page):
    """Runs the commands on a page and returns the number of failures."""
    shutil.rmtree(OUTPUT, ignore_errors=True)
    OUTPUT.mkdir()
    commands = find_commands(page)
    script = [PRELUDE]
    for index, (_, command, _) in enumerate(commands):
        path = shlex.quote(str(OUTPUT / str(index)))
        script.append(f"{{ {command}\n}} >{path} 2>&1; echo $? >{path}.status\n")
    (OUTPUT / "script").write_text("".join(script))
    subprocess.run(
        [
            "unshare",
            "--map-root-user",
            "--net",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
            "bash",
            OUTPUT / "script",
        ],
        cwd=TREE,
        env={**os.environ, "BIN": str(BIN)},
        stdin=subprocess.DEVNULL,
        check=False,
    )
    failures = 0
    for index, (number, command, expected) in enumerate(commands):
        output, status = (OUTPUT / str(index)).read_text(), (OUTPUT / f"{index}.status").read_text().strip()
        if expected is None:
            has_passed = status == "0" and not re.search(r"^\(error\)", output, re.M)
        else:
            has_passed = has_expected_output(output, expected)
        if not has_passed:
            print(f"{page}:{number}: {command}\nexited with status {status} and printed:\n{output}\n")
            failures += 1
    if commands:
        print(f"{page}: {len(commands)} commands, {failures} failed")
    return failures


def main():
    needed = (
        ["redis-cli", "--version"],
        ["ip", "-V"],
        ["git", "-C", SOURCE, "rev-parse"],
        ["unshare", "--map-root-user", "--net", "true"],
    )
    for command in needed:
        if (
            shutil.which(command[0]) is None
            or subprocess.run(command, stdout=subprocess.DEVNULL).returncode != 0
        ):
            print("skipped: cannot run", *command)
            return 77
    if not any(map(find_commands, sys.argv[4:])):
        return "the pages contain no commands"
    TREE.mkdir(parents=True, exist_ok=True)
    copy_tree()
    return min(1, sum(map(run_page, sys.argv[4:])))


sys.exit(main())
