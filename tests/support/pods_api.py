"""Calls a node's pods API with curl, and prints a line for each pod: [EVENT] NAME PHASE READY IMAGE.

pods_api.py DIRECTORY ListPods|WatchPods
pods_api.py DIRECTORY GetPod UID

The field numbers are those of Kubernetes' .proto files. The status of the call is the last line.
"""

import re
import subprocess
import sys

EVENTS = {1: "ADDED", 2: "MODIFIED", 3: "DELETED", 4: "INITIAL_SYNC_COMPLETE"}


def varint(data, at):
    value = shift = 0
    while data[at] & 0x80:
        value |= (data[at] & 0x7F) << shift
        shift += 7
        at += 1
    return value | data[at] << shift, at + 1


def fields(data, wanted):
    found, at = [], 0
    while at < len(data):
        tag, at = varint(data, at)
        value, at = varint(data, at)
        assert tag & 7 in (0, 2)
        if tag & 7 == 2:
            value, at = data[at : at + value], at + value
        if tag >> 3 == wanted:
            found.append(value)
    return found


def first(data, *path):
    for number in path:
        data = (fields(data, number) or [b""])[0]
    return data


def describe(pod):
    ready = [first(c, 2) for c in fields(first(pod, 3), 2) if first(c, 1) == b"Ready"]
    return b" ".join([first(pod, 1, 1), first(pod, 3, 1), *ready, first(pod, 2, 2, 2)]).decode().strip()


def main(directory, method, uid=""):
    request = b"\x0a" + bytes([len(uid)]) + uid.encode() if uid else b""
    command = ["curl", "-sN", "--max-time", "600", "--http2-prior-knowledge", "--unix-socket", "pods-api.sock"]
    command += ["-H", "content-type: application/grpc", "-H", "te: trailers", "-D", "/dev/stderr"]
    command += ["--data-binary", "@-", f"http://localhost/v1alpha1.Pods/{method}"]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=directory, stdin=pipe, stdout=pipe, stderr=pipe) as curl:
        curl.stdin.write(b"\0" + len(request).to_bytes(4, "big") + request)
        curl.stdin.close()
        while head := curl.stdout.read(5):
            message = curl.stdout.read(int.from_bytes(head[1:], "big"))
            if method == "WatchPods":
                print(f"{EVENTS[first(message, 1)]} {describe(first(message, 2))}".strip(), flush=True)
            else:
                print(*sorted(describe(pod) for pod in fields(message, 1)), sep="\n")
        print(*sorted(line for line in curl.stderr.read().decode().splitlines() if re.match(r"grpc-\S+ \S", line)))


main(*sys.argv[1:])
