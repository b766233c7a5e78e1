"""An HTTP/1.1 server that has no graceful shutdown. It answers with its version and its slot."""

import http.server
import os
import sys
import time

NAME = f"{os.environ['VERSION']} {os.environ['LEVELHEAD_SLOT']}".encode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        time.sleep(3600 if self.path == "/hang" else 0.01)
        self.send_response(503 if os.environ["VERSION"] == "bad" else 200)
        self.send_header("Content-Length", str(len(NAME)))
        self.end_headers()
        self.wfile.write(NAME)

    do_POST = do_GET

    def log_message(self, *args):
        pass


http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
