"""What the manual promises for a request, from the declared objects alone. It shares nothing with the router."""

import collections
import dataclasses
import posixpath
import re
import urllib.parse

WILDCARD, ALIAS = "*.ex.test", "alias.test"
HOSTS = ["a.ex.test", "b.ex.test", WILDCARD, ""]
DEFAULT, REGEX, SOLVER = "", "/api/v[0-9]+", "/.well-known/acme-challenge/NoqmY7z"
PATHS = [DEFAULT, "/", "/admin", "/admin/public", REGEX, SOLVER]
CREDENTIALS = frozenset(["password", "login", "source", "certificate"])

# Each guard has the credential that passes it, and the object that it needs.
GUARDS = {
    "password": ("password", "users"),
    "login": ("login", "login"),
    "outside": ("login", "resolver"),
    "allowed": ("source", None),
    "denied": ("source", None),
    "certificate": ("certificate", "ca"),
    "snippet": ("impossible", None),
}

Probe = collections.namedtuple("Probe", "host path credentials wants_canary")


@dataclasses.dataclass(frozen=True)
class Rule:
    """An object with one path. Its Service and its pod have its name."""

    kind: str  # ingress, canary or route
    host: str
    path: str
    guard: str = None
    has_alias: bool = False

    @property
    def name(self):
        return f"{self.kind}-{HOSTS.index(self.host)}-{PATHS.index(self.path)}"

    def matches(self, path):
        return self.path != DEFAULT and re.match(self.path.rstrip("/") + "(/|$)", path)


def normalized(path):
    return posixpath.normpath(re.sub("/+", "/", urllib.parse.unquote(path)))


def width(host):
    return {WILDCARD: 1, "": 2}.get(host, 0)


@dataclasses.dataclass
class World:
    classes: dict  # by host
    rules: dict = dataclasses.field(default_factory=dict)  # by name
    broken: set = dataclasses.field(default_factory=set)  # names of Services and Secrets, and "resolver"

    def of(self, kind, host):
        return [rule for rule in self.rules.values() if (rule.kind, rule.host) == (kind, host)]

    def hosts_for(self, host):
        if host == ALIAS:
            return [rule.host for rule in self.rules.values() if rule.has_alias][:1] + [""]
        return [host, WILDCARD, ""] if host.endswith(".ex.test") else [""]

    def decider(self, kind, probe):
        """The most specific rule for the request, whether it can be served or not."""
        defaults = []
        for host in self.hosts_for(probe.host):
            rules = self.of(kind, host)
            matching = [rule for rule in rules if rule.matches(normalized(probe.path))]
            if matching:
                return max(matching, key=lambda rule: len(rule.path))
            defaults += [rule for rule in rules if rule.path == DEFAULT]
            if rules and kind == "ingress" and self.classes[host] == "nginx":
                break
        return defaults[0] if defaults else None

    def needs(self, rule):
        """The credentials for an Ingress's path. A client certificate is one for its whole host."""
        own = {GUARDS[rule.guard][0]} if rule.guard else set()
        if rule.path == SOLVER:
            return own - {"password", "login"}
        return own | {other.guard for other in self.of("ingress", rule.host) if other.guard == "certificate"}

    @staticmethod
    def binds(rule, route):
        return width(rule.host) <= width(route.host) or (rule.host == WILDCARD and rule.path not in (DEFAULT, "/"))

    def allows(self, probe, pod):
        """Safety: the request has passed the guard of its path, and that of the pod's own Ingress."""
        decider, served = self.decider("ingress", probe), self.rules.get(pod.replace("canary", "ingress"))
        guarded = [decider] if decider else []
        if served and served.kind == "route":
            guarded = [rule for rule in guarded if self.binds(rule, served)]
        elif served:
            guarded.append(served)
        return all(self.needs(rule) <= probe.credentials for rule in guarded)

    def is_healthy(self, rule):
        hosts = [other for other in self.of("ingress", rule.host) if other.guard == "certificate"]
        objects = {name for one in [rule, *hosts] for name in (one.name, one.guard and GUARDS[one.guard][1])}
        return rule.guard != "snippet" and not objects & self.broken

    def expects(self, probe):
        """Liveness: the pod that must get a request with a plain path. None: nothing is promised."""
        rule = self.decider("ingress", probe)
        route = None if probe.host == ALIAS else self.decider("route", probe)
        if probe.host == ALIAS and not all(self.is_healthy(one) for one in self.of("ingress", HOSTS[0])):
            return None
        if rule and not (self.is_healthy(rule) and self.needs(rule) <= probe.credentials):
            return None

        if route and not (rule and self.needs(rule) and self.binds(rule, route)):
            is_excepted = rule and rule.path != DEFAULT and not self.needs(rule)
            has_guards = any(one.guard for host in self.hosts_for(probe.host) for one in self.of("ingress", host))
            return route.name if route.name not in self.broken and (is_excepted or not has_guards) else None
        if not rule:
            return None

        canary = rule.name.replace("ingress", "canary")
        return canary if probe.wants_canary and canary in self.rules.keys() - self.broken else rule.name
