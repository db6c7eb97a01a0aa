"""Keeps the queue of a shaped link full, without loss: fill_queue.py DEVICE ADDRESS BYTES

It sends datagrams to ADDRESS whenever the queue of DEVICE has fewer than BYTES, and runs until it is killed.
"""

import json
import socket
import subprocess
import sys
import time

DATAGRAM = bytes(1400)
DISCARD_PORT = 9
SO_SNDBUFFORCE = 32


def backlog(device: str) -> int:
    return json.loads(subprocess.check_output(["tc", "-s", "-j", "qdisc", "show", "dev", device]))[0]["backlog"]


def fill(device: str, address: str, wanted: int) -> None:
    sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sender.setsockopt(socket.SOL_SOCKET, SO_SNDBUFFORCE, 4 * wanted)  # queued datagrams count against it

    while True:
        for _ in range((wanted - backlog(device)) // len(DATAGRAM)):
            sender.sendto(DATAGRAM, (address, DISCARD_PORT))
        time.sleep(0.1)


if __name__ == "__main__":
    fill(sys.argv[1], sys.argv[2], int(sys.argv[3]))
