"""The part of the Hetzner Cloud API that the example uses."""

import itertools
import json
from urllib.parse import parse_qsl, urlsplit

from hcloud.helpers.labels import LabelValidator

from mock_cloud import MockCloud


def server_type(name, euros):
    prices = [
        {"location": location, "price_hourly": {"net": str(net), "gross": str(net * 1.19)}}
        for location, net in (("sin", euros * 2), ("fsn1", euros))
    ]
    return {"id": 1, "name": name, "cores": 2, "memory": 4.0, "disk": 40, "prices": prices}


CATALOG = {
    "ssh_keys": [{"id": 7, "name": "levelhead"}],
    "server_types": [server_type("cx23", 0.02), server_type("ccx63", 0.5)],
}


def ok(**body):
    return 200, json.dumps(body)


class MockHetzner(MockCloud):
    page_size = 50
    edits = {}

    def __init__(self):
        super().__init__()
        self.env = {"HCLOUD_TOKEN": "testing", "HCLOUD_ENDPOINT": self.url}
        self.servers = {}
        self.ids = itertools.count(1)

    def machines(self, run):
        return [str(server["id"]) for server in self.select(f"levelhead-run={run}")]

    def select(self, selector):
        wanted = dict(term.split("=") for term in selector.split(",")).items()
        return [server for server in self.servers.values() if wanted <= server["labels"].items()]

    def operation(self, request):
        names = {"POST": "create", "GET": "read"}
        return names.get(request.command) if request.path.startswith("/servers") else None

    def error(self, status, code):
        return status, json.dumps({"error": {"code": code, "message": "refused"}})

    def respond(self, request):
        if request.headers["Authorization"] != "Bearer testing":
            return self.error(401, "unauthorized")
        url = urlsplit(request.path)
        query = dict(parse_qsl(url.query))
        match request.command, *url.path.split("/")[1:]:
            case "GET", kind if kind in CATALOG:
                return ok(**{kind: [item for item in CATALOG[kind] if item["name"] == query["name"]]})
            case "GET", "servers":
                return self.page(query)
            case "POST", "servers":
                return self.create(json.loads(request.body))
            case "GET", "servers", key if key in self.servers:
                return ok(server=self.servers[key])
            case "DELETE", "servers", key if key in self.servers:
                return ok(action={"id": int(key), "status": "running"})
            case "GET", "actions", key:
                # A deletion takes until its first poll.
                self.servers.pop(key, None)
                return ok(action={"id": int(key), "status": "success"})
        return self.error(404, "not_found")

    def page(self, query):
        servers = [] if self.late else self.select(query["label_selector"])
        page, size = int(query["page"]), min(int(query["per_page"]), self.page_size)
        following = page + 1 if page * size < len(servers) else None
        meta = {"pagination": {"page": page, "per_page": size, "next_page": following}}
        return ok(servers=servers[(page - 1) * size : page * size], meta=meta)

    def create(self, body):
        if not LabelValidator.validate(body["labels"]) or body["ssh_keys"] != [7]:
            return self.error(422, "invalid_input")
        if any(server["name"] == body["name"] for server in self.servers.values()):
            return self.error(409, "uniqueness_error")
        number = next(self.ids)
        ipv4 = {"id": number, "ip": f"127.9.1.{number}", "blocked": False, "dns_ptr": ""}
        server = self.servers[str(number)] = {
            "id": number,
            "name": body["name"],
            "status": "running",
            "labels": body["labels"],
            "public_net": {"ipv4": ipv4, "ipv6": None, "floating_ips": []},
        }
        self.created.append(body)
        action = {"id": 0, "status": "running"}
        return ok(server=server, action=action, next_actions=[], root_password=None)
