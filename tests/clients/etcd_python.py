"""What a program does with python3-etcd3, at the port that is the argument. It prints what it is answered, without what differs by nature:
tests/e2e/etcd/etcd_python.sh compares that between a member and etcd."""

import io
import queue
import sys

import etcd3
import grpc

PATIENCE = 20
port = int(sys.argv[1])
store = etcd3.client("127.0.0.1", port, timeout=PATIENCE)


def say(what, *values):
    print(what + ":", *values, flush=True)


def refused(what, call):
    try:
        say(what, "not refused", call())
    except grpc.RpcError as error:
        say(what, error.code().name, error.details())
    except etcd3.exceptions.Etcd3Exception as error:
        say(what, type(error).__name__, getattr(error, "compacted_revision", ""))


def pair(value, meta):
    return meta and (meta.key, value, meta.create_revision, meta.mod_revision, meta.version, meta.lease_id)


def pairs(found):
    return [pair(*one) for one in found]


def event(e):
    return type(e).__name__, e.key, e.value, e.mod_revision, e.version, e.prev_value


def keys():
    say("nothing", store.get("k/a"))
    for key, value in ("k/a", "3"), ("k/b", "1"), ("k/c", "2"), ("k/\u00e4", b"\x00\xff"), ("l", ""):
        say("put", store.put(key, value).header.revision)
    say("previous", store.put("k/a", "4", prev_kv=True).prev_kv.value)
    say("get", pair(*store.get("k/a")), pair(*store.get("k/\u00e4", serializable=True)))
    say("prefix", pairs(store.get_prefix("k/")))
    for target in "key", "create", "mod", "value":
        say("by " + target, [meta.key for _, meta in store.get_prefix("k/", sort_order="descend", sort_target=target)])
    say("range", pairs(store.get_range("k/b", "l")))
    say("all", pairs(store.get_all(keys_only=True)))
    say("delete", store.delete("l"), store.delete("l"), store.delete_prefix("k/c").deleted)
    refused("no key", lambda: store.put("", "x"))


def transactions():
    t = store.transactions
    say("if not there", store.put_if_not_exists("t", "1"), store.put_if_not_exists("t", "2"))
    say("replace", store.replace("t", "1", "2"), store.replace("t", "1", "3"))
    for compare in (
        t.value("t") == "2",
        t.value("t") != "2",
        t.version("t") > 1,
        t.create("t") < 1,
        t.mod("none") == 0,
        t.version("k/", "k0") > 0,
    ):
        held, answers = store.transaction(
            [compare], [t.put("t/then", "x"), t.get("t/then")], [t.delete("t/then"), t.get("t")]
        )
        say("transaction", held, pairs(answers[1]))
    held, answers = store.transaction([], [t.txn([t.value("t") == "9"], [], [t.put("t/nested", "x")])], [])
    say("nested", held, answers[0].response_txn.succeeded, pair(*store.get("t/nested")))
    refused("a key twice", lambda: store.transaction([], [t.put("t", "1"), t.put("t", "2")], []))


def watches():
    events, cancel = store.watch_prefix("w/", prev_kv=True)
    first = store.put("w/a", "1").header.revision
    store.put("elsewhere", "1")
    store.put("w/a", "2")
    last = store.delete("w/a", return_response=True).header.revision
    say("events", [event(next(events)) for _ in range(3)])
    cancel()
    say("after its end", list(events))
    say("from the past", event(store.watch_once("w/a", timeout=PATIENCE, start_revision=first + 1)))

    heard = queue.Queue()
    number = store.add_watch_prefix_callback("w/", heard.put)
    store.transaction([], [store.transactions.put("w/b", "1"), store.transactions.put("w/c", "1")], [])
    say("a callback", number, [event(e) for e in heard.get(timeout=PATIENCE).events])
    store.cancel_watch(number)

    store.compact(last, physical=True)
    refused("compacted", lambda: next(store.watch("w/a", start_revision=first)[0]))


def leases():
    lease = store.lease(600, lease_id=7)
    store.put("leased", "x", lease=lease)
    say("lease", lease.id, lease.granted_ttl, 500 < lease.remaining_ttl <= 600, lease.keys, pair(*store.get("leased")))
    say("refresh", [(answer.ID, answer.TTL) for answer in lease.refresh()])
    refused("its number again", lambda: store.lease(5, lease_id=7))
    lease.revoke()
    say("revoked", store.get("leased"), lease.remaining_ttl, [answer.TTL for answer in lease.refresh()])
    refused("a key on it", lambda: store.put("leased", "x", lease=lease))
    revision = store.put("brief", "x", lease=store.lease(2)).header.revision
    say("expiry", event(store.watch_once("brief", timeout=PATIENCE, start_revision=revision + 1)))


def locks():
    # Only what needs no waiting: the library waits by a function that Debian 12's tenacity cannot call, whatever the server.
    with store.lock("door", ttl=600) as lock:
        say(
            "lock",
            lock.is_acquired(),
            lock.lease.keys,
            [answer.TTL for answer in lock.refresh()],
            store.lock("door").is_acquired(),
        )
    say("released", lock.is_acquired(), store.get(lock.key))
    other = store.lock("door", ttl=600)
    say("the next one", other.acquire(), other.is_acquired())
    other.lease.revoke()
    say("without its lease", other.is_acquired(), other.release())


def cluster():
    (member,) = store.members
    say("member", member.name, list(member.client_urls) == ["http://127.0.0.1:%d" % port], len(member.peer_urls))
    status = store.status()
    say(
        "status",
        status.version[:2],
        status.leader.id == member.id,
        status.db_size > 0,
        status.raft_index > 0,
        status.raft_term > 0,
    )
    say("alarms", list(store.list_alarms()), store.disarm_alarm())
    say("hash", store.hash() != 0, store.defragment())
    refused("who is no member", lambda: store.remove_member(1234))
    file = io.BytesIO()
    store.snapshot(file)
    say("snapshot", b"t/nested" in file.getvalue())


for subject in keys, transactions, watches, leases, locks, cluster:
    subject()
say("end", "reached")
