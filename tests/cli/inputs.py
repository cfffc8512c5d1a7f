"""Writes the input files of a test."""

from pathlib import Path
from textwrap import dedent


def write_scenario(*lines, path="test.scn"):
    """Accepts either separate lines or one indented, multi-line string."""
    text = dedent("\n".join(lines)).strip()
    Path(path).write_text(text + "\n")


def write_shell_script(*lines, path):
    text = "\n".join(lines)
    Path(path).write_text(f"#!/bin/sh\n{text}\n")
    Path(path).chmod(0o755)
