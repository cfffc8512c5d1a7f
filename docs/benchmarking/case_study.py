# SPDX-License-Identifier: MIT
"""Driver for measuring the case study's client, ryansb/disq, with `scn bench`. Usage: case_study.py JOBS

Fetches and acknowledges JOBS jobs. If COUNT is 1, the client also counts their origins.
"""

import functools
import os
import sys
import time

from disq import Disque

TICK_S = 0.001  # the clock ticks once per job, however slowly the program runs
WINDOW_S = 0.1


def main():
    now = [0.0]
    # Unlike a lambda, a partial runs in C, as the real function does.
    time.time = functools.partial(now.__getitem__, 0)

    host, port = os.environ["DISQUE_NODES"].rsplit(":", 1)
    is_counting = os.environ.get("COUNT") == "1"
    client = Disque(host, int(port), record_job_origin=is_counting, job_origin_ttl_secs=WINDOW_S)

    for _ in range(int(sys.argv[1])):
        now[0] += TICK_S
        _, job_id, _ = client.getjob("q", timeout_ms=1000)
        client.ackjob(job_id)


if __name__ == "__main__":
    main()
