"""Creates the table `inet other` with a set whose key is described as nft 1.1.2 and later do, which crashes nft 1.0.6.

Run it only in a network namespace of the test's own.
"""

import socket
import struct

NETLINK_NETFILTER, INET, NFTABLES = 12, 1, 10
BATCH_BEGIN, BATCH_END, NEWTABLE, NEWSET = 16, 17, NFTABLES << 8, NFTABLES << 8 | 9
REQUEST, ACK, CREATE = 1, 4, 0x400
TABLE, NAME, KEY_TYPE, KEY_LEN, ID, USERDATA = 1, 2, 4, 5, 10, 13
KEY_TYPEOF, TYPEOF_EXPR, TYPEOF_DATA, EXPR_VALUE, IPV4_ADDR = 3, 0, 1, 4, 7


def message(kind, flags, attributes):
    body = struct.pack(">BBH", INET, 0, NFTABLES)
    for number, value in attributes.items():
        data = struct.pack(">I", value) if isinstance(value, int) else value
        body += struct.pack("HH", 4 + len(data), number) + data + bytes(-len(data) % 4)
    return struct.pack("IHHII", 16 + len(body), kind, REQUEST | flags, 0, 0) + body


def note(number, data):
    return bytes([number, len(data)]) + data


key = note(TYPEOF_EXPR, struct.pack("I", EXPR_VALUE)) + note(TYPEOF_DATA, note(0, struct.pack("I", IPV4_ADDR)))
definition = {TABLE: b"other\0", NAME: b"s\0", KEY_TYPE: IPV4_ADDR, KEY_LEN: 4, ID: 1, USERDATA: note(KEY_TYPEOF, key)}
with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as kernel:
    kernel.send(
        message(BATCH_BEGIN, 0, {})
        + message(NEWTABLE, CREATE, {TABLE: b"other\0"})
        + message(NEWSET, CREATE | ACK, definition)
        + message(BATCH_END, 0, {})
    )
    raise SystemExit(-struct.unpack_from("i", kernel.recv(4096), 16)[0])
