"""Turns the rules of guards_oracle.py into objects, and runs the controller, for guards.py."""

import http.client
import json
import os
import re
import select
import signal
import socket
import ssl
import subprocess
import sys

from fixture import PREFIX, WORK, read, thing
from guards_oracle import ALIAS, DEFAULT, REGEX, SOLVER

API, PKI = os.environ["API"], os.environ["CLUSTER_DIR"] + "/pki"
GATEWAY_API = "gateway.networking.k8s.io/v1"
ADDRESS = "127.0.0.1"
INSIDER, STRANGER = "127.0.0.2", "127.0.0.3"
ANNOTATIONS = {
    None: {},
    "password": {"auth-type": "basic", "auth-secret": "users"},
    "login": {"auth-url": "http://login.default.svc.cluster.local/auth"},
    "outside": {"auth-url": "http://login.outside.test:8000/auth"},
    "allowed": {"whitelist-source-range": INSIDER},
    "denied": {"denylist-source-range": STRANGER},
    "certificate": {"auth-tls-secret": "default/ca"},
    "snippet": {"configuration-snippet": "deny all;"},
}

admin = ssl.create_default_context(cafile=f"{PKI}/ca.crt")
admin.load_cert_chain(f"{PKI}/admin.crt", f"{PKI}/admin.key")


def call(method, made, query="", body=None, may_be_absent=False):
    """kubectl would take longer to start than the controller takes for a change."""
    version, kind, metadata = made["apiVersion"], made["kind"].lower(), made["metadata"]
    scope = f"/namespaces/{metadata['namespace']}" if metadata["namespace"] else ""
    resource = kind + ("es" if kind.endswith("s") else "s")
    path = f"/{'apis' if '/' in version else 'api'}/{version}{scope}/{resource}/{metadata['name']}{query}"

    connection = http.client.HTTPSConnection(API.removeprefix("https://"), context=admin, timeout=60)
    connection.request(method, path, body, {"Content-Type": "application/apply-patch+yaml"} if body else {})
    response = connection.getresponse()
    is_rightly_absent = response.status == 404 and (may_be_absent or method == "DELETE")
    assert response.status < 300 or is_rightly_absent, f"{path}: {response.read()}"
    result = json.load(response)
    connection.close()
    return result


def put(*objects):
    for made in objects:
        call("PATCH", made, "?fieldManager=test&force=true", json.dumps(made))


def set_address(made, address):
    status = {"loadBalancer": {"ingress": [{"ip": address}]}}
    call("PATCH", made, "/status?fieldManager=test&force=true", json.dumps({**made, "status": status}))


def delete(*objects):
    for made in objects:
        call("DELETE", made)


def ingress(name, host, path, to, annotations=None, kind="keelson", namespace="default"):
    backend = {"service": {"name": to, "port": {"number": 80}}}
    rule = {"host": host} if host else {}
    spec = {"ingressClassName": kind, "rules": [rule]}
    if path == DEFAULT:
        spec.update(defaultBackend=backend, rules=[rule] if host else [])
    else:
        path_type = {REGEX: "ImplementationSpecific", SOLVER: "Exact"}.get(path, "Prefix")
        rule["http"] = {"paths": [{"path": path, "pathType": path_type, "backend": backend}]}

    named = {PREFIX + key: value for key, value in (annotations or {}).items()}
    return thing("networking.k8s.io/v1", "Ingress", name, namespace, named, spec=spec)


def route(name, host, path, to):
    match = {"path": {"type": "Exact" if path == SOLVER else "PathPrefix", "value": path}}
    rule = {"matches": [match], "backendRefs": [{"name": to, "port": 80}]}
    spec = {"parentRefs": [{"name": "main"}], "hostnames": [host], "rules": [rule]}
    return thing(GATEWAY_API, "HTTPRoute", name, spec=spec)


def object_of(rule, classes):
    if rule.kind == "route":
        return route(rule.name, rule.host, rule.path, rule.name)

    annotations = dict(ANNOTATIONS[rule.guard])
    if rule.kind == "canary":
        annotations.update({"canary": "true", "canary-by-header": "X-Canary"})
    if rule.path == REGEX:
        annotations["use-regex"] = "true"
    if rule.has_alias:
        annotations["server-alias"] = ALIAS
    return ingress(rule.name, rule.host, rule.path, rule.name, annotations, classes[rule.host])


class Controller:
    process = None

    def start(self, api=API):
        flags = f"--node-name test --state {WORK}/state --haproxy {WORK}/haproxy --address {ADDRESS} --apiservers {api}"
        keys = f"--ca {WORK}/keys/ca.crt --cert {WORK}/keys/admin.crt --key {WORK}/keys/admin.key"
        as_unit = [sys.executable, "tests/ingress/as_unit.py", "nobody", f"{WORK}/state"]
        command = [*as_unit, f"{WORK}/bin/ingress", "--status-addresses", ADDRESS, *flags.split(), *keys.split()]
        with open(f"{WORK}/ingress.log", "a") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log)

    def stop(self):
        self.process.terminate()
        assert self.process.wait(60) == 0, "the controller has failed"

    @staticmethod
    def count_failed_loads():
        return read("ingress.log").count("cannot update HAProxy")

    @staticmethod
    def ask(command):
        with socket.socket(socket.AF_UNIX) as commands:
            commands.connect(f"{WORK}/state/admin.sock")
            commands.sendall(f"{command}\n".encode())
            return commands.makefile().read()

    @classmethod
    def haproxy_pid(cls):
        return int(re.search(r"(?m)^Pid: (\d+)", cls.ask("show info"))[1])

    def kill_haproxy(self):
        process = os.pidfd_open(self.haproxy_pid())
        signal.pidfd_send_signal(process, signal.SIGKILL)
        assert select.select([process], [], [], 60)[0], "HAProxy does not exit"
        os.close(process)
