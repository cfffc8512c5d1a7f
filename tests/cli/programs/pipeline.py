# SPDX-License-Identifier: MIT
"""A pipeline that moves a job from `orders` to `ship`, and then processes it.

usage: pipeline.py PORT MODE [SUFFIX], where SUFFIX is appended to the name of the second queue
    redeliver        never resend a request in the first stage, but wait for the order to be redelivered
    add-twice        like redeliver, but add the output twice for a redelivered order
    fan-out          like redeliver, but also add a job to a third queue for each order
    resend           resend a failed request
    fragile-COMMAND  like resend, but exit if the second stage's GETJOB or ACKJOB fails
"""

import socket
import sys
import time

port, mode = int(sys.argv[1]), sys.argv[2]
ship = f'"ship{"".join(sys.argv[3:])}"'


def read_reply(stream):
    line = stream.readline().decode()
    if not line.endswith("\r\n") or line[0] == "-":
        raise OSError(line)
    if line[0] == "*":
        return [read_reply(stream) for _ in range(int(line[1:]))]
    return stream.readline().decode().strip() if line[0] == "$" else line[1:].strip()


def call(command):
    with socket.create_connection(("127.0.0.1", port), timeout=60) as connection:
        connection.sendall(f"{command}\r\n".encode())
        return read_reply(connection.makefile("rb"))


def call_with_retry(command):
    for _ in range(1000):
        try:
            return call(command)
        except OSError:
            time.sleep(0.05)
    sys.exit(f"gave up on {command}")


def forward_order():
    send = call if mode in ("redeliver", "add-twice", "fan-out") else call_with_retry
    for attempt in range(3):
        [[_, job, body]] = call_with_retry("GETJOB FROM orders")
        try:
            send(f"ADDJOB {ship} {body} 0 RETRY 1")
            if attempt > 0 and mode == "add-twice":
                send(f"ADDJOB {ship} {body} 0 RETRY 1")
            if mode == "fan-out":
                send(f"ADDJOB bill {body} 0")
            send(f"ACKJOB {job}")
            return
        except OSError:
            pass
    sys.exit("gave up on the order")


def call_in_second_stage(command):
    if mode == f"fragile-{command.split()[0]}":
        return call(command)
    return call_with_retry(command)


call_with_retry("ADDJOB orders tea 0 RETRY 1")
forward_order()
[[_, shipment, _]] = call_in_second_stage(f"GETJOB FROM {ship}")
call_in_second_stage(f"ACKJOB {shipment}")
