"""Prints what the nodes and the clients of a run can observe, as one JSON object.

It runs in the network namespace of the nodes' host. Ports from 7000 to 7999 are those that a sample
has chosen. Other ports, ids and temporary paths differ between any two runs, and are masked.

    observe.py RIG load                        imports the images case:1 and case:2
    observe.py RIG observe LEVELHEAD DIR UUID
"""

import json
import os
import re
import socket
import struct
import subprocess
import sys

RIG = sys.argv[1]
CHOSEN = range(7000, 8000)
HTTP = range(7000, 7100)
HTTPS = range(7400, 7500)
DNS = range(7500, 7600)
# These count the attempts, releases and drivers, to which an edit adds.
COUNTERS = ["LEVELHEAD_ORDINAL", "LEVELHEAD_RELEASE", "LEVELHEAD_AGENT_FENCE"]
facts = {}


def exchange(connection, request):
    """Sends one request, and returns the head and the body of the response."""
    with connection:
        connection.sendall(request)
        response = b""
        while chunk := connection.recv(65536):
            response += chunk
    head, _, body = response.partition(b"\r\n\r\n")
    return head.decode().split("\r\n"), body


def engine(method, path, body=b""):
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(f"{RIG}/d.sock")
    request = f"{method} {path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n"
    return exchange(connection, request.encode() + body)[1]


def load():
    from urllib.parse import quote

    root = f"{RIG}/image"
    script = f"mkdir -p {root}/bin; cp /bin/busybox {root}/bin; cd {root}; ln -sf busybox bin/env; tar -c ."
    archive = subprocess.check_output(["sh", "-ec", script])
    entrypoint = quote('ENTRYPOINT ["/bin/env"]')
    for tag in "12":
        engine("POST", f"/images/create?fromSrc=-&repo=case&tag={tag}&changes={entrypoint}", archive)


def request(port, path, host="a.test", body=b"", address="127.0.0.1"):
    head = (
        f"{'POST' if body else 'GET'} {path} HTTP/1.1\r\nHost: {host}\r\nX-User: ann\r\n"
        f"X-Forwarded-For: 192.0.2.1\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n"
    )
    connection = socket.create_connection((address, port), timeout=20)
    certificate = None
    if port in HTTPS:
        import ssl

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        connection = context.wrap_socket(connection, server_hostname=host)
        certificate = re.findall(r"subject-\w+-", connection.getpeercert(True).decode("latin-1"))

    lines, body = exchange(connection, head.encode() + body)
    headers = [line for line in lines[1:] if re.match("location|set-cookie|www-auth", line, re.I)]
    headers = [re.sub(r"(?i)(set-cookie: [^=]*)=.*", r"\1", line) for line in headers]
    body = re.sub(r'(?i)"(x-request-[a-z]+|traceparent): [^"]*"', r"\1", body.decode())
    return [lines[0], headers, body, certificate]


def observe_clients(address, port):
    requests = {
        "/": {}, "/api/x": {}, "/ at b.test": {"host": "b.test"}, "/ with a body": {"body": b"x" * 2048},
    }
    if os.path.exists("slow"):
        requests["/slow"] = {}
    for name, options in requests.items():
        try:
            found = request(port, name.split()[0], address=address, **options)
        except OSError:
            found = "no answer"
        facts[f"client {port} {name}"] = found


def observe_dns(address, port):
    for name in ["web.case.internal", "web.other.internal"]:
        labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.settimeout(20)
            client.sendto(struct.pack(">6H", 1, 256, 1, 0, 0, 0) + labels + b"\0\0\1\0\1", (address, port))
            _, flags, _, answers = struct.unpack(">4H", client.recv(512)[:8])
        facts[f"dns {name}"] = [flags & 15, answers]


def observe_listeners():
    listeners = []
    for line in subprocess.check_output(["ss", "-Hltun"], text=True).splitlines():
        protocol, _, _, _, local, *_ = line.split()
        address, port = local.rsplit(":", 1)
        port = int(port)
        listeners.append(f"{protocol} {address}:{port if port in CHOSEN else 'any'}")

        address = address if address.startswith("127.") else "127.0.0.1"
        if protocol == "tcp" and (port in HTTP or port in HTTPS):
            observe_clients(address, port)
        elif protocol == "udp" and port in DNS:
            observe_dns(address, port)
    facts["listeners"] = sorted(listeners)


def read(path):
    with open(path, errors="replace") as file:
        return file.read()


def limits(pid):
    """The limits of the process's cgroup, in either version of cgroups."""
    found = {}
    for line in read(f"/proc/{pid}/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        for name in ["memory.max", "cpu.max", "memory.limit_in_bytes", "cpu.cfs_quota_us"]:
            file = f"/sys/fs/cgroup/{controllers}{path}/{name}"
            if os.path.exists(file):
                found[name] = [int(word) for word in read(file).split() if word.isdigit()]
    return found


def observe_process(pid, argv, env):
    node = env["LEVELHEAD_SLOT"]
    facts.update({f"{node} env {name}": value for name, value in env.items() if name not in COUNTERS})
    facts[f"{node} command"] = argv
    facts[f"{node} user"] = re.findall(r"^[UG]id:.*", read(f"/proc/{pid}/status"), re.M)
    facts[f"{node} input"] = re.sub(r"\d+", "", os.readlink(f"/proc/{pid}/fd/0"))
    facts[f"{node} limits"] = limits(pid)
    facts[f"{node} parent is agent"] = "\0agent\0" in read(f"/proc/{read(f'/proc/{pid}/stat').split()[3]}/cmdline")

    directory = f"/proc/{pid}/cwd"
    facts[f"{node} directory"] = os.readlink(directory)
    names = sorted(name for name in os.listdir(directory) if name.endswith(".txt"))
    facts[f"{node} files"] = {name: read(f"{directory}/{name}") for name in names}

    port = int(argv[argv.index(next(word for word in argv if word.endswith("node.py"))) + 1])
    facts[f"{node} last probe"] = request(port, "/probe")[2]
    if "LINES" in env:
        facts[f"{node} has all its output"] = f"line 0 of {pid} " in levelhead("logs", node, "-n", "all")


def observe_processes():
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            variables = read(f"/proc/{pid}/environ").split("\0")
            argv = read(f"/proc/{pid}/cmdline").split("\0")
        except OSError:
            continue
        is_node = "python" in argv[0] and any(word.endswith("node.py") for word in argv)
        if is_node and f"LEVELHEAD_RUN={UUID}" in variables:
            observe_process(pid, argv, dict(pair.split("=", 1) for pair in variables if pair))


def observe_container(listed):
    found = json.loads(engine("GET", f"/containers/{listed['Id']}/json"))
    config = found["Config"]
    node = config["Labels"]["levelhead.slot"]
    config["Labels"] = {name: value for name, value in config["Labels"].items() if not name.startswith("levelhead.")}
    config["Env"] = [pair for pair in config["Env"] if pair.split("=")[0] not in COUNTERS]
    config["Image"] = listed["Labels"]["levelhead.image"]
    for mount in found["HostConfig"].get("Mounts") or []:
        mount.pop("VolumeOptions", None)
    facts.update({f"{node} {name}": value for name, value in (config | found["HostConfig"]).items()})

    for name, joined in found["NetworkSettings"]["Networks"].items():
        network = json.loads(engine("GET", f"/networks/{joined['NetworkID']}"))
        aliases = sorted(alias for alias in joined["Aliases"] or [] if not listed["Id"].startswith(alias))
        # The engine picks other subnets from a pool of its own.
        subnets = [subnet for subnet in network["IPAM"]["Config"] or [] if subnet["Subnet"].startswith("10.99.")]
        facts[f"{node} network {name}"] = [aliases, joined["IPAMConfig"], network["Internal"], network["Driver"], subnets]

    for path in listed["Labels"].get("levelhead.files", "").split():
        facts[f"{node} file {path}"] = "marked" in engine("GET", f"/containers/{listed['Id']}/archive?path={path}").decode()


def levelhead(*words):
    return subprocess.check_output([LEVELHEAD, "--state-dir", f"{DIR}/state", *words], text=True)


def observe_status():
    status = json.loads(levelhead("status", "--json"))
    if status["state"] != "converged":
        facts["unsettled"] = status["state"]
    for node in status["nodes"]:
        shown = ["ready", "off", "completed", "endpoint", "published", "location"]
        # A node that was stopped keeps its lease, and one that was never started has none.
        facts[f"status of {node['slot']}"] = "off" if node["off"] else [node.get(name) for name in shown]


def masked(value):
    if isinstance(value, dict):
        return {masked(name): masked(member) for name, member in value.items()}
    if isinstance(value, list):
        return [masked(item) for item in value]
    if not isinstance(value, str):
        return value

    value = value.replace(DIR, "DIR").replace(RIG, "RIG")
    value = re.sub(r"(/[a-z]+-\d)\.v?\d+", r"\1", value)
    value = re.sub(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{8,}", "ID", value)
    return re.sub(r"\b[1-6]\d{4}\b", "PORT", value)


if sys.argv[2] == "load":
    load()
    sys.exit()

LEVELHEAD, DIR, UUID = sys.argv[3:]
os.chdir(DIR)
os.environ["HOME"] = DIR
try:
    observe_status()
    observe_listeners()
    observe_processes()
    if os.path.exists(f"{RIG}/d.sock"):
        for container in json.loads(engine("GET", "/containers/json")):
            if container["Labels"].get("levelhead.run") == UUID:
                observe_container(container)
except OSError as error:
    # A node is ready before it listens, unless it has a probe.
    facts["unsettled"] = str(error)
print(json.dumps(masked(facts)))
