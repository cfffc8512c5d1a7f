# SPDX-License-Identifier: MIT
"""A client that does not notice its own bugs, so that only the job comparison of `scn sweep` can find them.

usage: job_bugs.py PORT MODE [EXTRA], where EXTRA is a number of additional jobs to process at the end
    drop           ignore a failed ADDJOB
    random-queue   like drop, but use a different queue name in every run
    wrong-resend   after a failed ADDJOB, resend the previous job
    resend-batch   pipeline the ADDJOBs, and after a failure resend them all
    resend-part    like resend-batch, but resend all except the last
    fallback       after a failed ADDJOB, add the job to another queue
    retry-0        use RETRY 0, so that a job is gone if the reply to GETJOB is lost
    polling        like retry-0, but first poll the empty queue, more often in a run with a fault
    replicate-1    use REPLICATE 1, so that a crash at ACKJOB destroys a job that has been processed
"""

import os
import socket
import sys
import time
import uuid

BODIES = ["tea", "cups", "spoons"]
BATCH_SIZE = 500
port, mode = int(sys.argv[1]), sys.argv[2]
extra = int(sys.argv[3]) if len(sys.argv) > 3 else 0
queue = f"orders-{uuid.uuid4()}" if mode == "random-queue" else "orders"
options = {
    "retry-0": "REPLICATE 1 RETRY 0",
    "polling": "REPLICATE 1 RETRY 0",
    "replicate-1": "REPLICATE 1",
}.get(mode, "")


def read_reply(stream):
    line = stream.readline().decode()
    if not line.endswith("\r\n") or line[0] == "-":
        raise OSError(line)
    if line[0] == "*":
        return [read_reply(stream) for _ in range(int(line[1:]))]
    return stream.readline().decode().strip() if line[0] == "$" else line[1:].strip()


def call(*commands):
    """Sends the commands over a new connection and returns the last reply."""
    with socket.create_connection(("127.0.0.1", port), timeout=60) as connection:
        connection.sendall("".join(f"{command}\r\n" for command in commands).encode())
        stream = connection.makefile("rb")
        return [read_reply(stream) for _ in commands][-1]


def call_with_retry(command):
    for _ in range(1000):
        try:
            return call(command)
        except OSError:
            time.sleep(0.05)
    sys.exit(f"gave up on {command}")


if mode == "polling":
    for _ in range(9 if os.environ["SCN_FAULT"] else 2):
        call_with_retry(f"GETJOB NOHANG FROM {queue}")

bodies = BODIES[:1] if mode == "replicate-1" else BODIES
if mode in ("resend-batch", "resend-part"):
    batch = [f"ADDJOB {queue} {body} 0 ASYNC" for body in bodies]
    try:
        call(*batch)
    except OSError:
        call(*(batch if mode == "resend-batch" else batch[:-1]))
else:
    for index, body in enumerate(bodies):
        try:
            call(f"ADDJOB {queue} {body} 0 {options}")
        except OSError:
            if mode == "wrong-resend":
                call_with_retry(f"ADDJOB {queue} {bodies[index - 1]} 0")
            elif mode == "fallback":
                call_with_retry(f"ADDJOB fallback {body} 0")

while jobs := call_with_retry(f"GETJOB NOHANG FROM {queue} fallback"):
    call_with_retry(f"ACKJOB {jobs[0][1]}")

for _ in range(extra // BATCH_SIZE):
    jobs = call(
        *[f"ADDJOB {queue} extra 0 REPLICATE 1"] * BATCH_SIZE, f"GETJOB COUNT {BATCH_SIZE} FROM {queue}"
    )
    call("FASTACK " + " ".join(job[1] for job in jobs))
