"""Nothing that one namespace writes changes a response for another's host; ingress_traffic.sh runs this.

Each seed has a domain, in which "owner" gets random Ingresses and routes first. "stranger" then adds its own, also with
wildcards and without hosts. Half of those are edits of objects that are older than the owner's.
Every response of the owner's hosts must stay the same, with its certificate.
"""

import itertools
import os
import random
import socket
import ssl
import time

from fixture import certificate, client_context, get, ingress, read, run, secret, serve, service, thing, until
from guards_cluster import GATEWAY_API, call, delete, put, route

PATHS = ["/", "/a", "/a/b", "/.*", "/a(/|$)(.*)", "/static/**"]
SETTINGS = [
    {"use_regex": "true"},
    {"rewrite_target": "/new"},
    {"whitelist_source_range": "192.0.2.1"},
    {"auth_tls_secret": "site"},
    {"force_ssl_redirect": "true"},
    {"app_root": "/start"},
    {"server_snippet": "deny all;"},
    {"canary": "true", "canary_weight": 100},
]
RECORD = thing("v1", "ConfigMap", "keelson-ingress-hosts", "kube-system")
numbers = itertools.count(1000)


def publish(*objects: dict) -> None:
    """Returns when HAProxy has them. Each kind has its own watch, and thus its own mark."""
    host = f"{next(numbers)}.mark"
    put(*objects, ingress("mark", host=host), route("mark", f"route.{host}", "/", "one"))
    until("the marks", lambda: all(get(f"{name}/").seen.get("pod") == "default" for name in [host, f"route.{host}"]))


def named(namespace: str, host: str, path: str = "/", tls: str = "", **settings: object) -> dict:
    made = ingress(f"i{next(numbers)}", f"{path}=one", namespace=namespace, **settings)
    made["spec"]["rules"][0]["host"] = host
    made["spec"]["tls"] = [{"hosts": [tls], "secretName": "site"}] if tls else []
    return made


def shared(made: dict) -> dict:
    made["metadata"]["annotations"]["keelson.io/share-hosts"] = "*"
    return made


def shows(host: str, namespace: str) -> bool:
    return get(f"https://{host}/").certificate == ssl.PEM_cert_to_DER_cert(read(f"{namespace}.crt"))


def prepare() -> None:
    """HAProxy prefers the stranger's type of key."""
    run(*"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=*.names.test -keyout owner.key -out owner.crt".split())
    certificate("stranger")
    certificate("default")

    for port, name in enumerate(["default", "owner", "stranger"], 8101):
        serve(name, port)
        data = {"tls.crt": read(f"{name}.crt"), "ca.crt": read(f"{name}.crt"), "tls.key": read(f"{name}.key")}
        gateway = {"gatewayClassName": "keelson", "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]}
        put(thing("v1", "Namespace", name, ""), *service("one", port, namespace=name))
        put(secret("site", data, name, type="kubernetes.io/tls"))
        put(thing(GATEWAY_API, "Gateway", "main", name, spec=gateway))


def shared_hosts() -> None:
    """A wildcard takes no certificate from another namespace's host, and an expression no path of a shared one."""
    publish(
        named("owner", "shop.ex.test", tls="shop.ex.test"),
        named("owner", "plain.ex.test"),
        shared(named("owner", "divided.test")),
        named("owner", "a.names.test", tls="other.test"),
        named("owner", "a.m.test", tls="*.m.test", auth_tls_secret="site"),
        named("stranger", "blog.ex.test", tls="*.ex.test"),
        *(named("stranger", "divided.test", path, use_regex="true") for path in ["/static/**", "/.*", "/api"]),
    )
    assert all(shows(host, "owner") for host in ["shop.ex.test", "a.names.test", "a.m.test"])
    assert shows("blog.ex.test", "stranger") and not shows("plain.ex.test", "stranger")
    assert get("blog.ex.test/").status == 308 and get("plain.ex.test/").status == 200
    assert [get(f"divided.test/{path}").seen.get("pod") for path in ["", "api"]] == ["owner", "stranger"]


def mixed_classes() -> None:
    """A guard keeps the strictness of its own class."""
    publish(named("owner", "mixed.test", kind="nginx"))
    await_next_second()
    publish(named("owner", "mixed.test", "/admin", kind="keelson", whitelist_source_range="192.0.2.1"))
    assert [get(f"mixed.test/{path}").status for path in ["x", "admin", "ADMIN", "admin/../x"]] == [200, 403, 403, 403]

    for kind in ["nginx", "keelson"]:  # a guard that has lost its path is closed, and therefore strict
        host = f"taken-{kind}.test"
        publish(shared(named("owner", host, kind="nginx")), named("stranger", host, "/admin", kind=kind))
        await_next_second()
        assert get(f"{host}/admin/../x").status == 200
        publish(named("owner", host, "/admin", kind=kind, whitelist_source_range="192.0.2.1"))
        got = [get(f"{host}/{path}").status for path in ["x", "admin", "admin/../x"]]
        assert got == [200, 200, 403], (kind, got)


def client_authorities() -> None:
    """A host and an older wildcard each accept only the clients of their own CA, with or without certificates."""
    for name in ["owner", "stranger"]:
        certificate(f"{name}-ca", is_ca=True)
        certificate(f"{name}-client", f"{name}-ca")
        put(secret("clients", {"ca.crt": read(f"{name}-ca.crt")}, name))

    for wide_has_tls, host_has_tls in itertools.product([True, False], repeat=2):
        domain = f"ca{next(numbers)}.test"
        publish(shared(named("stranger", f"*.{domain}", tls=f"*.{domain}" * wide_has_tls, auth_tls_secret="clients")))
        await_next_second()
        publish(named("owner", f"owner.{domain}", tls=f"owner.{domain}" * host_has_tls, auth_tls_secret="clients"))

        for host, client in itertools.product(["owner", "stranger"], repeat=2):
            got = get(f"https://{host}.{domain}/", context=client_context(f"{client}-client"))
            wanted = (200, host) if host == client else (400, None)
            assert (got.status, got.seen.get("pod")) == wanted, (wide_has_tls, host_has_tls, host, client, got.status)


def consent() -> None:
    first = named("owner", "both.test")
    publish(first, named("stranger", "both.test", "/api"))
    assert get("both.test/api").seen.get("pod") == "owner"

    run(os.environ["KUBECTL"], "annotate", "ingressclass/keelson", "keelson.io/isolate-hosts=false")
    until("the Event", lambda: "isolate-hosts has no effect" in run(os.environ["KUBECTL"], "get", "events", "-A"))
    assert get("both.test/api").seen.get("pod") == "owner"

    first["metadata"]["annotations"]["keelson.io/share-hosts"] = "other, stranger"
    publish(first)
    assert get("both.test/api").seen.get("pod") == "stranger"


def random_ingress(dice: random.Random, namespace: str, host: str, names: list[str], settings: list[dict]) -> dict:
    chosen = {key: value for one in settings if dice.random() < 0.15 for key, value in one.items()}
    tls = dice.choice(["", dice.choice(names)])
    made = named(namespace, host, dice.choice(PATHS), tls, kind=dice.choice(["nginx", "keelson"]), **chosen)
    if dice.random() < 0.2:
        made["spec"]["defaultBackend"] = {"service": {"name": "one", "port": {"number": 80}}}
    return made


def random_route(dice: random.Random, namespace: str, host: str) -> dict:
    made = route(f"r{next(numbers)}", host, dice.choice(PATHS[:3]), "one")
    made["metadata"]["namespace"] = namespace
    made["spec"]["hostnames"] = [host] if host else []
    return made


def observe(hosts: list[str]) -> dict[str, tuple]:
    seen = {}
    for scheme, host, path in itertools.product(["", "https://"], hosts, ["", "a", "A/b", "x/../a", "%zz"]):
        got = get(f"{scheme}{host}/{path}")
        headers = sorted(item for item in got.headers.items() if item[0] != "date")
        seen[got.url] = got.status, got.seen.get("pod"), got.seen.get("uri"), hash(got.certificate), headers
    return seen


def recorded_claims() -> set[str]:
    record = call("GET", RECORD, may_be_absent=True)
    return set(record.get("data", {}).get("claims", "").splitlines())


def await_record(hosts: list[str]) -> None:
    lines = {f"owner serves {host}" for host in hosts}
    until("the record", lambda: lines <= recorded_claims())


def release(line: str) -> None:
    data = call("GET", RECORD)["data"]
    put({**RECORD, "data": {"claims": data["claims"].replace(f"{line}\n", "")}})


def await_next_second() -> None:
    second = int(time.time())
    until("the next creationTimestamp", lambda: int(time.time()) > second)


def gateway_for(host: str) -> dict:
    tls = {"certificateRefs": [{"name": "site"}]}
    listener = {"name": "https", "port": 443, "protocol": "HTTPS", "hostname": host, "tls": tls}
    return thing(
        GATEWAY_API, "Gateway", "second", "stranger", spec={"gatewayClassName": "keelson", "listeners": [listener]}
    )


def listening(namespace: str, host: str, has_tls: bool = False) -> dict:
    listener = {"name": "one", "port": 80, "protocol": "HTTP", "hostname": host}
    listener["allowedRoutes"] = {"namespaces": {"from": "All"}}
    if has_tls:
        listener |= {"port": 443, "protocol": "HTTPS", "tls": {"certificateRefs": [{"name": "site"}]}}

    spec = {"gatewayClassName": "keelson", "listeners": [listener]}
    return thing(GATEWAY_API, "Gateway", f"g{next(numbers)}", namespace, spec=spec)


def publish_listener(gateway: dict) -> None:
    line = f"{gateway['metadata']['namespace']} listens {gateway['spec']['listeners'][0]['hostname']}"
    put(gateway)
    until("the listener's line", lambda: line in recorded_claims())


def attached(namespace: str, host: str, *gateways: dict) -> dict:
    made = route(f"r{next(numbers)}", host, "/", "one")
    made["metadata"]["namespace"] = namespace
    made["spec"]["parentRefs"] = [{key: one["metadata"][key] for key in ["namespace", "name"]} for one in gateways]
    return made


def early_wildcard() -> None:
    """Its place does not pass to a later listener for a single name."""
    publish(named("stranger", "s.early.test", tls="*.early.test"), gateway_for("parked.test"))
    await_next_second()
    publish(named("owner", "a.early.test", tls="a.early.test"))
    await_record(["a.early.test"])

    publish(gateway_for("a.early.test"))
    assert shows("a.early.test", "owner")


def detached_route() -> None:
    made = route("detached", "detached.test", "/", "one")
    made["metadata"]["namespace"] = "owner"
    publish(made)
    await_record(["detached.test"])

    made["spec"]["parentRefs"] = [{"name": "typo"}]
    publish(made, named("stranger", "detached.test"))
    assert get("detached.test/").status == 404

    delete(made)
    publish()
    assert get("detached.test/").status == 404

    release("owner serves detached.test")
    until("the next owner", lambda: get("detached.test/").seen.get("pod") == "stranger")


def deleted_gateway() -> None:
    """A route keeps the host that it had from a listener."""
    listener = {"name": "http", "port": 80, "protocol": "HTTP", "hostname": "orphan.test"}
    spec = {"gatewayClassName": "keelson", "listeners": [listener]}
    parent = thing(GATEWAY_API, "Gateway", "brief", "owner", spec=spec)
    made = route("orphan", "orphan.test", "/", "one")
    made["metadata"]["namespace"] = "owner"
    made["spec"] |= {"parentRefs": [{"name": "brief"}], "hostnames": []}
    publish(parent, made)
    await_record(["orphan.test"])

    delete(parent)
    until("the route is detached", lambda: get("orphan.test/").status == 404)
    publish(named("stranger", "orphan.test"))
    assert get("orphan.test/").status == 404

    delete(made)
    release("owner serves orphan.test")
    until("the next owner", lambda: get("orphan.test/").seen.get("pod") == "stranger")


def recreated_listener() -> None:
    """Its route keeps the host from a rival listener, and from that one's route."""
    first, rival = (listening(namespace, "again.test") for namespace in ["default", "stranger"])
    publish_listener(first)
    publish(rival, attached("owner", "again.test", first))
    await_record(["again.test"])
    publish(attached("stranger", "again.test", rival))

    delete(first)
    until("the route is detached", lambda: get("again.test/").status == 404)
    put(first)
    until("the route is back", lambda: get("again.test/").status != 404)
    assert get("again.test/").seen.get("pod") == "owner"


def wildcard_route() -> None:
    """It gives its Gateway no say in the certificate of another namespace's wildcard."""
    publish(named("owner", "*.wild.test"))
    await_record(["*.wild.test"])
    gateway = listening("stranger", "*.wild.test", has_tls=True)
    publish_listener(gateway)
    publish(attached("stranger", "*.wild.test", gateway))
    assert not shows("a.wild.test", "stranger")

    publish(named("owner", "*.wild.test", "/more", tls="*.wild.test"))
    assert shows("a.wild.test", "owner")


def put_certificate(namespace: str, name: str, key: str, *hosts: str) -> bytes:
    names = "subjectAltName=" + ",".join(f"DNS:{host}" for host in hosts)
    run(*f"openssl req -x509 -newkey {key} -nodes -subj /CN={name} -keyout k -out c -addext {names}".split())
    put(secret(name, {"tls.crt": read("c"), "tls.key": read("k")}, namespace, type="kubernetes.io/tls"))
    return ssl.PEM_cert_to_DER_cert(read("c"))


def deep_wildcards() -> None:
    """A listener's wildcard covers several labels, for its certificate as for its routes. An Ingress's covers one."""
    curve = "ec -pkeyopt ec_paramgen_curve:prime256v1"
    deep = ["*.shop.test", "*.dev.shop.test", "a.b.c.shop.test", "*.ops.shop.test", "*.theirs.shop.test", "beyond.test"]
    wide = put_certificate("owner", "wide", curve, *deep)
    own = put_certificate("owner", "own", "rsa:2048", "own.dev.shop.test", "*.ops.shop.test")
    theirs = put_certificate("stranger", "theirs", curve, "*.theirs.shop.test", "*.x.theirs.shop.test")

    early = named("stranger", "*.theirs.shop.test", tls="*.theirs.shop.test")
    early["spec"]["tls"][0]["secretName"] = "theirs"
    publish(early, named("stranger", "early.dev.shop.test"))

    gateway = listening("owner", "*.shop.test", has_tls=True)
    first = gateway["spec"]["listeners"].pop()
    for name, host in [("wide", "*.shop.test"), ("own", "own.dev.shop.test"), ("own", "*.ops.shop.test")]:
        tls = {"certificateRefs": [{"name": name}]}
        gateway["spec"]["listeners"].append({**first, "name": f"l{next(numbers)}", "hostname": host, "tls": tls})
    publish_listener(gateway)
    publish(attached("owner", "*.shop.test", gateway), named("stranger", "late.dev.test", tls="*.dev.shop.test"))

    default = get("https://unknown.invalid/").certificate
    for host, shown, pod in [
        ("www.shop.test", wide, "owner"),
        ("api.dev.shop.test", wide, "owner"),
        ("a.b.c.shop.test", wide, "owner"),
        ("own.dev.shop.test", own, "owner"),
        ("a.ops.shop.test", own, "owner"),
        ("beyond.test", default, None),
        ("early.dev.shop.test", default, "stranger"),
        ("a.theirs.shop.test", theirs, "stranger"),
        ("a.x.theirs.shop.test", default, "owner"),
    ]:
        got = get(f"https://{host}/")
        assert (got.certificate == shown, got.seen.get("pod")) == (True, pod), (
            host,
            got.certificate == shown,
            got.seen,
        )

    crossed = get("https://a.theirs.shop.test/", server_name="api.dev.shop.test")
    assert (crossed.certificate, crossed.seen.get("pod")) == (wide, "stranger")
    dedicated_wildcards(gateway, {"api.dev.shop.test": wide, "own.dev.shop.test": own, "a.ops.shop.test": own})


def dedicated_wildcards(like: dict, wanted: dict[str, bytes]) -> None:
    """The same at a Gateway's own port, also beside a listener without a hostname, whose certificate is the default."""
    listeners = like["spec"]["listeners"]
    hostless = {key: value for key, value in listeners[0].items() if key != "hostname"}
    for first in [listeners[0], hostless]:
        spec = {"gatewayClassName": "keelson-dedicated", "listeners": [first, *listeners[1:]]}
        made = thing(GATEWAY_API, "Gateway", f"g{next(numbers)}", "owner", spec=spec)
        put(made)
        until("the certificates", lambda: all(shown_by(made, host) == shown for host, shown in wanted.items()))
        delete(made)


def shown_by(gateway: dict, host: str) -> bytes | None:
    services = call("GET", thing("v1", "Service", "", "owner"))["items"]
    for one in services:
        if one["metadata"]["name"].startswith(f"gateway-{gateway['metadata']['name']}-"):
            with socket.create_connection(("127.0.0.1", one["spec"]["ports"][0]["targetPort"]), 5) as plain:
                return client_context().wrap_socket(plain, server_hostname=host).getpeercert(True)
    return None


def deleted_definition() -> None:
    """The record does not wait for a kind that is gone. The kind is served again when it returns."""
    name = "httproutes.gateway.networking.k8s.io"
    definition = thing("apiextensions.k8s.io/v1", "CustomResourceDefinition", name, "")
    stored = call("GET", definition)
    run(os.environ["KUBECTL"], "delete", "crd", name)
    put(named("owner", "later.test"))
    await_record(["later.test"])

    definition["metadata"]["annotations"] = stored["metadata"]["annotations"]
    put({**definition, "spec": stored["spec"]})
    run(os.environ["KUBECTL"], "wait", "--for=condition=Established", "crd", name, "--timeout=60s")
    publish()


def seeded(seed: int) -> None:
    dice, domain = random.Random(seed), f"d{seed}.test"
    hosts = [f"{label}.{domain}" for label in ["a", "b", "www"]]
    older = [named("stranger", "parked.test") for _ in range(5)] + [random_route(dice, "stranger", "parked.test")]
    publish(*older, gateway_for("parked.test"))
    await_next_second()

    owned = [random_ingress(dice, "owner", host, [host, f"*.{domain}"], SETTINGS) for host in hosts + hosts[:1]]
    owned.append(random_route(dice, "owner", dice.choice(hosts)))
    publish(*owned)
    await_record(hosts)
    before = observe(hosts)

    names = [*hosts, domain, f"own.{domain}", f"*.{domain}", f"*.{domain}"]
    more = [{"server_alias": dice.choice(names)}, {"from_to_www_redirect": "true"}, {"ssl_passthrough": "true"}]
    added = [random_ingress(dice, "stranger", dice.choice([*names, ""]), names, SETTINGS + more) for _ in range(10)]
    added += [random_route(dice, "stranger", dice.choice([*names, ""])) for _ in range(2)]
    for edit, old in zip(added[5:], older):
        edit["metadata"]["name"] = old["metadata"]["name"]
    added.append(gateway_for(dice.choice(names)))
    publish(*added)

    for url, after in observe(hosts).items():
        assert after == before[url], f"SEED={seed}: {url} was {before[url]}, and is {after}"
    delete(*added, *owned)


prepare()
shared_hosts()
mixed_classes()
client_authorities()
consent()
early_wildcard()
detached_route()
deleted_gateway()
recreated_listener()
wildcard_route()
deep_wildcards()
deleted_definition()
start = int(os.environ.get("SEED", random.randrange(10**9) if "SEEDS" in os.environ else 1))
for one in range(start, start + int(os.environ.get("SEEDS", 2))):
    seeded(one)
    print(f"  SEED={one}", flush=True)
