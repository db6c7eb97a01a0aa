"""Sends seeded requests and responses through keelson and nginx, and compares all that the pod and the client receive.

A difference passes only if `explain` gives it a topic that `keelson ingress check` reports. The order of headers with
different names, the framing of responses, and the proxies' own error pages are not compared.
"""

import collections
import dataclasses
import hashlib
import os
import random
import re
import string
import sys

from counterpart import BALANCER, FRONTS, PROXY, SITES, both_proxies
from fixture import run
from wire import Headers, Message, Pod, exchange

SIZES = [0, 1, 100, 5000, 8192, 16384, 40000, 65536, 131073, 200000, 2**20, 2**20 + 1, 3 * 2**20]
TARGETS = "/ /a/b /a?b=1&c /a? /a%20b?c=%2F //a/./b /%C3%A4 /a;b=c /a+b?c+d /a?[b]=|^ /a?q=\xc3\xa4".split(" ")
EITHER_WAY = [
    *(("X-Twice", value) for value in "ab"),
    ("x-lower", "a,  b"),
    ("X-Empty", ""),
    ("X-Bytes", "\xc3\xa4\t\xff"),
    ("X_Under", "a"),
    ("X.Dot", "a"),
    ("Content-Type", "application/grpc"),
]
OF_CLIENTS = [
    ("Cookie", "a=1; b=2"),
    ("Authorization", "Bearer own"),
    ("Accept-Encoding", "gzip"),
    ("Range", "bytes=0-0"),
    ("Expect", "100-continue"),
    ("TE", "trailers"),
    ("Proxy", "http://proxy.test"),
    ("Forwarded", "for=198.51.100.7"),
    ("X-Forwarded-For", "10.0.0.1, 198.51.100.2"),
    ("X-Forwarded-Host", "front.test"),
    ("X-Forwarded-Proto", "https"),
    ("X-Forwarded-Port", "8443"),
    ("X-Forwarded-Prefix", "/front"),
    ("X_Forwarded_For", "10.0.0.2"),
    ("X-Original-Forwarded-For", "10.0.0.3"),
    ("X-Original-Forwarded-Host", "other.test"),
    ("X-Real-IP", "10.0.0.4"),
    ("X-Request-ID", "own"),
    ("X-Scheme", "ftp"),
]
OF_HTTP1_CLIENTS = [("Connection", "keep-alive, X-Twice"), ("Keep-Alive", "timeout=5")]
OF_PODS = [
    *(("Set-Cookie", f"{name}=1; Path=/") for name in "ab"),
    ("Location", "http://inner/a"),
    ("Server", "pod/1.0"),
    ("Date", "Thu, 01 Jan 2026 00:00:00 GMT"),
    ("Keep-Alive", "timeout=5"),
    ("X-Accel-Buffering", "no"),
    ("Cache-Control", "no-store"),
]


@dataclasses.dataclass
class Case:
    site: str
    front: str
    preface: str
    protocol: str
    request: Message
    response: Message
    login: Message


def text(dice: random.Random, *sizes: int) -> str:
    return "".join(dice.choices(string.ascii_letters, k=dice.choice(sizes)))


def some(dice: random.Random, headers: Headers) -> Headers:
    chosen = [header for header in headers if dice.random() < 0.15]
    if dice.random() < 0.2:
        chosen += [(f"X-Large-{i}", text(dice, 1000, 3000, 7000, 9000)) for i in range(dice.randint(1, 3))]
    if dice.random() < 0.05:
        chosen += [(f"X-{i}", "a") for i in range(200)]
    dice.shuffle(chosen)
    return chosen


def add_body(dice: random.Random, message: Message, framings: list[str]) -> None:
    message.body = dice.randbytes(dice.choice(SIZES))
    message.framing = dice.choice(framings)
    message.chunk_bytes = max(dice.choice([1, 1000, 16384, 2**22]), len(message.body) // 200)


def make_request(dice: random.Random, site: str, protocol: str) -> Message:
    method = dice.choice("GET GET HEAD POST POST PUT PATCH DELETE OPTIONS PROPFIND".split())
    host = dice.choice([f"{site}.test"] * 4 + [f"{site}.test:8080", f"{site.upper()}.test"])
    origin = f"http://{host}" if protocol == "1.1" and dice.random() < 0.1 else ""
    headers = some(dice, EITHER_WAY + OF_CLIENTS + ([] if protocol == "h2" else OF_HTTP1_CLIENTS))

    request = Message(f"{method} {origin}{dice.choice(TARGETS)}", [("Host", host), *headers])
    if method != "HEAD" and dice.random() < (0.2 if method == "GET" else 0.85):
        add_body(dice, request, ["length"] if protocol == "1.0" else ["length", "chunks", "chunks"])
    return request


def make_response(dice: random.Random, protocol: str) -> Message:
    response = Message(dice.choice("200 200 200 201 204 302 304 404 500".split()), some(dice, EITHER_WAY + OF_PODS))
    response.headers.append(("x-pod", "yes"))
    if response.start not in ("204", "304"):
        add_body(dice, response, ["length", "close"] + ([] if protocol == "1.0" else ["chunks"]))
        response.is_cut = response.framing != "close" and dice.random() < 0.1
    return response


def make_case(seed: int) -> Case:
    dice = random.Random(seed)
    site, front = dice.choice(list(SITES)), dice.choice(list(FRONTS))
    protocol = dice.choice(["1.0", "1.1", "1.1", "tls", "h2", "h2"])
    addresses = dice.choice(["TCP4 198.51.100.3 192.0.2.1", "TCP6 2001:db8::3 2001:db8::1"])
    preface = f"PROXY {addresses} 4444 {dice.choice([80, 443, 8080])}\r\n" if front == "balancer" else ""

    secrets = [("Authorization", text(dice, 10, 3900, 5000, 16000)), ("Set-Cookie", text(dice, 10, 4000, 12000))]
    login = Message("200", secrets, framing="length")
    return Case(
        site, front, preface, protocol, make_request(dice, site, protocol), make_response(dice, protocol), login
    )


def describe(side: str, message: Message) -> dict[str, object]:
    facts: dict[str, object] = {f"{side} {name.lower()}": message.values(name.lower()) for name, _ in message.headers}
    facts[f"{side} start"] = message.start
    facts[f"{side} body"] = len(message.body), hashlib.sha1(message.body).hexdigest()
    facts[f"{side} capitals"] = any(name != name.lower() for name, _ in message.headers)
    return facts


def describe_response(response: Message) -> dict[str, object]:
    if response.is_cut or not response.start:
        return {"client start": "an error"}
    if not response.values("x-pod"):
        return {"client start": "an error" if response.start == "502" else f"own {response.start}"}

    facts = describe("client", response)
    facts["client date"] = len(response.values("date"))
    facts["client server"] = [value for value in response.values("server") if not value.startswith("nginx")]
    for name in ["connection", "transfer-encoding"]:
        facts.pop(f"client {name}", None)
    return facts


def observe(case: Case, address: str) -> dict[str, object]:
    pod.response, login.response, pod.received = case.response, case.login, []
    source = {"proxy": PROXY, "balancer": BALANCER}.get(case.front, "127.0.0.1")
    try:
        facts = describe_response(exchange(address, source, case.preface, case.protocol, case.request))
    except TimeoutError:
        facts = {"client start": f"a timeout at {address}"}

    facts["pod requests"] = len(pod.received)
    if pod.received:
        facts.update(describe("pod", pod.received[0]))
        facts["pod x-request-id"] = re.sub("[0-9a-f]{32}", "random", str(facts.get("pod x-request-id")))
    return facts


def is_intact(sent: Message, side: str, ours: dict[str, object]) -> bool:
    wanted = describe(side, sent)
    return all(ours.get(key) == wanted[key] for key in wanted if re.search(r" (body|x-large-\d|x-\d+)$", key))


def exceeds_nginx(case: Case, ours: dict[str, object], theirs: dict[str, object]) -> bool:
    """Whether nginx has refused headers for their size, and keelson has passed all or refused the body."""
    if not theirs["pod requests"]:
        is_large = any(len(value) > 8000 for _, value in case.request.headers)
        return is_large and (is_intact(case.request, "pod", ours) or ours["client start"] == "own 413")

    is_head = case.request.start.startswith("HEAD")
    response = dataclasses.replace(case.response, body=b"", is_cut=False) if is_head else case.response
    is_large = sum(len(name) + len(value) + 4 for name, value in response.headers) > 4000
    is_refused = theirs["client start"] == "an error"
    return is_large and is_refused and not response.is_cut and is_intact(response, "client", ours)


def explain(case: Case, key: str, ours: dict[str, object], theirs: dict[str, object], is_large: bool) -> str | None:
    side, name = key.split(" ")
    if not case.request.start.isascii() and case.protocol != "h2" and ours["client start"] == "own 400":
        return "unencoded targets"
    if (side == "client" or not theirs["pod requests"]) and is_large:
        return "header sizes"
    if key == "pod connection" and case.protocol == "1.0":
        return "HTTP/1.0"
    if case.protocol == "1.0" and re.match("GET|DELETE", case.request.start) and case.request.body:
        return "HTTP/1.0" if ours["client start"] == "own 413" else None
    if key in ("pod content-length", "pod transfer-encoding") and case.request.framing == "chunks":
        if case.site == "streamed" or not case.request.body:  # nginx adds a length if its first read has everything
            return "uploads"
    if name == "capitals":
        return "header names"
    if re.fullmatch("forwarded|x-original-forwarded-.*", name) and case.front != "proxy" and key not in ours:
        return "forwarded headers"
    if key == "pod host" and case.front == "proxy" and theirs.get(key) == ours.get("pod x-forwarded-host"):
        return "forwarded headers"
    return None


def main() -> int:
    report = run(os.environ["KEELSON"], "ingress", "check", "--kubeconfig", os.environ["KUBECONFIG"])
    first = int(os.environ.get("SEED", random.randrange(10**9)))
    seeds = range(first, first + int(os.environ.get("SEEDS", 1 if "SEED" in os.environ else 1000)))
    topics: collections.Counter[str | None] = collections.Counter()

    for seed in seeds:
        case = make_case(seed)
        ours, theirs = observe(case, "127.0.0.1"), observe(case, FRONTS[case.front][0])
        is_large = exceeds_nginx(case, ours, theirs)
        keys = [key for key in ours | theirs if ours.get(key) != theirs.get(key)]
        found = {key: explain(case, key, ours, theirs, is_large) for key in keys}
        topics.update(set(found.values()))

        request, response = case.request, case.response
        for key in sorted((key for key in found if not found[key]), key=lambda key: "start" not in key)[:2]:
            print(
                f"FAILED: {key}: {ours.get(key)!s:.60}, but nginx {theirs.get(key)!s:.60}; SEED={seed}",
                f"{case.site} {case.front} {case.protocol} {request.start!a} {request.framing} {len(request.body)}",
                f"→ {response.start} {response.framing} {len(response.body)}{' cut' * response.is_cut}",
            )

    print(f"  {len(seeds)} exchanges from SEED={first}; differences: {dict(topics)}")
    return int(any(f"\n  {topic}: " not in report for topic in topics))


pod, login = Pod(8001), Pod(8004)
with both_proxies():
    sys.exit(main())
