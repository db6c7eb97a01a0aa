"""Seeded changes of pods, rules and certificates, under long polls, streams, uploads and WebSockets.

No request reaches a pod that was removed before it began, or one of another namespace. No cut body looks complete, and
no other request fails. churn_cluster.py has the changes. A seed repeats them and the requests, but not their timing.
"""

import asyncio
import collections
import dataclasses
import itertools
import os
import random
import re
import sys
import urllib.request

from churn_cluster import PORT, SITES, Cluster, Pod, Site, faults
from fixture import client_context
from streams import Http1, Http2, Refused, Stream

TIMEOUT_S = 30
UPGRADE = {"connection": "upgrade", "upgrade": "websocket"}


@dataclasses.dataclass
class Request:
    site: Site
    kind: str  # get, poll, stream, upload or websocket
    pieces: list[int] = dataclasses.field(repr=False)  # the sizes of a body's pieces, or of messages
    pause_s: float
    is_cut: bool
    routed: int = 0  # see Cluster.allows_pod
    sent: int = 0


requests: dict[str, Request] = {}
counts: collections.Counter[str] = collections.Counter()
tasks: set[asyncio.Task] = set()
ids = itertools.count()


def spawn(work) -> None:
    tasks.add(task := asyncio.create_task(work))
    task.add_done_callback(tasks.discard)


async def send_body(stream: Http1 | Stream, request: Request) -> None:
    for size in request.pieces:
        await stream.send(b"x" * size)
        await asyncio.sleep(request.pause_s)
    if request.kind == "upload" and request.site.is_buffered:
        request.sent = cluster.settled
    if request.is_cut:
        stream.cut()
    else:
        stream.end()


def check_body(request: Request, size: int | None) -> None:
    if request.is_cut and size is not None:
        faults.append(f"a cut {request.kind} looks complete: {request}")
    elif not request.is_cut and size != sum(request.pieces):
        faults.append(f"a whole {request.kind} arrives with {size} of {sum(request.pieces)} bytes: {request}")


# --- pods ---


async def respond(pod: Pod | None, address: str, stream: Http1 | Stream) -> None:
    head = await stream.read_head()
    request = requests.get(head.get("x-id"))
    if request and pod.namespace != request.site.namespace:
        faults.append(f"a request reaches another namespace: {pod} gets {request}")
    elif request and not cluster.allows_pod(request.site, pod, request.routed, request.sent):
        faults.append(f"a request reaches a removed pod: {pod} gets {request}")

    size, kind = await stream.read_body(), request.kind if request else "mark"
    if kind == "upload":
        check_body(request, size)
    if kind == "poll":
        await asyncio.sleep(request.pause_s * len(request.pieces))

    if kind == "websocket":
        stream.send_head({":status": "101", **UPGRADE, "sec-websocket-accept": "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="}, False)
        while data := await stream.reader.read(1 << 16):
            stream.writer.write(data)
    elif size is not None:
        stream.send_head({":status": "200", "x-address": address}, True)
        await send_body(stream, request) if kind == "stream" else stream.end()


async def respond_quietly(*arguments) -> None:
    try:
        await respond(*arguments)
    except OSError:  # the client judges that
        arguments[-1].cut()


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """A connection stays with the pod that had its address at first."""
    address = writer.get_extra_info("sockname")[0]
    pod = cluster.by_address.get(address) if cluster else None
    try:
        line = await reader.readline()
        line = await reader.readline() if line.startswith(b"PROXY") else line
        if line.startswith(b"PRI"):
            await Http2(writer, lambda stream: spawn(respond_quietly(pod, address, stream))).receive(reader, line)

        connection = Http1(reader, writer, line)
        while connection.is_usable:
            await respond_quietly(pod, address, connection)
    except (OSError, asyncio.CancelledError):
        pass
    writer.close()


# --- clients ---


async def connect(site: Site, protocol: str) -> Http1 | Http2:
    if protocol == "plain":
        return Http1(*await asyncio.open_connection("127.0.0.1", 80))

    context, since = client_context(), cluster.settled
    context.set_alpn_protocols([protocol])
    reader, writer = await asyncio.open_connection("127.0.0.1", 443, ssl=context, server_hostname=site.host)
    if not cluster.allows_certificate(site, writer.get_extra_info("ssl_object").getpeercert(True), since):
        faults.append(f"{site.host} has a wrong certificate")
    if protocol != "h2":
        return Http1(reader, writer)

    connection = Http2(writer)
    spawn(connection.receive(reader))
    return connection


async def talk(stream: Http1, request: Request) -> None:
    for size in request.pieces:
        stream.writer.write(b"x" * size)
        await stream.reader.readexactly(size)
        await asyncio.sleep(request.pause_s)


async def exchange(stream: Http1 | Stream, request: Request) -> None:
    number, is_upload = str(next(ids)), request.kind == "upload"
    head = {":method": "POST" if is_upload else "GET", ":scheme": "https", ":authority": request.site.host}
    head |= {":path": f"/{request.kind}", "x-id": number}
    if request.kind == "websocket":
        head |= {**UPGRADE, "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ=="}

    requests[number] = request
    request.routed = request.sent = cluster.settled
    stream.send_head(head, is_upload)
    if is_upload:
        await send_body(stream, request)
    if is_upload and request.is_cut:
        return

    status = (await stream.read_head())[":status"]
    if status != ("101" if request.kind == "websocket" else "200"):
        raise ConnectionError(f"the status is {status}")
    if request.kind == "websocket":
        await talk(stream, request)
    elif request.kind == "stream":
        check_body(request, await stream.read_body())
    elif await stream.read_body() != 0:
        raise ConnectionError("the response is incomplete")


def make_request(site: Site, protocol: str, dice: random.Random) -> Request:
    kind = dice.choice(["get", "get", "poll", "stream", "upload", "upload"] + ["websocket"] * (protocol != "h2"))
    pieces = [dice.choice([1, 1000, 20000, 70000]) for _ in range(dice.randint(1, 5))]
    is_cut = kind in ("stream", "upload") and dice.random() < 0.25
    return Request(site, kind, pieces, dice.choice([0.01, 0.05, 0.3]), is_cut)


async def run_client(site: Site, protocol: str, dice: random.Random, ending: asyncio.Event) -> None:
    """It keeps its connection, and may leave it idle during several changes."""
    connection = None
    while not ending.is_set():
        request = make_request(site, protocol, dice)
        try:
            if not connection or not connection.is_usable:
                connection and connection.cut()
                connection = await connect(site, protocol)
            await asyncio.wait_for(exchange(connection.new_stream(), request), TIMEOUT_S)
            counts[f"cut {request.kind}" if request.is_cut else request.kind] += 1
        except Refused:
            counts["refused by GOAWAY"] += 1
        except (OSError, EOFError) as error:
            faults.append(f"a request over {protocol} fails: {error!r}: {request}")
            connection and connection.cut()
        await asyncio.sleep(dice.choice([0, 0, 0.02, 0.1, 0.8]))
    connection and connection.cut()


# --- histories ---


def get_metric(name: str) -> int:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open("http://127.0.0.1:10254/metrics") as page:
        return int(re.search(rf"(?m)^keelson_ingress_{name}_total (\d+)", page.read().decode())[1])


async def run_history(seed: int, steps: int) -> None:
    dice, ending = random.Random(seed), asyncio.Event()
    clients = [
        asyncio.create_task(run_client(site, protocol, random.Random(dice.random()), ending))
        for site, protocol in itertools.product(SITES, ["plain", "http/1.1", "h2"])
    ]
    for _ in range(steps):
        counts[await asyncio.to_thread(cluster.change, dice)] += 1
        await asyncio.sleep(dice.choice([0, 0.05, 0.3]))
    ending.set()
    await asyncio.gather(*clients)


async def main() -> int:
    global cluster
    first = int(os.environ.get("SEED", random.randrange(10**9)))
    await asyncio.start_server(serve, "0.0.0.0", PORT, backlog=1000)
    cluster = await asyncio.to_thread(Cluster)
    loads, failures = get_metric("loads"), get_metric("failures")

    for seed in range(first, first + int(os.environ.get("SEEDS", 1 if "SEED" in os.environ else 10))):
        await run_history(seed, int(os.environ.get("STEPS", 60)))
        if get_metric("failures") != failures:
            faults.append("HAProxy has exited, or has rejected an update")
        if faults:
            kinds = collections.Counter(fault.partition(":")[0] for fault in faults)
            print(*faults[:12], f"FAILED with SEED={seed}: {dict(kinds)}", sep="\n")
            break
        print(f"  SEED={seed} passes", flush=True)

    print(f"  from SEED={first}: {get_metric('loads') - loads} reloads, {dict(sorted(counts.items()))}")
    return int(bool(faults))


cluster = None
sys.exit(asyncio.run(main()))
