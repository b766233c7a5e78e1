"""Runs a container that uses a service, on an engine in another network namespace. Usage: desktop.py LEVELHEAD

The engine is real. This script stands in for the rest of Docker Desktop: it resolves host.docker.internal,
and forwards a port of that address to the loopback interface outside. Run it as desktop.rs does, in namespaces
of its own.
"""

import ctypes
import os
import socket
import subprocess
import sys
import threading
import time
import uuid
from pathlib import Path

LEVELHEAD = sys.argv[1]
CLONE_NEWNET = 0x40000000
HOST = "192.168.65.254"
PORT = 5432
TIMEOUT = 120
ENV = {"HOME": os.getcwd(), "PATH": os.environ["PATH"] + ":/usr/sbin", "DOCKER_HOST": "unix:///run/engine.sock"}
FILE = f"""
run = "desktop"
uuid = "{uuid.uuid4()}"
[service.db]
listen = {PORT}
[group.db]
boot.command = "/bin/busybox httpd -f -p 127.0.0.1:{{port}}"
boot.workdir = "."
boot.ports = ["http"]
policy.probes.readiness.http = "/"
[group.client]
kind = "job"
after.db = "ready"
shape.image = "client:1"
boot.command = ["/busybox", "wget", "-O-", "http://{{service:db}}/"]
"""


def sh(line):
    return subprocess.run(line, shell=True, env=ENV, check=True, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT).stdout


def background(work, *args):
    threading.Thread(target=work, args=args, daemon=True).start()


def resolve(server):
    """Answers DNS queries for the IPv4 address of host.docker.internal. Others get no record."""
    while True:
        query, client = server.recvfrom(512)
        question = query[12 : query.index(0, 12) + 5]
        is_known = question == b"\4host\6docker\10internal\0\0\1\0\1"
        header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, is_known, 0, 0, 0, 0])
        record = bytes([0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4]) + socket.inet_aton(HOST)
        server.sendto(header + question + (record if is_known else b""), client)


def copy(source, target):
    while piece := source.recv(4096):
        target.sendall(piece)
    target.shutdown(socket.SHUT_WR)


def forward(listener):
    while True:
        inside, _ = listener.accept()
        outside = socket.create_connection(("127.0.0.1", PORT))
        background(copy, inside, outside)
        background(copy, outside, inside)


def start_engine():
    """Sockets and children stay in the namespace in which they were made."""
    libc = ctypes.CDLL(None)
    outside = os.open("/proc/self/ns/net", os.O_RDONLY)
    assert libc.unshare(CLONE_NEWNET) == 0
    sh(f"ip link set lo up && ip address add {HOST}/32 dev lo && echo {{}} >daemon.json")
    dockerd = f"""exec dockerd --config-file daemon.json --data-root /run/data -H $DOCKER_HOST --dns {HOST} \
        --storage-driver vfs --iptables=false --ip-forward=false >dockerd.log 2>&1"""
    subprocess.Popen(dockerd, shell=True, env=ENV)
    names = socket.socket(type=socket.SOCK_DGRAM)
    names.bind((HOST, 53))
    listener = socket.create_server((HOST, PORT))
    assert libc.setns(outside, CLONE_NEWNET) == 0
    background(resolve, names)
    background(forward, listener)
    log = Path("dockerd.log")
    deadline = time.monotonic() + TIMEOUT
    while not log.exists() or "API listen on" not in log.read_text():
        assert time.monotonic() < deadline, log.read_text()
        time.sleep(0.1)


sh("ip link set lo up")
start_engine()
sh("tar -C /bin -ch busybox | docker import - client:1")
Path("cluster.toml").write_text(FILE)
Path("index.html").write_text("greetings from db\n")
Path("levelhead").symlink_to(LEVELHEAD)
try:
    sh("./levelhead up -d --yes && ./levelhead wait")
    logged = sh("./levelhead logs client")
    assert f"host.docker.internal:{PORT}" in logged and "greetings from db" in logged, logged
finally:
    sh("./levelhead down --yes")
