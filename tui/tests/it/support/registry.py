"""Serves a real docker-registry on loopback, and pushes images of busybox to it.

serve DIR PORT [basic|bearer]   returns once it listens; all servers of DIR share their images
push PORT TEXT                  tags `app:1` as an index whose /index.html is TEXT; prints its digest
"""
import hashlib
import http.server
import io
import json
import os
import platform
import socket
import subprocess
import sys
import tarfile
import time
import urllib.request

OCI = "application/vnd.oci.image."
# The user `pusher` with the password `push`.
USERS = "pusher:$2b$04$77coshFFS6iRPod4RxKzQOaZVjPuJ22IEkYUg1oLEv6WYbDlKdWsW\n"


class Tokens(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path.endswith("scope=repository%3Aapp%3Apull&service=test") else 400)
        self.end_headers()
        self.wfile.write(b'{"token": "anonymous"}')


def serve(directory, port, auth=None):
    config = {"version": "0.1", "http": {"addr": f"127.0.0.1:{port}"},
              "storage": {"filesystem": {"rootdirectory": f"{directory}/images"}}}
    if auth == "basic":
        with open(f"{directory}/users", "w") as users:
            users.write(USERS)
        config["auth"] = {"htpasswd": {"realm": "test", "path": users.name}}
    if auth == "bearer":
        tokens = http.server.HTTPServer(("127.0.0.1", 0), Tokens)
        config["auth"] = {"silly": {"realm": f"http://127.0.0.1:{tokens.server_port}/", "service": "test"}}
        if os.fork() == 0:
            for stream in 1, 2:
                os.dup2(os.open(os.devnull, os.O_WRONLY), stream)
            tokens.serve_forever()
    with open(f"{directory}/registry{port}.yml", "w") as file:
        json.dump(config, file)
    server = subprocess.Popen(["docker-registry", "serve", file.name], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while socket.socket().connect_ex(("127.0.0.1", int(port))):
        assert server.poll() is None
        time.sleep(0.05)
    print(server.pid)


def push(port, text):
    base = f"http://127.0.0.1:{port}/v2/app"
    send = urllib.request.build_opener(urllib.request.ProxyHandler({})).open

    def put(kind, content, tag=None):
        data = content if isinstance(content, bytes) else json.dumps(content).encode()
        digest = "sha256:" + hashlib.sha256(data).hexdigest()
        url, media = f"{base}/manifests/{tag or digest}", OCI + kind
        if kind.startswith(("layer", "config")):
            url = send(f"{base}/blobs/uploads/", b"").headers["Location"] + f"&digest={digest}"
        send(urllib.request.Request(url, data, {"Content-Type": media}, method="PUT"))
        return {"mediaType": media, "digest": digest, "size": len(data)}

    files = io.BytesIO()
    with tarfile.open(fileobj=files, mode="w") as tar:
        tar.add(os.path.realpath("/bin/busybox"), "busybox")
        page = tarfile.TarInfo("index.html")
        page.size = len(text)
        tar.addfile(page, io.BytesIO(text.encode()))
    layer = put("layer.v1.tar", files.getvalue())
    target = {"os": "linux", "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]}
    config = put("config.v1+json", {**target, "config": {}, "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]}})
    image = put("manifest.v1+json", {"schemaVersion": 2, "mediaType": OCI + "manifest.v1+json", "config": config, "layers": [layer]})
    index = {"schemaVersion": 2, "mediaType": OCI + "index.v1+json", "manifests": [{**image, "platform": target}]}
    print(put("index.v1+json", index, "1")["digest"])


{"serve": serve, "push": push}[sys.argv[1]](*sys.argv[2:])
