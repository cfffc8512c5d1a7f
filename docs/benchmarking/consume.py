# SPDX-License-Identifier: MIT
"""Example consumer for `scn bench`. Usage: consume.py JOBS

Fetches and acknowledges JOBS jobs. If COUNTER is "sorted", "append" or "cached", also counts their origins.

>>> for counter in SortedList(window=3), AppendList(window=3), CachedTop(window=3):
...     for now, origin in enumerate("AAABB"):
...         counter.add(origin, now)
...     print(counter.top_origin(now=4), counter.top_origin(now=7))
B None
B None
B None
"""

import bisect
import collections
import os
import socket
import sys

WINDOW = 100  # in clock ticks


class SortedList:
    """Keeps a sorted list of timestamps for each origin."""

    def __init__(self, window):
        self.window = window
        self.timestamps = collections.defaultdict(list)

    def add(self, origin, now):
        bisect.insort(self.timestamps[origin], now)

    def top_origin(self, now):
        """Returns the origin with the most jobs in the window, or None if the window is empty."""
        top, top_count = None, 0
        for origin, timestamps in self.timestamps.items():
            del timestamps[: bisect.bisect(timestamps, now - self.window)]
            if len(timestamps) > top_count:
                top, top_count = origin, len(timestamps)
        return top


class AppendList(SortedList):
    """Timestamps never decrease, so appending keeps each list sorted."""

    def add(self, origin, now):
        self.timestamps[origin].append(now)


class CachedTop(AppendList):
    """A client rarely switches nodes, so it can reuse a ranking for a tenth of the window.

    >>> counter = CachedTop(window=100)
    >>> for now, origin in enumerate("ABBBBBBBBBBB"):
    ...     counter.add(origin, now)
    ...     print(counter.top_origin(now), end="")
    AAAAAAAAAABB
    """

    expires = 0

    def top_origin(self, now):
        if now >= self.expires:
            self.top = super().top_origin(now)
            self.expires = now + self.window // 10
        return self.top


def read_reply(stream):
    line = stream.readline().rstrip()
    kind, text = line[:1], line[1:]
    if kind == b"*":
        return [read_reply(stream) for _ in range(int(text))]
    if kind == b"$":
        return stream.read(int(text) + 2)[:-2]
    if kind == b":":
        return int(text)
    raise ConnectionError(f"unexpected reply: {line}")


def call(stream, request):
    stream.write(request + b"\r\n")
    stream.flush()
    return read_reply(stream)


def main():
    counter_types = {"sorted": SortedList, "append": AppendList, "cached": CachedTop}
    name = os.environ.get("COUNTER")
    counter = counter_types[name](WINDOW) if name else None
    host, port = os.environ["DISQUE_NODES"].rsplit(":", 1)

    with socket.create_connection((host, port)) as connection, connection.makefile("rwb") as stream:
        for now in range(int(sys.argv[1])):  # the clock ticks once per job, however slowly the program runs
            [[_, job_id, _]] = call(stream, b"GETJOB FROM q")
            if counter:
                counter.add(job_id[2:10], now)  # this part of the ID names the origin
                counter.top_origin(now)
            call(stream, b"ACKJOB " + job_id)


if __name__ == "__main__":
    main()
