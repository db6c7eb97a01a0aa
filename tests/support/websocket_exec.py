"""Runs a shell command in a pod of the namespace default, and prints the protocol and the command's output.

usage: websocket_exec.py HOST:PORT IDENTITY POD PROTOCOLS COMMAND [tty]

IDENTITY.crt and IDENTITY.key are the client's. Standard input is sent as one message, whose first byte is the channel.
"""

import http.client
import socket
import ssl
import struct
import sys
import urllib.parse

server, identity, pod, protocols, command = sys.argv[1:6]
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
tls.check_hostname = False
tls.verify_mode = ssl.CERT_NONE
tls.load_cert_chain(f"{identity}.crt", f"{identity}.key")
connection = tls.wrap_socket(socket.create_connection(tuple(server.rsplit(":", 1)), timeout=60))
stream = connection.makefile("rb")

options = {"stdin": 1, "stdout": 1, "tty": len(sys.argv[6:]), "command": ["sh", "-c", command]}
offer = f"Sec-WebSocket-Protocol: {protocols}\r\n" if protocols else ""
connection.sendall(
    f"GET /api/v1/namespaces/default/pods/{pod}/exec?{urllib.parse.urlencode(options, True)} HTTP/1.1\r\n"
    "Host: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
    f"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n{offer}\r\n".encode()
)
status = stream.readline().decode()
if " 101 " not in status:
    sys.exit(status)
print("protocol", http.client.parse_headers(stream)["Sec-WebSocket-Protocol"])

message = sys.stdin.buffer.read()
if message:
    size = bytes([0x80 | len(message)]) if len(message) < 126 else struct.pack("!BQ", 0xFF, len(message))
    connection.sendall(b"\x82" + size + bytes(4) + message)

while (head := stream.read(2)) and head[0] != 0x88:
    size = head[1] if head[1] < 126 else int.from_bytes(stream.read(2 if head[1] == 126 else 8), "big")
    payload = stream.read(size)
    if payload[:1] == b"\1":
        print(payload[1:].decode(), end="")
