"""A registry of images, read-only: what an OCI layout has, by the names of its index ("library/nginx:latest").

registry.py LAYOUT ADDRESS PORT_FILE [USER:PASSWORD [LOG]]

With LOG it writes each request there and wants a token, which /token gives for the login, as public registries do.
Large blobs of the repositories slow/… take four seconds; those of stuck/… stop halfway. For cut/…, each
connection breaks off after a third. For whole/…, the first does, and Range is ignored. The blobs of moved/… are at
another host name, which refuses a login. Those of bare/… are missing. For long/…, large blobs have 8 MiB too many
and no Content-Length, and so has the manifest of the tag "long". All of alias/… is at another host name, which
wants its own token and refuses a login.

These files in LAYOUT have an effect:
  faults      a JSON list. Each {"path", "code"} replaces the response to a request whose path contains that text.
              The code 0 closes the connection. Optional: "body", "location", and its duration as "times" or "seconds".
              With "resumed", it applies only to requests for a range
  held-NAME   while it exists, large blobs of the repository NAME stop after their first bytes. Their paths are printed
  limited     a manifest's GET returns 429
  port-80     the registry has that port, and another site responds 404 over HTTPS on port 443, with this certificate
  plain       the token service is named with the scheme http
  relative    the redirects of alias/… name no scheme
  server.pem  a certificate and its key, for TLS. Clients need the same certificate
"""

import base64
import http.server
import json
import os
import ssl
import sys
import threading
import time

layout, address, port_file = sys.argv[1:4]
login = "Basic " + base64.b64encode(sys.argv[4].encode()).decode() if len(sys.argv) > 4 else None
log = sys.argv[5] if len(sys.argv) > 5 else None
broken_off = set()
fault_times = {}


def fault_for(request):
    if not os.path.exists(f"{layout}/faults"):
        return None
    with open(f"{layout}/faults") as faults:
        for fault in json.load(faults):
            if fault["path"] in request.path and ("resumed" not in fault or "Range" in request.headers):
                times = fault_times.setdefault(json.dumps(fault), [])
                times.append(time.monotonic())
                if len(times) <= fault.get("times", 1000) and times[-1] - times[0] < fault.get("seconds", 1000):
                    return fault
    return None


class Handler(http.server.BaseHTTPRequestHandler):
    def handle(self):
        # A TLS handshake may have no line end, for which the base class would wait.
        if self.rfile.peek(1)[:1] != b"\x16":
            super().handle()

    def do_POST(self):
        form = self.rfile.read(int(self.headers["Content-Length"])).split(b"&")
        is_valid = b"grant_type=refresh_token" in form and b"refresh_token=fresh" in form
        self.answer(200 if is_valid else 401, "application/json", b'{"access_token": "t0k"}' if is_valid else b"")

    def fault_answer(self, fault):
        with open(log, "a") as requests:
            print(self.command, self.path.split("?")[0], fault["code"], file=requests)
        if fault["code"] != 0:
            self.send_response(fault["code"])
            if "location" in fault:
                self.send_header("Location", fault["location"].replace("PORT", str(server.server_port)))
            self.end_headers()
            self.wfile.write(json.dumps(fault.get("body")).encode())

    def do_GET(self):
        if fault := fault_for(self):
            self.fault_answer(fault)
            return
        wants_token = self.path.startswith("/token?")
        if self.path.startswith("/anonymous?"):
            is_right = "Authorization" not in self.headers and self.path.endswith("?service=other&scope=real")
            self.answer(200 if is_right else 400, "application/json", b'{"token": "an0n"}')
            return
        if self.path.startswith("/other/"):
            if self.headers.get("Authorization") != "Bearer an0n":
                self.answer(400 if "Authorization" in self.headers else 401, "text/plain", b"")
                return
            self.path = self.path[len("/other") :].replace("/alias/", "/real/")
        elif self.path.startswith("/storage/"):
            if "Authorization" in self.headers:
                self.answer(400, "text/plain", b"")
                return
        elif login is not None and self.headers.get("Authorization") != (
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
        elif self.command == "GET" and "/manifests/" in self.path and os.path.exists(f"{layout}/limited"):
            self.answer(429, "application/json", b'{"errors": [{"code": "TOOMANYREQUESTS"}]}')
        elif self.path.startswith("/v2/alias/"):
            self.answer(302, "text/plain", b"moved")
        elif self.path.startswith("/v2/moved/") and "/blobs/" in self.path:
            self.answer(307, "text/plain", b"moved")
        elif self.path.startswith("/v2/bare/") and "/blobs/" in self.path:
            self.answer(404, "application/json", b"")
        elif digest is None or not os.path.exists(f"{layout}/blobs/{digest.replace(':', '/')}"):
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
        size = len(body)
        if code == 200 and "Range" in self.headers and "/whole/" not in self.path:
            code, body = 206, body[int(self.headers["Range"][len("bytes=") :].split("-")[0]) :]
        if log:
            with open(log, "a") as requests:
                print(self.command, self.path.split("?")[0], code, file=requests)
        self.send_response(code)
        self.send_header("Content-Type", kind)
        if self.path.startswith("/v2/long/") and code == 200 and (size > 100000 or self.path.endswith("/long")):
            body += b" " * (8 << 20)
        else:
            self.send_header("Content-Length", str(len(body)))
        if code == 206:
            self.send_header("Content-Range", f"bytes {size - len(body)}-{size - 1}/{size}")
        if code == 307:
            self.send_header("Location", f"http://localhost:{server.server_port}/storage/cut{self.path}")
        if code == 302:
            named = "" if os.path.exists(f"{layout}/relative") else "http:"
            self.send_header("Location", f"{named}//localhost:{server.server_port}/other{self.path}")
        if code == 401 and self.path.startswith("/other/"):
            realm = f"http://localhost:{server.server_port}/anonymous"
            self.send_header("WWW-Authenticate", f'Bearer realm="{realm}",service="other",scope="real"')
        elif code == 401:
            named = "http" if os.path.exists(f"{layout}/plain") else scheme
            bearer = (
                f'Bearer realm="{named}://{self.headers["Host"]}/token",service="images",scope="repository:x:pull,push"'
            )
            self.send_header("WWW-Authenticate", bearer if log else 'Basic realm="images"')
        if digest is not None:
            self.send_header("Docker-Content-Digest", digest)
        self.end_headers()
        if self.command != "HEAD":
            self.body_write(body, size)

    def body_write(self, body, size):
        pace = self.path.split("/")[2] if "/blobs/" in self.path and size > 100000 else None
        if pace == "cut" or (pace == "whole" and self.path not in broken_off):
            broken_off.add(self.path)
            body = body[: size // 3 + 1]
        if pace == "stuck":
            self.wfile.write(body[: len(body) // 2])
            threading.Event().wait()
        if os.path.exists(held := f"{layout}/held-{pace}"):
            self.wfile.write(body[:100000])
            body = body[100000:]
            print("holding", self.path, flush=True)
            while os.path.exists(held):
                time.sleep(0.05)
        step = len(body) // 20 if pace == "slow" else len(body) + 1
        for at in range(0, len(body), step):
            self.wfile.write(body[at : at + step])
            if pace == "slow":
                time.sleep(0.2)

    def log_message(self, *args):
        pass


class OtherSite(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        with open(log, "a") as requests:
            print("other site", file=requests)
        self.send_error(404)

    do_HEAD = do_GET


has_port_80 = os.path.exists(f"{layout}/port-80")
if has_port_80:
    other = http.server.HTTPServer((address, 443), OtherSite)
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(f"{layout}/port-80")
    other.socket = tls.wrap_socket(other.socket, server_side=True)
    threading.Thread(target=other.serve_forever, daemon=True).start()

server = http.server.ThreadingHTTPServer((address, 80 if has_port_80 else 0), Handler)
scheme = "https" if os.path.exists(f"{layout}/server.pem") else "http"
if scheme == "https":
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=f"{layout}/server.pem")
    tls.load_cert_chain(f"{layout}/server.pem")
    tls.verify_mode = ssl.CERT_REQUIRED
    server.socket = tls.wrap_socket(server.socket, server_side=True)
with open(port_file, "w") as f:
    f.write(str(server.server_port))
server.serve_forever()
