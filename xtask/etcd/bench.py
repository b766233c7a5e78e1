"""Measures failover between two drivers on three etcd members. `cargo xtask bench etcd` runs it.

Usage: bench.py LEVELHEAD ETCD. LEVELHEAD_BENCH_NODES lists the fleet sizes, and
LEVELHEAD_BENCH_ROUNDS is the number of failovers for each signal.
"""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Callable
from contextlib import ExitStack
from http.client import HTTPConnection
from pathlib import Path
from statistics import median
from typing import Any

LEVELHEAD, ETCD = (str(Path(argument).resolve()) for argument in sys.argv[1:3])
SIZES = [int(size) for size in os.environ.get("LEVELHEAD_BENCH_NODES", "10,10000").split(",")]
ROUNDS = int(os.environ.get("LEVELHEAD_BENCH_ROUNDS", "3"))
PROVIDER = Path(__file__).resolve().with_name("provider.sh")
PATIENCE_SECONDS = 1800
LOOPBACK = "127.0.0.1"

FILE = """version = 2
run = "bench"
uuid = "{uuid}"

[store]
kind = "etcd"
endpoints = {endpoints}

[provider.records]
kind = "exec"
program = ["{provider}"]
visibility_ms = 0
rate_per_second = 10000
rate_burst = 10000
parallelism = 64

[group.web]
provider = "records"
count = {nodes}
boot.command = ["serve"]
"""


def until(what: str, holds: Callable[[], Any], pause: float = 0.01) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not holds():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting for {what}")
        time.sleep(pause)


def spawn(stack: ExitStack, command: list[str], log: Path) -> subprocess.Popen[bytes]:
    """Starts a process in the directory of `log`. Closing `stack` kills it."""
    with log.open("ab") as out:
        process = subprocess.Popen(
            command, cwd=log.parent, stdin=subprocess.DEVNULL, stdout=out, stderr=out
        )
    stack.callback(process.wait)
    stack.callback(process.kill)
    return process


class Etcd:
    def __init__(self, stack: ExitStack, root: Path) -> None:
        with ExitStack() as held:
            sockets = [held.enter_context(socket.create_server((LOOPBACK, 0))) for _ in range(6)]
            ports = [one.getsockname()[1] for one in sockets]
        urls = [f"http://{LOOPBACK}:{port}" for port in ports]
        self.port, self.endpoints, peers = ports[0], urls[:3], urls[3:]
        members = ",".join(f"m{n}={peer}" for n, peer in enumerate(peers))
        for n, (client, peer) in enumerate(zip(self.endpoints, peers, strict=True)):
            flags = (
                f"--name m{n} --initial-cluster {members} "
                f"--listen-client-urls {client} --advertise-client-urls {client} "
                f"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer}"
            )
            spawn(stack, [ETCD, *flags.split()], root / f"m{n}.log")
        until("a quorum", lambda: self.status().get("leader"), 0.1)

    def status(self) -> dict[str, Any]:
        connection = HTTPConnection(LOOPBACK, self.port, timeout=30)
        try:
            connection.request("POST", "/v3/maintenance/status", "{}")
            return dict(json.load(connection.getresponse()))
        except OSError:
            return {}
        finally:
            connection.close()


class Machine:
    """A directory with its own cluster file, state directory and driver."""

    def __init__(self, stack: ExitStack, home: Path, file: str) -> None:
        self.stack, self.home = stack, home
        home.mkdir()
        (home / "cluster.toml").write_text(file)
        self.command = [LEVELHEAD, "--state-dir", str(home / "state")]

    def start(self) -> None:
        (self.home / "driver.log").unlink(missing_ok=True)
        self.driver = spawn(self.stack, [*self.command, "driver"], self.home / "driver.log")

    def has(self, name: str) -> bool:
        if self.driver.poll() is not None:
            sys.exit(f"the driver exited:\n{(self.home / 'driver.log').read_text()}")
        return (self.home / name).exists()

    def leads(self) -> bool:
        return self.has("driver.log") and "supervising the run" in (self.home / "driver.log").read_text()

    def run(self, words: str) -> None:
        done = subprocess.run(
            [*self.command, *words.split()], cwd=self.home, capture_output=True, text=True, check=False
        )
        if done.returncode != 0:
            sys.exit(f"levelhead {words} failed:\n{done.stdout[-2000:]}{done.stderr}")


def fail_over(leader: Machine, standby: Machine, how: int, nodes: int) -> tuple[float, float]:
    """The seconds until the standby supervises the run, and until it has grown to `nodes`."""
    standby.start()
    until("the standby's copy", lambda: standby.has("state/journal.db"))
    # Gives a restarted standby time to join and to catch up.
    time.sleep(3)
    if standby.leads():
        sys.exit("the standby took over too early; is the machine overloaded?")
    began = time.monotonic()
    leader.driver.send_signal(how)
    until("the takeover", standby.leads)
    supervising = time.monotonic() - began
    standby.run(f"scale web={nodes} --yes")
    grown = time.monotonic() - began
    leader.driver.wait()
    return supervising, grown


def measure(stack: ExitStack, root: Path, nodes: int) -> None:
    etcd, leases = Etcd(stack, root), root / "leases"
    leases.mkdir()
    endpoints = json.dumps(etcd.endpoints)
    file = FILE.format(uuid=uuid.uuid4(), endpoints=endpoints, provider=PROVIDER, nodes=nodes)
    leader, standby = (Machine(stack, root / name, file) for name in "ab")
    leader.start()
    until("the leases", lambda: leader.leads() and len(os.listdir(leases)) >= nodes, 0.5)
    leader.run(f"wait --timeout {PATIENCE_SECONDS}s")
    known = set(os.listdir(leases))
    for how in signal.SIGTERM, signal.SIGKILL:
        times = []
        for _ in range(ROUNDS):
            times.append(fail_over(leader, standby, how, len(known) + 1))
            leader, standby = standby, leader
            before, known = known, set(os.listdir(leases))
            if before - known or len(known) != len(before) + 1:
                sys.exit("the failover replaced or duplicated a node")
        supervising, grown = zip(*times, strict=True)
        status = etcd.status()
        size, used = (int(status[key]) / 2**20 for key in ("dbSize", "dbSizeInUse"))
        print(
            f"| {nodes} | {how.name} | {median(supervising):.2f} | {max(supervising):.2f} "
            f"| {median(grown):.2f} | {size:.1f} | {used:.1f} |",
            flush=True,
        )


def main() -> None:
    print("| Nodes | Signal | Takeover, s | Slowest | One more node ready, s | etcd, MiB | In use |")
    print("|---|---|---|---|---|---|---|", flush=True)
    for nodes in SIZES:
        with tempfile.TemporaryDirectory() as root, ExitStack() as stack:
            measure(stack, Path(root), nodes)


if __name__ == "__main__":
    main()
