"""The load of tests/bench/churn. Exits with 1 if an operation failed.

usage: churn_load.py CLUSTER_DIRECTORY MINUTES SAMPLES
Every half minute has a namespace with three rounds of work. A sample is taken after that namespace is gone, when only
the standing pods remain, so the counts of two samples are comparable.
"""

import contextlib
import http.client
import json
import re
import ssl
import sys
import time
import urllib.parse

from churn_sample import ROTATING_POD, Sampler, read

SAMPLE_S, ROUNDS, ROUND_S, TIMEOUT_S = 30, 3, 8, 120
IMAGE = "keelson/demo:1"
STANDING = "/api/v1/namespaces/default/pods"
NODES = ("node-1", "node-2")


class Failure(Exception):
    pass


class Api:
    """Requests share one connection. Each stream has its own."""

    def __init__(self, directory):
        self.address = re.search(r"server: https://(\S+)", read(f"{directory}/admin.kubeconfig"))[1]
        self.tls = ssl.create_default_context(cafile=f"{directory}/pki/ca.crt")
        self.tls.load_cert_chain(f"{directory}/pki/admin.crt", f"{directory}/pki/admin.key")
        self.shared = self.connect()

    def connect(self):
        return http.client.HTTPSConnection(self.address, context=self.tls, timeout=TIMEOUT_S)

    def call(self, method, path, body=None, allowed=()):
        self.shared.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
        response = self.shared.getresponse()
        text = response.read().decode()
        if response.status >= 300 and response.status not in allowed:
            raise Failure(f"{method} {path}: {response.status} {text}")
        return None if response.status in allowed else text

    @contextlib.contextmanager
    def stream(self, path, status=200, headers=None):
        with contextlib.closing(self.connect()) as connection:
            connection.request("GET", path, headers=headers or {})
            with connection.getresponse() as response:
                if response.status != status:
                    raise Failure(f"GET {path}: {response.status} {response.read()}")
                yield response

    def watch_until(self, path, what, holds):
        """Watches a collection until `holds` is true of the list of its objects, and returns that list."""
        listed = json.loads(self.call("GET", path))
        objects = {o["metadata"]["name"]: o for o in listed["items"]}
        query = f"watch=true&timeoutSeconds={TIMEOUT_S}&resourceVersion={listed['metadata']['resourceVersion']}"
        with self.stream(f"{path}{'&' if '?' in path else '?'}{query}") as events:
            while not holds(list(objects.values())):
                event = json.loads(events.readline() or '{"type": "ERROR"}')
                if event["type"] == "ERROR":
                    raise Failure(f"{what}: {event} after {[o.get('status') for o in objects.values()]}")
                objects[event["object"]["metadata"]["name"]] = event["object"]
                if event["type"] == "DELETED":
                    del objects[event["object"]["metadata"]["name"]]
        return list(objects.values())

    def execute(self, pod, script, wanted, abandon=False):
        """Runs a script by WebSocket. With `abandon`, the client disconnects once it has the wanted output."""
        query = urllib.parse.urlencode([("command", word) for word in ("sh", "-c", script)])
        headers = {
            "Connection": "Upgrade",
            "Upgrade": "websocket",
            "Sec-WebSocket-Version": "13",
            "Sec-WebSocket-Key": "A" * 22 + "==",
            "Sec-WebSocket-Protocol": "v5.channel.k8s.io",
        }
        output = {1: b"", 2: b"", 3: b""}  # by channel: stdout, stderr, status
        with self.stream(f"{pod}/exec?{query}&stdout=true&stderr=true&stdin={abandon}", 101, headers) as response:
            while not output[3] and not (abandon and wanted.encode() in output[1]):
                head = response.fp.read(2)
                if len(head) < 2:
                    break
                size = head[1] if head[1] < 126 else int.from_bytes(response.fp.read(2 if head[1] == 126 else 8), "big")
                payload = response.fp.read(size)
                if head[0] & 15 == 2 and payload:
                    output[payload[0]] += payload[1:]
        if wanted.encode() not in output[1] or not (abandon or b'"Success"' in output[3]):
            raise Failure(f"exec of {script!r} in {pod}: {output}")


def pod_spec(container, **more):
    return {"terminationGracePeriodSeconds": 1, "containers": [{"name": "c", "image": IMAGE, **container}], **more}


def shell(script):
    return {"command": ["sh", "-c", script]}


def ready(pods):
    conditions = (condition for pod in pods for condition in pod["status"].get("conditions", []))
    return sum(1 for condition in conditions if (condition["type"], condition["status"]) == ("Ready", "True"))


def create_standing_pods(api):
    probe = {"httpGet": {"port": 8080}, "periodSeconds": 5, "timeoutSeconds": 30}
    logger = "yes $(printf %0999d 0) | head -n 500 >/tmp/lines; while cat /tmp/lines; do sleep 4; done"
    specs = {f"client-{node}": pod_spec({"readinessProbe": probe}, nodeName=node) for node in NODES}
    specs[ROTATING_POD] = pod_spec(shell(logger), nodeName=NODES[0])
    api.watch_until("/api/v1/namespaces/default/serviceaccounts", "the default ServiceAccount", bool)
    for name, spec in specs.items():
        api.call("POST", STANDING, {"metadata": {"name": name}, "spec": spec})
    api.watch_until(STANDING, "the standing pods", lambda pods: ready(pods) == len(specs))


def round_objects(namespace, name):
    """Returns the path of a collection and a spec or data, for each object of a round."""
    volumes = [
        {"name": "config", "configMap": {"name": name}},
        {"name": "secret", "secret": {"secretName": name}},
        {"name": "scratch", "emptyDir": {}},
    ]
    server = {
        "volumeMounts": [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes],
        "resources": {"limits": {"memory": "64Mi"}, "requests": {"cpu": "10m"}},
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "timeoutSeconds": 30},
    }
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": pod_spec(server, volumes=volumes)}
    job = {"spec": pod_spec(shell(f"echo done {name}"), restartPolicy="Never")}
    core = f"/api/v1/namespaces/{namespace}"
    return {
        f"{core}/configmaps": {"data": {"text": name}},
        f"{core}/secrets": {"stringData": {"text": name}},
        f"{core}/services": {"spec": {"type": "NodePort", "selector": labels, "ports": [{"port": 8080}]}},
        f"{core}/pods": {"spec": pod_spec(shell("exit 1"), restartPolicy="Never")},
        f"/apis/batch/v1/namespaces/{namespace}/jobs": {"spec": {"template": job}},
        f"/apis/apps/v1/namespaces/{namespace}/deployments": {
            "spec": {"replicas": 2, "selector": {"matchLabels": labels}, "template": template}
        },
    }


def one_round(api, namespace, number):
    name, node = f"round-{number}", NODES[number % len(NODES)]
    pods, client = f"/api/v1/namespaces/{namespace}/pods", f"{STANDING}/client-{node}"
    objects = round_objects(namespace, name)
    for path, body in objects.items():
        api.call("POST", path, {"metadata": {"name": name}, **body})

    servers = api.watch_until(f"{pods}?labelSelector=app%3D{name}", "the Deployment", lambda found: ready(found) == 2)
    api.execute(f"{pods}/{servers[0]['metadata']['name']}", "cat /config/text /secret/text", name * 2)
    fetch = f"for i in $(seq 50); do curl -sf -m 2 http://{name}.{namespace}:8080 && exit; sleep 0.3; done; false"
    api.execute(client, fetch, f"on {name}-")
    api.execute(client, "echo waiting; exec cat", "waiting", abandon=True)

    jobs = f"/apis/batch/v1/namespaces/{namespace}/jobs?fieldSelector=metadata.name%3D{name}"
    api.watch_until(jobs, "the Job", lambda found: found[0]["status"].get("succeeded"))
    finished = json.loads(api.call("GET", f"{pods}?labelSelector=job-name%3D{name}"))["items"][0]["metadata"]["name"]
    if (log := api.call("GET", f"{pods}/{finished}/log")) != f"done {name}\n":
        raise Failure(f"the log of {finished} is {log!r}")
    failing = f"{pods}?fieldSelector=metadata.name%3D{name}"
    api.watch_until(failing, "the failing pod", lambda found: found[0]["status"]["phase"] == "Failed")
    with api.stream(f"{STANDING}/{ROTATING_POD}/log?follow=true&tailLines=1") as lines:
        if not lines.readline().startswith(b"0"):
            raise Failure(f"the log of {ROTATING_POD} ended")
    api.call("GET", f"/api/v1/nodes/{node}/proxy/stats/summary")

    if number % ROUNDS != ROUNDS - 1:  # the last round's objects go with their namespace
        for path in reversed(objects):
            api.call("DELETE", f"{path}/{name}?propagationPolicy=Background")


def sleep_until(moment):
    time.sleep(max(moment - time.monotonic(), 0))


def one_namespace(api, index):
    namespace, begin = f"churn-{index}", time.monotonic()
    api.call("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    try:
        api.watch_until(f"/api/v1/namespaces/{namespace}/serviceaccounts", "the default ServiceAccount", bool)
        for i in range(ROUNDS):
            sleep_until(begin + i * ROUND_S)
            one_round(api, namespace, index * ROUNDS + i)
    finally:
        api.shared.close()  # a failed request may have left it unusable
        api.call("DELETE", f"/api/v1/namespaces/{namespace}")
        selected = f"/api/v1/namespaces?fieldSelector=metadata.name%3D{namespace}"
        api.watch_until(selected, "the namespace's deletion", lambda found: not found)
    sleep_until(max(begin + SAMPLE_S, time.monotonic() + 2))  # nodes remove a pod's files after its deletion


def main(directory, minutes, path):
    api = Api(directory)
    with open(path, "w", encoding="utf-8") as samples:
        create_standing_pods(api)
        sampler, begin, index, failures = Sampler(directory), time.monotonic(), 0, 0
        while time.monotonic() - begin < float(minutes) * 60:
            try:
                one_namespace(api, index)
            except (Failure, OSError, http.client.HTTPException) as error:
                failures += 1
                print(f"after {time.monotonic() - begin:.0f} s: {error!r}", flush=True)
                time.sleep(ROUND_S)
            seconds, index = round(time.monotonic() - begin), index + 1
            samples.writelines(
                f"{seconds}\t{subject}\t{measure}\t{value}\n" for subject, measure, value in sampler.sample()
            )
            samples.flush()
    print(f"{index} namespaces with {ROUNDS} rounds each; in {failures} of them an operation failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 4 else __doc__)
