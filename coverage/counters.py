"""Converts the live counters that coverage-wrap sets up to gcov's format. As a program, resets them.

usage: counters.py BUILD_DIR

gcc's gcov-io.h describes the records. Numbers have the machine's byte order, and lengths are in bytes.
"""

import struct
import sys
from pathlib import Path
from typing import Iterator, NamedTuple

DATA_MAGIC = 0x67636461
TAG_FUNCTION = 0x01000000
TAG_ARC_COUNTS = 0x01A10000
COUNTER_PREFIX = b"__gcov0."

NOTES_HEADER = struct.Struct("=5I")  # magic, version, stamp, checksum, length of the working directory
RECORD_HEADER = struct.Struct("=2I")  # tag, length
FUNCTION_HEADER = struct.Struct("=12sI")  # identity, length of the name
WORD_SIZE = 4


class Function(NamedTuple):
    identity: bytes  # an ID and two checksums
    symbol: bytes


def read_counters(files: Path) -> dict[bytes, bytes]:
    """Returns each function's counters by its symbol."""
    data = (files / "counters").read_bytes()
    counters = {}
    for line in (files / "symbols").read_bytes().splitlines():
        if line.startswith(COUNTER_PREFIX):
            symbol, _kind, offset, size = line.removeprefix(COUNTER_PREFIX).split()
            start = int(offset)
            end = start + int(size)
            counters[symbol] = data[start:end]
    return counters


def read_functions(notes: bytes) -> Iterator[Function]:
    *_, directory_size = NOTES_HEADER.unpack_from(notes)
    position = NOTES_HEADER.size + directory_size + WORD_SIZE  # a flag follows the directory

    while position + RECORD_HEADER.size <= len(notes):
        tag, size = RECORD_HEADER.unpack_from(notes, position)
        position += RECORD_HEADER.size
        if tag == TAG_FUNCTION:
            identity, name_size = FUNCTION_HEADER.unpack_from(notes, position)
            [name] = struct.unpack_from(f"{name_size - 1}s", notes, position + FUNCTION_HEADER.size)
            yield Function(identity, name.removeprefix(b"*"))  # a star marks an asm label
        position += size


def write_gcda(path: Path, files: Path) -> None:
    """Writes the data file beside the notes at this path. `files` is the directory of their compilation."""
    if not (files / "counters").exists():  # gcc stopped before the assembler, as it does with -S
        return

    notes = path.read_bytes()
    counters = read_counters(files)
    _magic, version, stamp, checksum, _ = NOTES_HEADER.unpack_from(notes)
    parts = [struct.pack("=4I", DATA_MAGIC, version, stamp, checksum)]
    for function in read_functions(notes):
        counts = counters.get(function.symbol)
        if counts is not None:  # gcc drops the counters of a function that it does not emit
            parts += [RECORD_HEADER.pack(TAG_FUNCTION, len(function.identity)), function.identity]
            parts += [RECORD_HEADER.pack(TAG_ARC_COUNTS, len(counts)), counts]
    path.with_suffix(".gcda").write_bytes(b"".join(parts))


def reset(build: Path) -> None:
    for path in build.glob("coverage-tools/objects/*/counters"):
        # Truncating the file could crash a process that has mapped it.
        with path.open("r+b") as file:
            file.write(bytes(path.stat().st_size))


if __name__ == "__main__":
    reset(Path(sys.argv[1]))
