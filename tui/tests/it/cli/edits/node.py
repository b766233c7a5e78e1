"""A node that answers each request with what it has received. Usage: node.py PORT"""

import json
import os
import socket
import sys
import threading
import time

# A probe that has not come for this many seconds was removed.
PROBE_AGE_MAX = 5
last_probe = {"head": [], "at": 0.0}


def serve(connection):
    with connection, connection.makefile("rb") as stream:
        head = []
        while (line := stream.readline().decode("latin-1").strip()):
            head.append(line)
        if not head:
            return

        lower = [line.lower() for line in head]
        length = next((int(line.split(":")[1]) for line in lower if line.startswith("content-length:")), 0)
        stream.read(length)
        if "user-agent: levelhead-probe" in lower:
            last_probe.update(head=head, at=time.monotonic())
        if " /slow" in head[0]:
            time.sleep(1)

        probe = last_probe["head"] if time.monotonic() - last_probe["at"] < PROBE_AGE_MAX else []
        body = json.dumps(probe if " /probe " in head[0] else head).encode()
        start = f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n"
        connection.sendall(start.encode() + body)


for number in range(int(os.environ.get("LINES", "0"))):
    print(f"line {number} of {os.getpid()} ".ljust(99, "."), flush=True)

server = socket.create_server(("0.0.0.0", int(sys.argv[1])))
while True:
    threading.Thread(target=serve, args=[server.accept()[0]], daemon=True).start()
