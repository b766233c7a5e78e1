"""Measures `up -d` and `down` of 30 idle containers, with Levelhead and Compose in turns.

Usage: compose.py LEVELHEAD. It needs a Docker Engine and a static /bin/busybox. COMPOSE is the
command of Compose, by default `docker compose`.
"""

import json
import os
import shlex
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

NODES = int(os.environ.get("LEVELHEAD_BENCH_NODES", "30"))
ROUNDS = int(os.environ.get("LEVELHEAD_BENCH_ROUNDS", "5"))
NAME = f"levelhead-bench-{os.getpid()}"
COMMAND = ["/busybox", "sleep", "3600"]


def run(command: str) -> str:
    done = subprocess.run(command, shell=True, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    if done.returncode != 0:
        sys.exit(f"`{command}` failed: {done.stderr}")
    return done.stdout


def timed(command: str, containers: int) -> float:
    began = time.monotonic()
    run(command)
    seconds = time.monotonic() - began
    if len(run(f"docker ps -q --filter ancestor={NAME}").split()) != containers:
        sys.exit(f"`{command}` did not leave {containers} containers")
    return seconds


def compare(levelhead: str, compose: str) -> None:
    Path("cluster.toml").write_text(
        f"run = 'bench'\n[group.idle]\nprovider = 'docker'\ncount = {NODES}\nshape.image = '{NAME}'\n"
        f"boot = {{ command = {COMMAND}, init = true, settle = '0s' }}\n"
    )
    service = {"image": NAME, "command": COMMAND, "init": True, "scale": NODES}
    Path("compose.yaml").write_text(json.dumps({"name": NAME, "services": {"idle": service}}))
    tools = [(f"{levelhead} --state-dir state", "--yes"), (compose, "")]
    seconds: dict[str, list[float]] = {"up -d": [], "down": []}
    for tool, flags in tools * ROUNDS:
        try:
            seconds["up -d"].append(timed(f"{tool} up -d {flags}", NODES))
        finally:
            seconds["down"].append(timed(f"{tool} down {flags}", 0))
    version = run(f"{compose} version --short").strip()
    print(f"| {NODES} containers | Levelhead, s | Compose {version} | Ratio |\n|---|---|---|---|")
    for verb, both in seconds.items():
        ours, theirs = statistics.median(both[::2]), statistics.median(both[1::2])
        print(f"| `{verb}` | {ours:.2f} | {theirs:.2f} | {ours / theirs:.2f} |")


if __name__ == "__main__":
    binary = shlex.quote(os.path.abspath(sys.argv[1]))
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        run(f"tar -chC /bin busybox | docker import - {NAME}")
        try:
            compare(binary, os.environ.get("COMPOSE", "docker compose"))
        finally:
            run(f"docker rmi {NAME}")
