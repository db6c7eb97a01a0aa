"""A client and a pod that send and record messages exactly as they are, over HTTP/1 and HTTP/2."""

import contextlib
import dataclasses
import socket
import socketserver
import threading
from collections.abc import Iterator
from typing import BinaryIO

import h2.config
import h2.connection
import h2.events
import h2.exceptions
from fixture import POD, client_context

Headers = list[tuple[str, str]]
TIMEOUT_S = 20


@dataclasses.dataclass
class Message:
    start: str  # "GET /path" or "200"
    headers: Headers = dataclasses.field(default_factory=list)
    body: bytes = dataclasses.field(default=b"", repr=False)
    framing: str = "none"  # or "length", "chunks", "close"
    chunk_bytes: int = 16384
    is_cut: bool = False  # it ends before its last byte

    def values(self, name: str) -> list[str]:
        return [value for own, value in self.headers if own.lower() == name]

    def chunks(self) -> list[bytes]:
        return [self.body[at : at + self.chunk_bytes] for at in range(0, len(self.body), self.chunk_bytes)]


def encode(line: str, message: Message, has_body: bool = True) -> bytes:
    headers, body = list(message.headers), message.body
    if message.framing == "length":
        headers.append(("Content-Length", str(len(body) + message.is_cut)))
    if message.framing == "chunks":
        headers.append(("Transfer-Encoding", "chunked"))
        body = b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in message.chunks())
        body += b"" if message.is_cut else b"0\r\n\r\n"

    head = "\r\n".join([line, *(f"{name}: {value}" for name, value in headers), "", ""])
    return head.encode("latin-1") + (body if has_body else b"")


def read_head(stream: BinaryIO) -> Message:
    words = stream.readline().decode("latin-1").split(" ")
    message = Message(words[1].strip() if words[0].startswith("HTTP/") else " ".join(words[:2]))
    while line := stream.readline().decode("latin-1").rstrip("\r\n"):
        name, _, value = line.partition(":")
        message.headers.append((name, value.strip(" \t")))
    return message


def read_chunks(stream: BinaryIO) -> Iterator[bytes]:
    while size := int(stream.readline(), 16):
        yield stream.read(size + 2)[:size]
    stream.readline()


def read_body(stream: BinaryIO, message: Message, may_close: bool) -> None:
    try:
        if message.values("transfer-encoding"):
            message.body = b"".join(read_chunks(stream))
        elif lengths := message.values("content-length"):
            message.body = stream.read(int(lengths[0]))
            message.is_cut = len(message.body) < int(lengths[0])
        elif may_close:
            message.body = stream.read()
    except (ValueError, ConnectionError):
        message.is_cut = True


class Pod(socketserver.ThreadingTCPServer):
    """Gives `response` to every request, and keeps the complete ones."""

    allow_reuse_address = daemon_threads = True

    def __init__(self, port: int) -> None:
        super().__init__((POD, port), socketserver.BaseRequestHandler)
        self.response = Message("200", framing="length")
        self.received: list[Message] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, connection: socket.socket, _: object) -> None:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(ConnectionError), connection.makefile("rb") as stream:
            while (request := read_head(stream)).start:
                read_body(stream, request, may_close=False)
                if request.is_cut:
                    return

                response, has_body = self.response, not request.start.startswith("HEAD")
                self.received.append(request)
                connection.sendall(encode(f"HTTP/1.1 {response.start} Any", response, has_body))
                if has_body and (response.is_cut or response.framing == "close"):
                    return


class Http2Pod(threading.Thread):
    """Responds to one request, and keeps its headers."""

    def __init__(self, port: int) -> None:
        super().__init__(daemon=True)
        self.listener, self.headers = socket.create_server((POD, port)), {}
        self.start()

    def run(self) -> None:
        session = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False, header_encoding="ascii"))
        session.initiate_connection()
        with self.listener, self.listener.accept()[0] as connection:
            while not self.headers and (data := connection.recv(1 << 16)):
                for event in session.receive_data(data):
                    if isinstance(event, h2.events.RequestReceived):
                        self.headers = dict(event.headers)
                        session.send_headers(event.stream_id, [(":status", "200")], end_stream=True)
                connection.sendall(session.data_to_send())

            connection.shutdown(socket.SHUT_WR)  # the next request must not find this connection
            while connection.recv(1 << 16):
                pass


def exchange_http1(connection: socket.socket, version: str, request: Message) -> Message:
    with contextlib.suppress(OSError):  # the response may come first
        connection.sendall(encode(f"{request.start} HTTP/{version}", request))

    with connection.makefile("rb") as stream:
        while (response := read_head(stream)).start == "100":
            pass
        if not request.start.startswith("HEAD") and response.start not in ("204", "304"):
            read_body(stream, response, may_close=True)
    return response


def begin_http2(request: Message) -> h2.connection.H2Connection:
    method, target = request.start.split(" ")
    headers = [(":method", method), (":scheme", "https"), (":authority", request.values("host")[0]), (":path", target)]
    headers += [header for header in request.headers if header[0] != "Host"]
    if request.framing == "length":
        headers.append(("content-length", str(len(request.body))))

    session = h2.connection.H2Connection(h2.config.H2Configuration(header_encoding="latin-1"))
    session.initiate_connection()
    session.send_headers(1, [(name, value.encode("latin-1")) for name, value in headers], request.framing == "none")
    return session


def exchange_http2(connection: socket.socket, request: Message) -> Message:
    session, response = begin_http2(request), Message("", is_cut=True)
    rest, is_open = memoryview(request.body), request.framing != "none"

    while True:
        while is_open and not response.start and (window := session.local_flow_control_window(1)):
            size = min(window, request.chunk_bytes, session.max_outbound_frame_size)
            is_open = len(rest) > size
            session.send_data(1, bytes(rest[:size]), end_stream=not is_open)
            rest = rest[size:]
        connection.sendall(session.data_to_send())

        if not (data := connection.recv(1 << 20)):
            return response
        for event in session.receive_data(data):
            if isinstance(event, h2.events.ResponseReceived):
                (_, response.start), *response.headers = event.headers
            elif isinstance(event, h2.events.DataReceived):
                response.body += event.data
                session.acknowledge_received_data(event.flow_controlled_length, 1)
            elif isinstance(event, (h2.events.StreamEnded, h2.events.StreamReset, h2.events.ConnectionTerminated)):
                response.is_cut = not isinstance(event, h2.events.StreamEnded)
                return response


def exchange(address: str, source: str, preface: str, protocol: str, request: Message) -> Message:
    """`protocol` is 1.0, 1.1, tls or h2. The response's status is empty if none has arrived."""
    is_tls = protocol in ("tls", "h2")
    connection = socket.create_connection((address, 443 if is_tls else 80), TIMEOUT_S, (source, 0))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    connection.sendall(preface.encode())
    if is_tls:
        context = client_context()
        context.set_alpn_protocols(["h2" if protocol == "h2" else "http/1.1"])
        connection = context.wrap_socket(connection)

    with connection, contextlib.suppress(ConnectionError, h2.exceptions.InvalidBodyLengthError):
        if protocol == "h2":
            return exchange_http2(connection, request)
        return exchange_http1(connection, "1.0" if protocol == "1.0" else "1.1", request)
    return Message("", is_cut=True)
