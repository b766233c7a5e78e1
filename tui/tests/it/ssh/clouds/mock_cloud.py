"""The HTTP server and the faults that both mock clouds share."""

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

LOST = "carry out the request, and close the connection without a response"


class MockCloud:
    """A subclass has `operation`, which names a request, `respond`, `error` and `machines`."""

    def __init__(self):
        self.reset()
        cloud = self

        class Handler(BaseHTTPRequestHandler):
            def serve(self):
                self.body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
                queue = cloud.faults.get(cloud.operation(self))
                fault = queue.pop(0) if queue else None
                if callable(fault):
                    fault()
                is_error = isinstance(fault, tuple)
                status, text = cloud.error(*fault) if is_error else cloud.respond(self)
                if fault != LOST:
                    self.send_response(status)
                    self.end_headers()
                    self.wfile.write(text.encode())

            do_GET = do_POST = do_DELETE = serve

            def log_message(self, *args):
                pass

        self.server = HTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def reset(self):
        # The next outcomes of each operation: None, LOST, (status, code) or a function to run first.
        self.faults = {}
        # While this is true, no machine is listed.
        self.late = False
        self.created = []
