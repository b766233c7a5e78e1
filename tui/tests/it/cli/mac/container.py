"""A stand-in for Apple's `container`. It accepts a subset of that project's docs/command-reference.md.

A container is a process on this machine, without an image, a user or limits of its own. The state is
in ~/containers. As on a Mac, the listing has no exit code, and a container outlives `start --attach`.
"""

import argparse
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path.home() / "containers"


def matching(pattern):
    def check(text):
        if not re.fullmatch(pattern, text):
            raise ValueError(text)
        return text

    return check


def existing(name):
    if not (ROOT / name).exists():
        sys.exit(f"Error: container with ID {name} not found")
    return ROOT / name


def parse():
    parser = argparse.ArgumentParser(allow_abbrev=False)
    verbs = parser.add_subparsers(required=True)

    def verb(name, action):
        below = verbs.add_parser(name, allow_abbrev=False)
        below.set_defaults(action=action)
        if name not in ("create", "list"):
            below.add_argument("state", type=existing)
        return below.add_argument

    option = verb("create", create)
    option("--name", required=True, type=matching(r"[a-zA-Z0-9][\w.-]{1,62}"))
    option("--label", action="append", default=[], type=matching(r"[^=]+=[^=]+"))
    option("--env", action="append", default=[])
    # Nothing is forwarded, so both ports must be the same.
    option("--publish", action="append", type=matching(r"127\.0\.0\.1:(\d+):\1"))
    option("--cpus", type=int)
    option("--memory", type=matching(r"\d+[KMGTP]?"))
    option("--init", action="store_true")
    for name in ("--entrypoint", "--user", "--workdir", "image"):
        option(name)
    option("arguments", nargs=argparse.REMAINDER)
    option = verb("list", list_all)
    option("--all", action="store_true", required=True)
    option("--format", choices=["json"], required=True)
    option = verb("stop", lambda args: stop(args.state, signal.Signals[args.signal], args.time))
    option("--signal", default="SIGTERM")
    option("--time", type=int, default=5)
    verb("start", start)("--attach", action="store_true", required=True)
    verb("delete", delete)("--force", action="store_true")
    verb("logs", logs)
    return parser.parse_args()


def logs(args):
    try:
        sys.stdout.write((args.state / "log").read_text(encoding="utf-8"))
    except UnicodeDecodeError:
        sys.exit('Error: internalError: "failed to convert container logs to utf8"')


def create(args):
    if args.image != args.image.lower():
        sys.exit(f'Error: invalidArgument: "invalid format for image reference {args.image}"')
    env = dict(pair.split("=", 1) if "=" in pair else (pair, os.environ[pair]) for pair in args.env)
    draft = Path.home() / f"draft-{os.getpid()}"
    draft.mkdir()
    (draft / "config").write_text(json.dumps(vars(args) | {"action": sys.argv, "env": env}))
    draft.rename(ROOT / args.name)
    print(args.name)


def list_all(_args):
    entries = []
    for state in ROOT.iterdir():
        with contextlib.suppress(FileNotFoundError):
            config = json.loads((state / "config").read_text())
            labels = dict(label.split("=") for label in config["label"])
            configuration = {"id": state.name, "labels": labels, "image": {"reference": config["image"]}}
            status = {"state": "running" if (state / "pid").exists() else "stopped", "networks": []}
            entries.append({"id": state.name, "configuration": configuration, "status": status})
    print(json.dumps(entries))


def follow(path):
    """Prints the log while it grows, and exits with the status of the child."""
    with open(path, "rb") as log:
        while True:
            ended, status = os.waitpid(-1, os.WNOHANG)
            sys.stdout.buffer.write(log.read())
            sys.stdout.buffer.flush()
            if ended:
                sys.exit(os.waitstatus_to_exitcode(status))
            time.sleep(0.02)


def start(args):
    state = args.state
    if (state / "pid").exists():
        sys.exit("Error: attach is currently unsupported on already running containers")
    config = json.loads((state / "config").read_text())
    with open(state / "log", "w") as log:
        if os.fork():
            follow(state / "log")
        os.dup2(log.fileno(), 1)
        os.dup2(log.fileno(), 2)
    (state / "attached").write_text(str(os.getpgrp()))
    os.setsid()
    os.closerange(3, 256)
    env = {"PATH": os.environ["PATH"]} | config["env"]
    command = [config["entrypoint"], *config["arguments"]]
    child = subprocess.Popen(command, cwd=config["workdir"] or state, env=env, start_new_session=True)
    (state / "next").write_text(str(child.pid))
    (state / "next").rename(state / "pid")
    code = child.wait()
    with contextlib.suppress(ProcessLookupError):
        os.killpg(child.pid, signal.SIGKILL)
    (state / "pid").unlink()
    sys.exit(code if code >= 0 else 128 - code)


def stop(state, first_signal, seconds):
    for number, limit in ((first_signal, seconds), (signal.SIGKILL, 60)):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int((state / "pid").read_text()), number)
        deadline = time.monotonic() + limit
        while (state / "pid").exists() and time.monotonic() < deadline:
            time.sleep(0.02)


def delete(args):
    if (args.state / "pid").exists() and not args.force:
        sys.exit("Error: the container is running")
    stop(args.state, signal.SIGKILL, 0)
    shutil.rmtree(args.state)


if (Path.home() / "service-stopped").exists():
    sys.exit("Error: the container service does not run; start it with `container system start`")
ROOT.mkdir(exist_ok=True)
parsed = parse()
parsed.action(parsed)
