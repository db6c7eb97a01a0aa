"""Buffered uploads, and open connections while pods are replaced; ingress_traffic.sh runs this."""

import concurrent.futures
import http.client
import os
import select
import socket
import threading
from collections.abc import Iterator

import grpc
import wire
from fixture import POD, get, ingress, read, received, run, serve, service, until
from guards_cluster import Controller, put

MIB = 2**20
CHUNKED = "POST /raw HTTP/1.1\r\nHost: {}\r\nTransfer-Encoding: chunked\r\n\r\n"


def begin_upload(host: str, size: int, end: bytes = b"") -> socket.socket:
    client = socket.create_connection(("127.0.0.1", 80), 20)
    client.sendall(CHUNKED.format(host).encode() + b"%x\r\n%s\r\n%s" % (size, b"x" * size, end))
    return client


def read_until(connection: socket.socket, wanted: bytes) -> bytes:
    text = b""
    while wanted not in text:
        piece = connection.recv(4096)
        assert piece, f"{wanted!r} is not in {text[:200]!r}"
        text += piece
    return text


def is_broken(connection: socket.socket) -> bool:
    try:
        connection.send(b"x")
        return False
    except ConnectionError:
        return True


def lengths() -> None:
    for host in ["web.test", "own.test"]:
        for size in [0, 5000, 3 * MIB]:
            seen = get(f"{host}/", method="POST", body=iter([b"x" * size])).seen
            assert seen.get("content-length") == str(size) and seen["body"] == size, seen


def streaming() -> None:
    """Only a Service turns buffering off."""

    def is_buffered(host: str) -> bool:
        return "content-length" in get(f"{host}/", method="POST", body=iter([b"x"])).seen

    def annotate(name: str, value: str) -> None:
        run(os.environ["KUBECTL"], "annotate", "--overwrite", name, f"keelson.io/request-buffering={value}")

    annotate("ingressclass/keelson", "false")
    until("the Event", lambda: "give it to a Service" in run(os.environ["KUBECTL"], "get", "events", "-A"))
    assert is_buffered("own.test") and is_buffered("web.test")

    annotate("service/raw", "false")
    annotate("service/web", "false")
    until("a streamed body", lambda: not is_buffered("own.test"))

    with socket.create_server((POD, 8003)) as listener:
        listener.settimeout(20)
        with begin_upload("raw.test", 3) as client, listener.accept()[0] as pod:
            read_until(pod, b"xxx")
            pod.sendall(b"HTTP/1.1 200 OK\r\n\r\nduplex")
            read_until(client, b"duplex")

    annotate("service/web", "true")
    until("the Service's choice", lambda: is_buffered("own.test"))


def access_log() -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as log:
        log.bind(("127.0.0.1", 5140))
        log.settimeout(20)
        get("web.test/logged", {"X-Forwarded-For": "198.51.100.2"}, "POST", iter([b"x"]), source="127.0.0.9")
        while "/logged" not in (line := log.recv(4096).decode()):
            pass
    assert 'host="web.test" client=198.51.100.2' in line and "buffered" not in line and f"/{POD}:8001 " in line, line


def space() -> None:
    """A namespace has 4 MiB, and the first 128 KiB of a body are free."""

    def fits(size: int) -> bool:
        return get("web.test/", method="POST", body=iter([b"x" * size])).status == 200

    with begin_upload("web.test", 4 * MIB + 128 * 1024 + 1) as client:
        read_until(client, b"send it with Content-Length")
    begin_upload("web.test", 3 * MIB).close()
    until("the space of broken uploads is free", lambda: fits(4 * MIB))
    assert all(seen["uri"] != "/raw" for seen in received)


def responses() -> None:
    with socket.create_server((POD, 8003)) as listener:
        listener.settimeout(20)
        with begin_upload("raw.test", 3, b"0\r\n\r\n") as client, listener.accept()[0] as pod:
            read_until(pod, b"xxx")
            pod.sendall(b"HTTP/1.1 200 OK\r\n\r\nfirst event")
            read_until(client, b"first event")
            client.close()
            until("the pod learns that its client has left", lambda: is_broken(pod), 20)

        with begin_upload("raw.test", 4 * MIB, b"0\r\n\r\n") as client, listener.accept()[0] as pod:
            read_until(pod, b"xxx")
            pod.sendall(b"HTTP/1.1 401 No\r\nContent-Length: 5\r\n\r\nearly")
            read_until(client, b"early")

    until("only the command's own stream is left", lambda: Controller.ask("show sess").count("proto=") == 1, 30)


def end_with_large_response(upload: socket.socket) -> None:
    with socket.create_server((POD, 8003)) as listener:
        listener.settimeout(20)
        upload.sendall(b"0\r\n\r\n")
        pod = listener.accept()[0]

    with pod, http.client.HTTPResponse(upload) as response:
        read_until(pod, b"xxx")
        text = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (2 * MIB, b"y" * 2 * MIB)
        threading.Thread(target=pod.sendall, args=[text], daemon=True).start()

        response.begin()
        assert len(response.read()) == 2 * MIB


def replaced_process() -> None:
    def ask() -> bytes:
        connection.request("GET", "/", headers={"Host": "web.test"})
        return connection.getresponse().read()

    connection, before = http.client.HTTPConnection("127.0.0.1", timeout=20), Controller.haproxy_pid()
    assert b'"old"' in ask()
    upload = begin_upload("raw.test", 3)
    until("the upload is being buffered", lambda: "fe=spool" in Controller.ask("show sess"))
    put(ingress("reloader", "/=web", proxy_read_timeout=778))
    until("the reload", lambda: Controller.haproxy_pid() != before)

    put(*service("web", 8002))
    until("the new pod", lambda: get("web.test/").seen.get("pod") == "new")
    assert b'"new"' in ask(), "an open connection reaches a removed pod"

    with upload:
        end_with_large_response(upload)


def grpc_pod(port: int, ending: threading.Event) -> grpc.Server:
    def name(request: bytes, _: object) -> Iterator[bytes]:
        yield str(port).encode()
        if request:
            ending.wait()

    handler = grpc.method_handlers_generic_handler("Pod", {"Name": grpc.unary_stream_rpc_method_handler(name)})
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), [handler])
    server.add_insecure_port(f"{POD}:{port}")
    server.start()
    return server


def replaced_pods() -> None:
    """The first pod still has a stream when the second and the third replace it."""
    ending, before = threading.Event(), Controller.haproxy_pid()
    pods = [grpc_pod(port, ending) for port in [8011, 8012, 8013]]
    options = [("grpc.default_authority", "calls.test"), ("grpc.enable_http_proxy", 0)]
    try:
        with grpc.insecure_channel("127.0.0.1:80", options) as channel:
            call = channel.unary_stream("/Pod/Name")
            stream = call(b"stay")
            assert next(stream) == b"8011"
            for port in [8012, 8013]:
                put(*service("calls", port))
                until(f"the pod {port}", lambda: list(call(b"", timeout=20)) == [str(port).encode()], 20)
        assert Controller.haproxy_pid() == before, "a pod has reloaded HAProxy"
    finally:
        ending.set()
        for pod in pods:
            pod.stop(0)


def returning_pod() -> None:
    before = Controller.haproxy_pid()
    for port, name in [(8002, "new"), (8001, "old")] * 2:
        put(*service("web", port))
        until(f"the {name} pod", lambda: get("web.test/").seen.get("pod") == name)
    assert Controller.haproxy_pid() == before and not Controller.count_failed_loads(), read("ingress.log")


def affinity() -> None:
    """A client or a key keeps its pod when another pod leaves, and across a reload."""
    pods = [f"192.0.2.{i}" for i in range(21, 25)]
    for address in pods:
        serve(address, 8004, address)

    def put_pods(addresses: list[str]) -> None:
        made, part = service("sticky", 8004, addresses)
        made["spec"]["sessionAffinity"] = "ClientIP"
        put(made, part)
        until("the pods", lambda: set(choices()) == set(addresses))

    def choices() -> list[str]:
        urls = [f"{host}.test/?user={i}" for host in ["sticky", "hashed"] for i in range(20)]
        return [get(url, source=f"127.0.1.{i}").seen.get("pod") for i, url in enumerate(urls)]

    put(ingress("sticky", "/=sticky"), ingress("hashed", "/=sticky", upstream_hash_by="$arg_user"))
    put_pods(pods[::2])
    put_pods(pods)
    before, process = choices(), Controller.haproxy_pid()

    put_pods(pods[1:])
    put(ingress("reloading", "/=web", proxy_read_timeout=776))
    until("the reload", lambda: Controller.haproxy_pid() != process and get("reloading.test/").status == 200)
    moved = [(old, new) for old, new in zip(before, choices()) if old not in (pods[0], new)]
    assert not moved, f"{len(moved)} of {len(before)} have moved: {moved}"


def changed_rule() -> None:
    """An upload and a connection begin before the rule gets another Service and other settings."""
    put(*service("first", 8001), *service("second", 8002), ingress("moving", "/=first"))
    until("the first Service", lambda: get("moving.test/").seen.get("pod") == "old")

    with begin_upload("moving.test", 3) as upload, socket.create_connection(("127.0.0.1", 80), 20) as kept:
        kept.sendall(b"GET / HTTP/1.1\r\nHost: moving.test\r\n\r\n")
        read_until(kept, b"}")
        put(ingress("moving", "/=second", proxy_read_timeout=779))
        until("the second Service", lambda: get("moving.test/").seen.get("pod") == "new")

        kept.sendall(b"GET / HTTP/1.1\r\nHost: moving.test\r\n\r\n")
        upload.sendall(b"0\r\n\r\n")
        for connection in kept, upload:
            response = http.client.HTTPResponse(connection)
            response.begin()
            assert b'"pod": "new"' in (text := response.read()), (connection is upload, response.status, text)


def closed_connection() -> None:
    """The pod closes a kept connection when a request arrives. Only an idempotent one is sent again."""
    with socket.create_server((POD, 8003)) as listener:
        listener.settimeout(20)
        for method in [b"PUT", b"DELETE", b"POST"]:
            with socket.create_connection(("127.0.0.1", 80), 20) as client:
                client.sendall(b"GET / HTTP/1.1\r\nHost: raw.test\r\n\r\n")
                with listener.accept()[0] as pod:
                    read_until(pod, b"\r\n\r\n")
                    pod.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nfirst")
                    read_until(client, b"first")
                    client.sendall(method + b" / HTTP/1.1\r\nHost: raw.test\r\nContent-Length: 3\r\n\r\nxxx")
                    read_until(pod, b"xxx")

                is_repeated = listener in select.select([listener, client], [], [], 20)[0]
                assert is_repeated == (method != b"POST"), method
                if is_repeated:
                    with listener.accept()[0] as pod:
                        read_until(pod, b"xxx")
                        pod.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\nagain")
                    read_until(client, b"again")


def upgrade(host: str, start: str, protocol: str, body: str = "") -> None:
    length = f"Content-Length: {len(body)}\r\n" if body else ""
    wish = f"Connection: upgrade\r\nUpgrade: {protocol}\r\n"
    key = "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"  # the example of RFC 6455
    accept = "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"
    with socket.create_server((POD, 8003)) as listener, socket.create_connection(("127.0.0.1", 80), 20) as client:
        listener.settimeout(20)
        client.sendall(f"{start} HTTP/1.1\r\nHost: {host}\r\n{wish}{key}{length}\r\n{body}".encode())
        with listener.accept()[0] as pod:
            seen = read_until(pod, f"\r\n\r\n{body}".encode())
            assert f"upgrade: {protocol}".encode() in seen, seen
            pod.sendall(f"HTTP/1.1 101 Switching\r\n{wish}{accept}\r\n".encode())
            read_until(client, b" 101 ")
            for sender, receiver in (client, pod), (pod, client):
                sender.sendall(b"tunnel")
                read_until(receiver, b"tunnel")


def upgrade_with_body() -> None:
    """As `docker exec` sends it."""
    upgrade("raw.test", "POST /exec", "tcp", '{"Tty": true}')


def upgrades_to_http2() -> None:
    """A WebSocket uses HTTP/1.1. Any other offer is dropped, and its request is served."""
    made, part = service("offers", 8003)
    made["spec"]["ports"][0]["appProtocol"] = "kubernetes.io/h2c"
    put(made, part, ingress("offers", "/=offers", kind="keelson"))
    until("the Ingress", lambda: get("offers.test/").status != 404)

    for protocol in ["h2c", "other", "TLS/1.2, h2c"]:
        offer = {"Connection": "Upgrade, HTTP2-Settings", "Upgrade": protocol, "HTTP2-Settings": "AAMAAABk"}
        pod = wire.Http2Pod(8003)
        assert (status := get("offers.test/", offer).status) == 200, (protocol, status)
        pod.join()
        assert pod.headers[":method"] == "GET" and not {"upgrade", "http2-settings"} & set(pod.headers), pod.headers
    upgrade("offers.test", "GET /", "websocket")


serve("old", 8001)
serve("new", 8002)
put(*service("raw", 8003), *service("calls", 8011), *service("web", 8001))
put(ingress("raw", "/=raw", kind="keelson"), ingress("own", "/=web", kind="keelson"))
put(ingress("calls", "/=calls", backend_protocol="GRPC", proxy_body_size=0), ingress("web", "/=web", proxy_body_size=0))
until("the Ingresses", lambda: get("web.test/").status == 200)

CASES = [lengths, access_log, space, responses, closed_connection, upgrade_with_body, returning_pod, replaced_pods]
for case in [*CASES, upgrades_to_http2, affinity, changed_rule, replaced_process, streaming]:
    case()
    print(f"  {case.__name__}", flush=True)
