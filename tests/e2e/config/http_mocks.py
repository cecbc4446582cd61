"""An HTTP proxy and a v2 discovery service, which run in threads of the test."""
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from harness import http


def serve(lab, handler, **state):
    """Returns a running server that has `state` as its attributes."""
    server = ThreadingHTTPServer(("127.0.0.1", lab.port()), handler)
    vars(server).update(state)
    threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
    lab.defer(server.server_close)
    lab.defer(server.shutdown)
    return server


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.handle_request(self.rfile.read(int(self.headers.get("Content-Length", 0))))

    do_PUT = do_GET

    def respond(self, status, content, headers=()):
        body = content if isinstance(content, bytes) else json.dumps(content).encode()
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **dict(headers)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Proxy(Handler):
    """Appends the method and the target of each request to the server's list `requests`."""

    def handle_request(self, body):
        self.server.requests.append((self.command, urlsplit(self.path).netloc))
        response = http(self.path, body, self.command, dict(self.headers))
        self.respond(response.status, response.body)


class V2Service(Handler):
    """Registers a cluster of one in the server's list `nodes`. /far/ redirects to /near/ with a full URL, and /near/ to / with a path."""

    def handle_request(self, body):
        key, nodes, index = self.path.split("?")[0], self.server.nodes, {"X-Etcd-Index": 9}
        if key.startswith("/far/"):
            self.respond(301, {}, index | {"Location": f"http://{self.headers['Host']}/near{self.path[4:]}"})
        elif key.startswith("/near/"):
            self.respond(307, {}, index | {"Location": self.path[5:]})
        elif self.command == "GET":
            self.respond(200, {"node": {"value": "1"} if key.endswith("/size") else {"nodes": nodes}}, index)
        elif nodes:
            self.respond(412, {"errorCode": 105, "message": "Key already exists"}, index)
        else:
            nodes.append({"key": key, "value": parse_qs(body.decode())["value"][0], "createdIndex": 9})
            if not self.server.loses_response:
                self.respond(201, {"node": nodes[0]}, index)
