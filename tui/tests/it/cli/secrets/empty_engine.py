"""A Docker Engine on the socket in the first argument. It has no containers, and fails each lookup of an image."""
import http.server
import json
import socketserver
import sys

ANSWERS = {
    "/version": {"Version": "24.0.0", "ApiVersion": "1.43", "MinAPIVersion": "1.12", "Os": "linux", "Arch": "amd64"},
    "/info": {"ID": "empty"},
    "/containers/json": [],
    "/networks": [],
    "/volumes": {"Volumes": []},
}


class Engine(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        path = self.path.split("?")[0]
        answer = next((answer for end, answer in ANSWERS.items() if path.endswith(end)), None)
        body = json.dumps({"message": "not here"} if answer is None else answer).encode()
        self.send_response(500 if answer is None else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *_):
        pass


socketserver.ThreadingUnixStreamServer(sys.argv[1], Engine).serve_forever()
