"""An HTTP server for probe tests. Arguments: address, port, and optionally a PEM file for TLS."""
import http.server, os, socket, ssl, sys


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        port = self.server.server_address[1]
        redirects = {
            "/a/relative": "ok",
            "/bare": f"http://127.0.0.1:{port}",
            "/named": f"http://localhost:{port}/ok",
            "/away": "http://127.0.0.1:1/",
        }
        if self.path == "/hints":
            self.wfile.write(b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\n\r\n")
        elif self.path == "/lf":
            self.wfile.write(b"HTTP/1.1 200 OK\nContent-Length: 0\n\n")
        elif self.path in redirects:
            self.send_response(302)
            self.send_header("Location", redirects[self.path])
            self.end_headers()
        else:
            self.send_response(self.status())
            self.end_headers()

    def status(self):
        if self.path == "/private":
            known = self.headers["Authorization"] == "Bearer " + os.environ["API_TOKEN"]
            here = self.headers["Host"].startswith("shop.example:")
            return 200 if known and here and self.headers["X-Probe"] == "1" else 403
        if self.path.startswith("/status/"):
            return int(self.path[8:])
        return 200 if self.path in ("/", "/ok", "/a/ok") else 404


class Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET


server = Server((sys.argv[1], int(sys.argv[2])), Handler)
if len(sys.argv) > 3:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(sys.argv[3])
    server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
