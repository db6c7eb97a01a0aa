#!/usr/bin/env python3
"""Prints the milliseconds until a put through etcd's JSON gateway succeeds, or the limit if none does.

Usage: first_write.py HOST:PORT LIMIT_SECONDS
It prints "ready" first, and begins when it reads a line or the end of its input.
The attempts overlap, so a put that is lost with the old leader delays no other.
"""

import contextlib
import http.client
import sys
import threading
import time

INTERVAL_S = 0.2


def put(address: str, succeeded: threading.Event) -> None:
    with contextlib.suppress(OSError, http.client.HTTPException):
        connection = http.client.HTTPConnection(address)
        connection.request("POST", "/v3/kv/put", '{"key":"a2V5"}')
        if connection.getresponse().status == 200:
            succeeded.set()


def main(address: str, limit_s: float) -> None:
    succeeded = threading.Event()
    print("ready", flush=True)
    sys.stdin.readline()
    began = time.monotonic()

    while not succeeded.is_set() and time.monotonic() - began < limit_s:
        threading.Thread(target=put, args=(address, succeeded), daemon=True).start()
        succeeded.wait(INTERVAL_S)

    print(round(min(time.monotonic() - began, limit_s) * 1000))


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
