"""The objects of churn.py, their seeded changes, and the states that a request may meet."""

import collections
import copy
import dataclasses
import itertools
import random
import ssl

from fixture import PREFIX, certificate, get, ingress, read, secret, service, thing, until
from guards_cluster import Controller, put

PORT = 8080
MARKS = [f"192.0.2.{i}" for i in range(240, 250)]
CERTIFICATES = [f"churn-{i}" for i in range(4)]
H2C = {"appProtocol": "kubernetes.io/h2c"}

faults: list[str] = []


@dataclasses.dataclass(frozen=True, repr=False)
class Site:
    """An Ingress, whose rule leads to one of two Services."""

    name: str
    namespace: str
    kind: str
    port: dict = dataclasses.field(default_factory=dict, hash=False)
    annotations: dict = dataclasses.field(default_factory=dict, hash=False)  # of the Services
    is_buffered: bool = False

    def __repr__(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def host(self) -> str:
        return f"{self.name}.{self.namespace}.test"

    @property
    def services(self) -> list[str]:
        return [f"{self}1", f"{self}2"]


# Two namespaces have objects of the same names, so that a key without its namespace confuses them.
SITES = [
    Site("shop", "left", "nginx", is_buffered=True),
    Site("blog", "right", "keelson", is_buffered=True),
    Site("shop", "right", "nginx", annotations={"keelson.io/request-buffering": "false"}),
    Site("calls", "left", "nginx", H2C),
    Site("proxied", "right", "keelson", H2C, {"keelson.io/proxy-protocol": "v1"}),
]


@dataclasses.dataclass(frozen=True)
class Pod:
    number: int
    address: str
    namespace: str


@dataclasses.dataclass
class State:
    pods: dict[str, dict[Pod, bool]]  # NAMESPACE/SERVICE → pod → whether it is ready
    services: dict[Site, str]
    timeouts: dict[Site, int]
    certificates: dict[Site, str]


class Cluster:
    """HAProxy has `states[settled]` or a later one. A removed pod keeps running until another gets its address."""

    def __init__(self) -> None:
        self.free = collections.deque(f"192.0.2.{i}" for i in range(20, 80))
        self.by_address: dict[str, Pod] = {}
        self.numbers, self.marks = itertools.count(), itertools.count()
        for name in CERTIFICATES:
            certificate(name)
        self.names = {ssl.PEM_cert_to_DER_cert(read(f"{name}.crt")): name for name in CERTIFICATES}

        pods = {name: self.new_pods(site, 2) for site in SITES for name in site.services}
        firsts = {site: site.services[0] for site in SITES}
        self.states = [State(pods, firsts, dict.fromkeys(SITES, 60), dict.fromkeys(SITES, CERTIFICATES[0]))]
        self.settled = 0

        put(*(thing("v1", "Namespace", name, None) for name in ["left", "right"]))
        for site in SITES:
            put(*(made for name in site.services for made in self.service_of(site, name)))
            put(self.secret_of(site), self.ingress_of(site))
        self.settle()

    def new_pods(self, site: Site, count: int) -> dict[Pod, bool]:
        pods = [Pod(next(self.numbers), self.free.popleft(), site.namespace) for _ in range(count)]
        self.by_address.update({pod.address: pod for pod in pods})
        return dict.fromkeys(pods, True)

    # --- objects ---

    def service_of(self, site: Site, name: str) -> list[dict]:
        pods = self.states[-1].pods[name]
        made, part = service(name.partition("/")[2], PORT, namespace=site.namespace)
        made["spec"]["ports"][0].update(site.port)
        made["metadata"]["annotations"] = site.annotations
        part["endpoints"] = [{"addresses": [pod.address], "conditions": {"ready": pods[pod]}} for pod in pods]
        return [made, part]

    def ingress_of(self, site: Site) -> dict:
        state = self.states[-1]
        to = state.services[site].partition("/")[2]
        made = ingress(site.name, f"/={to}", site.host, True, site.kind, site.namespace)
        made["spec"]["tls"][0]["secretName"] = site.name
        notes = {"ssl-redirect": "false", "proxy-read-timeout": str(state.timeouts[site])}
        made["metadata"]["annotations"] = {PREFIX + key: value for key, value in notes.items()}
        return made

    def secret_of(self, site: Site) -> dict:
        name = self.states[-1].certificates[site]
        data = {"tls.crt": read(f"{name}.crt"), "tls.key": read(f"{name}.key")}
        return secret(site.name, data, site.namespace, type="kubernetes.io/tls")

    def settle(self) -> None:
        """Each kind has its own watch. The second round begins only when the first one's update is complete."""
        for site in SITES:
            wanted = self.states[-1].certificates[site]
            if self.settled == 0 or wanted != self.states[self.settled].certificates[site]:
                until("the certificate", lambda: self.names.get(get(f"https://{site.host}/mark").certificate) == wanted)

        for mark in itertools.islice(self.marks, 2):
            address = MARKS[mark % len(MARKS)]
            put(*service("mark", PORT, [address])[mark > 0 :], ingress("mark", f"/{mark}/=mark", "mark.churn.test"))
            until("the marks", lambda: get(f"mark.churn.test/{mark}/mark").headers["x-address"] == address)
        self.settled = len(self.states) - 1

    # --- changes: each edits the next state, and returns whether it may need a reload ---

    def roll_out(self, state: State, site: Site, dice: random.Random) -> bool:
        """One step of it: a pod is added, or the oldest one leaves."""
        pods = state.pods[state.services[site]]
        if sum(pods.values()) > 1 and (len(pods) > 3 or dice.random() < 0.5):
            del pods[next(iter(pods))]
        else:
            pods.update(self.new_pods(site, 1))
        return False

    def switch_selector(self, state: State, site: Site, dice: random.Random) -> bool:
        state.pods[state.services[site]] = self.new_pods(site, dice.randint(1, 3))
        return False

    def change_readiness(self, state: State, site: Site, dice: random.Random) -> bool:
        pods = state.pods[state.services[site]]
        pod = dice.choice([pod for pod in pods if not pods[pod]] or list(pods))
        pods[pod] = not pods[pod] or sum(pods.values()) == 1
        return False

    def change_certificate(self, state: State, site: Site, dice: random.Random) -> bool:
        state.certificates[site] = dice.choice([name for name in CERTIFICATES if name != state.certificates[site]])
        return False

    def switch_service(self, state: State, site: Site, dice: random.Random) -> bool:
        state.services[site] = next(name for name in site.services if name != state.services[site])
        return True

    def change_timeout(self, state: State, site: Site, dice: random.Random) -> bool:
        state.timeouts[site] = 100 + len(self.states)
        return True

    def change(self, dice: random.Random) -> str:
        kinds = [self.switch_selector, self.change_certificate, self.switch_service, self.change_timeout]
        kind = dice.choice(kinds + [self.roll_out, self.change_readiness] * 2)
        site, before, process = dice.choice(SITES), self.states[-1], Controller.haproxy_pid()
        state = State(
            {name: dict(pods) for name, pods in before.pods.items()},
            *map(copy.copy, [before.services, before.timeouts, before.certificates]),
        )

        may_reload = kind(state, site, dice)
        self.states.append(state)
        if state.certificates != before.certificates:
            put(self.secret_of(site))
        elif may_reload:
            put(self.ingress_of(site))
        else:
            put(self.service_of(site, state.services[site])[1])
        self.settle()

        if not may_reload and Controller.haproxy_pid() != process:
            faults.append(f"a needless reload: {kind.__name__}")
        kept = {pod for pods in state.pods.values() for pod in pods}
        self.free.extend(pod.address for pods in before.pods.values() for pod in pods if pod not in kept)
        return kind.__name__

    # --- what a request may meet ---

    def allows_pod(self, site: Site, pod: Pod, routed: int, sent: int) -> bool:
        """`routed` and `sent` are the values of `settled` when the request began, and when it could go to a pod."""
        services = {state.services[site] for state in self.states[routed:]}
        return any(state.pods[name].get(pod) for state in self.states[sent:] for name in services)

    def allows_certificate(self, site: Site, shown: bytes, since: int) -> bool:
        return any(state.certificates[site] == self.names.get(shown) for state in self.states[since:])
