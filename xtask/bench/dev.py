"""Times a save until the new process runs, under `levelhead dev`, watchexec and watchfiles.

Usage: dev.py LEVELHEAD. A peer that is not on the PATH is left out.
"""

import os
import select
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

SAVES = 21
CLUSTER = 'run = "bench"\n[group.web]\nboot.command = "sh app.sh"\nwatch = ["."]\n'


class Watched:
    """A project of 1,000 files, whose program writes its version to a pipe when it starts."""

    def __init__(self, command: list[str], cleanup: ExitStack) -> None:
        home = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.project = home / "project"
        for number in range(1000):
            folder = self.project / str(number % 50)
            folder.mkdir(parents=True, exist_ok=True)
            (folder / f"{number}.py").touch()
        (self.project / "cluster.toml").write_text(CLUSTER)
        os.mkfifo(home / "started")
        self.pipe = os.open(home / "started", os.O_RDWR)
        self.save(0)
        null = subprocess.DEVNULL
        env = os.environ | {"XDG_STATE_HOME": str(home)}
        tool = subprocess.Popen(command, cwd=self.project, env=env, stdin=null, stdout=null, stderr=null)
        cleanup.callback(tool.wait, 30)
        cleanup.callback(tool.send_signal, signal.SIGTERM)
        self.wait_for(0)

    def save(self, version: int) -> None:
        (self.project / "app.sh").write_text(f"echo {version} > ../started; exec sleep 600\n")

    def wait_for(self, version: int) -> None:
        while select.select([self.pipe], [], [], 30)[0]:
            if str(version) in os.read(self.pipe, 4096).decode().split():
                return
        sys.exit(f"version {version} did not start in {self.project}")


def main() -> None:
    commands = {
        "Levelhead": [os.path.abspath(sys.argv[1]), "dev"],
        "watchexec": ["watchexec", "--restart", "--shell=none", "sh", "app.sh"],
        "watchfiles": ["watchfiles", "sh app.sh", "."],
    }
    with ExitStack() as cleanup:
        tools = {name: Watched(words, cleanup) for name, words in commands.items() if shutil.which(words[0])}
        times: dict[str, list[float]] = {name: [] for name in tools}
        for version in range(1, SAVES + 1):
            for name, tool in tools.items():
                # The pauses vary, so that a tool that polls is met in every phase.
                time.sleep(0.5 + version * 0.007)
                began = time.monotonic()
                tool.save(version)
                tool.wait_for(version)
                times[name].append(time.monotonic() - began)
    print("| Tool | From the save to the new process | Ratio |\n|---|---|---|")
    for name, samples in times.items():
        median = statistics.median(samples)
        print(f"| {name} | {median * 1000:.0f} ms | {statistics.median(times['Levelhead']) / median:.2f} |")


main()
