"""An exec provider for Apple's `container`. See docs/reference/providers/exec.md.

A container's command is fixed at its creation, but placeholders and secrets arrive only with
`start-bootstrap`. So a lease is a container that never starts, and each session gets another.
All have the lease's labels, and the lease exists as long as one of them does.

`container list` has no exit codes. A detached shell, the waiter, gets them from `start --attach`.
"""

from __future__ import annotations

import fcntl
import json
import math
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]
PREFIX = "levelhead."
HOST = "127.0.0.1"
PORTS = range(20000, 32000)  # Outgoing connections use higher ones.
EXITS = Path.home() / ".local/state/levelhead-apple-container"
WAITER = '{ container start --attach "$1" 2>&1; echo $? >code; } | tee output | tail -c 2000 >tail'
MEMORY_MIN_MIB = 200
POLL_SECONDS = 0.2
# These keep a page of logs below 1 MiB, even if JSON escapes every character.
PAGE_BYTES = 500_000
LINE_CHARACTERS = 16_384


@dataclass
class Failure(Exception):
    error_class: str
    message: str
    definite: bool = True


def cli(*words: str, secrets: dict[str, str] | None = None) -> str:
    program = shutil.which("container")
    if program is None:
        raise Failure("invalid", "`container` is not on the PATH; install Apple's container tool")
    env = {**os.environ, **(secrets or {})}
    done = subprocess.run([program, *words], env=env, stdin=subprocess.DEVNULL, capture_output=True)
    if done.returncode != 0:
        why = done.stderr.decode(errors="replace").strip()[-500:]
        message = f"`container {words[0]}` failed: {why}"
        # The tool has no exit code for arguments that it refuses. A retry would not help.
        if words[0] == "create" and "invalidArgument" in why:
            raise Failure("invalid", message)
        raise Failure("unavailable", message, definite=False)
    return done.stdout.decode(errors="replace")


@dataclass
class Container:
    id: str
    state: str
    labels: dict[str, str]

    @property
    def session(self) -> int:
        """Is 0 for the container that never starts."""
        return int(self.labels["session"])

    @property
    def ports(self) -> dict[str, int]:
        return dict(json.loads(self.labels["ports"]))

    @property
    def exit_dir(self) -> Path:
        """Exists from the start until the workload is cancelled."""
        return EXITS / self.id

    def refresh(self) -> None:
        self.state = next((other.state for other in containers() if other.id == self.id), "stopped")

    def has_waiter(self) -> bool:
        try:
            with open(self.exit_dir / "lock") as lock:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        except FileNotFoundError:
            pass
        return False

    def exit_text(self, name: str) -> str:
        try:
            return (self.exit_dir / name).read_text(errors="replace").strip()
        except FileNotFoundError:
            return ""

    def output(self) -> str:
        """`container logs` fails if one byte is not UTF-8. The waiter has a copy."""
        try:
            return cli("logs", self.id) if self.session else ""
        except Failure:
            copy = self.exit_dir / "output"
            if not copy.exists():
                raise
            return copy.read_bytes().decode(errors="replace").lstrip("\r\n")

    def workload(self) -> Json:
        if self.state in ("running", "stopping") or self.has_waiter():
            return {"state": "running", "handle": {"container": self.id}}
        if self.state != "stopped":
            return {"state": "unknown"}
        if not (self.exit_dir / "lock").exists():
            return {"state": "absent"}
        # A reboot or a full disk leaves no code.
        code = self.exit_text("code")
        return {"state": "exited", "code": int(code) if code else None, "tail": self.exit_text("tail")}

    def describe(self) -> Json:
        return {name: self.labels[name] for name in ("slot", "attempt", "revision")} | {
            "fence": int(self.labels["fence"]),
            "lease": {"id": f"levelhead-{self.labels['attempt']}"},
            "endpoint": {"host": HOST, "ports": self.ports},
            "workload": self.workload(),
        }

    def start(self) -> None:
        EXITS.mkdir(mode=0o700, parents=True, exist_ok=True)
        self.exit_dir.mkdir(exist_ok=True)
        # The waiter inherits the lock. The file gets its name only once it is locked, because a
        # listing would take a free lock for an exit.
        with open(self.exit_dir / "lock.new", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            os.rename(lock.name, self.exit_dir / "lock")
            subprocess.Popen(
                ["/bin/sh", "-c", WAITER, "sh", self.id],
                cwd=self.exit_dir,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                pass_fds=[lock.fileno()],
                start_new_session=True,
            )

    def stop(self, grace_ms: int) -> bool:
        """Returns true if the workload was killed. One that still boots is stopped once it runs."""
        seconds = str(math.ceil(grace_ms / 1000))
        while self.state != "stopped" or self.has_waiter():
            if self.state == "running":
                cli("stop", "--signal", self.labels["signal"], "--time", seconds, self.id)
            else:
                time.sleep(POLL_SECONDS)
            self.refresh()
        killed = self.exit_text("code") == str(128 + signal.SIGKILL)
        shutil.rmtree(self.exit_dir, ignore_errors=True)
        return killed

    def delete(self) -> None:
        shutil.rmtree(self.exit_dir, ignore_errors=True)
        cli("delete", "--force", self.id)


def containers() -> list[Container]:
    """Returns the containers of all runs, with later sessions last. The tool cannot filter."""
    found = []
    for entry in json.loads(cli("list", "--all", "--format", "json")):
        labels = entry["configuration"]["labels"].items()
        ours = {key.removeprefix(PREFIX): value for key, value in labels if key.startswith(PREFIX)}
        if "session" in ours:
            found.append(Container(entry["id"], entry["status"]["state"], ours))
    return sorted(found, key=lambda container: container.session)


def create(labels: dict[str, str], words: list[str], secrets: dict[str, str]) -> Container:
    name = f"levelhead-{labels['attempt']}-{labels['session']}"
    options = [f"--label={PREFIX}{key}={value}" for key, value in labels.items()]
    # A name without a value is inherited, which keeps the secret out of the arguments.
    options += [f"--env={variable}" for variable in secrets]
    cli("create", "--name", name, *options, *words, secrets=secrets)
    return Container(name, "stopped", labels)


def free_port(taken: set[int]) -> int:
    for port in random.sample(PORTS, len(PORTS)):
        with socket.socket() as probe:
            try:
                probe.bind((HOST, port))
            except OSError:
                continue
        if port not in taken:
            return port
    raise Failure("capacity", f"no port from {PORTS[0]} to {PORTS[-1]} is free")


def create_lease(request: Json, others: list[Container]) -> Container:
    shape = request["spec"]["shape"]
    boot = request["spec"]["boot"]
    if not shape["image"]:
        raise Failure("invalid", f"the group {request['group']} has no image; set shape.image")
    unsupported = {
        "shape.gpus": shape["gpus"],
        "shape.disk": shape["disk_gib"],
        "boot.verify": boot["verify"],
        "boot.stdin": boot.get("stdin"),
        "boot.stop_target": boot.get("stop_target") == "group",
    }
    for key, is_set in unsupported.items():
        if is_set:
            raise Failure("invalid", f"this provider does not support {key}; remove that key")
    if shape["memory_mib"] and shape["memory_mib"] < MEMORY_MIN_MIB:
        raise Failure("invalid", f"a container needs at least {MEMORY_MIN_MIB} MiB; raise shape.memory")
    taken = {port for other in others for port in other.ports.values()}
    ports: dict[str, int] = {}
    uses_port = any("{port}" in text for text in [*boot["command"], *boot["env"].values()])
    for name in boot["ports"] or (["main"] if uses_port else []):
        ports[name] = free_port(taken | set(ports.values()))
    labels = {key: str(request[key]) for key in ("run", "slot", "attempt", "fence", "revision")}
    labels |= {"session": "0", "ports": json.dumps(ports)}
    # This also pulls the image.
    return create(labels, ["--entrypoint=true", shape["image"]], {})


def create_session(request: Json, lease: Container) -> Container:
    shape = request["spec"]["shape"]
    boot = request["spec"]["boot"]
    words = [f"--publish={HOST}:{port}:{port}" for port in lease.ports.values()]
    words += [f"--env={name}={value}" for name, value in boot["env"].items()]
    words += [f"--{key}={boot[key]}" for key in ("workdir", "user") if boot.get(key)]
    if shape["cpu_millis"]:
        words.append(f"--cpus={math.ceil(shape['cpu_millis'] / 1000)}")
    if shape["memory_mib"]:
        words.append(f"--memory={shape['memory_mib']}M")
    if boot["command"]:
        words.append(f"--entrypoint={boot['command'][0]}")
    # Without an init, the workload is process 1, which ignores signals that it does not handle.
    words += ["--init", shape["image"], *boot["command"][1:]]
    labels = {"session": str(request["session"]), "signal": boot.get("stop_signal", "SIGTERM")}
    return create(lease.labels | labels, words, request.get("secrets", {}))


def start(request: Json, of_attempt: list[Container]) -> Json:
    current = of_attempt[-1]
    if current.session < request["session"]:
        current = create_session(request, current)
    for earlier in of_attempt:
        if 0 < earlier.session < current.session:
            earlier.delete()
    if current.workload()["state"] == "absent":
        current.start()
    while current.state != "running" and current.has_waiter():
        time.sleep(POLL_SECONDS)
        current.refresh()
    return {"handle": {"container": current.id}}


def logs(request: Json, container: Container) -> Json:
    """The cursor is a session and a number of lines. The tool records no times or streams."""
    *lines, unfinished = container.output().split("\n")
    if unfinished and container.state == "stopped":
        lines.append(unfinished)
    first = max(0, len(lines) - request.get("tail", len(lines)))
    session, _, count = request.get("cursor", "").partition(":")
    if session == str(container.session):
        first = int(count)
    page = []
    size = 0
    for line in lines[first:]:
        page.append({"text": line[:LINE_CHARACTERS]})
        size += len(json.dumps(page[-1]))
        if size > PAGE_BYTES:
            break
    return {"lines": page, "cursor": f"{container.session}:{first + len(page)}"}


def answer(request: Json) -> Json:
    call = request["call"]
    everything = containers()
    of_run = [found for found in everything if found.labels["run"] == request["run"]]
    if call == "list-owned":
        newest = {found.labels["attempt"]: found for found in of_run}
        return {"complete": True, "owned": [found.describe() for found in newest.values()]}

    of_attempt = [found for found in of_run if found.labels["attempt"] == request["attempt"]]
    if not of_attempt:
        if call == "create-lease":
            return create_lease(request, everything).describe()
        if call == "inspect":
            return {"present": False}
        raise Failure("not-found", f"{request['slot']} has no container")

    current = of_attempt[-1]
    if call in ("create-lease", "lookup-endpoint", "inspect"):
        return current.describe() | {"present": True}
    if call == "start-bootstrap":
        return start(request, of_attempt)
    if call == "complete-bootstrap":
        return {}
    if call == "cancel-bootstrap":
        return {"killed": current.stop(request["grace_ms"])}
    if call == "logs":
        return logs(request, current)
    if call == "destroy-lease":
        for container in of_attempt:
            container.delete()
        return {}
    raise Failure("invalid", f"{call} is not implemented; remove the option that enables it")


def main() -> None:
    # Each user of a Mac has a separate container service.
    body: Json = {"backend_id": f"apple-container/{os.getuid()}"}
    try:
        print(json.dumps({"ok": body | answer(json.load(sys.stdin))}))
    except Failure as failure:
        body |= {"class": failure.error_class, "definite": failure.definite}
        print(json.dumps({"error": body | {"message": failure.message}}))


if __name__ == "__main__":
    main()
