"""Creates a served class and a restriction of ingress-nginx at once; tests/e2e/network/ingress_nginx.sh runs this."""

import http.client
import json
import os
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor

MAPS = "/api/v1/namespaces/default/configmaps"
CLASSES = "/apis/networking.k8s.io/v1/ingressclasses"
GUARD = {"metadata": {"name": "racer"}, "data": {"block-cidrs": "192.0.2.0/24"}}
CLASS = {
    "metadata": {"name": "racer", "annotations": {"keelson.io/serve": "true"}},
    "spec": {"controller": "k8s.io/ingress-nginx"},
}

pki = os.environ["CLUSTER_DIR"] + "/pki"
context = ssl.create_default_context(cafile=f"{pki}/ca.crt")
context.load_cert_chain(f"{pki}/admin.crt", f"{pki}/admin.key")
clients = [http.client.HTTPSConnection(sys.argv[1].removeprefix("https://"), context=context) for _ in range(2)]


def request(client, method, path, body=None):
    client.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
    with client.getresponse() as response:
        response.read()
        return response.status


for i in range(20):  # more than a transaction compares by default
    assert request(clients[0], "POST", MAPS, {"metadata": {"name": f"filler-{i}"}}) == 201

with ThreadPoolExecutor(2) as pool:
    for _ in range(30):
        statuses = sorted(pool.map(request, clients, ["POST"] * 2, [MAPS, CLASSES], [GUARD, CLASS]))
        assert statuses == [201, 403], statuses
        for path in MAPS, CLASSES:
            request(clients[0], "DELETE", f"{path}/racer")
