"""Fixed and seeded histories of guarded objects; tests/e2e/network/ingress_guards.sh runs this.

Requests are sent all the time. While a change is on its way, each one that reaches a pod must be allowed before or
after that change. Afterwards only the new state counts, and all requests that should pass must do so.
A seed fixes the changes, but not their timing.
"""

import base64
import copy
import http.client
import itertools
import os
import pathlib
import random
import socket
import time

from fixture import WORK, certificate, client_context, get, read, received, run, secret, serve, service, thing, until
from guards_cluster import ANNOTATIONS, GATEWAY_API, INSIDER, STRANGER, Controller, delete, ingress, object_of, put
from guards_cluster import ADDRESS, route, set_address
from guards_oracle import ALIAS, CREDENTIALS, DEFAULT, GUARDS, HOSTS, PATHS, SOLVER, Probe, Rule, World

STEPS = 40 if {"SEED", "SEEDS"} & os.environ.keys() else 15
PATIENCE_S = 30 * int(os.environ.get("E2E_PATIENCE", 1))
HOST = HOSTS[0]
RESOLVER = pathlib.Path("/run/systemd/resolve/stub-resolv.conf")
FROZEN = pathlib.Path(WORK, "frozen")
NO_API = "https://127.0.0.1:10254"  # the controller's own health port, which has no TLS
PLACES = list(
    itertools.product(
        [*HOSTS[:2], "c.ex.test", "other.test", ALIAS], ["/x", "/admin", "/admin/public/x", "/api/v1/x", SOLVER]
    )
)
HASHES = {salt: run("openssl", "passwd", "-1", "-salt", salt, "sesame").strip() for salt in ["good", "poison"]}

controller = Controller()
serials = itertools.count()
ports = {}
contexts = {}


def service_of(name, namespace="default"):
    if name not in ports:
        ports[name] = 8000 + len(ports)
        serve(name, ports[name])
    return service(name, ports[name], namespace=namespace)


def set_state(name, state):
    """`state` is good, missing, or bad: HAProxy or the controller refuses it."""
    if name == "resolver":
        RESOLVER.unlink(missing_ok=True)
        if state == "good":
            RESOLVER.write_text("nameserver 127.0.0.53\n")
        return

    if name == "users":
        objects = [secret(name, {"auth": "ann:" + HASHES["poison" if state == "bad" else "good"]})]
    elif name == "ca":
        objects = [secret(name, {"ca.crt": HASHES["poison"] if state == "bad" else read("ca.crt")})]
    else:
        objects = service_of(name)
        objects[0]["metadata"]["annotations"] = {"keelson.io/response-timeout": "4242s" if state == "bad" else ""}
    (delete if state == "missing" else put)(*objects)


def send(probe):
    """Returns the status, and the pods that have the request, whatever the response says."""
    headers = {"X-Probe": str(next(serials)), "X-Forwarded-For": INSIDER}
    headers["X-Canary"] = "always" if probe.wants_canary else "never"
    if "password" in probe.credentials:
        headers["Authorization"] = "Basic " + base64.b64encode(b"ann:sesame").decode()
    if "login" in probe.credentials:
        headers["X-Auth"] = "status=200"

    client = "ann" if "certificate" in probe.credentials else random.choice(["eve", *[None] * 5])
    url = ("https://" if client else "") + probe.host + probe.path
    source = INSIDER if "source" in probe.credentials else STRANGER
    received.clear()
    try:
        status = get(url, headers, source=source, context=contexts.get(client)).status
    except (OSError, http.client.HTTPException) as error:  # HAProxy may be down
        status = error
    return status, {seen["pod"] for seen in received if seen.get("x-probe") == headers["X-Probe"]} - {"login"}


def respell(path):
    return random.choice(
        ["/" + path, f"/%{ord(path[1]):x}{path[2:]}", "/x/.." + path, "/admin/public/%2e%2e/.." + path]
    )


def plain(host, path="/", *credentials):
    return send(Probe(host, path, frozenset(credentials), False))


class History:
    def __init__(self, classes):
        self.world = World(classes)
        self.earlier = []  # the states that HAProxy may still have
        self.log = [classes]

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        if error:
            print(*self.log, sep="\n")
            return
        delete(*(object_of(rule, self.world.classes) for rule in self.world.rules.values()))
        for name in self.world.broken:
            set_state(name, "good")
        History(self.world.classes).await_rules(probes=False)

    def probe(self, probe):
        status, pods = send(probe)
        for pod in pods:
            assert any(world.allows(probe, pod) for world in [self.world, *self.earlier]), f"{probe} has reached {pod}"
        return status, pods

    def intrude(self, host, path):
        """Lacks one credential, preferably one that the path needs."""
        rule = self.world.decider("ingress", Probe(host, path, None, False))
        lacking = random.choice(sorted(rule and self.world.needs(rule) or CREDENTIALS))
        for spelling, credentials in [(path, CREDENTIALS - {lacking}), (respell(path), frozenset())]:
            self.probe(Probe(host, spelling, credentials, random.random() < 0.5))

    def wait(self, what, condition):
        until(what, lambda: condition() or self.intrude(*random.choice(PLACES)), PATIENCE_S, 0.005)

    def await_rules(self, probes=True):
        """A watch keeps its order, so the last object of each kind shows that the others have arrived."""
        path = f"/{next(serials)}"
        put(ingress("mark", "ingress.mark", path, "mark"), route("mark", "route.mark", path, "mark"))
        wait = self.wait if probes else until
        wait("the rules", lambda: all(plain(host, path)[1] == {"mark"} for host in ["ingress.mark", "route.mark"]))

    def await_guards(self):
        path = f"/{next(serials)}"
        put(ingress("guard-mark", "open.mark", path, "mark", ANNOTATIONS["allowed"]))
        self.wait("a new guard", lambda: plain("open.mark", path)[0] == 403)

    def check_safety(self):
        self.earlier = []
        for place in PLACES:
            self.intrude(*place)

    def check(self):
        self.await_rules()
        self.check_safety()
        for host, path in PLACES:
            rule = self.world.decider("ingress", Probe(host, path, None, False))
            probe = Probe(host, path, CREDENTIALS & (self.world.needs(rule) if rule else set()), random.random() < 0.5)
            if pod := self.world.expects(probe):
                self.wait(f"{probe} reaches {pod}", lambda: self.probe(probe) == (200, {pod}))

    def note(self, *step):
        self.log.append(step)
        self.earlier.append(copy.deepcopy(self.world))

    def add(self, *rules):
        for rule in rules:
            self.note("add", rule)
            if rule.name not in ports:
                set_state(rule.name, "good")
            self.world.rules[rule.name] = rule
            put(object_of(rule, self.world.classes))

    def remove(self, name):
        self.note("remove", name)
        delete(object_of(self.world.rules.pop(name), self.world.classes))

    def set(self, name, state):
        self.note("set", name, state)
        (self.world.broken.discard if state == "good" else self.world.broken.add)(name)
        set_state(name, state)

    def restart(self):
        self.note("restart")
        controller.stop()
        controller.start()

    def reboot(self):
        """HAProxy starts from the stored files, while the controller has no caches."""
        self.note("reboot")
        controller.stop()
        controller.kill_haproxy()
        controller.start(NO_API)
        self.wait("the stored files", lambda: plain("open.mark")[0] == 200)
        self.check_safety()
        self.restart()

    def add_while_frozen(self, rule, accident=None):
        """A new guard holds although no reload succeeds."""
        self.note("freeze")
        failures = controller.count_failed_loads()
        timeouts = {"proxy-read-timeout": "777", "proxy-connect-timeout": str(next(serials))}
        reloader = ingress("reloader", "reloader.mark", "/", "mark", timeouts)
        FROZEN.touch()
        put(reloader)
        self.wait("a failed load", lambda: controller.count_failed_loads() > failures)

        self.add(rule)
        self.await_guards()
        self.check_safety()
        if accident:
            accident()
            self.await_guards()
            self.check_safety()
        delete(reloader)
        self.await_rules()
        FROZEN.unlink()


def random_rule(dice, world):
    kind = dice.choice(["ingress"] * 6 + ["route", "route", "canary"])
    host = dice.choice([HOST, *HOSTS])
    mains = [rule for rule in world.of("ingress", host) if rule.path != DEFAULT]
    if kind == "route" and host:
        return Rule(kind, host, dice.choice(["/", "/", "/admin"]))
    if kind == "canary" and mains:
        return Rule(kind, host, dice.choice(mains).path)

    path = dice.choice(["/", "/admin", *PATHS])
    guards = [guard for guard in GUARDS if host or guard != "certificate"]
    guard = dice.choice(guards) if path != SOLVER and dice.random() < 0.6 else None
    return Rule("ingress", host, path, guard, host == HOST and dice.random() < 0.3)


def random_step(dice, history):
    world, roll = history.world, dice.random()
    rule = random_rule(dice, world)
    if roll < 0.1 and rule.guard and rule.path != DEFAULT and not rule.has_alias and rule.name not in world.rules:
        history.add_while_frozen(rule, dice.choice([None, history.restart, history.reboot]))
    elif roll < 0.5 or len(world.rules) < 5:
        history.add(rule)
    elif roll < 0.6:
        history.remove(dice.choice(sorted(world.rules)))
    elif roll < 0.8 or not world.broken:
        history.set(dice.choice([*sorted(world.rules), "users", "ca", "login"]), dice.choice(["bad", "bad", "missing"]))
    elif roll < 0.93:
        history.set(dice.choice(sorted(world.broken)), "good")
    else:
        dice.choice([history.restart, history.reboot])()


def seeded(seed):
    print(f"  SEED={seed}", flush=True)
    dice = random.Random(seed)
    with History({host: dice.choice(["keelson", "nginx"]) for host in HOSTS}) as history:
        for _ in range(STEPS):
            random_step(dice, history)
            history.check()


def guard_admin(history, guard, wider="ingress"):
    """For both classes."""
    for host in HOSTS[:2]:
        history.add(Rule("ingress", host, "/admin", guard), Rule(wider, host, "/"))


def await_status(history, status):
    history.wait(f"status {status}", lambda: all(plain(host, "/admin")[0] == status for host in HOSTS[:2]))


def refusal(history):
    guard_admin(history, "password")
    history.check()
    history.set("users", "bad")
    await_status(history, 403)
    history.check()
    history.set("users", "good")


def wildcard_of_another_class(history):
    history.world.classes[HOSTS[2]] = "nginx"
    history.add(Rule("ingress", HOSTS[2], "/", "password"), Rule("ingress", HOST, "/admin"))
    history.check()
    assert plain(HOST, "/admin/../x") == (403, set())


def older_canary(history):
    """Its refusal leaves the main Ingress served."""
    canary = Rule("canary", HOST, "/")
    history.add(canary)
    history.set(canary.name, "bad")
    second = int(time.time())
    until("the next creationTimestamp", lambda: int(time.time()) > second)
    history.add(Rule("ingress", HOST, "/"))


def outside_login(history):
    guard_admin(history, "outside")


def missing_resolver(history):
    """HAProxy starts without name servers, and the login stays closed."""
    history.set("resolver", "missing")
    guard_admin(history, "outside")
    history.check()
    history.set("resolver", "good")
    history.restart()


def deleted_login(history):
    guard_admin(history, "login")
    history.check()
    history.set("login", "missing")
    await_status(history, 500)
    history.set("login", "good")


def solver(history):
    for host in HOSTS[:2]:
        history.add(Rule("ingress", host, "/", "password"), Rule("ingress", host, SOLVER))
    history.add(Rule("ingress", HOSTS[1], "/admin", "snippet"))
    history.check()

    objects = [
        ingress("own", "own.mark", "/", "mark", ANNOTATIONS["password"]),
        route("own", "own.mark", SOLVER, "mark"),
    ]
    put(*objects)
    history.await_rules()
    assert plain("own.mark", SOLVER)[0] == 200, "the solver's HTTPRoute is blocked"
    delete(*objects)


def migration(history):
    guard_admin(history, "allowed", "route")


def failed_reload(history):
    history.add(Rule("ingress", HOST, "/"))
    history.check()
    history.add_while_frozen(Rule("ingress", HOST, "/admin", "password"), history.reboot)


def shared(objects):
    for one in objects:
        one["metadata"]["annotations"]["keelson.io/share-hosts"] = "*"
    return objects


def other_namespace(history):
    """It may take a path for its own pods, but cannot open one to the pods of a guard's namespace."""
    objects = [
        ingress("equal", "divided.mark", "/admin", "tenant", namespace="a-tenant"),
        ingress("own", "divided.mark", "/", "mark", {"server-alias": "alias.mark"}),
        ingress("own-admin", "divided.mark", "/admin", "mark", ANNOTATIONS["allowed"]),
        ingress("routed-admin", "routed.mark", "/admin", "mark", ANNOTATIONS["allowed"]),
        route("own", "routed.mark", "/", "mark"),
        ingress("longer", "routed.mark", "/admin/x", "tenant", namespace="z-tenant"),
    ]
    for namespace in ["a-tenant", "z-tenant"]:  # within one second, the names decide which object is older
        put(thing("v1", "Namespace", namespace, ""), *service_of("tenant", namespace))
    put(*shared(objects))
    history.await_rules()

    for host in ["divided.mark", "alias.mark", "routed.mark"]:
        assert plain(host)[1] == {"mark"}, f"{host} is not served"
        for path in ["/admin/x", "/%61dmin/x", "/ADMIN/x"]:
            assert "mark" not in plain(host, path)[1], f"{host}{path} is open"
    assert plain("divided.mark", "/admin")[1] == {"tenant"}, "a younger guard closes the path of another namespace"
    delete(*objects)


def passthrough(history):
    """The pod speaks no TLS, so only a connection that HAProxy terminates gets a status."""
    objects = [
        ingress("through", "*.tls.mark", "/", "mark", {"ssl-passthrough": "true"}),
        ingress("own", "a.tls.mark", "/admin", "mark", ANNOTATIONS["allowed"]),
        ingress("orphan", "c.tls.mark", "/admin", "mark", ANNOTATIONS["allowed"], "gone"),
    ]
    put(*objects)
    delete(route("mark", "", "", ""))  # hosts have owners only while a route exists
    history.await_guards()
    history.wait("the passthrough", lambda: isinstance(plain("b.tls.mark", "/", "certificate")[0], OSError))
    for host in ["a.tls.mark", "c.tls.mark"]:
        assert plain(host, "/admin", "certificate")[0] == 403, f"a connection has passed the guard of {host}"
    delete(*objects)


def exchange(connection, host, target, *lines):
    """Sends a request as it is given, and returns the status."""
    connection.sendall("\r\n".join([f"GET {target} HTTP/1.1", f"Host: {host}", *lines, "", ""]).encode())
    response = http.client.HTTPResponse(connection)
    response.begin()
    response.read()
    return response.status


def connect(source=STRANGER):
    return socket.create_connection(("127.0.0.1", 80), PATIENCE_S, (source, 0))


def odd_requests(history):
    """Applications find a guarded path or host in these."""
    guard_admin(history, "allowed")
    history.await_rules()

    passed = []
    for host in HOSTS[:2]:
        targets = ["admin", "admin/x", "http:/admin", "*/../admin", f"http://{host}/admin"]
        hosts = [f"{host}:80,open.mark", f"open.mark:80@{host}"]
        for request in [*((host, target) for target in targets), *((name, "/admin") for name in hosts)]:
            with connect() as connection:
                passed += [request] if exchange(connection, *request) not in (400, 403) else []
        with connect() as connection:
            assert exchange(connection, host, f"http://{host}") == 200, "a URL without a path is refused"
    assert not passed, f"{passed} have passed a guard"


def old_connections(history):
    """They stay with the process that a reload has replaced. The guard is too long for one entry of the map."""
    history.add(Rule("ingress", HOST, "/"))
    history.await_rules()
    sources = ",".join([INSIDER, *(f"10.0.{i // 250}.{i % 250}" for i in range(1000))])
    reloader = ingress("reloader", "reloader.mark", "/", "mark", {"proxy-read-timeout": "778"})
    guarded = ingress("own", HOST, "/admin", "mark", {"whitelist-source-range": sources})

    with connect() as stranger, connect() as visitor, connect(INSIDER) as insider:
        assert all(exchange(one, HOST, "/admin") == 200 for one in [stranger, visitor, insider])
        before = controller.haproxy_pid()
        put(reloader)
        until("the reload", lambda: controller.haproxy_pid() != before, PATIENCE_S)
        put(guarded)
        history.await_guards()

        assert exchange(stranger, HOST, "/admin", "X-Keelson-Depth: 9") == 403, "the old process ignores a new guard"
        assert exchange(visitor, HOST, "/") == exchange(insider, HOST, "/admin") == 200, "a request is lost"
    delete(reloader, guarded)


def confined_upload(history):
    """Its body needs a file in the one directory that HAProxy may write to."""
    history.add(Rule("ingress", HOST, "/"))
    history.await_rules()
    spool = pathlib.Path(WORK, "state/spool")
    os.utime(spool, (0, 0))

    with connect() as client:
        client.sendall(f"POST / HTTP/1.1\r\nHost: {HOST}\r\nTransfer-Encoding: chunked\r\n\r\n100000\r\n".encode())
        client.sendall(b"x" * 2**19)
        until("a file without a name", lambda: spool.stat().st_mtime > 0 and not os.listdir(spool), PATIENCE_S)


def filtered_route(name, host, path, kind, **settings):
    made = route(name, host, path, "mark")
    made["spec"]["rules"][0]["filters"] = [{"type": kind, **settings}]
    return made


def expect(status, host, *paths):
    wrong = {path: got for path in paths if (got := plain(host, path)[0]) != status}
    assert not wrong, f"{host} responds with {wrong} instead of {status}"


def rejected_route(history):
    """A filter that keelson lacks may be a login. The route closes nothing of another namespace."""
    objects = [
        route("own", "own.mark", "/", "mark"),
        filtered_route("custom", "own.mark", "/custom", "ExtensionRef"),
        filtered_route("external", "own.mark", "/external", "ExternalAuth"),
        filtered_route("encoded", "own.mark", "/caf%C3%A9", "ExtensionRef"),
        route("public", "own.mark", "/custom/Public", "mark"),
        ingress("own", "mixed.mark", "/", "mark", kind="nginx"),
        filtered_route("mixed", "mixed.mark", "/custom", "ExtensionRef"),
        filtered_route("foreign", "tenant.mark", "/", "ExtensionRef"),
        ingress("younger", "tenant.mark", "/", "tenant", namespace="z-tenant"),
    ]
    put(thing("v1", "Namespace", "z-tenant", ""), *service_of("tenant", "z-tenant"), *shared(objects))
    history.await_rules()

    statuses = [plain("own.mark", path)[0] for path in ["/", "/custom/x", "/external"]]
    assert statuses == [200, 500, 500], f"a filter is skipped: {statuses}"
    for host in ["own.mark", "mixed.mark"]:
        expect(500, host, "//custom", "/%63ustom", "/CUSTOM", "/x/../custom", "/custom/Public/..", "/%63ustom/../x")
        expect(200, host, "/Customs", "//x")
    expect(500, "own.mark", "/caf%c3%a9")
    expect(200, "own.mark", "/custom/Public")
    for path in ["/", "/X", "/x/../y"]:
        assert plain("tenant.mark", path)[1] == {"tenant"}, "a rejected route closes the host of another namespace"
    delete(*objects)


def ingress_class(name, owner):
    return thing("networking.k8s.io/v1", "IngressClass", name, "", spec={"controller": owner})


def deleted_class(history):
    """Its guarded paths stay closed in their own namespace, also for a controller that has never seen the class."""
    gone, allowed = ingress_class("gone", "keelson.io/ingress"), ANNOTATIONS["allowed"]
    names = ["routed", "wider", "equal", "replaced", "tenant"]
    orphans = [ingress(f"old-{name}", f"{name}.mark", "/admin", "mark", allowed, "gone") for name in names]
    orphans.append(ingress("old-whole", "whole.mark", "/admin", "mark", ANNOTATIONS["certificate"], "gone"))
    objects = [
        ingress("old-open", "old.mark", "/", "mark", kind="gone"),
        route("routed", "routed.mark", "/", "mark"),
        ingress("wider", "wider.mark", "/", "mark", {"server-alias": "alias.mark"}),
        ingress("public", "wider.mark", "/admin/public", "mark"),
        ingress("equal", "equal.mark", "/admin", "mark"),
        ingress("replaced", "replaced.mark", "/admin", "mark", allowed),
        ingress("whole", "whole.mark", "/", "mark"),
        ingress("whole-solver", "whole.mark", SOLVER, "mark"),
        ingress("tenant", "tenant.mark", "/", "tenant", namespace="z-tenant"),
    ]
    put(thing("v1", "Namespace", "z-tenant", ""), *service_of("tenant", "z-tenant"), gone, *shared(orphans), *objects)
    history.await_rules()
    history.wait("the class", lambda: plain("old.mark")[0] == 200)
    delete(gone)
    history.restart()
    history.await_rules()

    expect(404, "old.mark", "/")
    for host in ["routed.mark", "wider.mark", "alias.mark"]:
        expect(403, host, "/admin", "//admin/x", "/%61dmin", "/ADMIN", "/admin/public/../x")
        expect(200, host, "/")
    expect(200, "wider.mark", "/admin/public")
    expect(403, "equal.mark", "/admin")
    expect(403, "whole.mark", "/")
    expect(200, "whole.mark", SOLVER)
    expect(200, "tenant.mark", "/admin", "/x/../y")
    assert plain("replaced.mark", "/admin", "source")[0] == 200, "a leftover closes its guarded replacement"

    events = [os.environ["KUBECTL"], "get", "events", "--field-selector=reason=NoClass"]
    until("the Event", lambda: "old-routed" in run(*events), PATIENCE_S, 0.5)
    delete(*orphans)
    history.await_rules()
    expect(200, "routed.mark", "/admin")
    delete(*objects)


def other_controllers(history):
    """Their Ingresses close nothing, with or without an IngressClass."""
    objects = [ingress_class("other", "example.com/other"), route("own", "own.mark", "/", "mark")]
    made = {
        name: ingress(name, "own.mark", f"/{name}", "mark", ANNOTATIONS["allowed"], name)
        for name in ["other", "leftover", "annotated", "once-ours"]
    }
    for name in ["annotated", "once-ours"]:
        made[name]["metadata"]["annotations"]["kubernetes.io/ingress.class"] = name
        del made[name]["spec"]["ingressClassName"]
    put(*objects, *made.values())
    set_address(made["leftover"], "192.0.2.99")
    set_address(made["once-ours"], ADDRESS)
    history.await_rules()

    expect(200, "own.mark", "/other", "/leftover", "/annotated")
    expect(403, "own.mark", "/once-ours")
    delete(*made.values(), *objects)


def modified_headers(history):
    changes = {
        "set": [{"name": "X-Role", "value": "guest"}, {"name": "X_Forwarded_Proto", "value": "https"}],
        "remove": ["Remote-User", "X_Forwarded_For"],
    }
    made = filtered_route("own", "own.mark", "/", "RequestHeaderModifier", requestHeaderModifier=changes)
    put(made)
    history.await_rules()

    seen = get("own.mark/", {"X_Role": "forged", "Remote_User": "forged", "api_key": "1"}).seen
    assert "forged" not in str(seen) and (seen["x-role"], seen["api_key"]) == ("guest", "1"), f"the pod got {seen}"
    assert {"x-forwarded-for", "x-forwarded-proto"} <= seen.keys(), f"the pod got only {seen}"
    delete(made)


CASES = [
    refusal,
    wildcard_of_another_class,
    older_canary,
    outside_login,
    missing_resolver,
    deleted_login,
    solver,
    migration,
    failed_reload,
    other_namespace,
    passthrough,
    odd_requests,
    old_connections,
    confined_upload,
    rejected_route,
    deleted_class,
    other_controllers,
    modified_headers,
]


def prepare():
    certificate("ca", is_ca=True)
    for name, issuer in [("ann", "ca"), ("eve", None), ("site", None)]:
        certificate(name, issuer)
        contexts[name] = client_context(name)
    for name in ["login", "mark", "users", "ca"]:
        set_state(name, "good")

    listeners = [
        {"name": "http", "port": 80, "protocol": "HTTP"},
        {"name": "https", "port": 443, "protocol": "HTTPS", "tls": {"certificateRefs": [{"name": "site"}]}},
    ]
    put(
        secret("site", {"tls.crt": read("site.crt"), "tls.key": read("site.key")}, type="kubernetes.io/tls"),
        thing(GATEWAY_API, "Gateway", "main", spec={"gatewayClassName": "keelson", "listeners": listeners}),
        ingress("open-mark", "open.mark", "/", "mark"),
    )


def check_secrecy():
    objects = run(os.environ["KUBECTL"], "get", "events,ingresses,httproutes,gateways", "-A", "-o", "json")
    for value in [*(text.rpartition("$")[2] for text in HASHES.values()), read("site.key").split("\n")[2]]:
        assert value not in objects + read("ingress.log"), "a log, an Event or a status has a Secret's value"


def plan():
    """Returns the cases and the seeds."""
    if "CASE" in os.environ:
        return [{case.__name__: case for case in CASES}[os.environ["CASE"]]], []
    if "SEED" in os.environ or "SEEDS" in os.environ:
        first = int(os.environ.get("SEED", random.randrange(10**9)))
        return [], range(first, first + int(os.environ.get("SEEDS", 1)))
    return CASES, [1]


def main():
    until("the first load", lambda: plain("open.mark")[0] == 200, PATIENCE_S)  # a history may freeze the loads at once
    cases, seeds = plan()
    for case in cases:
        began = time.monotonic()
        with History({**dict.fromkeys(HOSTS, "keelson"), HOSTS[1]: "nginx"}) as history:
            case(history)
            history.check()
        print(f"  {case.__name__} after {time.monotonic() - began:.1f} s", flush=True)

    for seed in seeds:
        seeded(seed)
    check_secrecy()


prepare()
controller.start()
try:
    main()
finally:
    controller.stop()
