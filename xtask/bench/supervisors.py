"""Measures idle processes under Levelhead, daemontools and Nomad, which take turns.

Usage: supervisors.py LEVELHEAD. It needs root, cc and svscan. Nomad is measured if it is on PATH
and LEVELHEAD_BENCH_NODES is at most 100, because it takes tens of megabytes for each process.
Each turn is process 1 of new namespaces, so it reaches nothing else and leaves no process behind.
"""

import json
import os
import resource
import shutil
import signal
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

NODES = int(os.environ.get("LEVELHEAD_BENCH_NODES", "1000"))
ROUNDS = int(os.environ.get("LEVELHEAD_BENCH_ROUNDS", "5"))
RECORD = struct.Struct("qq")
STARTS = Path("starts")

# The commands that start all nodes, and stop them.
Commands = tuple[str, str]


def levelhead(node: Path) -> Commands:
    Path("cluster.toml").write_text(
        f"run = 'bench'\n[group.idle]\ncount = {NODES}\npolicy.stable = '1s'\n"
        f"boot.command = ['{node}']\nboot.env.STARTS = '{STARTS.absolute()}'\n"
    )
    return 'exec "$LEVELHEAD" --state-dir state driver', '"$LEVELHEAD" --state-dir state down --yes'


def daemontools(node: Path) -> Commands:
    for index in range(NODES):
        service = Path("services", str(index))
        service.mkdir(parents=True)
        (service / "run").symlink_to(node)
    return "echo $$ >pid; exec svscan services", 'kill "$(cat pid)"; svc -dx services/*'


def nomad(node: Path) -> Commands:
    client = {
        "network_interface": "lo",
        "cpu_total_compute": 10 * NODES,
        "memory_total_mb": 100 * NODES,
        "gc_max_allocs": 2 * NODES,
        "options": {
            "driver.allowlist": "raw_exec",
            "fingerprint.allowlist": "arch,cgroup,cpu,host,memory,network,nomad,signal,storage",
        },
    }
    alone = dict.fromkeys(["auto_advertise", "client_auto_join", "server_auto_join"], False)
    agent = {"client": client, "consul": alone, "disable_update_check": True}
    Path("agent.json").write_text(json.dumps(agent))
    task = {
        "Name": "idle",
        "Driver": "raw_exec",
        "Config": {"command": str(node)},
        "Env": {"STARTS": str(STARTS.absolute())},
        "Resources": {"CPU": 1, "MemoryMB": 64},
        "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1},
    }
    group = {
        "Name": "idle",
        "Count": NODES,
        "Tasks": [task],
        "EphemeralDisk": {"SizeMB": 10},
        "RestartPolicy": {"Attempts": 9, "Delay": 1_000_000},
        "Update": {"MaxParallel": 0},
    }
    Path("job.json").write_text(json.dumps({"Job": {"ID": "idle", "TaskGroups": [group]}}))
    submit = "until nomad job run -detach -json job.json; do sleep 0.1; done"
    serve = 'nomad agent -dev -log-level error -config agent.json -data-dir "$PWD/data"'
    return f"{submit} & exec {serve}", "nomad job stop -detach idle"


SUPERVISORS = {"Levelhead": levelhead, "daemontools": daemontools, "Nomad": nomad}


def until(holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 300
    while not holds():
        if time.monotonic() > deadline:
            sys.exit("the supervisor did not finish in five minutes:\n" + Path("log").read_text()[-2000:])
        time.sleep(0.01)


def starts() -> list[tuple[int, int]]:
    return list(RECORD.iter_unpack(STARTS.read_bytes()))


def time_starts(count: int, cause: Callable[[], object]) -> float:
    """The milliseconds from `cause` to the last of `count` starts, by the nodes' own clocks."""
    size = STARTS.stat().st_size + count * RECORD.size
    began = time.monotonic_ns()
    cause()
    until(lambda: STARTS.stat().st_size >= size)
    return (max(starts())[0] - began) / 1e6


def time_replacement(pids: list[int]) -> float:
    def kill() -> None:
        for pid in pids:
            os.kill(pid, signal.SIGKILL)

    time.sleep(0.4)
    return time_starts(len(pids), kill)


def own_memory(nodes: list[int]) -> float:
    """The proportional set size in MiB of all processes but the nodes and this one."""
    pids = {int(name) for name in os.listdir("/proc") if name.isdigit()} - {1, *nodes}
    texts = [Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in filter(runs, pids)]
    return sum(int(text.split("\nPss:")[1].split()[0]) for text in texts) / 1024


def runs(pid: int) -> bool:
    return os.path.exists(f"/proc/{pid}/exe")


def turn(name: str) -> dict[str, float]:
    def shell(command: str) -> subprocess.Popen[bytes]:
        with open("log", "ab") as log:
            return subprocess.Popen(command, shell=True, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def are_gone() -> bool:
        while left and not runs(left[-1]):
            left.pop()
        return not left

    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    STARTS.touch()
    os.environ["STARTS"] = str(STARTS.absolute())
    start, stop = SUPERVISORS[name](Path("../node").resolve())
    os.sync()
    figures = {"All up, ms": time_starts(NODES, lambda: shell(start))}
    time.sleep(3)
    pids = [pid for _, pid in starts()]
    memory = own_memory(pids)
    figures["One replaced, ms"] = statistics.median(time_replacement([pid]) for pid in pids[1::10][:9])
    figures["A tenth replaced, ms"] = time_replacement(pids[::10])
    time.sleep(1.5)
    left, began = [pid for _, pid in starts()], time.monotonic()
    stopping = shell(stop)
    until(are_gone)
    figures["Down, ms"] = (time.monotonic() - began) * 1e3
    stopping.wait()
    return figures | {"Own memory, MiB": memory}


def time_three_syncs(path: Path) -> float:
    """The least that the three intents of a replacement cost: one synced page each, on an idle disk."""
    path.write_bytes(bytes(3 * 4096))
    os.sync()
    time.sleep(0.4)
    with path.open("r+b", buffering=0) as file:
        began = time.monotonic()
        for _ in range(3):
            file.write(b"x" * 4096)
            os.fdatasync(file.fileno())
        return (time.monotonic() - began) * 1e3


def compare(work: Path) -> None:
    script = Path(__file__).resolve()
    subprocess.run(["cc", "-O2", "-static", "-o", work / "node", script.with_name("node.c")], check=True)
    names = [name for name in SUPERVISORS if name != "Nomad" or (shutil.which("nomad") and NODES <= 100)]
    turns: dict[str, list[dict[str, float]]] = {name: [] for name in names}
    isolated = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc", sys.executable, str(script)]
    for name in names * ROUNDS:
        printed = subprocess.check_output([*isolated, "--turn", name], cwd=tempfile.mkdtemp(dir=work))
        turns[name].append(json.loads(printed))
    print(f"| {NODES} processes | {' | '.join(names)} | Ratio to daemontools |")
    print("|---" * (len(names) + 2) + "|")
    for case in turns["Levelhead"][0]:
        medians = [statistics.median(figures[case] for figures in turns[name]) for name in names]
        print(f"| {case} | {' | '.join(f'{it:.1f}' for it in medians)} | {medians[0] / medians[1]:.2f} |")
    syncs = statistics.median(time_three_syncs(work / "synced") for _ in range(9))
    print(f"\nThree synced writes take {syncs:.2f} ms.")


if __name__ == "__main__":
    if sys.argv[1] == "--turn":
        print(json.dumps(turn(sys.argv[2])))
    else:
        os.environ["LEVELHEAD"] = os.path.abspath(sys.argv[1])
        _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
        with tempfile.TemporaryDirectory() as folder:
            compare(Path(folder))
