"""Benchmarks of the provider `kubernetes`. `cargo xtask bench kubernetes` runs them in a test cluster.

Usage: bench.py LEVELHEAD. KUBECONFIG is the administrator's, and Levelhead uses the shipped role.
LEVELHEAD_BENCH_PODS, LEVELHEAD_BENCH_OBJECTS and LEVELHEAD_BENCH_ROUNDS set smaller sizes.
"""

import json
import os
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from http.client import HTTPSConnection
from pathlib import Path
from statistics import median
from typing import Any

PODS = int(os.environ.get("LEVELHEAD_BENCH_PODS", "100"))
OBJECTS = int(os.environ.get("LEVELHEAD_BENCH_OBJECTS", "5000"))
ROUNDS = int(os.environ.get("LEVELHEAD_BENCH_ROUNDS", "3"))
IDLE_SECONDS = 60
IMAGE = "localhost/bb:1"
ADMIN = Path(os.environ["KUBECONFIG"])
PATH = "/api/v1/namespaces/bench/pods"


def kubectl(words: str, text: str = "") -> None:
    subprocess.run(["kubectl", "-n", "bench", *words.split()], input=text, text=True, check=True, stdout=subprocess.DEVNULL)


def timed(action: Callable[[], object]) -> float:
    begun = time.monotonic()
    action()
    return time.monotonic() - begun


class Api:
    """One connection to the API server, as the administrator."""

    def __init__(self) -> None:
        self.token = (ADMIN.parent / "tokens.csv").read_text().split(",")[0]
        trust = ssl.create_default_context(cafile=ADMIN.parent / "certs/apiserver.crt")
        self.connection = HTTPSConnection("10.78.0.1", 6443, context=trust)

    def request(self, method: str, path: str, body: object = None) -> Any:
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/merge-patch+json"}
        self.connection.request(method, path, json.dumps(body) if body else None, headers)
        return self.connection.getresponse()


class Run:
    """A run of `count` pods in a directory of its own."""

    def __init__(self, count: int, keys: str) -> None:
        self.dir = tempfile.TemporaryDirectory()
        Path(self.dir.name, "cluster.toml").write_text(
            f'run = "bench"\n[provider.k8s]\nkind = "kubernetes"\nkubeconfig = "{ADMIN.parent}/bench.kubeconfig"\n'
            f'copy_image = "{IMAGE}"\nlock_images = false\n'
            f'[group.web]\nprovider = "k8s"\ncount = {count}\nshape.image = "{IMAGE}"\nboot.init = true\n{keys}'
        )

    def start(self, words: str) -> "subprocess.Popen[bytes]":
        command = [sys.argv[1], "--state-dir", "state", *words.split()]
        return subprocess.Popen(command, cwd=self.dir.name, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def do(self, words: str) -> None:
        if self.start(f"{words} --yes --timeout 30m").wait() != 0:
            sys.exit(f"levelhead {words} failed")


def deployment_up() -> None:
    pod = {"shareProcessNamespace": True, "automountServiceAccountToken": False, "containers": [{"name": "a", "image": IMAGE}]}
    labels = {"app": "peer"}
    spec = {"replicas": PODS, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    kubectl("create -f -", json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "peer"}, "spec": spec}))
    kubectl("rollout status deployment peer")


def deployment_update(version: int) -> None:
    kubectl(f"set env deployment peer VERSION={version}")
    kubectl("rollout status deployment peer")


def until_old_pods_are_gone() -> None:
    api = Api()
    while len(json.load(api.request("GET", f"{PATH}?labelSelector=app=peer"))["items"]) > PODS:
        time.sleep(1)


def add_disk() -> None:
    folder = ADMIN.parent / "disk"
    folder.mkdir()
    folder.chmod(0o777)
    spec = {"capacity": {"storage": "5Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": str(folder)}}
    kubectl("create -f -", json.dumps({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "driver"}, "spec": spec}))


def beside_a_deployment() -> None:
    """Both replace a quarter of the pods at a time, with as many more."""
    add_disk()
    step = max(PODS // 4, 1)
    update = f'policy.update = {{ max_surge = {step}, max_unavailable = {step}, observation = "0s" }}'
    run = Run(PODS, f'boot.env.VERSION = "${{VERSION:-0}}"\n{update}\n[driver]\nhost = "k8s"\n')
    our_up = timed(lambda: run.do("up --once"))
    ours, rolled_out, cleaned_up = [], [], []
    for version in range(1, ROUNDS + 1):
        os.environ["VERSION"] = str(version)
        ours.append(timed(lambda: run.do("up --once")))
    run.do("down")
    their_up = timed(deployment_up)
    for version in range(1, ROUNDS + 1):
        rolled_out.append(timed(lambda: deployment_update(version)))
        cleaned_up.append(rolled_out[-1] + timed(until_old_pods_are_gone))
    kubectl("delete deployment peer --cascade=foreground")
    print("| Case | Levelhead | Deployment | Ratio |\n|---|---|---|---|")
    for case, own, peer in [
        (f"{PODS} pods up, with the driver's installation", our_up, their_up),
        ("An update, until `kubectl rollout status` ends", median(ours), median(rolled_out)),
        ("An update, until the old pods are gone", median(ours), median(cleaned_up)),
    ]:
        print(f"| {case} | {own:.1f} s | {peer:.1f} s | {own / peer:.2f} |", flush=True)


def pretend_kubelet() -> None:
    """Marks each new pod as ready. One node cannot run thousands of real ones."""
    watcher, writer = Api(), Api()
    container = {"name": "node", "image": IMAGE, "imageID": "", "ready": True, "restartCount": 0, "state": {"running": {}}}
    status = {"phase": "Running", "containerStatuses": [container], "conditions": [{"type": "Ready", "status": "True"}]}
    while True:
        for line in watcher.request("GET", f"{PATH}?watch=1&fieldSelector=status.phase=Pending"):
            event = json.loads(line)
            if event["type"] == "ADDED":
                writer.request("PATCH", f"{PATH}/{event['object']['metadata']['name']}/status", {"status": status}).read()


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def mebibytes(pid: int, field: str) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().split(f"{field}:")[1].split()[0]) // 1024


def many_objects() -> None:
    threading.Thread(target=pretend_kubelet, daemon=True).start()
    run = Run(OBJECTS, 'kubernetes.spec.schedulerName = "none"\n')
    driver = run.start("driver")
    try:
        # The driver must hold the run before `up` looks for it.
        time.sleep(2)
        seconds = 2 + timed(lambda: run.do("up --once"))
        busy = cpu_seconds(driver.pid)
        time.sleep(IDLE_SECONDS)
        idle = (cpu_seconds(driver.pid) - busy) / IDLE_SECONDS
        print("| Pod objects | Up | Driver CPU until up | Idle CPU | Memory | Peak |\n|---|---|---|---|---|---|")
        memory = f"{mebibytes(driver.pid, 'VmRSS')} MiB | {mebibytes(driver.pid, 'VmHWM')} MiB"
        print(f"| {OBJECTS} | {seconds:.0f} s | {busy:.1f} s | {idle:.1%} | {memory} |", flush=True)
    finally:
        driver.kill()


if PODS:
    beside_a_deployment()
if OBJECTS:
    many_objects()
