"""Sends one query for an A record, and prints the last address of the response.

usage: dns_query.py ADDRESS PORT udp|tcp NAME [SOURCE_PORT]
"""

import socket
import struct
import sys

address, port, protocol, name, *source_port = sys.argv[1:]
labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
query = struct.pack("!6H", 1, 0x100, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, 1, 1)
prefix = struct.pack("!H", len(query)) if protocol == "tcp" else b""
family = socket.AF_INET6 if ":" in address else socket.AF_INET
with socket.socket(family, socket.SOCK_STREAM if prefix else socket.SOCK_DGRAM) as s:
    s.settimeout(1)
    s.bind(("", int(source_port[0]) if source_port else 0))
    s.connect((address, int(port)))
    try:
        s.send(prefix + query)
        response = s.recv(4096)[len(prefix) :]
    except (TimeoutError, ConnectionResetError, BrokenPipeError):
        response = b""
if not response:
    print("no response")
else:
    print(socket.inet_ntoa(response[-4:]) if response[7] else f"code {response[3] & 15}")
