"""python3-etcd3gw (JSON gateway) or python3-etcd (v2 API) on a cluster.

Usage: python-http-clients.py etcd3gw|etcd DOOMED_HOST:PORT OTHER_HOST:PORT...
Prints "ready", waits for a line on stdin (the first member is killed meanwhile), and goes on.
"""
import os
import sys
import time

MEMBERS = [(address.split(":")[0], int(address.split(":")[1])) for address in sys.argv[2:]]


def say(*words):
    print(*words, flush=True)


def half_way():
    say("ready")
    sys.stdin.readline()


def retried(call, errors):
    for _ in range(100):
        try:
            return call()
        except errors:
            time.sleep(0.2)
    return call()


def gateway():
    import etcd3gw
    from etcd3gw.exceptions import Etcd3Exception

    # It talks to one member, and its default prefix is /v3alpha/.
    client = etcd3gw.client(*MEMBERS[1])
    events, _ = client.watch_prefix("w/")
    client.put("k", "1")
    say("create", client.create("k", "x"), "replace", client.replace("k", "1", "2"), client.get("k"))
    lease = client.lease(600)
    client.put("w/1", "one", lease=lease)
    lock = client.lock("job", ttl=600)
    say("lock", lock.acquire(), client.lock("job", ttl=600).acquire())
    half_way()
    retried(lambda: client.put("k", "3"), Etcd3Exception)
    say("lease", retried(lease.refresh, Etcd3Exception), lease.keys())
    say("lock", lock.is_acquired(), lock.release())
    lease.revoke()
    say("watch", [(event.get("type", "PUT"), event["kv"]["key"]) for event in (next(events), next(events))])
    say("members", len(client.members()), client.get("k"))


def v2():
    import etcd

    client = etcd.Client(host=tuple(MEMBERS), allow_reconnect=True)
    first = retried(lambda: client.write("/app/k", "1"), etcd.EtcdException)
    client.test_and_set("/app/k", "2", "1")
    try:
        client.write("/app/k", "x", prevExist=False)
    except etcd.EtcdAlreadyExist:
        say("exists", client.read("/app/k", quorum=True).value)
    lock = etcd.Lock(client, "job")
    say("lock", lock.acquire(lock_ttl=600), etcd.Lock(client, "job").acquire(blocking=False))
    client.write("/brief", "x", ttl=3)
    half_way()
    retried(lambda: client.write("/app/k", "3"), etcd.EtcdException)
    say("history", client.watch("/app", index=first.modifiedIndex + 1, recursive=True).value)
    brief = client.watch("/brief", index=first.modifiedIndex)
    say("ttl", client.watch("/brief", index=brief.modifiedIndex + 1, timeout=60).action)
    say("lock", lock.is_acquired)
    lock.release()
    say("members", len(client.members), len(client.machines), client.leader["name"] != "")


gateway() if sys.argv[1] == "etcd3gw" else v2()
say("done")
# The watcher's thread never ends by itself.
os._exit(0)
