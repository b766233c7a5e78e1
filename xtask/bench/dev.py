"""Times a save until the new process runs, or until a container has the file.

Usage: dev.py LEVELHEAD. The peers are watchexec, watchfiles, and a docker-compose that has `watch`. One
that is not on the PATH is left out. Containers need a static /bin/busybox.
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
DOCKERFILE = """FROM scratch
COPY busybox /bin/
RUN ["/bin/busybox", "--install", "/bin"]
COPY . /app
CMD while :; do read -r _ n _ </app/app.sh; [ "$n" = "$o" ] || echo $n >/out/started; o=$n; usleep 3000; done
"""
COMPOSE = """services:
  web:
    build: .
    network_mode: none
    stop_grace_period: 1s
    volumes: ["../started:/out/started"]
    develop: {watch: [{action: sync, path: ., target: /app}]}
"""


class Watched:
    """A project of 1,000 files, whose program writes its version to a pipe when it starts."""

    def __init__(self, command: list[str], cleanup: ExitStack, in_container: bool) -> None:
        home = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.project = home / f"bench-{Path(command[0]).name}"
        for number in range(1000):
            folder = self.project / str(number % 50)
            folder.mkdir(parents=True, exist_ok=True)
            (folder / f"{number}.py").touch()
        if in_container:
            shutil.copy("/bin/busybox", self.project)
            (self.project / "Dockerfile").write_text(DOCKERFILE)
            (self.project / "compose.yaml").write_text(COMPOSE)
        else:
            (self.project / "cluster.toml").write_text(CLUSTER)
        os.mkfifo(home / "started")
        self.pipe = os.open(home / "started", os.O_RDWR)
        self.save(0)
        null = subprocess.DEVNULL
        env = os.environ | {"XDG_STATE_HOME": str(home)}
        if in_container:
            down = [command[0], "down", "--rmi=local" if "watch" in command else "--yes"]
            cleanup.callback(subprocess.run, down, cwd=self.project, env=env, stdout=null, stderr=null)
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


def compare(commands: dict[str, list[str]], in_container: bool) -> None:
    with ExitStack() as cleanup:
        found = {name: words for name, words in commands.items() if shutil.which(words[0])}
        tools = {name: Watched(words, cleanup, in_container) for name, words in found.items()}
        # A watcher may start after its program.
        time.sleep(3)
        times: dict[str, list[float]] = {name: [] for name in tools}
        for version in range(1, SAVES + 1):
            for name, tool in tools.items():
                # The pauses vary, so that a tool that polls is met in every phase.
                time.sleep(0.5 + version * 0.007)
                began = time.monotonic()
                tool.save(version)
                tool.wait_for(version)
                times[name].append(time.monotonic() - began)
    end = "the file in the container" if in_container else "the new process"
    print(f"| Tool | From the save to {end} | Ratio |\n|---|---|---|")
    for name, samples in times.items():
        median = statistics.median(samples)
        print(f"| {name} | {median * 1000:.0f} ms | {statistics.median(times['Levelhead']) / median:.2f} |")


def main() -> None:
    ours = {"Levelhead": [os.path.abspath(sys.argv[1]), "dev"]}
    peers = {
        "watchexec": ["watchexec", "--restart", "--shell=none", "sh", "app.sh"],
        "watchfiles": ["watchfiles", "sh app.sh", "."],
    }
    compare(ours | peers, in_container=False)
    if shutil.which("docker-compose"):
        usage = subprocess.run(["docker-compose", "--help"], capture_output=True, text=True).stdout
        if "watch" in usage:
            compare(ours | {"Compose": ["docker-compose", "watch"]}, in_container=True)


main()
