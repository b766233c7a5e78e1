"""A web server for the tests of sites. For /, it also asks the addresses in BACKEND and REDIS."""
import json
import os
import socket
import sys
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

WORD = "hello"


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def log_message(self, *args):
        pass

    def answer(self, text):
        self.send_response(200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):
        if self.headers["Upgrade"]:
            self.wfile.write(b"HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
            self.wfile.flush()
            for line in self.rfile:
                self.wfile.write(line)
                self.wfile.flush()
            self.close_connection = True
        elif self.path.endswith("/headers"):
            self.answer(json.dumps({name.lower(): self.headers.get_all(name) for name in self.headers}))
        else:
            words = [os.environ["LEVELHEAD_SLOT"], WORD]
            if self.path == "/" and "BACKEND" in os.environ:
                for address in os.environ["BACKEND"].split(","):
                    words.append(urllib.request.urlopen(f"http://{address}/", timeout=20).read().decode())
            if self.path == "/" and "REDIS" in os.environ:
                with socket.create_connection(os.environ["REDIS"].split(":"), timeout=20) as redis:
                    redis.sendall(b"INCRBY digests 0\r\n")
                    words.append(redis.recv(99).decode().strip())
            self.answer(" ".join(words))

    def do_POST(self):
        """Sends each chunk back before it reads the next."""
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        while True:
            size = int(self.rfile.readline(), 16)
            self.wfile.write(b"%x\r\n" % size + self.rfile.read(size + 2))
            self.wfile.flush()
            if size == 0:
                return


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
