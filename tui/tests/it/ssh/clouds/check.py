"""Tests of the providers in examples/providers/. Start them with run.py."""

import io
import json
import os
import re
import runpy
import subprocess
import sys
import time
import tomllib
import unittest
from pathlib import Path
from unittest.mock import patch
from urllib.request import urlopen
from uuid import uuid4

from mock_cloud import LOST, MockCloud
from mock_ec2 import MockEc2
from mock_hetzner import MockHetzner

REVISION = "0123456789abcdef" * 4


class Relay(MockCloud):
    """Serves the exec protocol over HTTP, by passing each request to `call`."""

    def __init__(self, call):
        super().__init__()
        self.call = call

    def operation(self, request):
        return None

    def respond(self, request):
        return 200, json.dumps(self.call(json.loads(request.body)))


class Checks:
    """The behaviour that both providers share."""

    @classmethod
    def setUpClass(cls):
        text = Path(f"{cls.name}.toml").read_text()
        cls.cloud = cls.mock()
        os.environ.update(cls.cloud.env)
        names = "".join(f'"{name}", ' for name in [*cls.cloud.env, "PYTHONPATH"] if name not in text)
        edits = cls.cloud.edits | {"env = [": f'ssh_config = "ssh_config"\nenv = [{names}'}
        for old, new in edits.items():
            assert old in text, old
            text = text.replace(old, new)
        Path("cluster.toml").write_text(text)
        cls.file = tomllib.loads(text)

    def setUp(self):
        self.cloud.reset()
        self.run_id, self.attempt = str(uuid4()), str(uuid4())

    def call(self, call, **fields):
        request = {"version": 1, "call": call, "run": self.run_id, "attempt": self.attempt}
        return self.answer(request | {"slot": "web-0", "group": "web", "fence": 2} | fields)

    def answer(self, request):
        """Runs the program in this process, which saves loading its client each time."""
        argv = self.file["provider"][self.name]["program"][1:]
        stdin, stdout = io.StringIO(json.dumps(request)), io.StringIO()
        with patch.multiple(sys, argv=argv, stdin=stdin, stdout=stdout):
            runpy.run_path(argv[0], run_name="__main__")
        return json.loads(stdout.getvalue())

    def create(self, shape=None, **fields):
        empty = dict.fromkeys(["cpu_millis", "memory_mib", "disk_gib", "gpus"]) | {"labels": {}}
        shape = empty | self.file["group"]["web"]["shape"] | (shape or {})
        return self.call("create-lease", spec={"shape": shape}, revision=REVISION, **fields)

    def fill_two_pages(self):
        attempts = [str(uuid4()) for _ in range(self.cloud.page_size + 1)]
        return [self.create(attempt=attempt)["ok"]["lease"]["id"] for attempt in attempts]

    def assert_fails(self, response, error_class, definite):
        error = response.get("error", {})
        found = error.get("class"), error.get("definite")
        self.assertEqual(found, (error_class, definite), response)

    def levelhead(self, *words):
        done = subprocess.run(["levelhead", *words], capture_output=True, text=True, timeout=360)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_doctor_passes(self):
        # Starting Python for each of its calls is slow, and the test of `up` covers that.
        relay = Relay(self.answer)
        # A call that `doctor` has given up would otherwise share `sys.stdin` with the next test.
        self.addCleanup(relay.server.shutdown)

        program = f'program = ["curl", "-sS", "--data-binary", "@-", "{relay.url}"]'
        text = re.sub(r"program = \[[^]]*]", program, Path("cluster.toml").read_text())
        Path("doctor.toml").write_text(text)
        output = self.levelhead("doctor", "--provider", self.name, "--file", "doctor.toml")
        self.assertIn("the provider passed the conformance checks", output)

    def test_up_and_down_survive_a_lost_response(self):
        self.cloud.faults["create"] = [LOST]
        self.assertIn("converged: 2 of 2", self.levelhead("up", "--yes"))
        self.assertEqual(len(self.cloud.machines(self.file["uuid"])), 2)
        self.assertRegex(get("http://127.0.0.1:8080/"), "^web-")
        self.assertIn("$0.048/h", self.levelhead("budget", "status"))
        self.levelhead("down", "--yes")
        self.assertEqual((len(self.cloud.created), self.cloud.machines(self.file["uuid"])), (2, []))

    def test_lost_response_and_late_listing_rent_one_machine(self):
        self.cloud.faults["create"], self.cloud.late = [LOST], True
        self.assert_fails(self.create(), "unavailable", definite=False)
        self.assertFalse(self.create().get("error", {}).get("definite"))
        self.assert_fails(self.create(fence=3), "unavailable", definite=False)
        self.cloud.late = False
        lease = self.create(fence=3)["ok"]["lease"]
        self.assertEqual(self.cloud.machines(self.run_id), [lease["id"]])

    def test_errors_are_classified_and_not_retried(self):
        for status, code, error_class in self.errors:
            with self.subTest(code):
                self.cloud.faults["create"] = [(status, code)]
                self.assert_fails(self.create(), error_class, definite=error_class != "unavailable")
        self.assertEqual(self.cloud.created, [])

    def test_unsuitable_types_are_not_rented(self):
        for shape, text in [
            ({"image": None}, "shape.image"),
            ({"gpus": 1}, "0 gpus"),
            ({"cpu_millis": 2001}, "2000 cpu_millis"),
            ({"labels": {"type": self.expensive}}, "--max-price"),
            ({"labels": {"type": "nonsense"}}, "nonsense"),
        ]:
            response = self.create(shape)
            self.assert_fails(response, "invalid", definite=True)
            self.assertIn(text, response["error"]["message"])
        self.assertEqual(self.cloud.created, [])

    def test_listing_has_every_page_of_one_run_or_fails(self):
        self.create(run=str(uuid4()))
        ids = self.fill_two_pages()
        owned = self.call("list-owned")["ok"]["owned"]
        self.assertCountEqual([entry["lease"]["id"] for entry in owned], ids)
        facts = {(entry["revision"], entry["lease"]["price_per_hour"]) for entry in owned}
        self.assertEqual(facts, {(REVISION, "0.024000")})
        self.cloud.faults["read"] = [None, LOST]
        self.assertIn("error", self.call("list-owned"))

    def test_failed_inspection_does_not_report_absence(self):
        lease = self.create()["ok"]["lease"]
        self.cloud.faults["read"] = [(503, "unavailable")]
        self.assertIn("error", self.call("inspect", lease=lease))

    def test_older_driver_cannot_destroy(self):
        lease = self.create()["ok"]["lease"]
        self.assert_fails(self.call("destroy-lease", lease=lease, fence=1), "fenced", definite=True)
        self.assertEqual(self.cloud.machines(self.run_id), [lease["id"]])


def get(url):
    deadline = time.monotonic() + 60
    while True:
        try:
            with urlopen(url, timeout=30) as response:
                return response.read().decode()
        except OSError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


class Ec2(Checks, unittest.TestCase):
    name, mock, expensive = "ec2", MockEc2, "g4dn.xlarge"
    errors = [
        (403, "UnauthorizedOperation", "auth"),
        (403, "InvalidClientTokenId", "auth"),
        (503, "RequestLimitExceeded", "rate-limited"),
        (400, "VcpuLimitExceeded", "quota"),
        (500, "InsufficientInstanceCapacity", "capacity"),
        (400, "InvalidKeyPair.NotFound", "invalid"),
        (500, "InternalError", "unavailable"),
    ]

    def test_shutdown_keeps_the_instance_and_its_disk(self):
        lease = self.create({"disk_gib": 50})["ok"]["lease"]
        [launch] = self.cloud.created
        self.assertEqual(launch["InstanceInitiatedShutdownBehavior"], "stop")
        self.assertEqual(launch["BlockDeviceMapping.1.Ebs.VolumeSize"], "50")
        self.cloud.client.stop_instances(InstanceIds=[lease["id"]])
        found = self.call("inspect", lease=lease)["ok"]
        self.assertEqual((found["present"], found.get("workload")), (True, None))
        self.call("destroy-lease", lease=lease)
        self.assertEqual(self.cloud.machines(self.run_id), [])

    def test_instance_is_stopped_and_started(self):
        lease = self.create()["ok"]["lease"]
        self.assertEqual((lease["can_stop"], lease["stopped"]), (True, False))
        for call, stopped, price in [("stop-lease", True, "0"), ("start-lease", False, "0.024000")]:
            self.assertIn("ok", self.call(call, lease=lease))
            found = self.call("inspect", lease=lease)["ok"]["lease"]
            self.assertEqual((found["stopped"], found["price_per_hour"]), (stopped, price))

    def test_new_instance_that_is_not_visible_does_not_count_as_destroyed(self):
        lease = self.create()["ok"]["lease"]
        self.cloud.late = True
        self.assertIsNone(self.call("lookup-endpoint", lease=lease)["ok"]["endpoint"])
        self.assert_fails(self.call("destroy-lease", lease=lease), "unavailable", definite=True)


class Hetzner(Checks, unittest.TestCase):
    name, mock, expensive = "hetzner", MockHetzner, "ccx63"
    errors = [
        (401, "unauthorized", "auth"),
        (429, "rate_limit_exceeded", "rate-limited"),
        (403, "resource_limit_exceeded", "quota"),
        (412, "resource_unavailable", "capacity"),
        (422, "invalid_input", "invalid"),
        (504, "timeout", "unavailable"),
    ]

    def test_deletion_between_pages_fails_the_listing(self):
        ids = self.fill_two_pages()
        self.cloud.faults["read"] = [None, lambda: self.cloud.servers.pop(ids[0])]
        self.assertIn("error", self.call("list-owned"))

    def test_missing_or_wrong_token_is_refused(self):
        for token in ("", "wrong"):
            with patch.dict(os.environ, HCLOUD_TOKEN=token):
                self.assert_fails(self.create(), "auth", definite=True)
