"""Checks that the official `vastai` client can use the mock. `cargo xtask vast-cli` runs this.

It shows that the mock accepts real requests and that its responses parse. It cannot show that the
mock behaves like the service.
"""

import json
import os
import subprocess
import tempfile
import time

from mock import Service


def check(mock, home):
    environment = {"PATH": os.environ["PATH"], "HOME": home, "VAST_URL": mock.url, "VASTAI_NO_UPDATE_CHECK": "1"}

    def vastai(*words, key="mock-key-1234"):
        # The client exits with 0 on HTTP errors, so only its output counts.
        command = ["vastai", "--url", mock.url, "--api-key", key, "--raw", *map(str, words)]
        done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120)
        print("vastai", *words, done.stderr.strip(), flush=True)
        return done.stdout or done.stderr

    mock.control({"page_size": 1})
    offers = json.loads(vastai("search", "offers", "gpu_name=RTX_4090 num_gpus=1 gpu_ram>=24", "-o", "dph"))
    assert [offer["id"] for offer in offers[:4]] == [1000, 1001, 1002, 1004], offers
    create = ["--image", "ubuntu", "--disk", 20, "--ssh", "--direct", "--label", "check", "--env", "-e A=b"]
    first = json.loads(vastai("create", "instance", 1000, *create))["new_contract"]
    second = json.loads(vastai("create", "instance", 1001, *create, "--bid_price", 0.2))["new_contract"]
    assert "410" in vastai("create", "instance", 1000, *create)
    # Levelhead orders its instances with the same fields and values.
    order = mock.instances[1]["order"]
    assert (order["runtype"], order["env"], order["price"]) == ("ssh_direc ssh_proxy", {"A": "b"}, 0.2), order
    assert {"client_id", "image", "disk", "label", "onstart", "cancel_unavail"} <= set(order), order
    while mock.instances[0]["state"] != "running":
        time.sleep(0.05)
    rows = json.loads(vastai("show", "instances"))
    assert [(row["id"], row["extra_env"]) for row in rows] == [(first, {"A": "b"}), (second, {"A": "b"})], rows
    assert json.loads(vastai("show", "instance", first))["actual_status"] == "running"

    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{home}/id"], check=True)
    vastai("attach", "ssh", first, f"{home}/id.pub")
    address = vastai("ssh-url", first).strip()
    login = ["ssh", "-F", "/dev/null", "-i", f"{home}/id", "-o", f"UserKnownHostsFile={home}/known_hosts",
             "-o", "StrictHostKeyChecking=accept-new", "-o", "BatchMode=yes", address, "echo $HOME"]
    assert address == "ssh://root@127.0.0.1:20000", address
    assert subprocess.run(login, capture_output=True, text=True).stdout.strip() == mock.instances[0]["home"]

    assert "container's output" in vastai("logs", first)
    vastai("change", "bid", second, "--price", 0.25)
    vastai("stop", "instance", first)
    assert (mock.instances[0]["state"], order["price"]) == ("stopped", 0.25), mock.instances
    assert "Invalid user key" in vastai("show", "instances", key="wrong")
    for number in (first, second):
        vastai("destroy", "instance", number, "-y")
    assert not mock.live(), mock.instances
    print("the official client can use the mock")


with tempfile.TemporaryDirectory() as directory:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    service = Service(directory, None)
    try:
        check(service, directory)
    finally:
        service.close()
