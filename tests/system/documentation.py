# SPDX-License-Identifier: MIT
"""Runs the commands that the documentation shows, page by page. usage: documentation.py SOURCE DIR BIN PAGE...

BIN has the programs of this build, DIR is for the files of this test. Each page has a shell, a network and processes of
its own, in a copy of the source tree. The path of that copy has a blank, as users' folders may have. An indented block is one of these:

- `$ COMMAND` and its output, in which `...` stands for any lines;
- commands, one a line, which must succeed;
- a scenario, which must pass;
- steps, which the control port of mockd must accept;
- listed in NOT_RUN.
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

# Blocks that begin like this, and why they are not run.
NOT_RUN = {
    "     0.000 s  A>": "output",
    "✗ ": "output",
    "             BRPOP": "output",
    "pip install": "tests/fixtures installs it",
    "python3 -m venv": "it needs Celery; tests/system/queues.sh",
    "PYTHONPATH=": "tests/fixtures runs pytest",
    "sudo apt-get": "tests/fixtures runs pytest",
    "docker run": "tests/release runs what is in the image",
    "docker build": "make test-dockerfile",
    "npm install": "tests/fixtures uses the package",
    "micromamba create": "it takes minutes, and 2 GB",
    "go mod edit": "tests/fixtures uses the module",
    "client w nodes=": "it needs a job",
    "scn sweep --spawn": "it needs BullMQ or Celery; tests/system/real_sweep.sh sweeps a real server",
    "$ scn sweep --spawn": "likewise",
}
# Commands that are run elsewhere.
RUN_ELSEWHERE = {
    "make demo": "tests/debian.sh; the programs of this build take the place of its own",
    "make coverage": "likewise",
    "make npm": "make test-npm",
    "sudo apt-get": "packages of the machine",
    "sudo ldconfig": "the libraries are installed in DESTDIR",
    "scn sweep --quick --spawn 'redis-server --port {port} --bind 127.0.0.1 --save \"\"' -- node orders.js safe": "tests/system/queues.sh",
    "npm install": "make test-npm",
    "make test": "this is a part of make test-all",
    "python3 docs/workers/worker.py": "it runs until SIGTERM; tests/system/workers.sh",
}
SHORT_SWEEP = "--quick --only GETJOB,closed -- python3 tests/system/shop.py {nodes}"
# What the reader puts in, and what would take too long.
REPLACED = {
    "sudo cmake": "cmake",
    "-- COMMAND": SHORT_SWEEP,
    "-- pytest tests/test_shop.py -k orders": SHORT_SWEEP,
    "-- pytest tests/test_shop.py": SHORT_SWEEP,
    "-- tests/system/add_and_work.sh python3 docs/workers/worker.py": SHORT_SWEEP,
    "-- tests/system/worker.sh ./worker": '--quick --only GETJOB -- tests/system/worker.sh "$BIN/../examples/worker"',
    "FILE.scn": "scenarios/requeue/job-survives-node-crash.scn",
    "/etc/disque.conf": "disque.conf",
    "--budget 10m": "--budget 1s",
    "1..5000000": "1..20",
    "5000001..10000000": "21..40",
}
# What somebody has done before these commands.
DONE_BEFORE = {
    "disque-server disque.conf": "touch disque.conf",
    "cmake --install build/release --prefix": "unset DESTDIR",
    "cc test_mail.c": "cp tests/system/outside/test_mail.c .",
}

# A server runs until the next one is started, unless it has `&`. Steps go to port 6710.
PRELUDE = r"""
ip link set lo up
export PATH="$BIN:$PATH" DESTDIR="$PWD/../installed"
serve() {
    [[ -z $server ]] || { kill "$server"; wait "$server"; }
    start "$@"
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
    """Copies only what has changed: make then builds only that. Removes what pages have written last time."""
    files = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=SOURCE, check=True,
                           stdout=subprocess.PIPE, text=True).stdout.split("\0")[:-1]
    subprocess.run(["find", TREE, "-mindepth", "1", "-maxdepth", "1", "!", "-name", "build",
                    *(word for name in {file.split("/")[0] for file in files} for word in ("!", "-name", name)),
                    "-exec", "rm", "-r", "{}", "+"], check=True)
    for file in files:
        old, new = SOURCE / file, TREE / file
        if old.is_file() and not (new.is_file() and new.read_bytes() == old.read_bytes()):
            new.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(old, new)


def find_blocks(text):
    """Yields the line number of each indented block outside of fences, and its lines."""
    text = re.sub(r"^```.*?^```$", lambda fence: re.sub("^", "|", fence[0], flags=re.M), text, flags=re.M | re.S)
    for block in re.finditer(r"(?<=\n\n)(?:    .*\n|\n(?=    ))+", text):
        yield text.count("\n", 0, block.start()) + 1, [line[4:] for line in block[0].splitlines()]


def replace(line):
    for old, new in REPLACED.items():
        line = line.replace(old, new)
    return re.sub(r"^((?:mockd|disque-server) .*) &$", r'start "$BIN"/\1', line)  # the next command needs it to be ready


def is_command(line):
    word = line.split()[0]
    return word == "export" or "/" in word or (BIN / word).exists() or shutil.which(word) is not None


def read_block(lines):
    """Yields commands and the output that each should have, or None."""
    if lines[0].startswith("$ "):
        for part in re.split(r"^\$ ", "\n".join(lines), flags=re.M)[1:]:
            command, _, output = part.partition("\n")
            yield replace(command), output
    elif re.match("#|cluster", lines[0]):
        yield "cat >crash.scn <<'END'\n%s\nEND\nscn run crash.scn" % "\n".join(lines), None
    elif is_command(lines[0]):
        for line in map(replace, lines):
            yield from ((done, None) for start, done in DONE_BEFORE.items() if line.startswith(start))
            if not line.startswith(tuple(RUN_ELSEWHERE)):
                yield line, None
    else:
        yield "redis-cli -p 6710 new 3", None
        for line in lines:
            yield "redis-cli -p 6710 %s" % shlex.quote(line.partition("  #")[0]), None


def has_expected_output(output, expected):
    for pattern in (r"D-[0-9a-f]{8}-[\w+/]{24}-[0-9a-f]{4}", r"[\d.]+ s of real time"):
        output, expected = re.sub(pattern, "...", output), re.sub(pattern, "...", expected)
    pattern = "".join(r"(.*\n)*" if line == "..." else re.escape(line) + r"\s*\n" for line in expected.splitlines())
    return re.fullmatch(pattern, output) is not None


def run_page(page):
    """Returns how many commands have failed."""
    shutil.rmtree(OUTPUT, ignore_errors=True)
    OUTPUT.mkdir()
    commands = [(number, *command) for number, lines in find_blocks((SOURCE / page).read_text())
                if not lines[0].startswith(tuple(NOT_RUN)) for command in read_block(lines)]
    script = [PRELUDE]
    for index, (_, command, _) in enumerate(commands):
        script.append(f"{{ {command}\n}} >{OUTPUT}/{index} 2>&1; echo $? >{OUTPUT}/{index}.status\n")
    (OUTPUT / "script").write_text("".join(script))
    subprocess.run(["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", OUTPUT / "script"],
                   cwd=TREE, env={**os.environ, "BIN": str(BIN)}, stdin=subprocess.DEVNULL, check=False)
    failures = 0
    for index, (number, command, expected) in enumerate(commands):
        output, status = (OUTPUT / str(index)).read_text(), (OUTPUT / f"{index}.status").read_text().strip()
        if expected is None:
            has_passed = status == "0" and not re.search(r"^\(error\)", output, re.M)
        else:
            has_passed = has_expected_output(output, expected)
        if not has_passed:
            print(f"{page}:{number}: {command}\nended with {status} and printed:\n{output}\n")
            failures += 1
    if commands:
        print(f"{page}: {len(commands)} commands, {failures} failed")
    return failures


def main():
    needed = (["redis-cli", "--version"], ["ip", "-V"], ["git", "-C", SOURCE, "rev-parse"], ["unshare", "--map-root-user", "--net", "true"])
    for command in needed:
        if shutil.which(command[0]) is None or subprocess.run(command, stdout=subprocess.DEVNULL).returncode != 0:
            print("skipped: cannot run", *command)
            return 77
    TREE.mkdir(parents=True, exist_ok=True)
    copy_tree()
    return min(1, sum(map(run_page, sys.argv[4:])))


sys.exit(main())
