"""Brings up rented machines on the mock. `cargo xtask bench rented` runs this.

The baseline is the time at which the last machine would have booted if every create had been sent
at the first moment that the rate limit allows.
"""

import argparse
import hashlib
import json
import os
import random
import subprocess
import tempfile
import time
import uuid

from mock import Service

# The least seconds between two calls, from the API specification of Vast.ai.
PUBLISHED_GAPS = {"create": 4.5, "list": 1, "read": 2, "destroy": 3}


def measure(args: argparse.Namespace, gaps: dict[str, float], directory: str) -> str:
    with open(args.binary, "rb") as binary:
        digest = hashlib.sha256(binary.read()).hexdigest()[:16]
    mock = Service(directory, None if args.upload else (args.binary, digest))
    draw = random.Random(1)
    boots = [draw.uniform(20, 60) * args.scale for _ in range(args.count)]
    gaps = {call: gap * args.scale for call, gap in gaps.items()}
    mock.control({"offers": 2 * args.count, "boot": boots, "gaps": gaps})
    with open(f"{directory}/cluster.toml", "w") as file:
        file.write(f"""
            run = "bench"
            uuid = "{uuid.uuid4()}"
            provider.vast = {{ kind = "vast", api_key = "env:KEY", url = "{mock.url}", ssh_config = "/dev/null", lock_images = false }}
            [group.work]
            count = {args.count}
            provider = "vast"
            shape.image = "ubuntu"
            vast.max_price = 1
            boot.command = ["sleep", "3600"]
        """)

    def levelhead(verb: str) -> None:
        command = [args.binary, "--state-dir", "state", verb, "--yes", "--timeout", "30m"]
        done = subprocess.run(command, cwd=directory, env={**os.environ, "KEY": "mock-key-1234"},
                              capture_output=True, text=True)
        assert done.returncode == 0, done.stderr[-2000:]

    try:
        began = time.monotonic()
        levelhead("up")
        took = time.monotonic() - began
        records = json.loads(mock.control({"gaps": {}}))
        levelhead("down")
        assert len(mock.instances) == args.count and not mock.live(), "a machine was duplicated or leaked"
    finally:
        mock.close()
    allowed = max(index * gaps.get("create", 0) + boot for index, boot in enumerate(boots))
    rejected = sum(records["rejected"].values())
    return f"{took:.1f} | {allowed:.1f} | {took / allowed:.2f} | {records['calls']['search']} | {rejected}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--count", type=int, default=100)
    parser.add_argument("--scale", type=float, default=1, help="multiplies boot times and rate limits")
    parser.add_argument("--upload", action="store_true", help="start the machines without the binary")
    args = parser.parse_args()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    print(f"| {args.count} machines | `up`, s | Boot time and rate limits allow, s | Ratio | Searches | Responses with 429 |")
    print("|---|---|---|---|---|---|", flush=True)
    for case, gaps in (("No rate limits", {}), ("Published rate limits", PUBLISHED_GAPS)):
        with tempfile.TemporaryDirectory() as directory:
            print(f"| {case} | {measure(args, gaps, directory)} |", flush=True)


main()
