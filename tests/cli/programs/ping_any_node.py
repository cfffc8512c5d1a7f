"""Sends one PING to a random node, and fails unless it gets a reply. Usage: ping_any_node.py PORT..."""

import random
import socket
import sys

port = int(random.choice(sys.argv[1:]))
with socket.create_connection(("127.0.0.1", port)) as node:
    node.sendall(b"PING\r\n")
    if not node.makefile().readline():
        sys.exit("closed")
