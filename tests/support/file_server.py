"""A FUSE file system that stands in for a file server: file_server.py MOUNT_POINT

It has only directories, and the block device "block". Nothing is cached. While MOUNT_POINT.hang exists, it reads
the requests that contain that file's text, but does not respond, so that even SIGKILL does not end their processes.
MOUNT_POINT.callers gets the process ID and the command of each request, and MOUNT_POINT.held shows that one has waited.
"""

import ctypes
import errno
import os
import re
import select
import stat
import struct
import sys
from pathlib import Path

LOOKUP, GETATTR, SETATTR, MKDIR, RENAME, STATFS, INIT, OPENDIR, READDIR, RELEASEDIR = 1, 3, 4, 9, 12, 17, 26, 27, 28, 29
WITHOUT_RESPONSE = 2, 36, 42  # FORGET, INTERRUPT, BATCH_FORGET
HEADER = struct.Struct("IIQQIIII")
ROOT, BLOCK = 1, 2

mount_point = sys.argv[1]
nodes = {(ROOT, b"block"): BLOCK}


def attributes(node: int) -> bytes:
    mode = stat.S_IFBLK | 0o600 if node == BLOCK else stat.S_IFDIR | 0o777
    return struct.pack("Q52xIIIIIII", node, mode, 2, 0, 0, os.makedev(7, 0), 4096, 0)


def result(operation: int, node: int, body: bytes) -> bytes | int:
    """Returns the response, or an errno."""
    if operation == MKDIR:
        operation, body = LOOKUP, body[8:]
        nodes[node, body[:-1]] = max(nodes.values()) + 1
    if operation == LOOKUP:
        found = nodes.get((node, body[:-1]))
        return struct.pack("Q32x", found) + attributes(found) if found else errno.ENOENT
    if operation == RENAME:
        old, new, _ = body[8:].split(b"\0")
        nodes[struct.unpack_from("Q", body)[0], new] = nodes.pop((node, old))
        return b""
    if operation in (GETATTR, SETATTR):
        return bytes(16) + attributes(node)

    return {
        INIT: struct.pack("II56x", 7, 31),
        STATFS: struct.pack("5Q3I28x", *[1000] * 5, 4096, 255, 4096),
        OPENDIR: bytes(16),
        READDIR: b"",
        RELEASEDIR: b"",
    }.get(operation, errno.ENOSYS)


def note_caller(thread: int) -> None:
    try:
        pid = re.search(r"Tgid:\t(\d+)", Path(f"/proc/{thread}/status").read_text())[1]
        command = Path(f"/proc/{thread}/cmdline").read_text().replace("\0", " ")
    except OSError:  # the kernel itself
        return
    with open(mount_point + ".callers", "a") as callers:
        print(pid, command, file=callers)


def respond(device: int, request: bytes) -> None:
    _, operation, unique, node, *_ = HEADER.unpack_from(request)
    response = result(operation, node, request[HEADER.size :])
    error, body = (response, b"") if isinstance(response, int) else (0, response)
    os.write(device, struct.pack("IiQ", 16 + len(body), -error, unique) + body)


def is_held(request: bytes) -> bool:
    try:
        return Path(mount_point + ".hang").read_bytes() in request
    except FileNotFoundError:
        return False


def main() -> None:
    device = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
    options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other"
    if ctypes.CDLL(None).mount(b"server", mount_point.encode(), b"fuse", 0, options.encode()) != 0:
        sys.exit(f"cannot mount {mount_point}")

    waiting, parent = [], os.getppid()
    while os.getppid() == parent:
        select.select([device], [], [], 0.2)
        try:
            request = os.read(device, 1 << 17)
            _, operation, _, _, _, _, thread, _ = HEADER.unpack_from(request)
            if operation not in WITHOUT_RESPONSE:
                note_caller(thread)
                waiting.append(request)
        except BlockingIOError:
            pass

        for request in [request for request in waiting if not is_held(request)]:
            waiting.remove(request)
            respond(device, request)
        if waiting:
            Path(mount_point + ".held").touch()


main()
