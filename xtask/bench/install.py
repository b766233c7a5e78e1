"""Measures the README's `cargo install`, at HEAD and at release b4ef69f0.

Run it from the root of the repository. It installs each commit into target/install/COMMIT.
"""

import os
import subprocess
import tempfile
from pathlib import Path


def install(commit: str) -> float:
    """The CPU minutes of one installation."""
    revision = subprocess.check_output(["git", "rev-parse", commit], text=True).strip()
    root = Path("target/install", commit).absolute()
    command = ["cargo", "install", "--force", "--locked", "--target", "host-tuple", "--root", str(root)]
    source = ["--git", Path.cwd().as_uri(), "--rev", revision, "tui"]
    before = os.times()
    with tempfile.TemporaryDirectory() as build:
        variables = {"RUSTFLAGS": "-Ctarget-feature=+crt-static", "CARGO_TARGET_DIR": build}
        subprocess.run([*command, *source], env=os.environ | variables, check=True)
    after = os.times()
    return (after.children_user - before.children_user + after.children_system - before.children_system) / 60


if __name__ == "__main__":
    head = install("HEAD")
    release = install("b4ef69f0")
    print("| HEAD, CPU minutes | 0.1.3 | Ratio |\n|---|---|---|")
    print(f"| {head:.1f} | {release:.1f} | {head / release:.2f} |")
