"""An exec provider that rents Hetzner Cloud servers. See docs/reference/providers/exec.md."""

import os
from argparse import ArgumentParser, Namespace

import requests
from hcloud import APIException, Client, HCloudException
from hcloud.images import Image
from hcloud.locations import Location
from hcloud.server_types import ServerType
from hcloud.servers import BoundServer, Server

from rental import PREFIX, Failure, Json, Machine, Offer, Tags, serve

# The error codes that mean that nothing happened.
REFUSALS = {
    "auth": ("unauthorized", "forbidden", "token_readonly"),
    "rate-limited": ("rate_limit_exceeded",),
    "quota": ("resource_limit_exceeded",),
    "capacity": ("resource_unavailable", "placement_error"),
    "invalid": ("invalid_input", "invalid_server_type", "not_found", "protected"),
    "unavailable": ("locked", "maintenance"),
}


def classify(error: Exception) -> Failure:
    if isinstance(error, APIException):
        for error_class, codes in REFUSALS.items():
            if error.code in codes:
                return Failure(error_class, str(error))
    if isinstance(error, requests.Timeout):
        return Failure("timed-out", str(error), definite=False)
    if isinstance(error, (HCloudException, requests.RequestException)):
        # This includes uniqueness_error: an earlier call created the server.
        return Failure("unavailable", str(error), definite=False)
    raise error


def machine(server: BoundServer) -> Machine:
    ipv4 = server.public_net.ipv4 if server.public_net else None
    return Machine(str(server.id), ipv4.ip if ipv4 else None, server.labels or {})


class Hetzner:
    def __init__(self, options: Namespace) -> None:
        self.options = options
        token = os.environ.get("HCLOUD_TOKEN", "").strip()
        if not token:
            raise Failure("auth", "HCLOUD_TOKEN is not set; export it, and list it in `env`")
        endpoint = os.environ.get("HCLOUD_ENDPOINT", "https://api.hetzner.cloud/v1")
        self.client = Client(token, endpoint, timeout=(5, 20))
        # Levelhead retries. A retry in the client could hide a successful create behind a later
        # refusal. The client has no public setting for this.
        self.client._client._retry_max_retries = 0
        key = self.client.ssh_keys.get_by_name(options.key)
        if not key:
            raise Failure("invalid", f"the project has no SSH key {options.key}; check --key")
        self.key = key

    def backend_id(self) -> str:
        # The client cannot ask for a token's project, but a key belongs to only one.
        return f"hetzner/ssh-key/{self.key.id}"

    def offer(self, machine_type: str) -> Offer:
        location = self.options.location
        found = self.client.server_types.get_by_name(machine_type)
        prices = {price["location"]: price for price in found.prices or []} if found else {}
        if not found or location not in prices:
            raise Failure("invalid", f"{machine_type} is not sold in {location}; use another type")
        return Offer(float(prices[location]["price_hourly"]["net"]) * self.options.exchange_rate, {
            "cpu_millis": (found.cores or 0) * 1000,
            "memory_mib": (found.memory or 0) * 1024,
            "disk_gib": found.disk or 0,
            "gpus": 0,
        })

    def find(self, tags: Tags) -> list[Machine]:
        def read() -> list[Machine]:
            selector = ",".join(f"{key}={value}" for key, value in tags.items())
            return list(map(machine, self.client.servers.get_all(label_selector=selector)))

        machines = read()
        # Pages are numbered, so a deletion between two of them makes the listing skip a server.
        if len(machines) >= self.client.servers.max_per_page and machines != read():
            raise Failure("unavailable", "the servers changed while they were being listed")
        return machines

    def get(self, machine_id: str) -> Machine | None:
        if not machine_id.isdigit():
            return None
        try:
            return machine(self.client.servers.get_by_id(int(machine_id)))
        except APIException as error:
            if error.code != "not_found":
                raise
            return None

    def create(self, attempt: str, machine_type: str, shape: Json, tags: Tags) -> Machine:
        created = self.client.servers.create(
            name=PREFIX + attempt,  # There is no idempotency key, but names are unique.
            server_type=ServerType(name=machine_type),
            image=Image(name=shape["image"]),
            location=Location(name=self.options.location),
            ssh_keys=[self.key],
            labels=tags,
        )
        return machine(created.server)

    def destroy(self, lease: Json) -> None:
        if not lease["id"].isdigit():
            return
        try:
            action = self.client.servers.delete(Server(id=int(lease["id"])))
        except APIException as error:
            if error.code != "not_found":
                raise
            return
        try:
            action.wait_until_finished()
        except APIException as error:
            # The deletion has begun, so even a refused poll is not definite.
            raise Failure("unavailable", str(error), definite=False) from error


if __name__ == "__main__":
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--location", required=True)
    parser.add_argument(
        "--exchange-rate", required=True, type=float, help="dollars per unit of your currency"
    )
    serve(parser, Hetzner, classify)
