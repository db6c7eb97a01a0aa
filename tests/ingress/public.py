"""The judge of tests/ingress/public. An Ingress works if `keelson ingress check` says so, and each path responds as it asks."""

import base64
import glob
import json
import os
import re
import ssl
import subprocess
import sys

from fixture import (
    POD,
    PREFIX,
    WORK,
    apply,
    certificate,
    client_context,
    get,
    read,
    run,
    secret,
    serve,
    service,
    thing,
    until,
)

KUBECTL = os.environ["KUBECTL"]
LOGIN = {"Authorization": "Basic " + base64.b64encode(b"ann:sesame").decode(), "X-Auth": "status=200"}


def documents(path):
    text, found = run(KUBECTL, "patch", "--local", "-f", path, "--type=merge", "-p", "{}", "-o", "json"), []
    while text.strip():
        one, end = json.JSONDecoder().raw_decode(text.lstrip())
        found, text = found + [one], text.lstrip()[end:]
    return found


def annotation(ingress, name):
    return (ingress["metadata"].get("annotations") or {}).get(PREFIX + name, "").strip()


def rules(ingress):
    for rule in ingress["spec"].get("rules") or []:
        for path in (rule.get("http") or {}).get("paths", []):
            yield rule.get("host") or "", path


def surroundings(ingress, namespace):
    """The Services and Secrets that it names, by kind and name."""
    uses_tls = (
        annotation(ingress, "backend-protocol").upper() == "HTTPS" or annotation(ingress, "ssl-passthrough") == "true"
    )
    ports, things = {}, []
    for _, path in rules(ingress):
        wanted = path["backend"]["service"]
        own = ports.setdefault(wanted["name"], {})
        number = wanted["port"].get("number")
        own.setdefault(wanted["port"].get("name") or f"p{number}", number or 20000 + len(own))
    for name, own in ports.items():
        things += service(name, 8443 if uses_tls else 8001, namespace=namespace, ports=own.items())
    if inner := re.match(r"(https?)://([\w-]+)\.([\w-]+)\.svc[\w.]*(?::(\d+))?", annotation(ingress, "auth-url")):
        port = int(inner[4] or (443 if inner[1] == "https" else 80))
        things += [thing("v1", "Namespace", inner[3])] + service(
            inner[2], 443 if inner[1] == "https" else 80, ["192.0.2.11"], inner[3], [("a", port)]
        )
    data = {
        "auth": "ann:{PLAIN}sesame",
        "ann": "{PLAIN}sesame",
        "ca.crt": read("ca.crt"),
        "tls.crt": read("ann.crt"),
        "tls.key": read("ann.key"),
    }
    names = [entry.get("secretName") for entry in ingress["spec"].get("tls") or []]
    names += [
        annotation(ingress, name).rpartition("/")[2] for name in ["auth-secret", "auth-tls-secret", "proxy-ssl-secret"]
    ]
    return things + [secret(name, data, namespace) for name in names if name]


def sample(ingress, path):
    """A request's path that the rule matches."""
    text = path.get("path") or "/"
    if annotation(ingress, "use-regex") != "true" and not annotation(ingress, "rewrite-target"):
        return text
    literal = re.match(r"[\w/-]*", text)[0]
    words = re.findall(r"[\w-]+", text)
    candidates = [literal + end for end in ["", "x", "/x", "/"]] + [
        literal + word + end for word in words for end in ["", "/x"]
    ]
    return next((one for one in candidates if re.match(text, one)), None)


def problems_of(ingress, is_refused):
    allowed = annotation(ingress, "whitelist-source-range") or annotation(ingress, "allowlist-source-range")
    limits_sources = allowed and "0.0.0.0/0" not in allowed
    logs_in = annotation(ingress, "auth-type") or annotation(ingress, "auth-url")
    needs_certificate = annotation(ingress, "auth-tls-secret") and annotation(ingress, "auth-tls-verify-client") in (
        "",
        "on",
    )
    redirect = annotation(ingress, "permanent-redirect") or annotation(ingress, "temporal-redirect")
    insider = re.split("[/,]", allowed)[0].strip() if limits_sources else "198.18.0.1"
    for host, path in rules(ingress):
        uri = sample(ingress, path)
        url = f"https://{host.replace('*', 'any') or 'any.test'}{uri}"
        if uri is None:
            yield f"no request is known for {path['path']}"
            continue
        stranger = get(url, {"X-Forwarded-For": "198.18.0.1"}, source="127.0.0.9")
        if (is_refused or limits_sources or logs_in or needs_certificate) and stranger.seen:
            yield f"UNPROTECTED: {url}"
        if (
            is_refused
            or annotation(ingress, "backend-protocol").upper().startswith("GRPC")
            or (annotation(ingress, "app-root") and uri == "/")
        ):
            continue  # the test has no server for gRPC
        friend = get(url, {**LOGIN, "X-Forwarded-For": insider}, source="127.0.0.9", context=client_context("ann"))
        if not (friend.status in range(301, 309) if redirect else friend.seen.get("pod") == "app"):
            yield f"{url} responds with {friend.status}"


def judge(path, number):
    ingresses = documents(path)
    out = subprocess.run([os.environ["KEELSON"], "ingress", "check", path], capture_output=True, text=True).stdout
    verdicts = re.findall(r"(?m)^\S.*: (works|differs|refused)$", out)
    things = {}
    for ingress in ingresses:
        metadata = ingress["metadata"]
        named = re.match(r"([\w-]+)/", annotation(ingress, "auth-tls-secret") or annotation(ingress, "auth-secret"))
        namespace = metadata.setdefault("namespace", named[1] if named else "default")
        name = (
            ingress["spec"].get("ingressClassName")
            or metadata.get("annotations", {}).get("kubernetes.io/ingress.class")
            or "nginx"
        )
        marked = {
            "keelson.io/serve": "true",
            **({"ingressclass.kubernetes.io/is-default-class": "true"} if name == "nginx" else {}),
        }
        own_class = thing(
            "networking.k8s.io/v1",
            "IngressClass",
            name,
            annotations=marked,
            spec={"controller": "k8s.io/ingress-nginx"},
        )
        for one in [thing("v1", "Namespace", namespace), own_class, *surroundings(ingress, namespace)]:
            things[one["kind"] != "Namespace", one["kind"], one["metadata"]["namespace"], one["metadata"]["name"]] = one
    backend = {"service": {"name": "none", "port": {"number": 1}}}
    marker = thing(
        "networking.k8s.io/v1",
        "Ingress",
        "last",
        annotations={PREFIX + "permanent-redirect": f"https://done.test/{number}"},
        spec={"ingressClassName": "nginx", "defaultBackend": backend, "rules": [{"host": "marker.test"}]},
    )
    apply([things[key] for key in sorted(things)], "apply")
    apply(ingresses + [marker], "apply")
    until("the Ingresses", lambda: get("marker.test/").headers.get("location") == f"https://done.test/{number}")
    results = []
    for ingress, verdict in zip(ingresses, verdicts, strict=True):
        problems = list(problems_of(ingress, verdict == "refused")) + re.findall(
            r"(?m)^  ((?:differs|refused): .*)", out if verdict != "works" else ""
        )
        results.append((any("snippet" in key for key in ingress["metadata"].get("annotations", {})), problems))
    apply(
        ingresses + [one for one in things.values() if one["kind"] in ("Service", "EndpointSlice", "Secret")], "delete"
    )
    return results


def main():
    certificate("ca", is_ca=True)
    certificate("ann", "ca")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{WORK}/ann.crt", f"{WORK}/ann.key")
    for name, address, port, tls in [
        ("app", POD, 8001, None),
        ("app", POD, 8443, context),
        ("login", "192.0.2.11", 80, None),
        ("login", "192.0.2.11", 443, context),
    ]:
        serve(name, port, address, tls)
    files, results = sorted(glob.glob(sys.argv[1] + "/*.yaml")), []
    for number, path in enumerate(files):
        for has_snippet, problems in judge(path, number):
            results.append((has_snippet, problems))
            for problem in problems:
                print(f"  {os.path.basename(path)}: {problem}", flush=True)
    plain = [problems for has_snippet, problems in results if not has_snippet]
    working, unprotected = sum(not problems for problems in plain), sum(
        "UNPROTECTED" in str(problems) for _, problems in results
    )
    print(
        f"{len(files)} files, {len(results)} Ingresses; {working} of the {len(plain)} without snippets work; {unprotected} lack protection"
    )
    aims = [len(files) >= 40, working >= 0.95 * len(plain), unprotected == 0]
    print(f"{sum(aims)} passed, {aims.count(False)} failed")
    return 0 if all(aims) else 1


sys.exit(main())
