"""Checks one-way cuts on a plain TCP connection, for tests/e2e/store/loopback_faults.sh.

Two children stand for master-1 and master-2 under cuts.so, and follow the cuts of the test's cluster.
"""

import os
import select
import socket
import subprocess
import sys

ADDRESS = ("127.0.0.1", int(os.environ["NEMESIS_PORTS"].split(",")[0]))


def master(number):
    """Passes its sockets to the parent, and keeps them open so that the library acts on them."""
    parent = socket.socket(fileno=0)
    listener = socket.create_server(ADDRESS) if number == "1" else None
    parent.send(b".")
    kept = []
    while parent.recv(1):
        connection = listener.accept()[0] if listener else socket.socket()
        connection.setblocking(False)
        if not listener:
            connection.connect_ex(ADDRESS)
        kept.append(connection)
        socket.send_fds(parent, [b"."], [connection.fileno()])


def start(number):
    ours, theirs = socket.socketpair()
    environment = {**os.environ, "LD_PRELOAD": "cuts.so", "NEMESIS_MEMBER": number}
    subprocess.Popen([sys.executable, __file__, number], stdin=theirs, env=environment)
    theirs.close()
    ours.settimeout(60)
    assert ours.recv(1), "a child did not start"
    return ours


def next_socket(child):
    child.send(b".")
    return socket.socket(fileno=socket.recv_fds(child, 1, 1)[1][0])


def receives(connection, seconds):
    return select.select([connection], [], [], seconds)[0] and connection.recv(1) == b"x"


def partition(*words):
    subprocess.run(["jepsen/nemesis/partition", *words], check=True)


def main():
    server, client = start("1"), start("2")
    pairs = [(next_socket(client), next_socket(server)) for _ in range(2)]
    for direction, (deaf, hearing) in (("out", pairs[0]), ("in", pairs[1][::-1])):
        partition("start", "one-way", "--member", "master-1", "--direction", direction)
        deaf.send(b"x")
        hearing.send(b"x")
        new = next_socket(client)
        assert receives(hearing, 60), f"{direction}: the open direction is cut"
        assert select.select([deaf, new], [new], [], 1) == ([], [], []), f"{direction}: the cut is not silent"

        partition("heal")
        assert receives(deaf, 60), f"{direction}: nothing arrives after the healing"


if len(sys.argv) > 1:
    master(sys.argv[1])
else:
    main()
