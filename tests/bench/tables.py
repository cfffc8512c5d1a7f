# SPDX-License-Identifier: MIT
"""Formats tables as plain text or Markdown. The first column is left-aligned and the others are right-aligned."""


def format_toolchain(toolchain):
    """Returns a two-line description of the toolchain and CPU."""
    return "%(compiler)s %(flags)s; %(hiredis)s; %(libc)s; %(valgrind)s\n%(processor)s" % toolchain


def text(columns, rows):
    widths = [max(len(row[i]) for row in [columns] + rows) for i in range(len(columns))]
    lines = []
    for row in [columns] + rows:
        cells = [row[0].ljust(widths[0])] + [cell.rjust(width) for cell, width in zip(row[1:], widths[1:])]
        lines.append("  ".join(cells).rstrip())
    return "\n".join(lines)


def markdown(columns, rows):
    lines = [columns, ["---"] + ["---:"] * (len(columns) - 1)] + rows
    return "\n".join("| %s |" % " | ".join(cell.replace("|", "\\|") for cell in line) for line in lines)
