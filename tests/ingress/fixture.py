"""Servers that stand in for pods, the objects that lead to them, and a client, for tests/e2e/lib/ingress.bash."""

import base64
import http.client
import http.server
import json
import os
import re
import socket
import ssl
import subprocess
import threading
import time
import types
import urllib.parse

PREFIX = "nginx.ingress.kubernetes.io/"
POD = "192.0.2.10"
WORK = os.environ["WORK"]
received = []


class Echo(http.server.BaseHTTPRequestHandler):
    """Describes the request. Its query may ask for a delay, a status or headers. A request for authentication has them in X-Auth."""

    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def read_body(self):
        """Raises ValueError if a chunked body breaks off."""
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        while "transfer-encoding" in self.headers:
            size = int(self.rfile.readline(), 16)
            body += self.rfile.read(size + 2)[:size]
            if size == 0:
                break
        return body

    def respond(self):
        body = self.read_body()
        is_auth = self.server.name == "login" and "x-sent-from" in self.headers or self.path == "/auth"
        wishes = dict(
            urllib.parse.parse_qsl(self.headers.get("x-auth", "status=401") if is_auth else self.path.partition("?")[2])
        )
        certificate = self.connection.getpeercert() if isinstance(self.connection, ssl.SSLSocket) else None
        seen = {name.lower(): ", ".join(self.headers.get_all(name)) for name in self.headers}
        seen.update(
            pod=self.server.name,
            uri=self.requestline.split()[1],
            method=self.command,
            body=len(body),
            peer=str(certificate),
        )
        received.append(seen)
        time.sleep(float(wishes.get("delay", 0)))
        text = json.dumps(seen).encode()
        self.send_response(int(wishes.get("status", 200)))
        for name, value in wishes.items():
            if name.startswith("h-"):
                self.send_header(name[2:], value)
        self.send_header("content-length", len(text))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = do_OPTIONS = respond

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def server_bind(self):  # without the reverse lookup
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)

    def handle_error(self, *_):
        pass


def serve(name, port, address=POD, tls=None):
    server = Server((address, port), Echo)
    server.name = name
    if tls:
        server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def run(*command, text=None):
    done = subprocess.run(command, input=text, capture_output=True, text=True, cwd=WORK, timeout=120)
    assert done.returncode == 0, f"{command}: {done.stderr}"
    return done.stdout + done.stderr


def read(name):
    with open(f"{WORK}/{name}") as file:
        return file.read()


def certificate(name, issuer=None, is_ca=False):
    """Writes NAME.crt and NAME.key."""
    signer = ["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer else []
    run(
        *f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN={name}".split(),
        *f"-keyout {name}.key -out {name}.crt -addext basicConstraints=CA:{str(is_ca).upper()}".split(),
        *signer,
    )


def thing(version, kind, name, namespace="default", annotations=None, **rest):
    metadata = {"name": name, "namespace": namespace, "annotations": annotations or {}}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **rest}


def secret(name, data, namespace="default", **rest):
    encoded = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
    return thing("v1", "Secret", name, namespace, data=encoded, **rest)


def service(name, port, addresses=(POD,), namespace="default", ports=(("http", 80),)):
    """A Service and its EndpointSlice."""
    endpoints = [{"addresses": [address]} for address in addresses]
    part = thing("discovery.k8s.io/v1", "EndpointSlice", name, namespace, addressType="IPv4", endpoints=endpoints)
    part["metadata"]["labels"] = {"kubernetes.io/service-name": name}
    part["ports"] = [{"name": own, "port": port} for own, _ in ports]
    spec = {"clusterIP": "None", "ports": [{"name": own, "port": number} for own, number in ports]}
    return [thing("v1", "Service", name, namespace, spec=spec), part]


def ingress(name, paths="/=one", host=None, tls=False, kind="nginx", namespace="default", **annotations):
    """`paths` has words of the form [TYPE:]PATH=SERVICE."""
    host = host or f"{name}.test"
    types, rules = {"E": "Exact", "P": "Prefix", None: "ImplementationSpecific"}, []
    for word in paths.split():
        letter, path, to = re.fullmatch(r"(?:(.):)?(.*)=(\w+)", word).groups()
        rules.append(
            {"path": path, "pathType": types[letter], "backend": {"service": {"name": to, "port": {"number": 80}}}}
        )
    spec = {"ingressClassName": kind, "rules": [{"host": host, "http": {"paths": rules}}]}
    spec["tls"] = [{"hosts": [host], "secretName": "site"}] if tls else []
    named = {PREFIX + key.replace("_", "-"): str(value) for key, value in annotations.items()}
    return thing("networking.k8s.io/v1", "Ingress", name, namespace, named, spec=spec)


def apply(objects, verb="create"):
    """Returns kubectl's output with the warnings."""
    return run(
        os.environ["KUBECTL"], verb, "-f", "-", text=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    )


def client_context(name=None):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if name:
        context.load_cert_chain(f"{WORK}/{name}.crt", f"{WORK}/{name}.key")
    return context


def get(url, headers=None, method="GET", body=None, source="127.0.0.1", context=None, server_name=None, session=None):
    """`url` begins with a host, or with https://. `seen` of the result is what the pod has received."""
    is_tls = url.startswith("https://")
    host, _, uri = url.removeprefix("https://").partition("/")
    connection = http.client.HTTPConnection(
        "::1" if ":" in source else "127.0.0.1", 443 if is_tls else 80, 20, (source, 0)
    )
    connection.connect()
    if is_tls:
        context = context or client_context()
        connection.sock = context.wrap_socket(connection.sock, server_hostname=server_name or host, session=session)
    own = connection.sock
    connection.request(method, "/" + uri, body, {"Host": host, **(headers or {})})
    response = connection.getresponse()
    session = own.session if is_tls else None
    shown = own.getpeercert(True) if is_tls else None
    text = response.read()
    connection.close()
    seen = json.loads(text) if text.startswith(b"{") else {}
    return types.SimpleNamespace(
        url=url,
        status=response.status,
        headers=response.headers,
        seen=seen,
        text=text,
        session=session,
        certificate=shown,
    )


def until(what, condition, seconds=60, pause=0.02):
    end = time.monotonic() + seconds
    while True:
        try:
            if condition():
                return
        except OSError:  # HAProxy has not started yet
            pass
        assert time.monotonic() < end, f"{what}: not within {seconds} s"
        time.sleep(pause)
