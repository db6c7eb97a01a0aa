"""The parts of tests/differential/dns that speak DNS.

Commands:
    objects                          prints the Services, Endpoints and pods that are asked about
    serve NAME ADDRESS               a DNS server outside the cluster
    settled ADDRESS                  exits with 0 once that server knows all endpoints
    run REAL OURS OBJECTS PATTERN    asks both; prints each difference that dns_accepted.txt does not explain
"""

import ipaddress
import json
import math
import pathlib
import re
import socketserver
import sys
import threading
import time

import dns.exception
import dns.flags
import dns.message
import dns.query
import dns.rcode
import dns.rdatatype
import dns.rrset

ZONE = "cluster.local"
TYPES = "A AAAA SRV CNAME TXT PTR MX NS SOA ANY".split()
TRANSPORTS = {"udp": None, "edns": 1232, "tcp": None}
ENDPOINTS_ASKED = 4  # of each Service


# --- the objects ---


def port(name, number, protocol="TCP"):
    return {"name": name, "port": number, "protocol": protocol}


def thing(kind, name, namespace="shop", labels=None, **rest):
    return {
        "apiVersion": "apps/v1" if kind == "StatefulSet" else "v1",
        "kind": kind,
        "metadata": {"name": name, "namespace": namespace, "labels": labels or {}},
        **rest,
    }


def subset(ports, ready, unready=()):
    def addresses(texts):
        return [dict(zip(("ip", "hostname"), text.split())) for text in texts]

    return {"ports": ports, "addresses": addresses(ready), "notReadyAddresses": addresses(unready)}


def objects():
    http, dns_ports = [port("http", 80)], [port("dns", 53, "UDP"), port("dns-tcp", 53), port("signal", 7000, "SCTP")]
    two = ["10.244.9.1", "10.244.9.2 second"]
    headless = {"clusterIP": "None"}
    by_hand = {  # name: the spec, the subsets of its Endpoints
        "web": ({"ports": http}, [subset([port("http", 8080)], two, ["10.244.9.3 third"])]),
        "unnamed": ({"ports": [port("", 80)]}, [subset([port("", 8080)], ["10.244.9.4"])]),
        "protocols": ({"ports": dns_ports}, [subset(dns_ports, ["10.244.9.5"])]),
        "empty": ({"ports": http}, None),
        "node-port": ({"type": "NodePort", "ports": http}, [subset(http, ["10.244.9.1"])]),
        "balanced": ({"type": "LoadBalancer", "externalIPs": ["203.0.113.7"], "ports": http}, None),
        "lan": ({"ports": http}, [subset(http, ["192.0.2.10"])]),
        "six": ({"ipFamilies": ["IPv6"], "ports": http}, [subset(http, ["fd00:10:244:9::1"])]),
        "both": (
            {"ipFamilyPolicy": "RequireDualStack", "ports": http},
            [subset(http, ["10.244.9.6 one", "fd00:10:244:9::6 one"])],
        ),
        "six-first": ({"ipFamilyPolicy": "RequireDualStack", "ipFamilies": ["IPv6", "IPv4"], "ports": dns_ports}, None),
        "x" * 63: ({"ports": http}, [subset(http, ["10.244.9.7 " + "h" * 63])]),
        "heads": (
            {**headless, "ports": http},
            [subset([port("http", 8080)], ["10.244.8.1", "10.244.8.2 second", "10.244.8.3"], ["10.244.8.4 late"])],
        ),
        "heads-unnamed": (
            {**headless, "ports": [port("", 80)]},
            [subset([port("", 80)], ["10.244.8.5 a", "10.244.8.6 b"])],
        ),
        "heads-portless": (headless, [subset([], ["10.244.8.7 a", "10.244.8.8"])]),
        "heads-protocols": ({**headless, "ports": dns_ports}, [subset(dns_ports, ["10.244.8.9 a", "10.244.8.10"])]),
        "heads-mixed": (
            {**headless, "ports": http + [port("admin", 81)]},
            [subset(http, ["10.244.8.11 a"]), subset([port("http", 8080), port("admin", 81)], ["10.244.8.12 b"])],
        ),
        "heads-twins": ({**headless, "ports": http}, [subset(http, ["10.244.8.13 same", "10.244.8.14 same"])]),
        "heads-unready": ({**headless, "ports": http}, [subset(http, [], ["10.244.8.15 a"])]),
        "heads-empty": ({**headless, "ports": http}, None),
        "heads-both": (
            {**headless, "ports": http},
            [subset(http, ["10.244.8.16 a", "fd00:10:244:8::16 a", "fd00:10:244:8::17"])],
        ),
        "heads-20": ({**headless, "ports": http}, [subset(http, [f"10.244.7.{i}" for i in range(1, 21)])]),
        "heads-250": ({**headless, "ports": http}, [subset(http, [f"10.244.6.{i}" for i in range(1, 251)])]),
    }
    # Each alias has a target of its own that is not asked directly. The two servers cache different parts of a followed alias, so a later
    # question for its target would be fresh in one and aged in the other.
    aliases = {
        "to-outside": "www.a.example.org",
        "to-dotted": "www.b.example.org.",
        "to-alias": "alias.a.example.org",
        "to-company": "db.a.corp.example",
        "to-nothing": "gone.a.example.org",
        "to-failure": "broken.a.example.org",
        "to-address": "192.0.2.99",
        "to-web": f"web.shop.svc.{ZONE}",
        "to-heads": f"heads.shop.svc.{ZONE}",
        "to-chain": f"to-chained.shop.svc.{ZONE}",
        "to-chained": "www.c.example.org",
        "to-missing": f"missing.shop.svc.{ZONE}",
        "to-itself": f"to-itself.shop.svc.{ZONE}",
    }
    items = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in ("shop", "vacant")]
    items.append(thing("ServiceAccount", "pods"))
    for name, (spec, subsets) in by_hand.items():
        items.append(thing("Service", name, spec=spec))
        items += [thing("Endpoints", name, subsets=subsets)] if subsets else []
    items += [
        thing("Service", name, spec={"type": "ExternalName", "externalName": target, "ports": http})
        for name, target in aliases.items()
    ]
    items.append(thing("Service", "web", "default", spec={"ports": http}))

    def pod_spec(container=None, **more):
        return {
            "serviceAccountName": "pods",
            "terminationGracePeriodSeconds": 0,
            **more,
            "containers": [{"name": "demo", "image": "keelson/demo:1", **(container or {})}],
        }

    app = {"app": "db"}
    selects = {"selector": app, "ports": [{**port("sql", 5432), "targetPort": 8080}]}
    return {
        "apiVersion": "v1",
        "kind": "List",
        "items": items
        + [
            thing("Service", "db", spec={**headless, **selects}),
            thing("Service", "db-all", spec={**headless, **selects, "publishNotReadyAddresses": True}),
            thing("Service", "db-ip", spec=selects),
            thing(
                "StatefulSet",
                "db",
                spec={
                    "serviceName": "db",
                    "replicas": 2,
                    "podManagementPolicy": "Parallel",
                    "selector": {"matchLabels": app},
                    "template": {"metadata": {"labels": app}, "spec": pod_spec()},
                },
            ),
            thing("Pod", "named", labels=app, spec=pod_spec(hostname="mine", subdomain="db-ip")),
            thing("Pod", "plain", labels=app, spec=pod_spec()),
            thing(
                "Pod",
                "unready",
                labels=app,
                spec=pod_spec({"readinessProbe": {"tcpSocket": {"port": 1}}}, hostname="late", subdomain="db-all"),
            ),
        ],
    }


# --- servers outside ---


def outside_response(server, query):
    name, kind = query.question[0].name.to_text(), dns.rdatatype.to_text(query.question[0].rdtype)
    label = name.split(".")[0].lower()
    response = dns.message.make_response(query, recursion_available=True)
    data = {
        "A": ["192.0.2.1" if server == "outside" else "198.51.100.1"],
        "AAAA": ["2001:db8::1"],
        "TXT": [server],
        "MX": ["10 mail.example.org."],
    }
    if label == "many":
        data["A"] = [f"192.0.2.{i}" for i in range(1, 101)]
    if label == "slow":
        time.sleep(1.3)
    if label in ("broken", "refused"):
        response.set_rcode(dns.rcode.SERVFAIL if label == "broken" else dns.rcode.REFUSED)
        return response
    if label == "alias":
        response.answer.append(dns.rrset.from_text(name, 20, "IN", "CNAME", "www.example.org."))
        name = "www.example.org."
    if label not in ("www", "db", "many", "slow", "alias", "corp"):
        response.set_rcode(dns.rcode.NXDOMAIN)
    elif kind in data:
        response.answer.append(dns.rrset.from_text(name, 20, "IN", kind, *data[kind]))
        return response
    response.authority.append(dns.rrset.from_text(".", 20, "IN", "SOA", f"{server}. root. 1 2 3 4 20"))
    return response


def serve(server, address):
    class Datagram(socketserver.BaseRequestHandler):
        def handle(self):
            query = dns.message.from_wire(self.request[0])
            response = outside_response(server, query)
            try:
                wire = response.to_wire(max_size=max(query.payload, 512))
            except dns.exception.TooBig:
                response.answer.clear()
                response.flags |= dns.flags.TC
                wire = response.to_wire()
            self.request[1].sendto(wire, self.client_address)

    class Stream(socketserver.StreamRequestHandler):
        def handle(self):
            while size := self.rfile.read(2):
                wire = outside_response(
                    server, dns.message.from_wire(self.rfile.read(int.from_bytes(size, "big")))
                ).to_wire(max_size=65535)
                self.wfile.write(len(wire).to_bytes(2, "big") + wire)

    threading.Thread(target=socketserver.ThreadingTCPServer(split(address), Stream).serve_forever, daemon=True).start()
    socketserver.ThreadingUDPServer(split(address), Datagram).serve_forever()


# --- the questions ---


def split(address):
    host, number = address.rsplit(":", 1)
    return host, int(number)


def dashed(address):
    return re.sub("[.:]", "-", address)


def names_of(items):
    names, addresses = [], ["10.96.255.254", "10.244.99.1", "192.0.2.200", "fd00:10:244:99::1"]
    for item in items:
        namespace, spec = item["metadata"]["namespace"], item.get("spec", {})
        base = f"{item['metadata']['name']}.{namespace}.svc.{ZONE}"
        if item["kind"] == "Service":
            names += [base, f"nobody.{base}", f"_nothing._tcp.{base}"]
            names += [f"_{p['name']}._{p['protocol'].lower()}.{base}" for p in spec.get("ports", []) if p.get("name")]
            addresses += [a for a in spec.get("clusterIPs", []) + spec.get("externalIPs", []) if a != "None"]
        for one in item.get("subsets", []):
            for a in one.get("addresses", [])[:ENDPOINTS_ASKED] + one.get("notReadyAddresses", []):
                names += [f"{label}.{base}" for label in (dashed(a["ip"]), a.get("hostname")) if label]
                addresses.append(a["ip"])
        for a in item.get("status", {}).get("podIPs", []):
            names.append(f"{dashed(a['ip'])}.{namespace}.pod.{ZONE}")
            addresses.append(a["ip"])
    names += [f"{name}.own.example" for name in "nas NAS files six bad after below.nas".split()]
    addresses += ["192.0.2.10", "192.0.2.11", "2001:db8::10"]
    names += [ipaddress.ip_address(a).reverse_pointer for a in addresses]
    names += [ZONE] + [
        f"{name}.{ZONE}"
        for name in """
        svc pod dns-version ns.dns dns other shop shop.other web.shop shop.svc vacant.svc absent.svc web.vacant.svc web.absent.svc missing.shop.svc
        shop.pod vacant.pod absent.pod 10-1-2-3.shop.pod 10-1-2-3.vacant.pod 10-1-2-3.absent.pod 10-1-2.shop.pod 10-1-2-256.shop.pod
        010-1-2-3.shop.pod fd00--9.shop.pod web.shop.pod x.10-1-2-3.shop.pod WEB.Shop.SVC SECOND.heads.shop.svc _HTTP._TCP.heads.shop.svc
        _tcp.web.shop.svc _http.web.shop.svc _http._udp.web.shop.svc http.tcp.web.shop.svc _._tcp.unnamed.shop.svc _http._tcp.second.heads.shop.svc
        a.b.c.web.shop.svc web.shop.svc.cluster.local.shop.svc a\\.b.shop.svc
        *.default.svc any.default.svc web.*.svc *.heads.shop.svc _http.*.web.shop.svc""".split()
    ]
    names += """www.example.org WWW.Example.ORG alias.example.org gone.example.org broken.example.org refused.example.org many.example.org
        corp.example db.corp.example gone.corp.example db.deep.corp.example db.notcorp.example db.corp.example.org www.notcluster.local
        96.10.in-addr.arpa 1.1.0.96.10.in-addr.arpa 01.0.96.10.in-addr.arpa .""".split()
    return list(dict.fromkeys(names))


def ask(address, transport, name, kind):
    query = dns.message.make_query(
        name, kind, use_edns=0 if TRANSPORTS[transport] else None, payload=TRANSPORTS[transport]
    )
    host, number = split(address)
    return (dns.query.tcp if transport == "tcp" else dns.query.udp)(
        query, host, timeout=10, port=number, one_rr_per_rrset=True
    )


def settled(address):
    wanted = {"heads-250": 250, "db": 4, "db-all": 5, "heads-portless": 2}
    return all(
        len(ask(address, "tcp", f"{name}.shop.svc.{ZONE}", "A").answer) == count for name, count in wanted.items()
    )


# --- comparing ---


def records(section):
    """Sorted, as both servers shuffle. The serial number of CoreDNS' SOA is the time of the last change."""
    texts = [f"{r.name} {dns.rdatatype.to_text(r.rdtype)} {r[0]}".lower() for r in section]
    return sorted(re.sub(r"( soa \S+ \S+) \d+( 7200 1800 86400) \d+$", r"\1 SERIAL\2 TTL", text) for text in texts)


def shown(texts):
    return "[" + ", ".join(texts[:6] + [f"and {len(texts) - 6} more"] * (len(texts) > 6)) + "]"


def differences(real, ours, whole, age):
    """whole: our response over TCP. age: the most whole seconds by which a cache can have lowered a TTL."""
    if real.rcode() != ours.rcode():
        yield f"rcode: real {dns.rcode.to_text(real.rcode())} {shown(records(real.answer))}, ours {dns.rcode.to_text(ours.rcode())} {shown(records(ours.answer))}"
        return
    for flag in dns.flags.Flag:
        if (real.flags ^ ours.flags) & flag:
            yield f"flag {flag.name}: only {'real' if real.flags & flag else 'ours'}, {dns.rcode.to_text(ours.rcode())}"
    if real.edns != ours.edns:
        yield f"EDNS: real {real.edns}, ours {ours.edns}"
    if [q.name.to_text() for q in real.question] != [q.name.to_text() for q in ours.question]:
        yield f"question: real {real.question[0].name}, ours {ours.question[0].name}"
    cut = (real.flags | ours.flags) & dns.flags.TC
    for section in "answer", "authority", "additional":
        theirs, mine = records(getattr(real, section)), records(getattr(ours, section))
        if cut:  # which records fit depends on their order
            complete = records(getattr(whole, section))
            if not set(mine) <= set(complete) or (
                section == "answer" and not ours.flags & dns.flags.TC and mine != complete
            ):
                yield f"{section}: ours {shown(mine)} is not what it is over TCP"
        elif theirs != mine:
            yield f"{section}: real {shown(theirs)}, ours {shown(mine)}"
        elif theirs:
            a, b = (max(r.ttl for r in getattr(response, section)) for response in (real, ours))
            if abs(a - b) > age:
                yield f"TTL: real {a}, ours {b}"


def accepted_patterns():
    lines = (pathlib.Path(__file__).parent / "dns_accepted.txt").read_text().splitlines() + [""]
    patterns = [(line, lines[i + 1]) for i, line in enumerate(lines) if line and line[0] not in "# "]
    for pattern, reason in patterns:
        assert reason.startswith(("    ", "^")), f"dns_accepted.txt: {pattern} has no reason"
    return {re.compile(pattern): 0 for pattern, _ in patterns}


def run(real, ours, objects_file, only):
    accepted, passed, failed = accepted_patterns(), 0, 0
    questions = [(name, kind) for name in names_of(json.load(open(objects_file))["items"]) for kind in TYPES] + [
        ("slow.example.org", "A")
    ]
    first_asked = {}
    for name, kind in questions:
        if not re.search(only, f"{kind} {name}"):
            continue
        since = first_asked.setdefault(
            (name.lower().replace("to-chained", "to-chain"), kind), time.monotonic()
        )  # these share a cache entry
        mine = {transport: ask(ours, transport, name, kind) for transport in TRANSPORTS}
        for transport, response in mine.items():
            unexplained = []
            theirs = ask(real, transport, name, kind)
            for difference in differences(theirs, response, mine["tcp"], math.ceil(time.monotonic() - since)):
                line = f"{transport} {kind} {name} {difference}"
                pattern = next((p for p in accepted if p.search(line)), None)
                if pattern:
                    accepted[pattern] += 1
                else:
                    unexplained.append(line)
            print(*unexplained, sep="\n", end="\n" * bool(unexplained))
            failed += bool(unexplained)
            passed += not unexplained
    for pattern, count in accepted.items():
        if count == 0 and not only:
            print(f"dns_accepted.txt: no difference needs {pattern.pattern}")
            failed += 1
    orders = {tuple(str(r[0]) for r in ask(ours, "udp", f"heads-20.shop.svc.{ZONE}", "A").answer) for _ in range(5)}
    if len(orders) == 1:
        print("the addresses of a headless Service always come in one order; CoreDNS' loadbalance shuffles them")
        failed += 1
    print(f"{sum(accepted.values())} differences are explained by {len(accepted)} entries of dns_accepted.txt")
    print(f"{passed} passed, {failed} failed")
    return failed == 0 and passed > 0


if __name__ == "__main__":
    commands = {"objects": lambda: print(json.dumps(objects())) or True, "serve": serve, "settled": settled, "run": run}
    sys.exit(0 if commands[sys.argv[1]](*sys.argv[2:]) else 1)
