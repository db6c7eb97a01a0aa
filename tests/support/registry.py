"""A registry of images, read-only: what an OCI layout has, by the names of its index ("library/nginx:latest").

registry.py LAYOUT ADDRESS PORT_FILE [USER:PASSWORD [LOG]]

With LOG it writes each request there and wants a token, which /token gives for the login, as public registries do.
Large blobs of the repositories slow/… take four seconds; those of stuck/… stop halfway.
"""

import base64
import http.server
import json
import sys
import threading
import time

layout, address, port_file = sys.argv[1:4]
login = "Basic " + base64.b64encode(sys.argv[4].encode()).decode() if len(sys.argv) > 4 else None
log = sys.argv[5] if len(sys.argv) > 5 else None


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        wants_token = self.path.startswith("/token?")
        if login is not None and self.headers.get("Authorization") != (
            "Bearer t0k" if log and not wants_token else login
        ):
            self.answer(401, "application/json", b'{"errors": [{"code": "UNAUTHORIZED"}]}')
            return
        if wants_token:
            self.answer(200, "application/json", b'{"token": "t0k"}')
            return
        digest, kind = self.find(self.path.split("/"))
        if self.path == "/v2/":
            self.answer(200, "application/json", b"{}")
        elif digest is None:
            self.answer(404, "application/json", b'{"errors": [{"code": "MANIFEST_UNKNOWN"}]}')
        else:
            with open(f"{layout}/blobs/{digest.replace(':', '/')}", "rb") as blob:
                self.answer(200, kind, blob.read(), digest)

    do_HEAD = do_GET

    def find(self, path):
        """/v2/NAME/blobs/DIGEST, /v2/NAME/manifests/DIGEST or TAG"""
        if len(path) < 5 or path[-2] == "blobs":
            return (path[-1] or None, "application/octet-stream")
        with open(f"{layout}/index.json") as index:
            manifests = json.load(index)["manifests"]
        name = "/".join(path[2:-2]) + ":" + path[-1]
        for one in manifests:
            if path[-1] == one["digest"] or name == one["annotations"]["org.opencontainers.image.ref.name"]:
                return (one["digest"], one["mediaType"])
        return (None, None)

    def answer(self, code, kind, body, digest=None):
        if log:
            with open(log, "a") as requests:
                print(self.command, self.path.split("?")[0], code, file=requests)
        self.send_response(code)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        if code == 401:
            bearer = (
                f'Bearer realm="http://{self.headers["Host"]}/token",service="images",scope="repository:x:pull,push"'
            )
            self.send_header("WWW-Authenticate", bearer if log else 'Basic realm="images"')
        if digest is not None:
            self.send_header("Docker-Content-Digest", digest)
        self.end_headers()
        if self.command == "GET":
            self.body_write(body)

    def body_write(self, body):
        pace = self.path.split("/")[2] if "/blobs/" in self.path and len(body) > 100000 else None
        if pace == "stuck":
            self.wfile.write(body[: len(body) // 2])
            threading.Event().wait()
        step = len(body) // 20 if pace == "slow" else len(body) + 1
        for at in range(0, len(body), step):
            self.wfile.write(body[at : at + step])
            if pace == "slow":
                time.sleep(0.2)

    def log_message(self, *args):
        pass


server = http.server.ThreadingHTTPServer((address, 0), Handler)
with open(port_file, "w") as f:
    f.write(str(server.server_port))
server.serve_forever()
