# SPDX-License-Identifier: MIT
"""Builds the Dockerfile in a Debian chroot, without Docker, and runs its entry point. Usage: test_dockerfile.py [TARGET] (as root)"""
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
OUT = SOURCE / "build/dockerfile"


def parse_stages():
    """Returns a dictionary that maps each stage name to its base image and its list of (keyword, arguments) instructions."""
    text = re.sub(r"\\\n", " ", (SOURCE / "Dockerfile").read_text())
    stages = {}
    for keyword, arguments in re.findall(r"^([A-Z]+) (.*)", text, re.M):
        if keyword == "FROM":
            base, _, name = arguments.partition(" AS ")
            stages[name] = (base, steps := [])
        else:
            steps.append((keyword, arguments))
    return stages


def shell_commands(stages, name):
    """Returns a stage's base Debian release and its instructions as shell commands, which expect the source in /project/tree."""
    base, steps = stages[name]
    release, commands = shell_commands(stages, base) if base in stages else (base.removeprefix("debian:"), [])
    for keyword, arguments in steps:
        if keyword == "RUN":
            commands.append(arguments)
        elif keyword == "WORKDIR":
            commands.append(f"cd {arguments}")
        else:
            assert (keyword, arguments[:2]) == (
                "COPY",
                ". ",
            ), f"Dockerfile: unsupported instruction: {keyword} {arguments}"
            commands.append(f"cp -r /project/tree/. {arguments[2:]}")
    return release, commands


def build(stages, target):
    """Builds a stage that only copies files from another stage. Returns its root directory and its entry point."""
    directory, entry_point = OUT / target, None
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    for keyword, arguments in stages[target][1]:
        if keyword == "ENTRYPOINT":
            entry_point = json.loads(arguments)
        elif keyword == "COPY":
            stage, path = re.fullmatch(r"--from=(\w+) (\S+) /", arguments).groups()
            release, commands = shell_commands(stages, stage)
            commands.append(f"cp -a {path}/. /project/{target}")
            subprocess.run(
                [SOURCE / "tests/release/fresh.sh", release, OUT, "\n".join(commands)], cwd=SOURCE, check=True
            )
    return directory, entry_point


def main():
    shutil.rmtree(OUT, ignore_errors=True)
    subprocess.run(["git", "clone", "--quiet", SOURCE, OUT / "tree"], check=True)
    directory, entry_point = build(parse_stages(), sys.argv[1] if len(sys.argv) > 1 else "image")
    if entry_point is None:
        print(*sorted(path.name for path in directory.iterdir()), sep="\n")
        return
    command = ["unshare", f"--root={directory}", *entry_point, "--nodes", "3", "--port", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as mockd:
        nodes = json.loads(mockd.stdout.readline())["nodes"]
        mockd.terminate()
    assert mockd.returncode == 0 and len(nodes) == 3
    print(
        "mockd started from the image and listened on", *(f"{node['host']}:{node['port']}" for node in nodes)
    )


main()
