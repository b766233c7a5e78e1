"""A stand-in for launchctl. It accepts a subset of launchctl(1) and launchd.plist(5), and nothing else.

Each loaded job has a process that starts and restarts it. The state is in ~/launchd. As on a Mac,
`bootout` returns before the job has exited, and `list` shows only the caller's session.
"""

import contextlib
import os
import plistlib
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path.home() / "launchd"
SESSION = os.environ.get("STAND_IN_SESSION", "Aqua")
DOMAIN = f"{'gui' if SESSION == 'Aqua' else 'user'}/{os.getuid()}"
JOBS = ROOT / SESSION
DISABLED = ROOT / "disabled"
KEYS = {
    "AbandonProcessGroup": bool,
    "EnvironmentVariables": dict,
    "ExitTimeOut": int,
    "KeepAlive": dict,
    "Label": str,
    "LimitLoadToSessionType": str,
    "ProcessType": str,
    "ProgramArguments": list,
    "RunAtLoad": bool,
    "StandardErrorPath": str,
    "ThrottleInterval": int,
}


def require(condition, problem):
    if not condition:
        sys.exit(problem)


def label_of(target):
    domain, _, label = target.rpartition("/")
    require(domain == DOMAIN, f"Could not find domain for {target}")
    return label


def publish(state, pid, status):
    (state / "next").write_text(f"{pid}\t{status}\t{state.name}")
    (state / "next").rename(state / "row")


def supervise(job, state):
    def wait_while(condition):
        while (state / "loaded").exists() and condition():
            time.sleep(0.05)

    env = {"HOME": str(Path.home()), "PATH": "/usr/bin:/bin:/usr/sbin:/sbin"}
    env |= job.get("EnvironmentVariables", {})
    status = 0
    is_due = job.get("RunAtLoad") or "KeepAlive" in job
    while is_due and (state / "loaded").exists():
        earliest = time.monotonic() + job.get("ThrottleInterval", 10)
        with open(job.get("StandardErrorPath", os.devnull), "a") as stderr:
            child = subprocess.Popen(job["ProgramArguments"], cwd="/", env=env, stderr=stderr, start_new_session=True)
        publish(state, child.pid, status)
        wait_while(lambda: child.poll() is None)
        child.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            child.wait(job.get("ExitTimeOut", 5))
        child.kill()
        status = child.wait()
        if not job.get("AbandonProcessGroup"):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
        publish(state, "-", status)
        is_due = job.get("KeepAlive", {}).get("SuccessfulExit") == (status == 0)
        wait_while(lambda: time.monotonic() < earliest)
    wait_while(lambda: True)
    shutil.rmtree(state.rename(ROOT / f"unloaded-{os.getpid()}"))


def bootstrap(path):
    job = plistlib.loads(path.read_bytes())
    for key, value in job.items():
        require(type(value) is KEYS.get(key), f"unknown key or wrong type: {key}")
    require(set(job.get("KeepAlive", {})) <= {"SuccessfulExit"}, "unknown key in KeepAlive")
    require(job.get("ProcessType") in (None, "Background", "Standard", "Adaptive", "Interactive"), "bad ProcessType")
    require(job.get("LimitLoadToSessionType", "Aqua") == SESSION, "Service cannot load in requested session")
    require(path.name == f"{job['Label']}.plist" and not path.stat().st_mode & 0o022, "bad name or permissions")
    state = JOBS / job["Label"]
    require(not state.exists() and not (DISABLED / state.name).exists(), "Bootstrap failed: 5: Input/output error")
    state.mkdir()
    (state / "loaded").touch()
    publish(state, "-", 0)
    if os.fork() == 0:
        os.setsid()
        for descriptor in range(3):
            os.dup2(os.open(os.devnull, os.O_RDWR), descriptor)
        supervise(job, state)


for directory in (JOBS, DISABLED):
    directory.mkdir(parents=True, exist_ok=True)
match sys.argv[1:]:
    case ["managername"]:
        print(SESSION)
    case ["list"]:
        print("PID\tStatus\tLabel")
        for loaded in JOBS.iterdir():
            with contextlib.suppress(FileNotFoundError):
                print((loaded / "row").read_text())
    case ["bootstrap", domain, path] if domain == DOMAIN:
        bootstrap(Path(path))
    case ["bootout", target]:
        (JOBS / label_of(target) / "loaded").unlink()
    case ["enable", target]:
        (DISABLED / label_of(target)).unlink(missing_ok=True)
    case ["disable", target]:
        (DISABLED / label_of(target)).touch()
    case ["print-disabled", domain] if domain == DOMAIN:
        print("disabled services = {", *(f'\t"{label}" => disabled' for label in os.listdir(DISABLED)), "}", sep="\n")
    case words:
        sys.exit(f"Unrecognized subcommand: {words}")
