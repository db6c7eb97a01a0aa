"""Requests and responses that arrive in pieces, over HTTP/1 and HTTP/2, for the clients and pods of churn.py."""

import asyncio
import contextlib
from collections.abc import Callable

import h2.config
import h2.connection
import h2.events
import h2.exceptions
import h2.settings

Head = dict[str, str]  # with the pseudo-headers of HTTP/2
WINDOW_BYTES = 2**30


class Refused(Exception):
    """The peer has said that it did not process the request (RFC 9113, 8.7)."""


class Http1:
    """A connection, which has one exchange at a time. Each body that it sends is chunked."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, first_line: bytes = b"") -> None:
        self.reader, self.writer, self.first_line, self.head = reader, writer, first_line, {}

    @property
    def is_usable(self) -> bool:
        is_last = self.head.get("connection") in ("close", "upgrade")
        return not (is_last or self.writer.is_closing() or self.reader.at_eof())

    def new_stream(self) -> "Http1":
        return self

    def send_head(self, head: Head, has_body: bool) -> None:
        if ":status" in head:
            lines = [f"HTTP/1.1 {head[':status']} Any"]
        else:
            lines = [f"{head[':method']} {head[':path']} HTTP/1.1", f"host: {head[':authority']}"]
        lines += [f"{name}: {value}" for name, value in head.items() if name[0] != ":"]
        lines += ["transfer-encoding: chunked"] if has_body else []
        self.writer.write("\r\n".join([*lines, "", ""]).encode())

    async def send(self, data: bytes) -> None:
        self.writer.write(b"%x\r\n%s\r\n" % (len(data), data))
        await self.writer.drain()

    def end(self) -> None:
        self.writer.write(b"0\r\n\r\n")

    def cut(self) -> None:
        self.writer.close()

    async def read_head(self) -> Head:
        words, self.first_line = (self.first_line or await self.reader.readline()).decode().split(), b""
        if not words:
            raise ConnectionResetError("closed before a message")

        self.head = {":status": words[1]} if words[0].startswith("HTTP/") else {":method": words[0], ":path": words[1]}
        while line := (await self.reader.readline()).decode().strip():
            name, _, value = line.partition(": ")
            self.head[name.lower()] = value
        return self.head

    async def read_body(self) -> int | None:
        """Returns the size of a body that looks complete."""
        try:
            if "transfer-encoding" not in self.head:
                return len(await self.reader.readexactly(int(self.head.get("content-length", 0))))
            total = 0
            while size := int(await self.reader.readline(), 16):
                total += len(await self.reader.readexactly(size + 2)) - 2
            await self.reader.readexactly(2)
            return total
        except (ValueError, EOFError, OSError):
            self.writer.close()
            return None


class Session(h2.connection.H2Connection):
    last_stream = None

    def _receive_goaway_frame(self, frame):
        """The library would also end the streams that the peer still serves."""
        self.last_stream = frame.last_stream_id
        return [], []


class Http2:
    """A connection. A server gives `serve`, which gets each new stream."""

    def __init__(self, writer: asyncio.StreamWriter, serve: Callable[["Stream"], None] | None = None) -> None:
        self.writer, self.serve, self.streams = writer, serve, {}
        self.session = Session(h2.config.H2Configuration(client_side=not serve, header_encoding="ascii"))
        self.session.initiate_connection()
        self.session.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: WINDOW_BYTES})
        self.session.increment_flow_control_window(WINDOW_BYTES)

    @property
    def is_usable(self) -> bool:
        return self.session.last_stream is None and not self.writer.is_closing()

    def new_stream(self) -> "Stream":
        return Stream(self, self.session.get_next_available_stream_id())

    def cut(self) -> None:
        self.writer.close()

    def flush(self) -> None:
        if not self.writer.is_closing():
            self.writer.write(self.session.data_to_send())

    async def receive(self, reader: asyncio.StreamReader, data: bytes = b"") -> None:
        with contextlib.suppress(OSError, h2.exceptions.ProtocolError):
            while data := data or await reader.read(1 << 20):
                for event in self.session.receive_data(data):
                    if isinstance(event, h2.events.RequestReceived):
                        self.serve(Stream(self, event.stream_id))
                    if stream := self.streams.get(getattr(event, "stream_id", None)):
                        stream.events.put_nowait(event)
                self.flush()
                data = b""

        self.writer.close()
        for stream in self.streams.values():
            stream.events.put_nowait(None)


class Stream:
    """One exchange of HTTP/2, with the methods of Http1."""

    def __init__(self, connection: Http2, number: int) -> None:
        self.connection, self.session, self.number = connection, connection.session, number
        self.events = asyncio.Queue()
        connection.streams[number] = self

    @contextlib.contextmanager
    def sending(self):
        with contextlib.suppress(h2.exceptions.StreamClosedError):  # the next read finds the reset
            yield
        self.connection.flush()

    def send_head(self, head: Head, has_body: bool) -> None:
        with self.sending():
            self.session.send_headers(self.number, list(head.items()), end_stream=not has_body)

    async def send(self, data: bytes) -> None:
        with self.sending():
            while data and not self.connection.writer.is_closing():
                size = min(self.session.local_flow_control_window(self.number), self.session.max_outbound_frame_size)
                if size:
                    self.session.send_data(self.number, data[:size])
                    data = data[size:]
                else:
                    self.connection.flush()
                    await asyncio.sleep(0.005)

    def end(self) -> None:
        with self.sending():
            self.session.end_stream(self.number)

    def cut(self) -> None:
        with self.sending():
            self.session.reset_stream(self.number, 8)

    async def next(self, *kinds: type) -> h2.events.Event | None:
        """None: the stream or its connection has broken off."""
        while (event := await self.events.get()) and not isinstance(event, h2.events.StreamReset):
            if isinstance(event, kinds):
                return event

    async def read_head(self) -> Head:
        if event := await self.next(h2.events.RequestReceived, h2.events.ResponseReceived):
            return dict(event.headers)
        last = self.session.last_stream
        raise Refused() if last is not None and last < self.number else ConnectionResetError("reset before a message")

    async def read_body(self) -> int | None:
        total = 0
        while isinstance(
            event := await self.next(h2.events.DataReceived, h2.events.StreamEnded), h2.events.DataReceived
        ):
            total += len(event.data)
        return total if event else None
