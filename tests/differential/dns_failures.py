"""Compares the cluster DNS with CoreDNS behind upstream servers that fail; tests/differential/dns_failures runs this.

With one server, both must give the same response, and cache the same. With a second one that works, the cluster DNS
must give that one's response (RFC 1034, 5.3.3). CoreDNS 1.8.4 has no `failover`, so it then gets only the good server.
"""

import collections
import concurrent.futures
import itertools
import json
import os
import socket
import socketserver
import subprocess
import sys
import threading
import time

import dns.exception
import dns.flags
import dns.message
import dns.query
import dns.rcode
import dns.rrset

COREDNS, ADDRESS = sys.argv[1:]
BAD, GOOD, CLOSED, REAL = 5311, 5312, 5313, 5353
CODES = ["servfail", "refused", "notimp", "formerr"]
FAILURES = [*CODES, "bare", "other-name", "other-type", "query", "malformed", "referral"]
SILENCES = ["other-id", "short", "silent"]
RESPONSES = ["nxdomain", "nxdomain-alone", "nodata", "alias-alone", "truncated", "cut-record", "oversized"]
MODES = FAILURES + RESPONSES + SILENCES
LOOKUPS = list(itertools.product(["forwarded", "stub", "alias", "reverse"], ["udp", "tcp"]))

# Where keelson follows the source of CoreDNS 1.15 or an RFC: what its response is instead, and whether it is cached.
NOT_AS_1_8 = {
    "notimp": {"is_cached": True},
    "nxdomain-alone": {"is_cached": False},  # RFC 2308, 5
    "alias-alone": {"is_cached": False},
    "referral": {"is_cached": False},
    ("oversized", "udp"): {"code": "NOERROR", "is_cut": True, "is_cached": False},
    ("cut-record", "udp"): {"code": "NOERROR", "is_cut": True},  # RFC 2181, 9
    ("nxdomain", "alias"): {"code": "NXDOMAIN"},  # RFC 6604
    ("nxdomain-alone", "alias"): {"code": "NXDOMAIN"},
}

asked: collections.Counter = collections.Counter()


def mode_of(name: str) -> str:
    """A name begins with the index of its failure."""
    first = name.split(".")[0]
    return MODES[int(first)] if first.isdigit() else "none"


def add_records(response: dns.message.Message, mode: str) -> None:
    question = response.question[0]
    count = 100 if mode == "oversized" else 1
    data = [f"192.0.2.{i}" if question.rdtype == 1 else f"host-{i}.example.org." for i in range(1, count + 1)]

    if mode in ["nxdomain", "nodata"]:
        response.authority.append(dns.rrset.from_text(".", 20, "IN", "SOA", "ns. root. 1 2 3 4 20"))
    elif mode == "referral":
        response.authority.append(dns.rrset.from_text(".", 20, "IN", "NS", "ns.example.org."))
    elif mode == "alias-alone":
        response.answer.append(dns.rrset.from_text(question.name, 20, "IN", "CNAME", "elsewhere.example.org."))
    elif mode not in [*CODES, "bare", "nxdomain-alone", "truncated"]:
        response.answer.append(dns.rrset.from_text(question.name, 20, "IN", question.rdtype, *data))


def respond(wire: bytes, port: int) -> bytes:
    query = dns.message.from_wire(wire)
    name = query.question[0].name.to_text()
    mode = mode_of(name) if port == BAD else "none"
    asked[name] += 1

    response = dns.message.make_response(query, recursion_available=mode != "referral")
    add_records(response, mode)
    if mode in CODES or mode.startswith("nxdomain"):
        response.set_rcode(dns.rcode.from_text(mode.removesuffix("-alone")))
    if mode in ["truncated", "cut-record"]:
        response.flags |= dns.flags.TC
    if mode in ["other-name", "other-type"]:
        response.question = dns.message.make_query("other." if mode == "other-name" else name, "MX").question
    whole = response.to_wire(max_size=65535)
    changed = {
        "bare": whole[:2] + b"\x81\x85" + bytes(8),
        "query": wire,
        "malformed": whole[:-2],
        "cut-record": whole[:-2],
        "other-id": bytes([whole[0] ^ 1]) + whole[1:],
        "short": whole[:5],
        "silent": b"",
    }
    return changed.get(mode, whole)


class Datagram(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        if wire := respond(self.request[0], self.server.server_address[1]):
            self.request[1].sendto(wire, self.client_address)


class Stream(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        while size := self.rfile.read(2):
            if wire := respond(self.rfile.read(int.from_bytes(size, "big")), self.server.server_address[1]):
                self.wfile.write(len(wire).to_bytes(2, "big") + wire)


def kubectl(verb: str, *items: dict) -> None:
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    subprocess.run([os.environ["KUBECTL"], verb, "-f", "-"], input=text, text=True, check=True, capture_output=True)


def names(mode: str, lookup: str, transport: str) -> tuple[str, str]:
    """The name in the question, and the one that the upstream server gets."""
    own = f"{MODES.index(mode)}.{int(transport == 'tcp')}"
    domain = {
        "forwarded": "example.org.",
        "stub": "corp.example.",
        "alias": "target.org.",
        "reverse": "0.192.in-addr.arpa.",
    }
    outer = f"{own}.{domain[lookup]}"
    return f"to-{mode}-{transport}.default.svc.cluster.local." if lookup == "alias" else outer, outer


def alias(mode: str, transport: str) -> dict:
    spec = {"type": "ExternalName", "externalName": names(mode, "alias", transport)[1]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": f"to-{mode}-{transport}"}, "spec": spec}


def ask(server: tuple[str, int], name: str, transport: str, timeout: float = 15) -> dict:
    query = dns.message.make_query(name, "PTR" if name.endswith(".arpa.") else "A")
    try:
        response = getattr(dns.query, transport)(query, server[0], timeout=timeout, port=server[1])
    except (dns.exception.DNSException, OSError, EOFError) as error:
        return {"code": type(error).__name__}

    is_cut = bool(response.flags & dns.flags.TC)
    records = sorted(f"{one.name} {data}" for one in response.answer for data in one)
    return {"code": dns.rcode.to_text(response.rcode()), "is_cut": is_cut, "records": [] if is_cut else records}


def observe(server: tuple[str, int], case: tuple[str, str, str]) -> dict:
    name, outer = names(*case)
    began = time.monotonic()
    first = ask(server, name, case[2])
    if case[0] in SILENCES:
        return first

    before, is_prompt = asked[outer], time.monotonic() - began < 0.9
    ask(server, name, case[2])
    return {**first, "is_prompt": is_prompt, "is_cached": before > 0 and asked[outer] == before}


def observe_all(server: tuple[str, int], cases: list) -> dict:
    """The silences come last, because they make a server seem dead."""
    asked.clear()
    silent = [case for case in cases if case[0] in SILENCES]
    seen = {case: observe(server, case) for case in cases if case not in silent}
    with concurrent.futures.ThreadPoolExecutor(len(silent) + 1) as pool:
        return seen | dict(zip(silent, pool.map(lambda case: observe(server, case), silent)))


def await_name(server: tuple[str, int], name: str) -> None:
    for _ in range(300):
        if ask(server, name, "udp", 0.2).get("records"):
            return
        time.sleep(0.1)
    raise TimeoutError(f"{server} does not know {name}")


def from_coredns(port: int, cases: list) -> dict:
    common = f"bind {ADDRESS}\ncache 30\nforward . {ADDRESS}:{port} {{\nmax_fails 0\n}}"
    zones = "kubernetes cluster.local in-addr.arpa {\nfallthrough in-addr.arpa\nkubeconfig %s keelson\n}"
    path = os.environ["WORK"] + "/Corefile"
    with open(path, "w") as file:
        file.write(f".:{REAL} {{\n{zones % os.environ['KUBECONFIG']}\n{common}\n}}\n")
        file.write(f"corp.example:{REAL} {{\n{common}\n}}\n")

    with subprocess.Popen([COREDNS, "-quiet", "-conf", path]) as process:
        try:
            await_name((ADDRESS, REAL), "kubernetes.default.svc.cluster.local.")
            return observe_all((ADDRESS, REAL), cases)
        finally:
            process.kill()


def from_keelson(ports: list[int], cases: list) -> dict:
    servers, mark = [f"{ADDRESS}:{port}" for port in ports], "mark-" + "-".join(map(str, ports)) + ".example"
    stubs = {"corp.example": servers}
    data = {"upstreamNameservers": json.dumps(servers), "stubDomains": json.dumps(stubs), "hosts": f"192.0.3.1 {mark}"}
    metadata = {"name": "kube-dns", "namespace": "kube-system"}
    kubectl("apply", {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})

    for _ in range(300):
        if ask(("10.96.0.10", 53), f"{mark}.", "udp", 0.2).get("records") == [f"{mark}. 192.0.3.1"]:
            return observe_all(("10.96.0.10", 53), cases)
        time.sleep(0.1)
    raise TimeoutError("the cluster DNS has not taken its servers")


def expected(real: dict, case: tuple[str, str, str], is_alone: bool) -> dict:
    """An ExternalName is truncated and cached as its target is. In CoreDNS 1.8.4 it is always whole and cached."""
    wanted = real[case]
    for key in [case[0], case[:2], case[::2]] * is_alone:
        wanted = wanted | NOT_AS_1_8.get(key, {})
    if case[1] == "alias":
        target = expected(real, (case[0], "forwarded", case[2]), is_alone)
        wanted = wanted | {key: target[key] for key in ["is_cut", "is_cached"] if key in target}

    wanted = wanted | ({"records": []} if wanted.get("is_cut") else {})
    return wanted | ({"is_prompt": True} if "is_prompt" in wanted else {})


def compare(title: str, ports: list[int], modes: list[str]) -> int:
    cases = [(mode, *lookup) for mode in modes for lookup in LOOKUPS]
    real, ours, failed = from_coredns(ports[-1], cases), from_keelson(ports, cases), 0

    for case in cases:
        wanted = expected(real, case, ports == [BAD])
        if ours[case] != wanted:
            print(f"{title}, {' '.join(case)}: wanted {str(wanted)[:200]}, ours {str(ours[case])[:200]}")
            failed += 1
    print(f"{title}: {len(cases) - failed} passed, {failed} failed", flush=True)
    return failed


for number, (kind, handler) in itertools.product(
    [BAD, GOOD], [(socketserver.ThreadingUDPServer, Datagram), (socketserver.ThreadingTCPServer, Stream)]
):
    kind.daemon_threads, kind.request_queue_size, kind.handle_error = True, socket.SOMAXCONN, lambda *_: None
    threading.Thread(target=kind((ADDRESS, number), handler).serve_forever, daemon=True).start()
kubectl("create", *(alias(mode, transport) for mode in MODES for transport in ["udp", "tcp"]))

failures = [
    compare("one server", [BAD], MODES),
    compare("a second server", [BAD, GOOD], FAILURES + SILENCES),
    compare("a closed port", [CLOSED], ["servfail"]),
    compare("a closed port and a second server", [CLOSED, GOOD], ["servfail"]),
]
sys.exit(any(failures))
