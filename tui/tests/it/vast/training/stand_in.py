"""Stands in for `torchrun train.py OUT GATE`, and finds its peers by the same variables.

Like gloo, each rank opens a port that nobody has declared, on the interface that it is told to use.
"""

import fcntl
import json
import os
import socket
import sys
import time

out, gate = sys.argv[1:]
rank, size = int(os.environ["PET_NODE_RANK"]), int(os.environ["PET_NNODES"])
first = (os.environ["PET_MASTER_ADDR"], int(os.environ["PET_MASTER_PORT"]))


def save(name, value):
    with open(f"{out}/new", "w") as file:
        json.dump(value, file)
    os.replace(f"{out}/new", f"{out}/{name}")


if rank:
    interface = os.environ["GLOO_SOCKET_IFNAME"].encode().ljust(40, b"\0")
    own = socket.create_server((socket.inet_ntoa(fcntl.ioctl(socket.socket(), 0x8915, interface)[20:24]), 0))
    while (call := socket.socket()).connect_ex(first):
        time.sleep(0.05)
    call.sendall(json.dumps(own.getsockname()).encode())
    link = own.accept()[0]
    while (order := link.recv(1)) == b"s":
        link.send(bytes([rank]))
    sys.exit(None if order == b"e" else "rank 0 is gone")

server = socket.create_server(("", first[1]))
links = [socket.create_connection(json.loads(server.accept()[0].recv(99))) for _ in range(size - 1)]
step = began = json.load(open(f"{out}/checkpoint")) if os.path.exists(f"{out}/checkpoint") else 0
while step < 40:
    while step == 20 and not os.path.exists(gate):
        time.sleep(0.1)
    assert sorted(link.send(b"s") and link.recv(1)[0] for link in links) == list(range(1, size))
    step += 1
    if step % 20 == 0:
        save("checkpoint", step)
save("report.json", {"began": began, "steps": step, "ranks": size})
for link in links:
    link.send(b"e")
