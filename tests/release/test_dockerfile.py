# SPDX-License-Identifier: MIT
"""Builds the Dockerfile in a Debian chroot, without Docker, and runs its entry point.

usage: test_dockerfile.py [TARGET] (as root)
"""

import copy
import json
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
OUT = SOURCE / "build/dockerfile"  # the chroot sees this directory as /project
INSTRUCTION = re.compile(r"^(?P<keyword>[A-Z]+) (?P<arguments>.*)", re.MULTILINE)
COPY_FROM_STAGE = re.compile(r"--from=(?P<stage>\w+) (?P<path>\S+) /")


@dataclass
class Stage:
    image: str
    instructions: list[tuple[str, str]]  # (keyword, arguments), including those of the stage that it extends

    def find_arguments(self, wanted_keyword):
        return [arguments for keyword, arguments in self.instructions if keyword == wanted_keyword]


def parse_stages():
    """Returns the Dockerfile's stages by name."""
    text = (SOURCE / "Dockerfile").read_text().replace("\\\n", " ")
    stages = {}
    for keyword, arguments in INSTRUCTION.findall(text):
        if keyword == "FROM":
            base, _, name = arguments.partition(" AS ")
            if base in stages:
                stage = copy.deepcopy(stages[base])
            else:
                stage = Stage(image=base, instructions=[])
            stages[name] = stage
        else:
            stage.instructions.append((keyword, arguments))
    return stages


def translate_to_shell(keyword, arguments):
    if keyword == "RUN":
        return arguments
    if keyword == "WORKDIR":
        return f"cd {arguments}"
    if keyword == "COPY" and arguments.startswith(". "):
        destination = arguments.removeprefix(". ")
        return f"cp -r /project/tree/. {destination}"
    sys.exit(f"Dockerfile: unsupported instruction: {keyword} {arguments}")


def copy_from_stage(stage, path, target):
    """Builds the stage in a clean chroot, and copies its directory `path` to OUT/target."""
    commands = [translate_to_shell(keyword, arguments) for keyword, arguments in stage.instructions]
    commands.append(f"cp -a {path}/. /project/{target}")
    script = "\n".join(commands)
    release = stage.image.removeprefix("debian:")
    subprocess.run([SOURCE / "tests/release/fresh.sh", release, OUT, script], cwd=SOURCE, check=True)


def build(stages, target):
    """Builds a stage that only copies files from other stages. Returns its root directory."""
    root = OUT / target
    root.mkdir(parents=True)
    for arguments in stages[target].find_arguments("COPY"):
        origin = COPY_FROM_STAGE.fullmatch(arguments)
        copy_from_stage(stages[origin["stage"]], origin["path"], target)
    return root


def check_entry_point(root, entry_point):
    command = ["unshare", f"--root={root}", *entry_point, "--nodes", "3", "--port", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as mockd:
        nodes = json.loads(mockd.stdout.readline())["nodes"]
        mockd.terminate()
    assert mockd.returncode == 0
    assert len(nodes) == 3

    addresses = [f"{node['host']}:{node['port']}" for node in nodes]
    print("mockd started from the image and listened on", *addresses)


def main(target="image"):
    shutil.rmtree(OUT, ignore_errors=True)
    subprocess.run(["git", "clone", "--quiet", SOURCE, OUT / "tree"], check=True)
    stages = parse_stages()
    root = build(stages, target)

    entry_points = stages[target].find_arguments("ENTRYPOINT")
    if entry_points:
        check_entry_point(root, json.loads(entry_points[-1]))  # as in Docker, the last one wins
    else:
        for path in sorted(root.iterdir()):
            print(path.name)


if __name__ == "__main__":
    main(*sys.argv[1:])
