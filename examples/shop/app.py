"""A very small shop that keeps its stock and a visit counter in Redis.

Usage: app.py migrate | app.py serve HOST PORT. The variable DB is Redis's HOST:PORT.
"""

import json
import os
import signal
import socket
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def redis(command: str) -> str:
    """Runs one command whose reply is a single value."""
    host, port = os.environ["DB"].rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=30) as db, db.makefile() as reply:
        db.sendall(f"{command}\r\n".encode())
        line = reply.readline().strip()
        if line[:1] in ("", "-") or line == "$-1":
            raise OSError(f"{command}: {line or 'no reply'}")
        return reply.readline().strip() if line.startswith("$") else line[1:]


class Shop(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        try:
            status, page = 200, {"apples": redis("GET stock:apples")}
            if self.path != "/healthz":
                page["visits"] = redis("INCR visits")
                page["greeting"] = os.environ.get("GREETING", "")
                page["node"] = os.environ.get("LEVELHEAD_SLOT", "")
        except OSError as error:
            status, page = 503, {"error": str(error)}
        body = f"{json.dumps(page)}\n".encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingHTTPServer):
    daemon_threads = False  # Requests in progress finish before the process exits.
    request_queue_size = 128


def serve(host: str, port: int) -> None:
    with Server((host, port), Shop) as server:
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        server.serve_forever(poll_interval=0.1)


if __name__ == "__main__":
    if sys.argv[1:] == ["migrate"]:
        print("stocked" if redis("SETNX stock:apples 100") == "1" else "already stocked")
    elif len(sys.argv) == 4 and sys.argv[1] == "serve":
        serve(sys.argv[2], int(sys.argv[3]))
    else:
        sys.exit(__doc__)
