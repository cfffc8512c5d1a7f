# SPDX-License-Identifier: MIT
"""Example test that supervises a worker process. Killing the worker loses its job except in `safe` mode. In `unsupervised` and `standby`
modes the worker is not restarted, and `standby` also runs an idle worker. usage: redis_worker.py PORT [safe|unsupervised|standby]"""
import socket
import subprocess
import sys
import threading

PORT, MODE = int(sys.argv[1]), (sys.argv[2:] + [""])[0]


class Connection:
    def __init__(self, host="127.0.0.1"):
        self.stream = socket.create_connection((host, PORT), timeout=10)
        self.lines = self.stream.makefile("rb")

    def call(self, request):
        """Sends a request and returns the last line of the reply."""
        self.stream.sendall(request.encode() + b"\r\n")
        line = self.lines.readline().decode().strip()
        while line[:1] in "*$" and line[1:] not in ("0", "-1"):
            count = 2 * int(line[1:]) if line[0] == "*" else 1
            line = [self.lines.readline().decode().strip() for _ in range(count)][-1]
        return line


def connect():
    """Connects to the IPv4-mapped IPv6 address, as Java does. Falls back to IPv4 if IPv6 is unavailable."""
    try:
        return Connection("::ffff:127.0.0.1")
    except OSError:
        return Connection()


def work():
    server, job = connect(), "tea"
    if MODE != "safe":
        job = server.call("BLPOP orders 1")
    elif server.call("LLEN taken") == ":0":
        job = server.call("BLMOVE orders taken LEFT RIGHT 1")
    if job == "tea":
        server.call("SET done tea")
        server.call("DEL taken")


def idle():
    """Runs an idle worker that stays connected for the entire lifetime of the main worker."""
    server = Connection()
    for request in ("RPUSH ready yes", "BRPOP over 0", "RPUSH ready yes"):
        server.call(request)


def run_worker():
    """Runs a worker until it exits. The worker is spawned from a secondary thread, as happens in Go and Java."""
    thread = threading.Thread(target=subprocess.run, args=([sys.executable, __file__, str(PORT), MODE, "work"],))
    thread.start()
    thread.join()


def test():
    """Runs up to two workers in sequence until the job is done. Returns 0 on success, or an error message."""
    server, workers = Connection(), 0
    if MODE == "standby":
        subprocess.Popen([sys.executable, __file__, str(PORT), MODE, "idle"])
        server.call("BRPOP ready 0")
    server.call("RPUSH orders tea")
    while server.call("EXISTS done") != ":1" and workers < (1 if MODE in ("unsupervised", "standby") else 2):
        run_worker()
        workers += 1
    if MODE == "standby":
        server.call("RPUSH over yes")
        server.call("BRPOP ready 0")
    return 0 if server.call("EXISTS done") == ":1" else "job was lost"


sys.exit({"work": work, "idle": idle}.get(sys.argv[-1], test)())
