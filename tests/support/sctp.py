"""SCTP by hand, for kernels that only pass it on: sends the first packet of an association, or tells of each that comes.

usage: sctp.py send ADDRESS PORT | sctp.py await PORT SECONDS
"""

import select
import socket
import struct
import sys
import time


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def first_packet(port):
    init = struct.pack("!BBHIIHHI", 1, 0, 20, 7, 65536, 1, 1, 1)
    packet = struct.pack("!HHII", 40000, port, 0, 0) + init
    return packet[:8] + struct.pack("<I", crc32c(packet)) + packet[12:]


def main():
    raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_SCTP)
    if sys.argv[1] == "send":
        raw.sendto(first_packet(int(sys.argv[3])), (sys.argv[2], 0))
        return
    end = time.monotonic() + float(sys.argv[3])
    while select.select([raw], [], [], max(0, end - time.monotonic()))[0]:
        packet, sender = raw.recvfrom(2048)
        head = (packet[0] & 15) * 4
        if struct.unpack_from("!H", packet, head + 2)[0] == int(sys.argv[2]):
            print("from", sender[0], flush=True)


main()
