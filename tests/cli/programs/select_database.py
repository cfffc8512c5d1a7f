"""Sends SELECT, which Disque does not support, and ignores failures. Usage: select_database.py PORT"""

import contextlib
import socket
import sys

CONNECTIONS = 2

address = ("127.0.0.1", int(sys.argv[1]))
for _ in range(CONNECTIONS):
    with contextlib.suppress(OSError), socket.create_connection(address, timeout=1) as node:
        for command in (b"SELECT 0", b"PING", b"SELECT 1"):
            node.sendall(command + b"\r\n")
            node.recv(4096)
