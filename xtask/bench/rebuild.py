"""Measures `cargo build` after an edit of the Docker provider, at HEAD and at release 0c5449bb in turns.

Run it from the root of the repository. It builds copies of both commits in target/rebuild.
"""

import os
import statistics
import subprocess
import time
from pathlib import Path

ROUNDS = int(os.environ.get("LEVELHEAD_BENCH_ROUNDS", "5"))
EDITED = {"HEAD": "executor/docker/src/context.rs", "0c5449bb": "executor/src/provider/docker/context.rs"}
LITERAL = '"true".to_owned()'


def git(*words: str) -> bytes:
    return subprocess.check_output(["git", *words])


def build(tree: Path) -> float:
    began = time.monotonic()
    subprocess.run(["cargo", "build", "--quiet", "--target-dir", "target"], cwd=tree, check=True)
    return time.monotonic() - began


def prepare(commit: str) -> Path:
    tree = Path("target/rebuild", git("rev-parse", "--short", commit).decode().strip())
    tree.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", tree], input=git("archive", commit), check=True)
    build(tree)
    return tree


def rebuild(commit: str, tree: Path) -> float:
    before, after = git("show", f"{commit}:{EDITED[commit]}").decode().split(LITERAL, 1)
    (tree / EDITED[commit]).write_text(f'{before}"{time.time_ns()}".to_owned(){after}')
    return build(tree)


if __name__ == "__main__":
    trees = {commit: prepare(commit) for commit in EDITED}
    rounds = [[rebuild(commit, tree) for commit, tree in trees.items()] for _ in range(ROUNDS)]
    head, release = (statistics.median(times) for times in zip(*rounds))
    print(f"| HEAD | 0.1.1 | Ratio |\n|---|---|---|\n| {head:.1f} s | {release:.1f} s | {head / release:.2f} |")
