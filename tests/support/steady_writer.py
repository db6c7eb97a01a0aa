"""Creates ConfigMaps with the credentials ca.crt, admin.crt and admin.key of a directory.

steady_writer.py DIRECTORY steady ADDRESS   four in a second until it is killed; prints "TIME NAME" of acknowledged ones
steady_writer.py DIRECTORY COUNT ADDRESS    that many of 1 KiB, in the namespace "filler"
"""

import http.client
import itertools
import json
import multiprocessing.pool
import os
import ssl
import sys
import time

STREAMS = 20
directory, mode, address = sys.argv[1:]
context = ssl.create_default_context(cafile=f"{directory}/ca.crt")
context.load_cert_chain(f"{directory}/admin.crt", f"{directory}/admin.key")


def connect() -> http.client.HTTPSConnection:
    return http.client.HTTPSConnection(address, 6443, context=context, timeout=30)


def create(connection: http.client.HTTPSConnection, namespace: str, name: str, text: str) -> bool:
    body = json.dumps({"metadata": {"name": name}, "data": {"text": text}})
    connection.request("POST", f"/api/v1/namespaces/{namespace}/configmaps", body, {"Content-Type": "application/json"})

    response = connection.getresponse()
    response.read()
    return response.status == 201


def write_steadily() -> None:
    connection = connect()
    for number in itertools.count(time.time_ns() // 1000):
        try:
            if create(connection, "default", f"{address}-{number}", ""):
                # Writers share a file, and with PYTHONUNBUFFERED print writes the end of a line separately.
                os.write(sys.stdout.fileno(), f"{time.time():.2f} configmap/{address}-{number}\n".encode())
        except (OSError, http.client.HTTPException):
            connection.close()
        time.sleep(0.25)


def fill(stream: int) -> bool:
    connection = connect()
    return all(create(connection, "filler", f"n{number}", "x" * 1024) for number in range(stream, int(mode), STREAMS))


if mode == "steady":
    write_steadily()
sys.exit(0 if all(multiprocessing.pool.ThreadPool(STREAMS).map(fill, range(STREAMS))) else "a write was refused")
