"""Uploads one file through keelson and nginx in turns; tests/bench/ingress_uploads runs this."""

import json
import os
import pathlib
import statistics
import time

from counterpart import FRONTS, both_proxies
from fixture import WORK, run, serve
from guards_cluster import Controller

SIZE = int(os.environ.get("MIB", 200)) * 2**20
ROUNDS = int(os.environ.get("ROUNDS", 5))


def cpu_seconds(pid: int) -> float:
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def upload(address: str, pid: int, source: str) -> tuple[float, float]:
    """Returns the seconds, and those of the proxy's CPU time."""
    began, used = time.monotonic(), cpu_seconds(pid)
    curl = f"curl -sk --http2 -X POST -T {source} --resolve large.test:443:{address} https://large.test/"
    assert json.loads(run("sh", "-c", curl))["body"] == SIZE
    return time.monotonic() - began, cpu_seconds(pid) - used


def compare(title: str, source: str, nginx: int) -> None:
    proxies = [("127.0.0.1", Controller.haproxy_pid()), (FRONTS["nothing"][0], nginx)]
    turns = [[upload(*proxy, source) for proxy in proxies] for _ in range(ROUNDS)]

    for at, measure in enumerate(["time", "CPU time"]):
        ours, theirs = (statistics.median(turn[side][at] for turn in turns) for side in range(2))
        print(f"{title}, {measure}: keelson {ours:.2f} s, nginx {theirs:.2f} s; {ours / theirs:.2f} times")


serve("one", 8001)
with open(f"{WORK}/upload", "wb") as file:
    file.truncate(SIZE)
with both_proxies() as nginx_pid:
    compare("with a length", "upload", nginx_pid)
    compare("without a length", "- <upload", nginx_pid)
