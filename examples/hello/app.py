"""The web application of the guides in docs/guides. It greets, and keeps notes in data/."""

import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

GREETING = "Hello"
NOTES = Path("data/notes.txt")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/":
            self.reply(200, f"{GREETING}, {os.environ.get('NAME', 'world')}!\n")
        elif self.path == "/notes":
            self.reply(200, NOTES.read_text() if NOTES.exists() else "")
        else:
            self.reply(404, "not found\n")

    def do_POST(self):
        note = self.rfile.read(int(self.headers["Content-Length"])).decode()
        NOTES.parent.mkdir(exist_ok=True)
        with NOTES.open("a") as notes:
            print(note, file=notes)
        self.reply(201, "saved\n")

    def reply(self, status, text):
        print(self.command, self.path, status, flush=True)
        self.send_response_only(status)
        self.send_header("Content-Length", len(text.encode()))
        self.end_headers()
        self.wfile.write(text.encode())


server = HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
print("listening", flush=True)
server.serve_forever()
