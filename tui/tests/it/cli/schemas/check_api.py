"""Usage: check_api.py SOCKET. Calls every route of the run in api.rs, and validates both ways."""

import http.client
import json
import socket
import sys
from urllib.parse import urlencode

import openapi_spec_validator
from jsonschema import Draft202012Validator


def send(method, target, body=None, headers=()):
    connection = http.client.HTTPConnection("x")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.settimeout(60)
    connection.sock.connect(sys.argv[1])
    headers = dict(headers, **{"Content-Type": "application/json"})
    connection.request(method.upper(), target, body and json.dumps(body), headers)
    return connection.getresponse()


def close(schema, is_whole=True):
    """Forbids undocumented fields. The document allows them, because responses may gain some."""
    if is_whole:
        schema["unevaluatedProperties"] = False
    members = [schema.get("items"), schema.get("additionalProperties")]
    for member in [*members, *schema.get("properties", {}).values()]:
        if isinstance(member, dict):
            close(member)
    for keyword in ("allOf", "anyOf", "oneOf"):
        for part in schema.get(keyword, []):
            close(part, is_whole=False)
    return schema


class Api:
    def __init__(self):
        document = json.load(send("get", "/v1/openapi.json"))
        openapi_spec_validator.validate(document)
        self.paths, self.components = document["paths"], document["components"]
        for schema in self.components["schemas"].values():
            close(schema, is_whole=False)
        # The routes, and the parameters of each, that no successful call has used yet.
        self.unused = set(self.paths)
        self.unused |= {(path, name) for path in self.paths for name in self.parameters(path)}

    def operation(self, path):
        [(method, operation)] = self.paths[path].items()
        return method, operation

    def parameters(self, path):
        return {entry["name"]: entry for entry in self.operation(path)[1].get("parameters", [])}

    def error(self, schema, value):
        validator = Draft202012Validator({**close(schema), "components": self.components})
        return max(validator.iter_errors(value), key=lambda error: len(error.path), default=None)

    def checked(self, path, schema, value):
        error = self.error(schema, value)
        assert not error, f"{path} differs from openapi.json at {error.json_path}: {error.message}"
        return value

    def call(self, path, body=None, status=200, method=None, **arguments):
        documented_method, operation = self.operation(path)
        places = {"path": {}, "query": {}, "header": {}}
        for name, value in arguments.items():
            parameter = self.parameters(path)[name]
            self.checked(path, parameter["schema"], value)
            places[parameter["in"]][name] = value if isinstance(value, str) else json.dumps(value)
        if body:
            self.checked(path, operation["requestBody"]["content"]["application/json"]["schema"], body)
        target = f"{path.format(**places['path'])}?{urlencode(places['query'])}"
        response = send(method or documented_method, target, body, places["header"])
        assert response.status == status, (target, body, response.status, response.read())
        if status < 400:
            self.unused -= {path, *((path, name) for name in arguments)}
        return self.read(path, operation["responses"], response)

    def read(self, path, responses, response):
        """Returns the validated body, which for a stream is an iterator."""
        entry = responses.get(str(response.status)) or responses[f"{response.status // 100}XX"]
        if "$ref" in entry:
            entry = self.components["responses"][entry["$ref"].split("/")[-1]]
        if response.status == 101:
            headers = entry["headers"].items()
            return [self.checked(path, it["schema"], response.headers[name]) for name, it in headers]
        kind = response.headers.get_content_type()
        schema = entry["content"][kind]["schema"]
        if kind == "application/x-ndjson":
            return (self.checked(path, schema, json.loads(line)) for line in response)
        text = response.read().decode()
        return self.checked(path, schema, text if kind == "text/plain" else json.loads(text))


def reads(api):
    for path in api.paths:
        method, _ = api.operation(path)
        if "{" not in path:
            api.call(path, status=405, method="post" if method == "get" else "get")
            needs_input = any(entry.get("required") for entry in api.parameters(path).values())
            api.call(path, status=400 if needs_input or method == "post" else 200)
    view = api.call("/v1/snapshot", after=0)
    assert api.call("/v1/endpoints", group="web", port="http", format="prometheus")
    assert api.call("/v1/events", after="start", limit=5, wait=True)["events"]
    assert api.call("/v1/operations", limit=1)
    assert api.call("/v1/operations/{id}", id=1)["steps"]
    assert api.call("/v1/trace", operation="web")["steps"]
    assert api.call("/v1/explain", subject="broken")[0]["blockers"]
    assert api.call("/v1/explain/past", subject="broken", time=view["at"])
    assert api.call("/v1/explain/past", subject="web", **{"pass": view["pass"]})
    api.call("/v1/output", slot="web-0")
    api.call("/v1/query/visits", ports=True)
    assert api.call("/v1/query/written", groups="web")["lines"] == []
    assert api.call("/v1/query/workloads", slots="web-0")["nodes"][0]["pid"]
    cursor = api.call("/v1/query/access", since=0, limit=1)["cursor"]
    api.call("/v1/query/access", since=0, limit=1, cursor=cursor)
    flags = {"follow": False, "previous": False, "by_source": True}
    lines = api.call("/v1/logs", subjects="web", tail=5, since=0, grep=".", **flags)
    assert {line["type"] for line in lines} >= {"lines", "end"}

    # The validator notices a field that the document lacks.
    schema, node = {"$ref": "#/components/schemas/NodeView"}, view["nodes"][0]
    assert api.error(schema, {**node, "surprise": 1}) and not api.error(schema, node)


def changes(api):
    upgrade = {"Connection": "upgrade", "Upgrade": "levelhead-exec"}
    command = {"subject": "web-0", "command": ["true"], "who": "test"}
    assert api.call("/v1/exec", command, 101, **upgrade) == ["web-0"]
    assert not api.call("/v1/doctor", {"poll": "5e0c7a52-91d3-4b68-8f27-3c1a6d9e4b70"})["is_running"]
    api.call("/v1/images/prune", {"hash": api.call("/v1/images")["hash"], "who": "test"})
    assert api.call("/v1/release", {"subject": "broken-0", "confirm": None})["holds"]
    assert api.call("/v1/plan", {"edit": {"edit": "down"}, "delete_volumes": "all"})["resources"]
    api.call("/v1/plan", {"edit": {"edit": "run", "groups": ["report"]}})
    assert api.call("/v1/plan", {"edit": {"edit": "counts", "counts": {"wub": 1}}}, 400)["name"]

    watch = api.call("/v1/watch", cursor="1-0.0")
    assert [next(watch)["type"] for _ in range(2)] == ["gap", "snapshot"]
    change = {"edit": {"edit": "restart", "subjects": ["--rolling", "web"]}}
    plan = api.call("/v1/plan", change)
    source = {"face": "cli", "who": "test"}
    change.update(hash=plan["hash"], since=plan["base"], source=source)
    source["typed"] = api.call("/v1/apply", change, 403)["typed"]
    api.call("/v1/apply", change)
    api.call("/v1/apply", change, 409)
    assert any(line["type"] == "delta" for _, line in zip(range(10), watch))
    order = {"begin": {"action": {"delete-slot-data": []}}}
    assert api.call("/v1/internal/data", {"source": source, "order": order})["task"]["number"]
    api.call("/v1/status")


if __name__ == "__main__":
    driver = Api()
    reads(driver)
    changes(driver)
    assert not driver.unused, f"add a call for each of {driver.unused}"
