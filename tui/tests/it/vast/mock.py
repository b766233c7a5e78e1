"""A mock of the Vast.ai API on loopback. Run it as root in a private network namespace.

    python3 mock.py DIRECTORY [BINARY DIGEST]

It prints its URL, and then answers each line of JSON on stdin with its records. It destroys its
machines and exits when stdin ends. A line may change any of SETTINGS, and `"act": [ID, EVENT]`
makes an instance `outbid`, `stopped`, `expired`, `resumed`, `offline` or `vanished`.
"""

import json
import operator
import re
import shutil
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from machine import Machine

SETTINGS = {
    # API keys and their accounts. Any other key gets a 404.
    "keys": {"mock-key-1234": 7, "other-key-5678": 8},
    "offers": 12,
    # By index, fields that replace those of an offer.
    "offer_fields": {},
    # True gives each machine of an overlay a network of its own, from which it cannot call this API.
    "own_networks": False,
    # True shows each machine its home at one path, as the real ones have.
    "same_homes": False,
    # Dollars. At zero, all instances stop, and none starts or is created.
    "credit": 25.0,
    # False leaves stopped instances stopped, as when their GPUs are rented out.
    "can_start": True,
    # Seconds to boot, taken in turn, and seconds before a new instance is listed.
    "boot": [0],
    "listing_lag": 0,
    "page_size": 25,
    # The least seconds between two calls, by call.
    "gaps": {},
    "searches_left": 10**6,
    # By machine id: oci, exited, offline, stuck, no_sshd, key_modes, proxy_only, closed_port, odd_state or outbidden.
    "machines": {},
    # By private image, the `image_login` that can pull it.
    "logins": {},
    # By call, the names of FAULTS for its next requests. With `lost`, a request takes effect and
    # the connection is closed, with `late_503` it takes effect and fails, and None is no fault.
    "faults": {},
    # Replaces `faults` when the next create arrives.
    "faults_after_create": None,
}
# Debian 13 lacks one of the packages that the service installs together with sshd.
DEBIAN_13 = r"python:[\d.]+(-slim)?(@.*)?|.*trixie.*"
APT_FAILS = "Reading package lists...\nE: Unable to locate package software-properties-common\n"
TOO_FREQUENT = "API requests too frequent"
FAULTS = {
    "503": (503, "<html>Service Unavailable</html>"),
    "bare_404": (404, "Not Found"),
    "bad_key": (404, {"success": False, "error": "auth_error", "msg": "Invalid user key"}),
    "taken_404": (404, {"success": False, "error": "invalid_args",
                        "msg": "error 404/3603: no_such_ask  Instance type is not available."}),
    "taken_410": (410, {"success": False, "error": "no_such_ask"}),
    "failed_200": (200, {"success": False}),
    "empty_200": (200, {}),
    "retired": (410, {"success": False, "error": "deprecated_endpoint"}),
    "no_credit": (400, {"success": False, "error": "insufficient_credit"}),
    "spend_limit": (400, {"success": False, "error": "spend_rate_limit"}),
    "foreign_offer": (403, {"success": False, "msg": "Offer 1000 is not your own"}),
    "429_text": (429, TOO_FREQUENT),
    "429_detail": (429, {"detail": f"{TOO_FREQUENT} endpoint threshold=0.1"}),
    "429_retry_after": (429, {"success": False, "error": "rate_limit", "msg": TOO_FREQUENT},
                        {"Retry-After": "1"}),
    "not_found": (404, {"success": False, "error": "not_found", "msg": "Instance not found"}),
}
ROUTES = [
    ("GET", r"v0/users/current/?", "user"),
    ("GET", r"v0/gpu_names/unique/", "gpu_names"),
    ("POST", r"v0/bundles/", "search"),
    ("PUT", r"v0/asks/(\d+)/", "create"),
    ("GET", r"v1/instances/", "list"),
    ("GET", r"v0/instances/", "old_list"),
    ("GET", r"v0/instances/(\d+)/", "read"),
    ("PUT", r"v0/instances/(\d+)/", "manage"),
    ("PUT", r"v0/instances/bid_price/(\d+)/", "bid"),
    ("PUT", r"v0/instances/request_logs/(\d+)/", "logs"),
    ("POST", r"v0/instances/(\d+)/ssh/", "attach"),
    ("DELETE", r"v0/instances/(\d+)/", "destroy"),
    ("GET", r"v0/overlay/", "overlays"),
    ("POST", r"v0/overlay/", "create_overlay"),
    ("DELETE", r"v0/overlay/", "delete_overlay"),
]
OPERATORS = {
    "eq": operator.eq, "neq": operator.ne, "gt": operator.gt, "gte": operator.ge,
    "lt": operator.lt, "lte": operator.le,
    "in": lambda value, some: value in some, "notin": lambda value, some: value not in some,
}
NO_INSTANCE = (404, {"success": False, "error": "no_such_instance"})
OK = (200, {"success": True})


def offer(index, disk, is_bid):
    """Offers get dearer with their index. Every fourth has two large GPUs, and six share a cluster."""
    large, storage = index % 4 == 3, disk * 0.0002
    base = round((2 if large else 0.3) + index / 1000, 6)
    return {
        "id": 1000 + index, "machine_id": 500 + index, "host_id": 90 + index,
        "gpu_name": "H100 SXM" if large else "RTX 4090", "num_gpus": 2 if large else 1,
        "gpu_ram": 81559 if large else 24564, "cpu_ram": 64300, "cpu_cores_effective": 16.0,
        "cpu_arch": "amd64", "datacenter": index % 3 == 2,
        "disk_space": 400.0, "geolocation": "Texas, US" if index % 2 else "Bavaria, DE",
        "reliability2": 0.999 - index % 5 / 100, "cuda_max_good": 13.0, "compute_cap": 890, "inet_down": 900.0,
        "reliability": 0.999 - index % 5 / 100, "inet_up": 800.0,
        "duration": 30 * 86400.0, "inet_down_cost": 0.002, "inet_up_cost": 0.004, "cluster_id": index // 6 + 1,
        "direct_port_count": 50, "verified": True, "external": False, "rentable": True,
        "rented": False, "min_bid": base / 2, "storage_total_cost": storage,
        "dph_total": (base / 2 if is_bid else base) + storage,
    }


# An offer shows `reliability2`, but the official client searches only by `reliability`.
SEARCHABLE = set(offer(0, 0, False)) - {"reliability2"}


def matches(row, filters):
    for field, tests in filters.items():
        value = row[field][-2:] if field == "geolocation" else row[field]
        for name, wanted in tests.items():
            # The official client sends numbers as strings.
            is_number = isinstance(wanted, str) and not isinstance(value, (str, type(None)))
            if not OPERATORS[name](value, float(wanted) if is_number else wanted):
                return False
    return True


def own_key(instance):
    """It can only start, stop and destroy that instance."""
    return f"never-show-this-key-{instance['id']}"


def invalid(message):
    return 400, {"success": False, "error": "invalid_args", "msg": message}


class Service:
    def __init__(self, directory, binary):
        self.directory, self.binary = directory, binary
        self.settings = json.loads(json.dumps(SETTINGS))
        self.lock = threading.RLock()
        # Every instance that was ever created, and the machines of those that still exist.
        self.instances, self.machines, self.overlays = [], {}, []
        self.calls, self.rejected, self.last_call = {}, {}, {}
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.service = self
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        threading.Thread(target=self.boot_machines, daemon=True).start()

    def control(self, order):
        with self.lock:
            if "act" in order:
                number, event = order.pop("act")
                self.act(next(it for it in self.instances if it["id"] == number), event)
            assert set(order) <= set(SETTINGS), order
            self.settings.update(order)
            if order.get("credit", 1) <= 0:
                for instance in self.live():
                    self.act(instance, "stopped")
            return json.dumps({"instances": self.instances, "overlays": self.overlays, "calls": self.calls,
                               "rejected": self.rejected, "faults": self.settings["faults"]})

    def close(self):
        with self.lock:
            for instance in self.live():
                self.act(instance, "vanished")

    def live(self, account=None):
        return [it for it in self.instances if it["id"] in self.machines and account in (None, it["account"])]

    def act(self, instance, event):
        self.machines[instance["id"]].power_off()
        instance.setdefault("first_stopped_at", time.time())
        if event == "expired":
            instance["ends_at"], event = time.time(), "stopped"
        instance["state"] = {"resumed": "loading", "outbid": "stopped", "vanished": "destroyed"}.get(event, event)
        instance["is_outbid"], instance["is_queued"] = event == "outbid", False
        if event == "vanished":
            machine = self.machines.pop(instance["id"])
            for folder in (machine.home, machine.root):
                shutil.rmtree(folder, ignore_errors=True)

    def boot_machines(self):
        while True:
            time.sleep(0.02)
            with self.lock:
                for instance in self.live():
                    if instance["state"] == "loading" and time.time() >= instance["boots_at"]:
                        self.boot(instance)

    def boot(self, instance):
        fault = instance["fault"]
        if fault in ("oci", "exited", "offline", "stuck", "denied"):
            instance["state"] = fault
            return
        if fault not in ("no_sshd", "no_apt"):
            self.machines[instance["id"]].power_on()
        instance["state"] = "running"

    def row(self, instance):
        state, fault, order = instance["state"], instance["fault"], instance["order"]
        intent = "stopped" if state == "stopped" else "running"
        wish = "running" if instance.get("is_queued") else intent
        status = {"oci": "created", "denied": "loading", "stuck": "loading", "stopped": "exited"}.get(state, state)
        if state == "loading":
            status = " provisioning " if fault == "odd_state" else None
        port, is_direct = self.machines[instance["id"]].port, fault != "proxy_only"
        row = {
            "id": instance["id"], "machine_id": instance["machine"], "label": order.get("label"),
            "actual_status": status, "cur_state": intent, "next_state": intent, "intended_status": wish,
            "status_msg": "Error: OCI runtime create failed\n" if state == "oci" else None,
            "start_date": instance["created_at"], "dph_total": instance["price"],
            "is_bid": order.get("price") is not None, "image_uuid": order["image"],
            "image_runtype": order.get("runtype"), "extra_env": list((order.get("env") or {}).items()),
            "storage_total_cost": order["disk"] * 0.0002, "end_date": instance["ends_at"],
            "gpu_name": instance["gpu"], "num_gpus": instance["gpus"],
            "public_ipaddr": self.machines[instance["id"]].address + "\n", "ssh_host": "127.0.0.1", "ssh_port": 1 if is_direct else port,
        }
        if state == "denied":
            row["status_msg"] = f"Error response from daemon: pull access denied for {order.get('image_login')}"
        if state == "running" and is_direct:
            row["ports"] = {"22/tcp": [{"HostIp": "0.0.0.0", "HostPort": str(port)}]}
            if fault == "closed_port":
                row["ports"]["22/tcp"][0]["HostPort"], row["ssh_port"] = "1", port
        return row

    def respond(self, method, path, key, fields):
        """Returns the status, the body and perhaps headers, or None to close the connection."""
        routes = ((name, re.fullmatch(f"/api/{pattern}", path)) for verb, pattern, name in ROUTES if verb == method)
        call, found = next((route for route in routes if route[1]), (None, None))
        if path.startswith("/result/"):
            return self.result(self.instances[int(path.rpartition("/")[2]) - 9000])
        if call is None:
            return FAULTS["bare_404"]
        account = self.settings["keys"].get(key)
        for own in self.live():
            if key == own_key(own) and call in ("manage", "destroy") and int(found[1]) == own["id"]:
                account, own["ended_itself"] = own["account"], call
        if account is None and call != "gpu_names":
            return FAULTS["bad_key"]
        gap = self.settings["gaps"].get(call, 0)
        if time.monotonic() - self.last_call.get(call, -gap) < gap:
            self.rejected[call] = self.rejected.get(call, 0) + 1
            return 429, {"detail": f"{TOO_FREQUENT} endpoint threshold={gap}"}
        self.last_call[call] = time.monotonic()
        self.calls[call] = self.calls.get(call, 0) + 1
        if call == "create" and self.settings["faults_after_create"]:
            self.settings.update(faults=self.settings["faults_after_create"], faults_after_create=None)
        fault = (self.settings["faults"].get(call) or [None]).pop(0)
        if fault in FAULTS:
            return FAULTS[fault]
        subjects = [int(number) for number in found.groups()]
        if subjects and call != "create":
            subjects = [it for it in self.live(account) if it["id"] == subjects[0]]
            if not subjects:
                return (200, {"instances": None}) if call == "read" else NO_INSTANCE
        response = getattr(self, f"on_{call}")(account, fields, *subjects)
        return {None: response, "lost": None, "late_503": FAULTS["503"]}[fault]

    def on_user(self, account, _fields):
        return 200, {"id": account, "credit": self.settings["credit"], "balance": 0, "api_key": "never-show-this-key"}

    def on_gpu_names(self, _account, _fields):
        return 200, {"success": True, "gpu_names": ["RTX 4090", "H100 SXM"]}

    def on_search(self, _account, query):
        if self.settings["searches_left"] <= 0:
            reset = {"X-RateLimit-Reset": str(int(time.time()) + 7200)}
            return 429, {"success": False, "error": "search_quota_exceeded"}, reset
        self.settings["searches_left"] -= 1
        kind, disk = query.pop("type"), query.pop("allocated_storage", 8)
        order, limit = query.pop("order", []), query.pop("limit", 64)
        rented = {it["machine"] for it in self.live()}
        # The limit bounds the scan, not the results.
        rows = [offer(index, disk, kind == "bid") for index in range(self.settings["offers"])][:limit]
        rows = [row | self.settings["offer_fields"].get(str(index), {}) for index, row in enumerate(rows)]
        if kind not in ("on-demand", "ondemand", "bid", "reserved") or set(query) - SEARCHABLE:
            return invalid(f"bad search: {kind} {sorted(query)}")
        rows = [row for row in rows if row["machine_id"] not in rented and matches(row, query)]
        # Reported of the real service: a CUDA version without a floor for the GPU hides the newest models.
        if "cuda_max_good" in query and "compute_cap" not in query:
            rows = [row for row in rows if not row["gpu_name"].startswith("H")]
        for field, direction in reversed(order):
            rows.sort(key=lambda row: row.get(field, 0), reverse=direction == "desc")
        return 200, {"offers": rows}

    def on_create(self, account, order, number):
        index, bid = number - 1000, order.get("price")
        if (order.get("client_id") != "me" or not order.get("image") or order.get("disk", 0) < 8
                or len(order.get("label") or "") > 256 or not isinstance(order.get("env", {}), dict)):
            return invalid("bad order")
        if self.settings["credit"] <= 0:
            return FAULTS["no_credit"]
        found = offer(index, order["disk"], bid is not None) | self.settings["offer_fields"].get(str(index), {})
        machine = found["machine_id"]
        if not 0 <= index < self.settings["offers"] or any(it["machine"] == machine for it in self.live()):
            return FAULTS["taken_410"]
        name = next((key[3:] for key in order.get("env", {}) if key.startswith("-n ")), None)
        overlay = next((it for it in self.overlays if it["name"] == name), None)
        if name and (overlay or {}).get("cluster_id") != found["cluster_id"]:
            return invalid("no such overlay in the cluster of this offer")
        if len(order.get("onstart") or "") > 4048:
            return invalid("onstart is too long")
        fault, boots = self.settings["machines"].get(str(machine)), self.settings["boot"]
        if self.settings["logins"].get(order["image"]) not in (None, order.get("image_login")):
            fault = "denied"
        if re.fullmatch(DEBIAN_13, order["image"]):
            fault = "no_apt"
        if "nonroot" in order["image"] and order.get("user") != "root":
            fault = "no_sshd"
        has_lost = bid is not None and (bid < found["min_bid"] - 1e-6 or fault == "outbidden")
        instance = {
            "id": 9000 + len(self.instances), "account": account, "machine": machine, "order": order,
            "price": found["dph_total"] if bid is None else bid + found["storage_total_cost"],
            "state": "stopped" if has_lost else "loading", "fault": fault, "keys": [], "overlay": name,
            "gpu": found["gpu_name"], "gpus": found["num_gpus"], "ends_at": time.time() + found["duration"],
            "created_at": time.time(), "boots_at": time.time() + boots[len(self.instances) % len(boots)],
        }
        self.instances.append(instance)
        # A machine keeps its port, so an address returns with another host key.
        root = f"{self.directory}/{instance['id']}"
        env = {"CONTAINER_ID": str(instance["id"]), "CONTAINER_API_KEY": own_key(instance)}
        self.machines[instance["id"]] = Machine(
            root, 20000 + index, self.binary, order.get("onstart") or "", env, overlay and overlay["bridge"],
            is_strict=fault == "key_modes", home_at=self.settings["same_homes"] and f"{self.directory}/home")
        instance["home"] = self.machines[instance["id"]].home
        response = {"success": not has_lost, "new_contract": instance["id"], "instance_api_key": "never-show-this-key"}
        return (400, {**response, "msg": "bid too low"}) if has_lost else (200, response)

    def on_list(self, account, query):
        listed = [it for it in self.live(account) if time.time() >= it["created_at"] + self.settings["listing_lag"]]
        filters = json.loads(query.get("select_filters", "{}"))
        rows = [row for row in map(self.row, listed) if matches(row, filters)]
        rest = [row for row in rows if row["id"] > int(query.get("after_token", "t0")[1:])]
        page = rest[:min(int(query.get("limit", 25)), self.settings["page_size"])]
        token = f"t{page[-1]['id']}" if len(page) < len(rest) else None
        return 200, {"success": True, "instances": page, "next_token": token, "total_instances": len(rows)}

    def on_old_list(self, _account, _fields):
        return FAULTS["retired"]

    def on_read(self, _account, _fields, instance):
        return 200, {"instances": self.row(instance)}

    def on_manage(self, _account, fields, instance):
        if "label" in fields:
            instance["order"]["label"] = fields["label"]
        can_start = self.settings["can_start"] and instance["state"] == "stopped" and not instance.get("is_outbid")
        can_start = can_start and self.settings["credit"] > 0 and time.time() < instance["ends_at"]
        if fields.get("state") == "stopped":
            self.act(instance, "stopped")
        elif "state" in fields and can_start:
            self.act(instance, "resumed")
        elif "state" in fields and not instance.get("is_outbid"):
            instance["is_queued"] = instance["order"].get("price") is None
        return OK

    def members(self, overlay):
        return [it for it in self.live() if it["overlay"] == overlay["name"]]

    def on_overlays(self, _account, _fields):
        return 200, [{**it, "instances": [one["id"] for one in self.members(it)]} for it in self.overlays]

    def on_create_overlay(self, _account, fields):
        number = self.calls["create_overlay"]
        bridge = f"overlay{number}" if self.settings["own_networks"] else None
        if bridge:
            subprocess.run(["ip", "link", "add", bridge, "up", "type", "bridge"], check=True)
        self.overlays.append({"overlay_id": number, "name": fields["name"], "cluster_id": fields["cluster_id"],
                              "internal_subnet": "10.91.0.0/24", "bridge": bridge})
        return 200, {"success": True, "msg": "created"}

    def on_delete_overlay(self, _account, fields):
        for overlay in [it for it in self.overlays if it["overlay_id"] == fields["overlay_id"]]:
            for instance in self.members(overlay):
                self.act(instance, "vanished")
            self.overlays.remove(overlay)
        return 200, {"success": True, "msg": "deleted"}

    def on_bid(self, _account, fields, instance):
        instance["order"]["price"] = fields["price"]
        return OK

    def on_logs(self, _account, fields, instance):
        instance["wants_daemon_log"] = fields.get("daemon_logs") == "true"
        instance["log_uploaded_at"] = time.time() + 0.2
        return 200, {"success": True, "result_url": f"{self.url}/result/{instance['id']}"}

    def result(self, instance):
        if time.time() < instance["log_uploaded_at"]:
            return 403, "AccessDenied"
        # The service does not document which log has the installation, so machines differ.
        has_installation = instance["wants_daemon_log"] == bool(instance["machine"] % 2)
        return 200, APT_FAILS if instance["fault"] == "no_apt" and has_installation else "the container's output\n"

    def on_attach(self, _account, fields, instance):
        if fields["ssh_key"] in instance["keys"]:
            return 200, {"success": False, "msg": "SSH key already associated with instance."}
        instance["keys"].append(fields["ssh_key"])
        self.machines[instance["id"]].authorize(fields["ssh_key"])
        return OK

    def on_destroy(self, _account, _fields, instance):
        self.act(instance, "vanished")
        instance["destroyed_at"] = time.time()
        return OK


class Handler(BaseHTTPRequestHandler):
    def serve(self):
        url, service = urlsplit(self.path), self.server.service
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fields = dict(parse_qsl(url.query)) if self.command == "GET" else json.loads(body or "{}")
        key = self.headers.get("Authorization", "").removeprefix("Bearer ")
        with service.lock:
            response = service.respond(self.command, url.path, key, fields)
        if response is None:
            return
        status, body, *headers = response
        data = (body if isinstance(body, str) else json.dumps(body)).encode()
        try:
            self.send_response(status)
            for name, value in {"Content-Length": len(data), **(headers[0] if headers else {})}.items():
                self.send_header(name, value)
            self.send_header("Content-Type", "text/plain" if isinstance(body, str) else "application/json")
            self.end_headers()
            self.wfile.write(data)
        except ConnectionError:
            pass  # The client was killed.

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    mock = Service(sys.argv[1], sys.argv[2:])
    try:
        print(mock.url, flush=True)
        for line in sys.stdin:
            print(mock.control(json.loads(line)), flush=True)
    finally:
        mock.close()
