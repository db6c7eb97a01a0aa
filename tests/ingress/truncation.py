"""An HTTP/2 client notices that a response of unknown length breaks off; ingress_traffic.sh runs this."""

import contextlib
import itertools
import re
import socket
import struct
from collections.abc import Iterator

import h2.config
import h2.connection
import h2.events
from fixture import POD, client_context, get, ingress, service, until
from guards_cluster import Controller, put

PORT, TIMEOUT_S = 8021, 20
WINDOW_BYTES = 65535  # a stream's first, by RFC 9113


class Peer:
    """One end of an HTTP/2 connection."""

    def __init__(self, connection: socket.socket, is_client: bool) -> None:
        self.connection, self.events = connection, []
        self.session = h2.connection.H2Connection(h2.config.H2Configuration(client_side=is_client))
        self.session.initiate_connection()
        connection.settimeout(TIMEOUT_S)

    def flush(self) -> None:
        self.connection.sendall(self.session.data_to_send())

    def receive(self) -> None:
        self.flush()
        data = self.connection.recv(1 << 20)
        assert data, "the connection has closed"
        self.events += self.session.receive_data(data)

    def next(self, *kinds: type) -> h2.events.Event:
        while True:
            while not self.events:
                self.receive()
            if isinstance(event := self.events.pop(0), kinds):
                return event


class Client(Peer):
    def __init__(self) -> None:
        context = client_context()
        context.set_alpn_protocols(["h2"])
        super().__init__(context.wrap_socket(socket.create_connection(("127.0.0.1", 443))), True)
        self.session.increment_flow_control_window(2**30)

    def ask(self, host: str, method: str) -> None:
        self.stream = self.session.get_next_available_stream_id()
        headers = [(":method", method), (":scheme", "https"), (":authority", host), (":path", "/")]
        self.session.send_headers(self.stream, headers, end_stream=method == "GET")
        if method == "POST":
            self.session.send_data(self.stream, b"x", end_stream=True)
        self.flush()

    def finish(self) -> int | None:
        """Returns the size of a whole body."""
        size = 0
        if not self.session.streams[self.stream].closed:
            self.session.increment_flow_control_window(2**30, self.stream)

        ends = h2.events.StreamEnded, h2.events.StreamReset
        while isinstance(event := self.next(h2.events.DataReceived, *ends), h2.events.DataReceived):
            size += len(event.data)
        return size if isinstance(event, h2.events.StreamEnded) else None


class Http1Pod:
    def __init__(self, connection: socket.socket) -> None:
        self.connection, request = connection, b""
        while not request.endswith((b"0\r\n\r\n", b"\r\n\r\nx") if request.startswith(b"POST") else b"\r\n\r\n"):
            piece = connection.recv(4096)
            assert piece, request
            request += piece
        connection.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n")

    def send(self, size: int) -> None:
        self.connection.sendall(b"%x\r\n%s\r\n" % (size, b"y" * size))

    def end(self) -> None:
        self.connection.sendall(b"0\r\n\r\n")

    def reset(self) -> None:
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.connection.close()


class Http2Pod(Peer):
    def __init__(self, connection: socket.socket) -> None:
        super().__init__(connection, False)
        self.stream = self.next(h2.events.StreamEnded).stream_id
        self.session.send_headers(self.stream, [(":status", "200")])

    def send(self, size: int) -> None:
        while size:
            while not (window := self.session.local_flow_control_window(self.stream)):
                self.receive()
            part = min(size, window, self.session.max_outbound_frame_size)
            self.session.send_data(self.stream, b"y" * part)
            size -= part
        self.flush()

    def end(self) -> None:
        self.session.send_headers(self.stream, [("x-trailer", "a")], end_stream=True)
        self.flush()

    def reset(self) -> None:
        self.session.reset_stream(self.stream, 2)
        self.flush()


def count_streams() -> int:
    return Controller.ask("show sess").count("proto=") - 1


@contextlib.contextmanager
def exchange(client: Client, host: str, method: str, size: int) -> Iterator[Http1Pod | Http2Pod]:
    """The client gets the response's beginning, and then no more than its first window."""
    client.ask(host, method)
    with listener.accept()[0] as connection:
        connection.settimeout(TIMEOUT_S)
        pod = Http2Pod(connection) if host.startswith("h2") else Http1Pod(connection)
        pod.send(1)
        client.next(h2.events.ResponseReceived)
        pod.send(size - 1)
        yield pod

        with contextlib.suppress(OSError):  # the next request must not find this connection
            connection.shutdown(socket.SHUT_WR)
            while connection.recv(1 << 16):
                pass


def ends(host: str, method: str, size: int, end: str) -> None:
    with exchange(client, host, method, size) as pod:
        if end == "close":
            pod.connection.shutdown(socket.SHUT_WR)
        elif end != "timeout":
            getattr(pod, end)()
        got = client.finish()
    assert got == (size if end == "end" else None), f"{method} {host}, {size} bytes and {end}: {got}"


def tunnel() -> None:
    """HAProxy applies the timeout of a tunnel only when its filters have ended."""
    with socket.create_connection(("127.0.0.1", 80), TIMEOUT_S) as browser:
        browser.sendall(b"GET / HTTP/1.1\r\nHost: h1.test\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\n")
        with listener.accept()[0] as pod:
            assert pod.recv(4096)
            pod.sendall(b"HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\n")
            assert b" 101 " in browser.recv(4096)

            browser.sendall(b"x")
            assert pod.recv(1) == b"x"
            streams = Controller.ask("show sess")
    assert len(re.findall("rex=(?:1h|59m)", streams)) == 2, streams


def cancelled() -> None:
    """A response that its client ends keeps its status in the log."""
    with socket.socket(type=socket.SOCK_DGRAM) as log:
        log.bind(("127.0.0.1", 5140))
        log.settimeout(TIMEOUT_S)
        with exchange(client, "h1-left.test", "GET", 2) as pod:
            client.session.reset_stream(client.stream, 8)
            client.flush()
            with contextlib.suppress(ConnectionError):
                assert not pod.connection.recv(1)

        while "h1-left.test" not in (line := log.recv(4096).decode()):
            pass
    assert " 200 " in line, line


listener = socket.create_server((POD, PORT))
listener.settimeout(TIMEOUT_S)
put(*service("cut", PORT), ingress("h1", "/=cut"), ingress("h2", "/=cut", backend_protocol="GRPC"))
put(ingress("h1-slow", "/=cut", proxy_read_timeout=1), ingress("h1-left", "/=cut"), ingress("cut-last", "/=missing"))
until("the Ingresses", lambda: get("cut-last.test/").status == 503)
client = Client()

# A POST takes a detour through an inner frontend. The larger size leaves data in HAProxy's buffer.
HOSTS, WAYS = ["h1.test", "h2.test"], ["end", "close", "reset"]
for case in itertools.product(HOSTS, ["GET", "POST"], [2, WINDOW_BYTES + 30000], WAYS):
    ends(*case)
ends("h1-slow.test", "GET", 2, "timeout")
cancelled()
tunnel()
until("the end of all streams", lambda: count_streams() == 0)
