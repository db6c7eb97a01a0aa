"""The annotations of ingress-nginx on the real HAProxy; tests/e2e/network/ingress_nginx.sh runs this.

Expected values are from the documentation, the template and the Lua files of ingress-nginx 1.15.1. The functions in
NGINX_TOO also pass against nginx 1.22 with nginx.conf, which has the directives that those annotations stand for.
"""

import base64
import collections
import concurrent.futures
import contextlib
import itertools
import os
import queue
import re
import socket
import ssl
import sys
import time

import grpc
from fixture import POD, WORK, apply, certificate, client_context, get, read, received, run, secret, serve
from fixture import ingress, service, thing, until

AUTH = "http://login.default.svc.cluster.local/auth"
failures = []


def check(response, status=200, sent=None, **seen):
    """`sent` has headers of the response, and `seen` what the pod has received. None stands for an absent one."""
    wanted = {"status": status, **(sent or {}), **seen}
    got = {"status": response.status, **{name: response.headers.get(name) for name in sent or {}}}
    got.update({name: response.seen.get(name.replace("_", "-")) for name in seen})
    that(got == wanted, f"{response.url}: wanted {wanted}, got {got} {response.text[:100]}")
    return response


def that(holds, message):
    if not holds:
        failures.append(message)


def redirects(response, status, location):
    check(response, status, {"location": location})


def login(user, password="sesame"):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def prepare():
    for name, issuer, is_ca in [
        ("ca", None, True),
        ("other-ca", None, True),
        ("middle", "ca", True),
        ("lower", "middle", True),
        ("site", None, False),
        ("ann", "ca", False),
        ("bob", "middle", False),
        ("deep", "lower", False),
        ("eve", "other-ca", False),
        ("pod.internal", "ca", False),
    ]:
        certificate(name, issuer, is_ca)
    run("sh", "-c", "cat middle.crt ca.crt >>bob.crt && cat lower.crt middle.crt >>deep.crt")
    hashes = {kind: run("openssl", "passwd", f"-{kind}", "sesame").strip() for kind in ("apr1", "1", "5", "6")}
    hashes["bcrypt"] = "$2b$04$HnZyJp/xo2SbsxE/K.1ePeOpXcGGTiwJUfAU9BTfPnRGak9ZaVe.y"
    hashes["sha"] = "{SHA}" + run("sh", "-c", "printf sesame | openssl sha1 -binary | base64").strip()
    hashes["long"] = run("openssl", "passwd", "-apr1", "a long password of more than 32 bytes").strip()
    with open(f"{WORK}/htpasswd", "w") as file:
        file.write("# users\n" + "".join(f"user-{kind}:{text}\n" for kind, text in hashes.items()))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{WORK}/pod.internal.crt", f"{WORK}/pod.internal.key")
    context.load_verify_locations(f"{WORK}/ca.crt")
    context.verify_mode = ssl.CERT_OPTIONAL
    for name, port in [("one", 8001), ("two", 8002), ("three", 8003), ("login", 8004)]:
        serve(name, port)
    serve("secure", 8443, tls=context)
    serve("second", 8001, "192.0.2.11")
    serve("loopback", 8004, "127.0.0.1")
    serve("link-local", 8004, "169.254.7.7")


def objects():
    pair = {"tls.crt": read("ann.crt"), "tls.key": read("ann.key")}
    mtls = {"tls": True, "auth_tls_secret": "default/ca"}
    external = lambda name, host: thing(
        "v1",
        "Service",
        name,
        spec={"type": "ExternalName", "externalName": host, "ports": [{"port": 80, "targetPort": 8004}]},
    )
    lenient = ingress("lenient", auth_url=AUTH, auth_response_headers="X-User")
    lenient["metadata"]["annotations"]["keelson.io/underscores-in-headers"] = "true"
    return [
        lenient,
        thing("v1", "Namespace", "tenant"),
        *service("one", 8001),
        *service("two", 8002),
        *service("three", 8003),
        *service("login", 8004),
        *service("secure", 8443),
        *service("calls", 8005),
        *service("pair", 8001, [POD, "192.0.2.11"]),
        *service("empty", 8001, []),
        *service("later", 8443, []),
        secret("bob", {"ca.crt": read("ca.crt"), "tls.crt": read("bob.crt"), "tls.key": read("bob.key")}),
        ingress(
            "verified-later",
            "/=later",
            backend_protocol="HTTPS",
            proxy_ssl_secret="default/bob",
            proxy_ssl_verify="on",
            proxy_ssl_name="pod.internal",
        ),
        *service("own", 8003, namespace="tenant"),
        external("far", "far.outside.test"),
        external("near", "near.outside.test"),
        secret("site", {"tls.crt": read("site.crt"), "tls.key": read("site.key")}),
        secret("ca", {"ca.crt": read("ca.crt")}),
        secret("other-ca", {"ca.crt": read("other-ca.crt")}),
        secret("proxy", {"ca.crt": read("ca.crt"), **pair}),
        secret("users", {"auth": read("htpasswd")}),
        secret("map", {"ann": "{PLAIN}sesame"}),
        thing("v1", "ConfigMap", "headers", data={"X-From": "map"}),
        ingress("paths", "/=one /im=two P:/pre=two E:/pre/exact=three /dir/=three E:/docs/=three E:/pre/=three"),
        ingress("regex", r"/=one /a/[a-z]{3}=two /a/bar=three /pics/.*\.png$=three /x(?!y)=two", use_regex="true"),
        ingress("rewrite", "/app(/|$)(.*)=one /opt(/x)?/(.*)=two", rewrite_target="/$2", x_forwarded_prefix="/app"),
        ingress("rewrite-beside", "P:/other=three", "rewrite.test"),
        ingress("query", "/(.*)=one", rewrite_target="/index?page=$1", upstream_vhost="$service_name.$namespace"),
        ingress("away", "/(.*)=one", rewrite_target="https://$host/new/$1"),
        ingress("slow", r"/(.*)(.*)(.*)(.*)(.*)(?=x)y=one /(?:(?=.*$).)*\d=one /=two", use_regex="true"),
        ingress("tls", tls=True),
        ingress("tls-plain", "/plain=one", "tls.test", ssl_redirect="false"),
        ingress("tls-slash", "/slash=one", "tls.test", preserve_trailing_slash="true"),
        ingress("forced", force_ssl_redirect="true"),
        ingress("root", app_root="/start"),
        ingress("moved", permanent_redirect="https://new.test$request_uri", permanent_redirect_code=308),
        ingress("later", temporal_redirect="https://new.test/it's"),
        ingress("short", from_to_www_redirect="true"),
        ingress("named", server_alias="alias.test, paths.test", whitelist_source_range="127.0.0.1"),
        ingress(
            "responses",
            proxy_redirect_from="http://inner/",
            proxy_redirect_to="https://$host/app/",
            custom_headers="headers",
            proxy_cookie_path="/ /app/",
            proxy_cookie_domain="inner responses.test",
        ),
        ingress("https", "/=secure", backend_protocol="HTTPS"),
        ingress(
            "verified",
            "/=secure",
            backend_protocol="HTTPS",
            proxy_ssl_secret="default/proxy",
            proxy_ssl_verify="on",
            proxy_ssl_name="pod.internal",
        ),
        ingress(
            "misnamed",
            "/=secure",
            backend_protocol="HTTPS",
            proxy_ssl_secret="default/proxy",
            proxy_ssl_verify="on",
            proxy_ssl_name="other",
        ),
        ingress("through", "/=secure", ssl_passthrough="true", denylist_source_range="127.0.0.2"),
        ingress("timeout", proxy_read_timeout=1, proxy_body_size="2k"),
        ingress("streamed", proxy_request_buffering="off"),
        ingress("outside-slow", "/=far", proxy_read_timeout=1),
        ingress("to-external", auth_url="http://far.default.svc.cluster.local:8004/auth"),
        ingress("to-pods", auth_url="http://login.default.svc.cluster.local:8004/auth"),
        ingress("unlimited", proxy_body_size=0),
        ingress("grpc", "/=calls", backend_protocol="GRPC", proxy_body_size="2k"),
        ingress("spare", "/=empty", default_backend="two"),
        ingress("outside", "/far=far /near=near"),
        ingress(
            "sticky",
            "/shop=pair",
            affinity="cookie",
            session_cookie_name="route",
            session_cookie_max_age=60,
            session_cookie_samesite="Lax",
        ),
        ingress("hashed", "/=pair", upstream_hash_by="$arg_user"),
        ingress("cors", enable_cors="true", auth_type="basic", auth_secret="users"),
        ingress(
            "origins",
            enable_cors="true",
            cors_allow_origin="https://*.a.test, https://b.test:8443",
            cors_allow_credentials="false",
        ),
        ingress("sources", whitelist_source_range="127.0.0.7/29, 198.51.100.1, ::1", denylist_source_range="127.0.0.2"),
        ingress("sources-open", "/open=two", "sources.test"),
        ingress("proxied"),
        ingress("proxied-inside", "/inside=one", "proxied.test", whitelist_source_range="127.0.0.0/8"),
        ingress("underscore", kind="keelson", auth_url=AUTH, auth_response_headers="X_User"),
        ingress("no-ipv6", whitelist_source_range="fd00::/8"),
        ingress("mixed", "P:/=one", kind="keelson"),
        ingress("mixed-admin", "P:/admin=one", "mixed.test", whitelist_source_range="127.0.0.2"),
        ingress("basic", auth_type="basic", auth_secret="users", auth_realm="Shop"),
        ingress("by-map", auth_type="basic", auth_secret="default/map", auth_secret_type="auth-map"),
        ingress("any", auth_type="basic", auth_secret="users", whitelist_source_range="127.0.0.2", satisfy="any"),
        ingress("no-secret", auth_type="basic", auth_secret="late"),
        ingress("digest", auth_type="digest", auth_secret="users"),
        # Below *.test, the host would belong to whichever namespace the controller saw first.
        ingress(
            "foreign", "/=own", "foreign.example", namespace="tenant", auth_type="basic", auth_secret="default/users"
        ),
        ingress("external", auth_url=AUTH, auth_response_headers="X-User", auth_proxy_set_headers="headers"),
        ingress("signin", auth_url=AUTH, auth_signin="https://$host/start"),
        *(
            ingress(f"to-{name}", auth_url=f"http://{host}:8004/auth")
            for name, host in [
                ("far", "far.outside.test"),
                ("near", "near.outside.test"),
                ("loopback", "127.0.0.1"),
                ("link", "169.254.7.7"),
                ("mapped", "[::ffff:127.0.0.1]"),
                ("zero", "0.0.0.0"),
            ]
        ),
        ingress("loop", host="loop.outside.test", auth_url="http://$host/auth"),
        ingress("mtls", auth_tls_pass_certificate_to_upstream="true", ssl_redirect="false", **mtls),
        ingress("mtls-beside", "/beside=two", "mtls.test"),
        ingress("mtls-cn", auth_tls_match_cn="CN=(ann|x)$", **mtls),
        ingress("mtls-optional", auth_tls_verify_client="optional", **mtls),
        ingress("mtls-page", auth_tls_error_page="https://help.test/", **mtls),
        ingress("mtls-other", auth_tls_secret="other-ca"),
        ingress("rate", limit_rpm=2, limit_burst_multiplier=2, limit_whitelist="127.0.0.3"),
        ingress("second", limit_rps=1),
        ingress("open", limit_connections=2),
        ingress("canary"),
        ingress("half"),
        ingress("half-sticky", affinity="cookie"),
        ingress("canary-new", "/=two", "canary.test", canary="true", canary_by_header="X-New", canary_by_cookie="new"),
        ingress(
            "half-new",
            "/=two",
            "half.test",
            canary="true",
            canary_weight=50,
            canary_by_header="X-Who",
            canary_by_header_pattern="^dev-",
        ),
        ingress("half-sticky-new", "/=two", "half-sticky.test", canary="true", canary_weight=50),
        ingress("thief", "/=own", "paths.test", namespace="tenant", canary="true", canary_weight=100),
        ingress("mirror", mirror_target="http://two.default.svc$request_uri"),
        ingress("snippet", configuration_snippet="deny all;"),
        ingress("unknown", ssl_ciphers="HIGH", proxy_buffers_number=8),
        ingress("wild", "/=three", "*.test"),
        ingress("narrow", "/only=one"),
        ingress("last"),
    ]


def paths():
    for uri, pod in [
        ("imx", "two"),
        ("pre", "two"),
        ("pre/x", "two"),
        ("prefix", "one"),
        ("pre/exact", "three"),
        ("pre/exact/", "two"),
        ("/pre", "two"),
        ("%70re/x", "two"),
        ("x/../pre", "two"),
        ("pre%2Fexact", "three"),
        ("PRE", "one"),
        ("dir/", "three"),
        ("docs/", "three"),
        ("docs/x", "one"),
    ]:
        check(get(f"paths.test/{uri}"), pod=pod, uri=f"/{uri}")
    redirects(get("paths.test/dir?a=1"), 301, "http://paths.test/dir/?a=1")
    for uri in ["docs", "/docs", "%64ocs"]:
        redirects(get(f"paths.test/{uri}?a=1"), 301, "http://paths.test/docs/?a=1")
    for uri in ["../x", "%zz", "a%00"]:
        check(get(f"paths.test/{uri}"), 400)
    check(get("narrow.test/other"), 404)
    for uri, pod in [
        ("a/bar", "two"),
        ("A/BARS", "two"),
        ("a/b", "one"),
        ("pics/a.png", "three"),
        ("pics/a.pngx", "one"),
        ("xz", "two"),
        ("xy", "one"),
    ]:
        check(get(f"regex.test/{uri}"), pod=pod)


def rewrites():
    for uri, new in [
        ("app", "/"),
        ("app/a/b?q=1", "/a/b?q=1"),
        ("APP/x", "/x"),
        ("app/a%20b%3Fc%25", "/a%20b%3Fc%25"),
        ("app/%C3%A4", "/%C3%A4"),
        ("app//a/./b", "/a/b"),
        ("app/a%0D%0Ab", "/a%0D"),
        ("opt/y", "/y"),
        ("opt/x/y", "/y"),
    ]:
        check(get(f"rewrite.test/{uri}"), uri=new, x_forwarded_prefix="/app")
    check(get("rewrite.test/apps"), 404)
    check(get("rewrite.test/OTHERS"), pod="three", uri="/OTHERS")
    check(get("query.test/a?b=1"), uri="/index?page=a&b=1", host="one.default")
    check(get("query.test/a%26b"), uri="/index?page=a%26b")
    redirects(get("away.test/a?b=1"), 302, "https://away.test/new/a?b=1")


def sources():
    for source, status in [("127.0.0.1", 200), ("127.0.0.2", 403), ("127.0.0.8", 403), ("::1", 200)]:
        check(get("sources.test/", source=source), status)
    check(get("sources.test/", {"X-Forwarded-For": "198.51.100.1"}, source="127.0.0.8"), 403)
    check(get("sources.test/open", source="127.0.0.8"), pod="two")
    check(get("sources.test/open/../x", source="127.0.0.8"), 403)


def passwords():
    check(get("basic.test/"), 401, {"www-authenticate": 'Basic realm="Shop"'})
    for kind in ["apr1", "1", "5", "6", "sha", "bcrypt"]:
        check(get("basic.test/", login(f"user-{kind}")), authorization=None)
        check(get("basic.test/", login(f"user-{kind}", "wrong")), 401)
    check(get("basic.test/", login("user-long", "a long password of more than 32 bytes")))
    for header in [login("nobody"), login("user-1", ""), {"Authorization": "Basic !"}, {"Authorization": "Bearer x"}]:
        check(get("basic.test/", header), 401)
    check(get("any.test/", source="127.0.0.2"))
    check(get("any.test/"), 401)
    check(get("any.test/", login("user-sha")))


def external_authentication():
    check(get("external.test/"), 401)
    check(
        get("external.test/", {"X-Auth": "status=401&h-www-authenticate=Bearer"}), 401, {"www-authenticate": "Bearer"}
    )
    for answer, status in [(403, 403), (302, 500), (404, 500)]:
        check(get("external.test/", {"X-Auth": f"status={answer}"}), status)
    check(get("external.test/", {"X-Auth": "status=202", "X-User": "root"}), x_user=None)
    check(
        get("external.test/a?b", {"X-Auth": "h-x-user=ann&h-set-cookie=a=1"}, "POST", b"12345"),
        200,
        {"set-cookie": "a=1"},
        x_user="ann",
        body=5,
    )
    asked = [seen for seen in received if seen["pod"] == "login"][-1]
    wanted = {
        "method": "GET",
        "body": 0,
        "x-original-method": "POST",
        "x-original-url": "http://external.test/a?b",
        "x-from": "map",
    }
    that(wanted.items() <= asked.items() and "x-keelson-to" not in asked, f"the service got {asked}")


def forged_headers():
    for claimed, client in [
        ("10.0.0.1, 198.51.100.2", "198.51.100.2"),
        ("10.0.0.1, 198.51.100.2, 127.0.0.9", "198.51.100.2"),
        ('127.0.0.1, ", 198.51.100.2', "198.51.100.2"),
        ("127.0.0.1 198.51.100.2", "198.51.100.2"),
        ("198.51.100.2:4444", "198.51.100.2"),
        ("[2001:db8::1]:4444", "2001:db8::1"),
        ("2001:db8::1", "2001:db8::1"),
        ("10.0.0.1, unknown", "127.0.0.9"),
    ]:
        sent = {"x-forwarded-for": "127.0.0.1", "X-Forwarded-For": claimed, "X-Real-IP": "10.0.0.1"}
        check(get("proxied.test/", sent, source="127.0.0.9"), x_forwarded_for=client, x_real_ip=client)
        check(get("proxied.test/inside", sent, source="127.0.0.9"), 200 if client == "127.0.0.9" else 403)

    for name in "X_User X.User X_Forwarded_For X-Forwarded_Proto x.real.ip X_Original_URL SSL_Client_Verify".split():
        before = len(received)
        check(get("external.test/", {"X-Auth": "status=200", name: "forged"}))
        that("forged" not in str(received[before:]), f"{name} reaches the pod or the login service")


def forwarding():
    for host, api_key in [("external.test", None), ("underscore.test", "1"), ("lenient.test", "1")]:
        names = ["X-User", "X_User", "X-Real-IP", "X-Forwarded-For", "X-Original-Forwarded-For", "Forwarded"]
        sent = {"X-Auth": "status=200", "api_key": "1", **dict.fromkeys(names, "forged")}
        seen = check(get(f"{host}/", sent), x_forwarded_for="127.0.0.1").seen
        that("forged" not in str(seen) and seen.get("api_key") == api_key, f"{host}: the pod got {seen}")

    chain = "10.0.0.1, ::ffff:c633:6402"
    for body in [b"x", iter([b"x"])]:
        response = get("proxied.test/", {"X-Forwarded-For": chain}, "POST", body, source="127.0.0.9")
        check(response, x_forwarded_for="198.51.100.2", x_original_forwarded_for=chain)

    for port, status in [(443, b"200"), (80, b"308")]:
        with socket.create_connection(("127.0.0.1", 80), 20, ("127.0.0.10", 0)) as balancer:
            head = f"PROXY TCP4 198.51.100.2 192.0.2.1 4444 {port}\r\nGET / HTTP/1.1\r\nHost: forced.test\r\n\r\n"
            balancer.sendall(head.encode())
            that(balancer.makefile("rb").readline().split()[1] == status, f"the PROXY protocol with port {port}")


def large_login_headers():
    token = "t" * 5000
    check(get("external.test/", {"X-Auth": f"h-x-user={token}"}), x_user=token)

    wishes = {"X-Auth": f"delay=0.1&h-x-user={token}&h-set-cookie={token}"}
    check(get("external.test/", wishes, "POST", b"x" * 200000), 200, {"set-cookie": token}, x_user=token, body=200000)


def limits():
    statuses = [get("rate.test/").status for _ in range(7)]
    that(statuses == [200] * 5 + [503] * 2, f"a rate of 2 with a burst of 4: {statuses}")
    check(get("rate.test/", source="127.0.0.2"))
    that(all(get("rate.test/", source="127.0.0.3").status == 200 for _ in range(7)), "an exempt source is limited")
    until("the limit for a second", lambda: get("second.test/").status == 503)
    until("the bucket drains", lambda: get("second.test/").status == 200)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        slow = [pool.submit(get, "open.test/held?delay=1.5") for _ in range(2)]
        until("two requests wait", lambda: sum(seen["uri"].startswith("/held") for seen in received) == 2)
        check(get("open.test/"), 503)
        late = pool.submit(get, "timeout.test/?delay=3")
        for one in slow:
            check(one.result())
        until("they have ended", lambda: get("open.test/").status == 200)
        check(late.result(), 504)
    check(get("timeout.test/", method="POST", body=b"x" * 2048), body=2048)
    check(get("timeout.test/", {"Content-Length": "2049"}, "POST"), 413)
    check(get("paths.test/", {"Content-Length": str(2**20 + 1)}, "POST"), 413)
    check(get("timeout.test/", method="POST", body=iter([b"x" * 1024] * 2)), body=2048)
    check(get("timeout.test/?delay=2", method="POST", body=iter([b"x"])), 504)
    check(get("timeout.test/?chunks", method="POST", body=iter([b"x" * 683] * 3)), 413)
    that(all(seen["uri"] != "/?chunks" for seen in received), "a pod has received all chunks of a large body")


# curl drops a response if the stream's reset follows it while curl is sending. Node.js reports it.
HTTP2_UPLOAD = """
const headers = { ':method': process.argv[1], ':authority': process.argv[2] };
const stream = require('http2').connect('http://127.0.0.1').request(headers, { endStream: false });
stream.on('response', response => process.stdout.write(`${response[':status']}`, () => process.exit()));
process.stdin.pipe(stream);
"""


def unsized_bodies():
    sizes = [2**20, 2**20 + 1]
    for host, method, size in itertools.product(["paths.test", "streamed.test"], ["POST", "GET"], sizes):
        curl = f"curl -s -X {method} -T - -H Host:{host} -H Expect: -o /dev/null -w %{{http_code}} 127.0.0.1/"
        for command in curl.split(), ["node", "-e", HTTP2_UPLOAD, method, host]:
            before = len(received)
            got = run(*command, text="x" * size), [seen["body"] for seen in received[before:]]
            wanted = ("200", [size]) if size == 2**20 else ("413", [])
            that(got == wanted, f"{host}, {command[0]}, {method} of {size} bytes: {got}")
    plain, counted = (
        get("streamed.test/", method="POST", body=body, source="127.0.0.2").seen for body in [b"x", iter([b"x"])]
    )
    differing = {name for name in {*plain, *counted} if plain.get(name) != counted.get(name)}
    that(differing == {"content-length", "transfer-encoding", "x-request-id"}, f"{plain} differs from {counted}")


def cut_bodies():
    """A client must not be able to select the path of gRPC. On it, some bodies that are cut after a pause look complete."""

    def chunks():
        yield b"x" * (2**20 - 100)
        time.sleep(0.05)
        yield b"x" * 101

    for _ in range(60):
        check(get("streamed.test/?cut", {"Content-Type": "application/grpc"}, method="POST", body=chunks()), 413)
    that(all(seen["uri"] != "/?cut" for seen in received), "a pod has taken a cut body for a complete one")


def grpc_streams():
    """A stream has no length, so its messages pass the counter of bodies."""
    sizes = []

    def echo(messages, context):
        for message in messages:
            sizes.append(len(message))
            yield message
            if message == b"stop":
                context.abort(grpc.StatusCode.ALREADY_EXISTS, "stopped")

    def call(*messages):
        """Sends each message only after the response to the previous one."""
        outgoing, responses = queue.Queue(), []
        stream = channel.stream_stream("/test.Echo/Echo")(iter(outgoing.get, None), timeout=60)
        with contextlib.suppress(grpc.RpcError):
            for message in messages:
                outgoing.put(message)
                responses.append(next(stream))
        outgoing.put(None)
        return responses, stream.code(), stream.details()

    handler = grpc.method_handlers_generic_handler("test.Echo", {"Echo": grpc.stream_stream_rpc_method_handler(echo)})
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), [handler])
    server.add_insecure_port(f"{POD}:8005")
    server.start()
    options = [("grpc.default_authority", "grpc.test"), ("grpc.enable_http_proxy", 0)]
    with grpc.insecure_channel("127.0.0.1:80", options) as channel:
        messages = [letter * 500 for letter in [b"a", b"b", b"c"]]  # with their echoes, they would exceed the limit
        got = call(*messages)
        that(got[:2] == (messages, grpc.StatusCode.OK), f"a stream: {len(got[0])} messages, {got[1:]}")
        for more in [[], [b"more"]] * 10:  # with more, the client is still sending when the call ends
            got = call(b"a", b"stop", *more)
            that(got == ([b"a", b"stop"], grpc.StatusCode.ALREADY_EXISTS, "stopped"), f"a status in trailers: {got}")
        got = call(b"a", b"x" * 2048)
        that(got[0] == [b"a"] and got[1] != grpc.StatusCode.OK, f"a stream above the limit: {got}")
        that(2048 not in sizes, "a pod has received a message above the limit")
    server.stop(0)


def response_headers():
    response = get(
        "responses.test/?status=302&h-location=http://inner/x&h-set-cookie=a=1%3B%20Domain=.INNER%3B%20Path=/x"
    )
    check(
        response,
        302,
        {"location": "https://responses.test/app/x", "set-cookie": "a=1; Domain=.responses.test; Path=/app/x"},
    )


def redirections():
    redirects(get("tls.test/a/"), 308, "https://tls.test/a")
    redirects(get("tls.test/slash/"), 308, "https://tls.test/slash/")
    check(get("tls.test/plain"), 200, {"strict-transport-security": None})
    check(get("tls.test/.well-known/acme-challenge/x"))
    response = get("https://tls.test/", {"Proxy": "x", "X-Real-IP": "1.2.3.4"})
    check(
        response,
        200,
        {"strict-transport-security": "max-age=31536000; includeSubDomains"},
        x_real_ip="127.0.0.1",
        x_scheme="https",
        proxy=None,
    )
    that(re.fullmatch("[0-9a-f]{32}", response.seen.get("x-request-id", "")), f"the request's ID: {response.seen}")
    redirects(get("forced.test/a?b"), 308, "https://forced.test/a?b")
    check(get("forced.test/", {"X-Forwarded-Proto": "https"}, source="127.0.0.9"))
    redirects(get("root.test/"), 302, "http://root.test/start")
    check(get("root.test/start"))
    redirects(get("moved.test/a?b"), 308, "https://new.test/a?b")
    redirects(get("later.test/a"), 302, "https://new.test/it's")
    redirects(get("www.short.test/a/"), 308, "http://short.test/a")
    check(get("alias.test/"), pod="one")
    check(get("alias.test/", source="127.0.0.2"), 403)
    check(get("responses.test/"), 200, {"x-from": "map"})


def backends():
    check(get("https.test/"), pod="secure")
    that("ann" in check(get("verified.test/"), pod="secure").seen.get("peer", ""), "the proxy's certificate")
    check(get("misnamed.test/"), 503)
    response = check(get("https://through.test/", context=client_context("ann")), pod="secure", x_forwarded_for=None)
    that("ann" in response.seen.get("peer", ""), "the client's certificate does not pass through")
    try:
        that(False, f"a denied source passes through: {get('https://through.test/', source='127.0.0.2')}")
    except OSError:
        pass
    check(get("unlimited.test/", method="POST", body=b"x" * 2**21), body=2**21)
    check(get("spare.test/"), pod="two", x_code="503")
    check(get("outside.test/far"), pod="login")
    check(get("outside.test/near"), 502)
    check(get("outside-slow.test/?delay=20"), 504)
    check(get("to-external.test/", {"X-Auth": "status=200"}))
    check(get("to-pods.test/", {"X-Auth": "status=200"}), pod="one")
    check(get("to-pods.test/", {"X-Auth": "status=401"}), 401)
    check(get("mirror.test/copied?a", method="POST", body=b"123"), pod="one")
    until(
        "the mirror",
        lambda: any((seen["pod"], seen["uri"], seen["body"]) == ("two", "/copied?a", 3) for seen in received),
    )


def pods_of(url, headers=None, count=40):
    return collections.Counter(get(url, headers).seen.get("pod") for _ in range(count))


def sessions():
    that(len(pods_of("sticky.test/shop")) == 2, "new sessions reach one pod")
    for _ in range(2):
        first = get("sticky.test/shop")
        cookie = first.headers.get("set-cookie", "")
        that(
            re.fullmatch(r"route=\w+\|\w+; Max-Age=60; Path=/shop; HttpOnly; SameSite=Lax", cookie),
            f"the cookie: {cookie}",
        )
        sent = {"Cookie": "a=1; " + cookie.partition(";")[0]}
        that(pods_of("sticky.test/shop", sent, 6) == {first.seen["pod"]: 6}, "a session moves")
        check(get("sticky.test/shop", sent), 200, {"set-cookie": None}, cookie=sent["Cookie"])
    that(len(pods_of("hashed.test/?user=ann", count=6)) == 1, "a key moves")
    that(len({get(f"hashed.test/?user={i}").seen["pod"] for i in range(60)}) == 2, "all keys reach one pod")


def canaries():
    for headers, pod in [
        ({}, "one"),
        ({"X-New": "always"}, "two"),
        ({"Cookie": "new=always"}, "two"),
        ({"X-New": "never", "Cookie": "new=always"}, "one"),
    ]:
        check(get("canary.test/", headers), pod=pod)
    that(pods_of("half.test/").keys() == {"one", "two"}, "a weight of 50")
    that(pods_of("half.test/", {"X-Who": "dev-ann"}).keys() == {"two"}, "a header's pattern")
    for first in {
        response.seen["pod"]: response for response in (get("half-sticky.test/") for _ in range(40))
    }.values():
        sent = {"Cookie": first.headers["set-cookie"].partition(";")[0]}
        that(pods_of("half-sticky.test/", sent, 20).keys() == {first.seen["pod"]}, "a session leaves its version")


def cors():
    all_origins = {
        "access-control-allow-origin": "*",
        "access-control-allow-credentials": "true",
        "access-control-max-age": "1728000",
        "access-control-allow-methods": "GET, PUT, POST, DELETE, PATCH, OPTIONS",
    }
    check(get("cors.test/", method="OPTIONS"), 204, all_origins)
    check(get("cors.test/"), 401, all_origins)
    check(get("cors.test/", login("user-sha")), 200, all_origins)
    for origin, is_allowed in [
        ("https://x.a.test", True),
        ("https://b.test:8443", True),
        ("https://x.y.a.test", False),
        ("https://b.test", False),
        ("https://xa.test", False),
    ]:
        check(
            get("origins.test/", {"Origin": origin}),
            200,
            {"access-control-allow-origin": origin if is_allowed else None, "access-control-allow-credentials": None},
        )


def client_certificates():
    ann = client_context("ann")
    response = check(
        get("https://mtls.test/", context=ann),
        ssl_client_verify="SUCCESS",
        ssl_client_subject_dn="CN=ann",
        ssl_client_issuer_dn="CN=ca",
    )
    that(
        response.seen.get("ssl-client-cert", "").startswith("-----BEGIN%20CERTIFICATE-----%0A"),
        f"the certificate: {response.seen}",
    )
    for name, status in [(None, 400), ("eve", 400), ("bob", 200), ("deep", 400)]:
        check(get("https://mtls.test/", context=client_context(name)), status)
    check(get("https://mtls.test/", context=ann, server_name="mtls-other.test"), 421)


def guards():
    check(get("mtls.test/"), 400)
    check(get("https://mtls.test/beside"), 400)
    check(get("https://mtls-cn.test/", context=client_context("ann")), ssl_client_cert=None)
    check(get("https://mtls-cn.test/", context=client_context("bob")), 403)
    check(
        get("https://mtls-optional.test/", {"ssl-client-verify": "SUCCESS", "ssl-client-subject-dn": "CN=root"}),
        ssl_client_verify="NONE",
        ssl_client_subject_dn=None,
    )
    check(get("https://mtls-optional.test/", context=client_context("eve")), 400)
    redirects(get("https://mtls-page.test/"), 302, "https://help.test/")
    eve = client_context("eve")
    session = check(get("https://mtls-other.test/", context=eve)).session
    check(get("https://mtls.test/", context=eve, session=session), 400)
    check(get("no-ipv6.test/", source="::1"), 403)
    for hops, status in [("198.51.100.1", 200), ("198.51.100.1, 127.0.0.9", 200), ("198.51.100.1, 198.51.100.2", 403)]:
        check(get("sources.test/", {"X-Forwarded-For": hops}, source="127.0.0.9"), status)
    for uri in ["admin", "/admin", "%61dmin/x", "ADMIN", "x/../admin"]:
        check(get(f"mixed.test/{uri}"), 403)
    check(get("mixed.test/admin", source="127.0.0.2"))
    check(get("by-map.test/", login("ann")))
    for host, status in [("no-secret", 503), ("digest", 403), ("snippet", 403), ("unknown", 200)]:
        check(get(f"{host}.test/", login("user-sha")), status)
    check(get("foreign.example/", login("user-sha")), 403)
    redirects(get("signin.test/a?b=1"), 302, "https://signin.test/start?rd=http://signin.test%2Fa%3Fb%3D1")
    for name, status in [("far", 200), ("near", 500), ("loopback", 500), ("link", 500), ("mapped", 500), ("zero", 500)]:
        check(get(f"to-{name}.test/", {"X-Auth": "status=200"}), status)
    that(
        not any(seen["pod"] in ("loopback", "link-local") for seen in received), "the node's own addresses were reached"
    )
    check(get("loop.outside.test/"), 500)


def costly_patterns():
    check(get("slow.test/" + "a" * 4000), 500)  # and not the wider rule
    check(get("regex.test/pics/" + "a" * 8000 + ".png"), pod="three")
    check(get("regex.test/" + "a" * 9000), 414)
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        flood = [pool.submit(get, "slow.test/" + "a" * 8000) for _ in range(20)]
        check(get("paths.test/"))
        that({one.result().status for one in flood} <= {500, 503}, "a costly pattern has passed a request on")


def changes():
    before = get_metric("keelson_ingress_loads_total")
    apply(
        [
            secret("late", {"auth": "ann:{PLAIN}sesame"}),
            *service("new", 8002),
            ingress("added", "/(.*)=new", rewrite_target="/new/$1", enable_cors="true"),
        ]
    )
    until("a new Ingress", lambda: get("added.test/x").seen.get("uri") == "/new/x")
    check(get("added.test/x", method="POST", body=iter([b"x"])), pod="two", body=1)
    until("a new Secret", lambda: get("no-secret.test/", login("ann")).status == 200)
    apply([secret("late", {"auth": "ann:{PLAIN}changed"})], "replace")
    until("a changed password", lambda: get("no-secret.test/", login("ann")).status == 401)
    apply([ingress("added")], "delete")
    until("a deleted Ingress", lambda: get("added.test/x").seen.get("pod") == "three")
    certificate_changes()
    added_pods()
    that(get_metric("keelson_ingress_loads_total") == before, "a rule, a Service or a certificate has reloaded HAProxy")


def added_pods():
    """They get the settings of their backends, although no configuration has them."""
    serve("third", 8001, "192.0.2.12")
    apply([service("later", 8443)[1], service("pair", 8001, ["192.0.2.11", "192.0.2.12"])[1]], "replace")
    until("the first pod", lambda: "bob" in get("verified-later.test/").seen.get("peer", ""))
    until("the replaced pod", lambda: pods_of("sticky.test/shop", count=6).keys() == {"second", "third"})
    sessions()


def certificate_changes():
    def pair(name):
        return secret(
            "fresh", {"tls.crt": read(f"{name}.crt"), "tls.key": read(f"{name}.key")}, type="kubernetes.io/tls"
        )

    def shows(host, name):
        return get(f"https://{host}.test/").certificate == ssl.PEM_cert_to_DER_cert(read(f"{name}.crt"))

    def fresh(*hosts):
        made = ingress("fresh")
        made["spec"]["tls"] = [{"hosts": [f"{host}.test" for host in hosts], "secretName": "fresh"}]
        return made

    apply([pair("ann"), fresh("fresh")])
    until("a new certificate", lambda: shows("fresh", "ann"))
    apply([pair("eve")], "replace")
    until("a renewed certificate", lambda: shows("fresh", "eve"))
    apply([fresh("fresh", "second-name")], "replace")
    until("a further host", lambda: shows("second-name", "eve"))
    that(shows("fresh", "eve"), "the first host has lost its certificate")
    apply([fresh()], "delete")
    until("a removed certificate", lambda: not shows("fresh", "eve") and not shows("second-name", "eve"))
    keys = [name for name in os.listdir(f"{WORK}/state") if re.fullmatch(r"\w{64}\.pem", name)]
    that(all(read("eve.key") not in read(f"state/{name}") for name in keys), "an unused key stays on disk")
    apply([fresh("fresh")])
    until("the same certificate again", lambda: shows("fresh", "eve"))


def get_metric(name):
    return re.search(f"(?m)^{name} (.*)", run("curl", "-sf", "http://127.0.0.1:10254/metrics"))[1]


NGINX_TOO = [
    paths,
    rewrites,
    sources,
    passwords,
    external_authentication,
    forged_headers,
    limits,
    response_headers,
    client_certificates,
]
OTHERS = [
    redirections,
    backends,
    unsized_bodies,
    cut_bodies,
    grpc_streams,
    sessions,
    canaries,
    cors,
    guards,
    forwarding,
    large_login_headers,
    costly_patterns,
    changes,
]


def main():
    prepare()
    if os.environ.get("NGINX_PROGRAM"):
        run(os.environ["NGINX_PROGRAM"], "-p", WORK, "-e", "nginx.log", "-c", f"{WORK}/nginx.conf")
    else:
        warnings = apply(objects())
        for wanted in [
            "configuration-snippet.: may restrict access",
            "ssl-ciphers.: has no effect",
            "proxy-buffers-number.: has no effect",
        ]:
            that(re.search(wanted, warnings), f"no warning /{wanted}/")
        that("rewrite-target" not in warnings, "a warning for an honored annotation")
    until("the last Ingress", lambda: get("last.test/").seen.get("pod") == "one")
    for test in NGINX_TOO + ([] if os.environ.get("NGINX_PROGRAM") else OTHERS):
        began = time.monotonic()
        test()
        print(f"  {test.__name__} after {time.monotonic() - began:.1f} s", flush=True)


try:
    main()
finally:
    print("".join(f"FAILED: {failure}\n" for failure in failures), end="")
sys.exit(1 if failures else 0)
