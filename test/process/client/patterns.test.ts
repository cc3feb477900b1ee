/** The client's patterns against one real server, with faults that a proxy makes deterministic. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type Client,
  CompactedError,
  compare,
  connect,
  type Hold,
  isRefusal,
  type LiveMap,
  LockLostError,
  type NewValue,
  op,
  OutcomeUnknownError,
} from "#client";
import { Store } from "../../../src/clients/client/store.ts";
import {
  etcdctl,
  hasEtcd,
  type Kind,
  poll,
  ROOT,
  run,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { LossyProxy } from "./lossy-proxy.ts";

const FLAGS = ["--heartbeat-interval", "20", "--election-timeout", "100"];
const WAIT_TIMEOUT_MS = 30_000;

const contentsOf = (map: LiveMap) => Object.fromEntries([...map].map(([k, v]) => [k, String(v)]));
const untilLost = ({ signal }: Hold) => sleep(10 * WAIT_TIMEOUT_MS, undefined, { signal });

let namespaces = 0;

/** Two clients with keys of their own: `client` through a proxy, and `other` directly. */
async function clientsOf(t: TestContext, server: Server) {
  const proxy = await LossyProxy.start(server.ports.client);
  const options = { namespace: `${(namespaces += 1)}/`, timeoutMs: WAIT_TIMEOUT_MS };
  const client = connect({ endpoints: [proxy.address], ...options });
  const other = connect({ endpoints: [server.address], ...options });
  t.after(() => {
    for (const one of [client, other, proxy]) one.close();
  });
  const pair = async (key: string) => (await other.kv.get(key)).kvs[0];
  const read = async (key: string) => (await pair(key))?.value.toString();
  const shows = (key: string, value: string) => poll(key, async () => (await read(key)) === value);
  /** Appends "+" to the key. The first write meets the fault. */
  const append = (key: string, fault: "requests" | "responses", more = {}) => {
    let runs = 0;
    const change = (value: Buffer | undefined): string => {
      if ((runs += 1) === 1) proxy.stop(fault);
      return `${String(value ?? "")}+`;
    };
    return client.kv.update(key, change, more);
  };
  return { proxy, client, other, pair, read, shows, append, namespace: options.namespace };
}

type Open = (t: TestContext) => ReturnType<typeof clientsOf>;

function updates(open: Open): void {
  test("update: creates, changes, leaves and deletes a key, and keeps its lease", async (t) => {
    const { client, pair } = await open(t);
    const made = await client.kv.update("k", (value) => (value === undefined ? "a" : "wrong"));
    assert.deepEqual(made, { value: Buffer.from("a"), revision: (await pair("k"))?.modRevision });
    const { id } = await client.lease.grant(600);
    await client.kv.update("k", (value) => value, { lease: id });
    await client.kv.update("k", async (value) => `${value}b`);
    assert.equal(String((await client.kv.update("k", (value) => void value?.fill(0))).value), "ab");
    assert.deepEqual([(await pair("k"))?.lease, (await pair("k"))?.version], [id, 3]);
    await client.kv.update("k", () => "c", { lease: 0n });
    assert.equal((await pair("k"))?.lease, 0n);
    assert.equal((await client.kv.update("k", () => null)).value, undefined);
    await assert.rejects(
      client.kv.update("k", () => 1 as unknown as NewValue),
      /not the number 1/,
    );
    await assert.rejects(
      client.kv.update(["k", "l"], () => ["x"]),
      /array of 2/,
    );
    await assert.rejects(
      client.kv.update(["k", "k"], () => undefined),
      /only once/,
    );
    await assert.rejects(
      client.kv.update("k", () => assert.fail("mine")),
      /mine/,
    );
    await assert.rejects(
      client.kv.update("k", () => "x", { lease: 7n }),
      { id: "LeaseNotFound" },
    );
    assert.equal(await pair("k"), undefined);
  });

  test("update: an absent key that is only read appears → the function runs again", async (t) => {
    const { client, other } = await open(t);
    const { value } = await client.kv.update(["flag", "copy"], async ([flag]) => {
      if (flag === undefined) await other.kv.put("flag", "set");
      return [undefined, flag ?? "stale"];
    });
    assert.deepEqual(value.map(String), ["set", "set"]);
  });

  test("update: endless conflicts end by the timeout or the signal, with nothing written", async (t) => {
    const { client, other, read } = await open(t);
    const control = new AbortController();
    const lose = () => other.kv.put("k", "theirs").then(() => "mine");
    await assert.rejects(client.kv.update("k", lose, { timeoutMs: 1_500 }), /conflicts, and wrote/);
    const abort = () => lose().finally(() => control.abort());
    await assert.rejects(client.kv.update("k", abort, control), { message: "context canceled" });
    assert.equal(await read("k"), "theirs");
  });

  test("update: its function never ends → others go on after its timeout, and an abort ends it", async (t) => {
    const { client } = await open(t);
    const control = new AbortController();
    const started = Promise.withResolvers<void>();
    const hang = () => {
      started.resolve();
      return new Promise<never>(() => {});
    };
    const stuck = assert.rejects(
      client.kv.update("k", hang, { timeoutMs: 3_000 }),
      /timed out before its function returned/,
    );
    const queued = client.kv.increment("k", 1, { timeoutMs: 1 });
    await assert.rejects(queued, /"k" timed out behind this client's earlier updates/);
    await started.promise;
    assert.equal(await client.kv.increment("k"), 1);
    await stuck;
    const abortAndHang = () => (control.abort(), hang());
    await assert.rejects(client.kv.update("k", abortAndHang, control), {
      message: "context canceled",
    });
  });

  test("update: arguments that the types forbid → an error that names them, and no write", async (t) => {
    const { client, pair } = await open(t);
    await assert.rejects(
      client.kv.increment("k", 1, { ttlSeconds: 5 } as never),
      /no option "ttlSeconds"/,
    );
    await assert.rejects(client.kv.increment("k", "1" as never), /not the string "1"/);
    await assert.rejects(client.kv.increment(undefined as never), /bytes, not undefined/);
    await assert.rejects(client.kv.put("k", "", { ttlSeconds: "5" as never }), /the string "5"/);
    assert.equal(await pair("k"), undefined);
  });

  for (const rival of [undefined, "theirs"]) {
    test(`update: its request is delayed, rival write ${rival} → applied exactly once`, async (t) => {
      const { other, proxy, append, read } = await open(t);
      await other.kv.put("k", "first");
      const done = append("k", "requests");
      await poll("the write", () => proxy.holds("first+"));
      if (rival !== undefined) await other.kv.put("k", rival);
      proxy.cut();
      assert.equal(String((await done).value), `${rival ?? "first"}+`);
      await proxy.deliverLate();
      await other.kv.put("later", "");
      assert.equal(await read("k"), `${rival ?? "first"}+`);
    });
  }

  const AFTERMATHS: Record<string, (other: Client) => Promise<unknown>> = {
    nothing: async () => undefined,
    "an overwrite": (other) => other.kv.put("k", "theirs"),
    "a deletion": (other) => other.kv.delete("k"),
    "an overwrite and a compaction": async ({ kv }) =>
      kv.compact((await kv.put("k", "theirs")).header.revision),
  };
  for (const first of ["first", undefined]) {
    for (const [name, aftermath] of Object.entries(AFTERMATHS)) {
      test(`update: from ${first}, a lost response and ${name} → unknown, not repeated`, async (t) => {
        const { other, proxy, append, shows, pair } = await open(t);
        if (first !== undefined) await other.kv.put("k", first);
        const done = assert.rejects(append("k", "responses"), OutcomeUnknownError);
        await shows("k", `${first ?? ""}+`);
        await aftermath(other);
        const left = await pair("k");
        proxy.cut();
        await done;
        assert.deepEqual(await pair("k"), left);
      });
    }
  }

  test("update: a rival writes the same value while ours is lost → not taken for ours", async (t) => {
    const { other, proxy, append } = await open(t);
    await other.kv.put("k", "first");
    const done = assert.rejects(append("k", "requests"), OutcomeUnknownError);
    await poll("the write", () => proxy.holds("first+"));
    await other.kv.put("k", "first+");
    proxy.cut();
    await done;
  });

  test("update: a lost response with isRepeatable → runs again; with an abort → unknown", async (t) => {
    const { proxy, append, shows } = await open(t);
    const repeated = append("k", "responses", { isRepeatable: true });
    await shows("k", "+");
    proxy.cut();
    assert.equal(String((await repeated).value), "++");
    const control = new AbortController();
    const aborted = append("k", "responses", control);
    await shows("k", "+++");
    control.abort();
    await assert.rejects(aborted, OutcomeUnknownError);
  });

  test("update: with isRepeatable, applied, and then the rerun fails → unknown, not unwritten", async (t) => {
    const { client, proxy, shows } = await open(t);
    const control = new AbortController();
    const change = (value: Buffer | undefined): string => {
      if (value === undefined) proxy.stop("responses");
      else control.abort();
      return "v";
    };
    const options = { isRepeatable: true, signal: control.signal };
    const done = assert.rejects(client.kv.update("k", change, options), OutcomeUnknownError);
    await shows("k", "v");
    proxy.cut();
    await done;
    assert.ok(control.signal.aborted);
  });

  test("increment: concurrent calls get distinct sums; other values and overflow are refused", async (t) => {
    const { client, other, read } = await open(t);
    const calls = Array.from({ length: 100 }, (_, at) =>
      (at % 2 ? client : other).kv.increment("n"),
    );
    assert.equal(new Set(await Promise.all(calls)).size, 100);
    assert.equal(await client.kv.increment("n", -101), -1);
    await assert.rejects(client.kv.increment("n", 0.5), TypeError);
    for (const text of ["", " 1", "1\n", "1.5", "0x10", "1e3", `${2 ** 53 - 1}`, `${2 ** 60}`]) {
      await other.kv.put("n", text);
      await assert.rejects(client.kv.increment("n"), text.length > 9 ? RangeError : TypeError);
      assert.equal(await read("n"), text);
    }
  });
}

function bursts(open: Open): void {
  test("increment: 10 000 at once → one transaction, each with its own sum", async (t) => {
    const { client, pair } = await open(t);
    await client.kv.put("n", "0");
    const before = process.cpuUsage();
    const sums = await Promise.all(Array.from({ length: 10_000 }, () => client.kv.increment("n")));
    const { user, system } = process.cpuUsage(before);
    t.diagnostic(`${Math.round((user + system) / 1000)} ms of CPU time`);
    assert.ok(sums.every((sum, at) => sum === at + 1));
    assert.equal((await pair("n"))?.version, 2);
    assert.ok(user + system < 1_000_000);
  });

  test("increment: merged calls keep their order, and their own signal, range and lease", async (t) => {
    const { client, pair } = await open(t);
    const { kv } = client;
    const { id } = await client.lease.grant(600);
    const control = new AbortController();
    const ends = Promise.allSettled([
      kv.increment("n", 1),
      kv.increment("n", 100, control),
      kv.increment("n", Number.MAX_SAFE_INTEGER),
      kv.increment("n", 2),
      kv.update("n", (old) => `${old}0`).then(({ value }) => String(value)),
      kv.increment("n", 1),
      kv.increment("n", 1, { lease: id }),
    ]);
    control.abort();
    assert.deepEqual(
      (await ends).map((end) => (end.status === "fulfilled" ? end.value : end.reason.name)),
      [1, "ClientError", "RangeError", 3, "30", 31, 32],
    );
    assert.equal((await pair("n"))?.lease, id);
  });

  test("increment: one call is aborted while the merged write is on its way → only it is unknown", async (t) => {
    const { client, other, shows } = await open(t);
    await other.kv.put("n", "0");
    const control = new AbortController();
    const { commit } = Store.prototype;
    t.mock.method(
      Store.prototype,
      "commit",
      async function (this: Store, ...given: Parameters<typeof commit>) {
        const response = await commit.apply(this, given);
        if (given[0].compare.length > 0) control.abort();
        return response;
      },
    );
    const aborted = assert.rejects(client.kv.increment("n", 1, control), OutcomeUnknownError);
    assert.equal(await client.kv.increment("n"), 2);
    await aborted;
    await shows("n", "2");
  });

  test("update: more calls than fit into their timeout → one runs at a time, and the rest never start", async (t) => {
    const { client, read } = await open(t);
    let [running, most, started] = [0, 0, 0];
    const add = async (old: Buffer | undefined) => {
      started += 1;
      most = Math.max(most, (running += 1));
      await sleep(20);
      running -= 1;
      return String(Number(String(old ?? 0)) + 1);
    };
    const calls = Array.from({ length: 500 }, () =>
      client.kv.update("n", add, { timeoutMs: 1_500 }),
    );
    const failures = (await Promise.allSettled(calls)).filter((end) => end.status === "rejected");
    for (const { reason } of failures) assert.match(reason.message, /behind this client's earlier/);
    assert.deepEqual([most, failures.length, await read("n")], [1, 500 - started, `${started}`]);
  });
}

function expiry(open: Open): void {
  test("put with a TTL: overwrites and refusals leave one lease, and the key expires", async (t) => {
    const { client, other, pair } = await open(t);
    const leases = async () => (await other.lease.leases()).leases;
    const earlier = await leases();
    const puts = [client, other, client, other].map(({ kv }) =>
      kv.put("k", "v", { ttlSeconds: 600 }),
    );
    for (const { prevKv } of await Promise.all(puts)) assert.equal(prevKv, undefined);
    await assert.rejects(client.kv.put("", "v", { ttlSeconds: 600 }), { id: "EmptyKey" });
    await assert.rejects(client.kv.put("k", "v", { ttlSeconds: 0.5 }), TypeError);
    await assert.rejects(client.kv.put("k", "v", { ttlSeconds: 5, lease: 1n }), TypeError);
    const added = (await leases()).filter((id) => !earlier.includes(id));
    assert.deepEqual(added, [(await pair("k"))?.lease]);
    await other.kv.put("guest", "", { lease: added[0] });
    await client.kv.put("k", "v", { ttlSeconds: 1 });
    await poll("the expiry", async () => (await pair("k")) === undefined);
    assert.ok(await pair("guest"), "a lease with another key is not revoked");
  });

  test("put with a TTL: a lease of the caller's is not revoked", async (t) => {
    const { client } = await open(t);
    const { id } = await client.lease.grant(600);
    await client.kv.put("k", "v", { lease: id });
    await client.kv.put("k", "v", { ttlSeconds: 600 });
    assert.ok((await client.lease.timeToLive(id)).ttlSeconds > 0);
  });

  test("put with a TTL: a lost response → unknown, and the key keeps its lease", async (t) => {
    const { client, proxy, shows, pair } = await open(t);
    const { put } = Store.prototype;
    const unanswered = function (this: Store, ...given: Parameters<typeof put>) {
      proxy.stop("responses");
      return put.apply(this, given);
    };
    t.mock.method(Store.prototype, "put", unanswered, { times: 1 });
    const done = assert.rejects(client.kv.put("k", "v", { ttlSeconds: 600 }), OutcomeUnknownError);
    await shows("k", "v");
    proxy.cut();
    await done;
    assert.ok((await pair("k"))?.lease);
  });
}

function holds(open: Open): void {
  test("withLock: excludes others, and releases after a result, an error or an abort", async (t) => {
    const { client, other } = await open(t);
    const queued = async () => (await other.kv.get("l/", { prefix: true })).count;
    const first = await client.withLock("l", async (hold) => {
      await assert.rejects(
        other.withLock("l", () => 0, { tryOnly: true }),
        { id: "Locked", message: "mutex: Locked by another session" },
      );
      const control = new AbortController();
      const waiting = client.withLock("l", () => assert.fail("it ran"), control);
      await poll("the waiter", async () => (await queued()) === 2);
      control.abort();
      await assert.rejects(waiting, /context canceled/);
      assert.ok((await other.kv.txn().if(hold.fence).commit()).succeeded);
      return hold;
    });
    assert.ok(first.signal.aborted);
    await assert.rejects(
      other.withLock("l", () => assert.fail("mine")),
      /mine/,
    );
    assert.ok((await other.withLock("l", ({ token }) => token)) > first.token);
    assert.ok(!(await other.kv.txn().if(first.fence).commit()).succeeded);
    assert.equal(await queued(), 0);
  });

  test("withLock and lead: data under the name → an error that names the key, not an endless wait", async (t) => {
    const { client, other } = await open(t);
    const refusal = /cannot acquire "users": the key "users\/ada" is under its name/;
    await other.withLock("users", async () => {
      await other.kv.put("users/ada", "data");
      await assert.rejects(client.withLock("users", untilLost), refusal);
    });
    await assert.rejects(client.withLock("users", untilLost, { tryOnly: true }), refusal);
    await assert.rejects(client.election("users").lead("", untilLost), refusal);
    assert.equal((await other.kv.get("users/", { prefix: true })).count, 1);
  });

  test("withLock: an outage outlasts the TTL and the lease survives → revoked afterwards", async (t) => {
    const { client, other, proxy } = await open(t);
    const keys = async () => (await other.kv.get("l/", { prefix: true })).kvs;
    const work = async (hold: Hold) => {
      // Stands in for a restarted server, which begins every TTL again.
      for (const { lease } of await keys()) other.lease.keepAlive(lease, { ttlSeconds: 600 });
      proxy.isRefusing = true;
      proxy.cut();
      await untilLost(hold);
    };
    await assert.rejects(client.withLock("l", work, { ttlSeconds: 3 }), LockLostError);
    await assert.rejects(client.kv.get("l", { timeoutMs: 500 }), /deadline exceeded/);
    proxy.isRefusing = false;
    await poll("the release", async () => (await keys()).length === 0);
  });

  test("lead: a value that is too large to send → rejects", async (t) => {
    const { client } = await open(t);
    await assert.rejects(
      client.election("e").lead(Buffer.alloc(3e6), untilLost),
      /larger than max/,
    );
  });

  test("withLock: the holder is cut off → its signal aborts before the next one runs", async (t) => {
    const { client, other, proxy } = await open(t);
    let next: Promise<boolean> | undefined;
    const work = (hold: Hold) => {
      let isTold = false;
      hold.signal.addEventListener("abort", () => (isTold = true));
      proxy.stop("requests");
      next = other.withLock("l", () => isTold);
      return untilLost(hold);
    };
    await assert.rejects(client.withLock("l", work, { ttlSeconds: 2 }), LockLostError);
    assert.equal(await next, true);
  });

  test("withLock: the holder's key is deleted → it is told, and its result is refused", async (t) => {
    const { client, other } = await open(t);
    const work = ({ signal }: Hold) =>
      Promise.all([once(signal, "abort"), other.kv.delete("l/", { prefix: true })]);
    await assert.rejects(client.withLock("l", work, { ttlSeconds: 600 }), /key was deleted/);
  });

  test("withLock: a pause outlasts the lease → the signal reads as aborted at once", async (t) => {
    const { client } = await open(t);
    const work = ({ signal }: Hold): void => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_600);
      assert.ok(signal.aborted);
    };
    await assert.rejects(client.withLock("l", work, { ttlSeconds: 2 }), LockLostError);
  });

  test("lead: campaigns again after a revocation and a long outage, until it is stopped", async (t) => {
    const { client, other, proxy } = await open(t);
    const { signal } = t;
    const control = new AbortController();
    const terms: Hold[] = [];
    const errors: unknown[] = [];
    const work = (hold: Hold) => {
      terms.push(hold);
      return untilLost(hold);
    };
    const onError = (error: unknown) => errors.push(error);
    const done = client
      .election("e")
      .lead("me", work, { ttlSeconds: 2, onError, signal: control.signal });
    await poll("the first term", () => terms.length >= 1);
    await other.lease.revoke((await other.election("e").leader()).kv.lease);
    await poll("the second term", () => terms.length >= 2);
    proxy.isRefusing = true;
    proxy.cut();
    const leaders = () => terms.filter((term) => !term.signal.aborted).length;
    await other.election("e").lead("other", () => assert.equal(leaders(), 0), { signal });
    proxy.isRefusing = false;
    await poll("the third term", () => leaders() === 1);
    control.abort();
    await done;
    assert.ok(errors.filter((error) => error instanceof LockLostError).length >= 2);
    await assert.rejects(other.election("e").leader(), { id: "ElectionNoLeader" });
    await assert.rejects(
      other.election("e").lead("", () => assert.fail("mine")),
      /mine/,
    );
  });
}

function maps(open: Open): void {
  test("liveMap: lists many pages, and merges the changes for a slow reader", async (t) => {
    const { client, other } = await open(t);
    for (let from = 0; from < 1_100; from += 100) {
      const puts = Array.from({ length: 100 }, (_, at) => op.put(`m/${from + at}`, "v"));
      await other.kv
        .txn()
        .andThen(...puts)
        .commit();
    }
    for (const byte of [0xfe, 0xff]) await other.kv.put(Buffer.of(0x6d, 0x2f, byte), "v");
    await other.kv.put("m0", "outside");
    using map = await client.liveMap("m/");
    const changes = map[Symbol.asyncIterator]();
    assert.equal((await changes.next()).value?.size, 1_102);
    await other.kv.put("m/brief", "v");
    await other.kv.delete("m/brief");
    await other.kv.delete("m/1");
    await other.kv.put("m/2", "new");
    await poll("the last change", () => String(map.get("m/2")) === "new");
    assert.deepEqual((await changes.next()).value, new Set(["m/1", "m/2"]));
    const last = changes.next();
    map.close();
    assert.ok((await last).done);
    assert.equal((await client.liveMap("")).size, 1_102);
  });

  test("liveMap: a compaction during a disconnect → it lists again, and reports the difference", async (t) => {
    const { client, other, proxy } = await open(t);
    for (const key of ["m/gone", "m/same"]) await other.kv.put(key, "v");
    using map = await client.liveMap("m/");
    const changes = map[Symbol.asyncIterator]();
    await changes.next();
    proxy.isRefusing = true;
    proxy.cut();
    await other.kv.delete("m/gone");
    await other.kv.compact((await other.kv.put("m/new", "v")).header.revision);
    proxy.isRefusing = false;
    assert.deepEqual((await changes.next()).value, new Set(["m/gone", "m/new"]));
    assert.deepEqual(contentsOf(map), { "m/same": "v", "m/new": "v" });
  });

  test("liveMap: a key is deleted at exactly the compacted revision during a disconnect → gone", async (t) => {
    const { client, other, proxy } = await open(t);
    using map = await client.liveMap("m/");
    await other.kv.put("m/gone", "v");
    await poll("the key", () => map.has("m/gone"));
    proxy.isRefusing = true;
    proxy.cut();
    await other.kv.compact((await other.kv.delete("m/gone")).header.revision, { physical: true });
    proxy.isRefusing = false;
    await poll("the deletion", () => map.size === 0);
  });
}

function reads(open: Open): void {
  test("pages: keys change between two pages → all show one revision, until it is compacted", async (t) => {
    const { client, other } = await open(t);
    const keys = ["p/1", "p/2", "p/3", "p/4", "p/5"];
    for (const key of [...keys, "p0"]) await other.kv.put(key, "old");
    const seen: string[][] = [];
    const revisions = new Set<number>();
    for await (const { header, kvs } of client.kv.pages("p/", { pageSize: 2 })) {
      seen.push(kvs.map(({ key, value }) => `${key}=${value}`));
      revisions.add(header.revision);
      await other.kv.put("p/5", "new");
    }
    assert.deepEqual(
      seen.flat(),
      keys.map((key) => `${key}=old`),
    );
    assert.deepEqual([seen.length, revisions.size], [3, 1]);
    assert.equal((await Array.fromAsync(client.kv.pages("none/"))).length, 1);
    const pages = client.kv.pages("", { pageSize: 5 });
    await pages.next();
    await other.kv.compact((await other.kv.put("p/5", "newer")).header.revision);
    await assert.rejects(pages.next(), CompactedError);
  });

  test("isStale: the member goes silent → set, and cleared only with the missed changes", async (t) => {
    const { other, proxy, namespace } = await open(t);
    const keepalive = { timeMs: 100, timeoutMs: 400 };
    using client = connect({ endpoints: proxy.address, namespace, keepalive });
    const told: string[] = [];
    const onStaleChange = (isStale: boolean): void => void told.push(`${isStale} ${map.size}`);
    using map = await client.liveMap("m/", { onStaleChange });
    const idle = client.watch("idle");
    await idle.created;
    assert.deepEqual([map.isStale, idle.isStale], [false, false]);
    proxy.isRefusing = true;
    proxy.stop("responses");
    await poll("both to be stale", () => map.isStale && idle.isStale);
    for (const key of ["m/a", "m/b", "other"]) await other.kv.put(key, "v");
    proxy.isRefusing = false;
    await poll("both to be current", () => !map.isStale && !idle.isStale);
    assert.deepEqual(told.slice(0, 2), ["true 0", "false 2"]);
  });

  test("liveMap: a key that is not UTF-8 is found by its bytes, and one outside the prefix is refused", async (t) => {
    const { client } = await open(t);
    const key = Buffer.from("m/\xc8", "latin1");
    await client.kv.put(key, "v");
    using map = await client.liveMap("m/");
    const [name = ""] = map.keys();
    assert.deepEqual([map.has(key), map.has(name), map.has("m/other")], [true, true, false]);
    await assert.rejects(client.kv.put(name, "w"), TypeError);
    assert.throws(() => map.get("other"), /must start with the map's prefix/);
  });

  test("ClientError: its stack has the function that made the call", async (t) => {
    const { client } = await open(t);
    const calls = [
      () => client.kv.get("k", { revision: 2 ** 40 }),
      () => client.watch("k", { signal: AbortSignal.timeout(1) }).next(),
      () => client.withLock("l", () => client.withLock("l", () => 0, { timeoutMs: 50 })),
    ];
    async function makeTheCall(call: () => Promise<unknown>): Promise<void> {
      await call();
    }
    for (const call of calls) await assert.rejects(makeTheCall(call), { stack: /makeTheCall/ });
  });
}

function fences(open: Open): void {
  test("fence: each kind of write happens while the lock is held, and is refused afterwards", async (t) => {
    const { client, read } = await open(t);
    const { kv } = client;
    const lock = await client.lock("l", await client.session());
    const { fence } = lock;
    const txn = kv
      .txn()
      .if(compare.version("k", "=", 0))
      .orElse(op.put("k", "5"));
    const writes = [
      async () => (await kv.put("k", "1", { fence })).header.memberId > 0n,
      async () =>
        String((await kv.put("k", "2", { fence, ttlSeconds: 600, prevKv: true })).prevKv?.value),
      async () => (await txn.commit({ fence })).succeeded,
      () => kv.increment("k", 1, { fence }),
      async () => String((await kv.update("k", (old) => `${old}!`, { fence })).value),
      async () => (await kv.delete("k", { fence })).deleted,
    ];
    const results = [];
    for (const write of writes) results.push(await write());
    assert.deepEqual(results, [true, "1", false, 6, "6!", 1]);
    await kv.put("k", "0");
    await lock.unlock();
    for (const write of writes) await assert.rejects(write(), LockLostError);
    assert.equal(await read("k"), "0");
  });

  test("fence: refuses a leader that has not heard of its loss → lead campaigns again", async (t) => {
    const { client, other, read } = await open(t);
    const errors: unknown[] = [];
    const work = async ({ fence }: Hold): Promise<void> => {
      if (errors.length > 0) return;
      // The leader deletes its own key, and writes again before its watch can tell it.
      await Promise.all([client.kv.delete(fence.key), client.kv.put("k", "late", { fence })]);
      await other.kv.delete("k");
      await client.kv.put("k", "late", { fence });
    };
    await client.election("e").lead("v", work, { onError: (error) => errors.push(error) });
    assert.ok(errors[0] instanceof LockLostError);
    assert.equal(await read("k"), undefined);
  });

  test("register: the key returns after its lease has expired in an outage, and goes at close", async (t) => {
    const { client, proxy, read, shows } = await open(t);
    const errors: unknown[] = [];
    const onError = (error: unknown): void => void errors.push(error);
    const registration = await client.register("r", "v", { ttlSeconds: 1, onError });
    assert.equal(await read("r"), "v");
    proxy.isRefusing = true;
    proxy.cut();
    await poll("the expiry", async () => (await read("r")) === undefined);
    assert.deepEqual([registration.isRegistered, errors.length > 0], [false, true]);
    proxy.isRefusing = false;
    await shows("r", "v");
    await poll("the registration to know", () => registration.isRegistered);
    await registration.close();
    assert.equal(await read("r"), undefined);
  });
}

const CLOSING = `
const { connect } = await import(process.argv[1]);
const { setTimeout: sleep } = await import("node:timers/promises");
const client = connect({ endpoints: [process.argv[2]], timeoutMs: Infinity });
const map = await client.liveMap("closing/");
let started = 0;
const work = ({ signal }) => (started += 1, sleep(1e9, 0, { signal }));
const options = { ttlSeconds: 600 };
const all = [
  ...[1, 2].map(() => client.withLock("closing/l", work, options)),
  ...[1, 2].map(() => client.election("closing/e").lead("", work, options)),
  ...[1, 2].map(() => client.kv.update("closing/k", () => client.kv.put("closing/k", "").then(() => ""))),
  (async () => { for await (const _ of map); })(),
];
while (started < 2 || map.size < 5) await sleep(10);
client.close();
console.log((await Promise.allSettled(all)).map(({ status }) => status[0]).join(""));
`;

for (const kind of ["holdfast", "etcd"] as const satisfies Kind[]) {
  describe(kind, { skip: kind === "etcd" && !hasEtcd() && "etcd is not installed" }, () => {
    const dataDirectory = join(temporaryDirectory("patterns"), "data");
    let server: Server;
    before(async () => {
      server = await start(kind, { dataDirectory, flags: FLAGS });
    });
    after(() => server?.dispose());
    for (const group of [updates, bursts, expiry, holds, maps, reads, fences])
      group((t) => clientsOf(t, server));

    test("close: ends every pattern, and the process exits", async () => {
      const library = join(ROOT, "src", "clients", "client", "index.ts");
      const words = ["--input-type=module", "-e", CLOSING, library, server.address];
      const { code, stdout, stderr } = await run(process.execPath, words);
      assert.deepEqual([code, stdout, stderr], [0, "rrffrrf\n", ""]);
    });

    test("a full store: only the update that fills it may have an unknown outcome", async (t) => {
      const full = await start(kind, { flags: [...FLAGS, "--quota-backend-bytes", "2000000"] });
      t.after(() => full.dispose());
      const { client, read } = await clientsOf(t, full);
      await client.kv.increment("n");
      const fill = async () => {
        for (;;) await client.kv.update("big", () => Buffer.alloc(200_000));
      };
      await assert.rejects(fill(), /database space exceeded/);
      await poll("the alarm", () =>
        client.kv.put("probe", "").then(
          () => false,
          (error) => isRefusal(error, "NoSpace"),
        ),
      );
      for (const isRepeatable of [false, true]) {
        await assert.rejects(client.kv.increment("n", 1, { isRepeatable }), { id: "NoSpace" });
        await assert.rejects(client.kv.increment("new", 1, { isRepeatable }), { id: "NoSpace" });
      }
      assert.deepEqual([await read("n"), await read("new")], ["1", undefined]);
      client.close();
      await assert.rejects(client.liveMap("m/"), /connection is closing/);
    });

    test("a wipe, with lower revisions → the map lists again, and the leader is elected again", async (t) => {
      const { client, other } = await clientsOf(t, server);
      for (let count = 0; count < 20; count += 1) await other.kv.put("m/old", "v");
      using map = await client.liveMap("m/");
      const { revision } = map;
      const terms: Hold[] = [];
      const work = (hold: Hold) => terms.push(hold) === 1 && untilLost(hold);
      const done = client.election("e").lead("", work, { ttlSeconds: 600 });
      await poll("the first term", () => terms.length === 1);
      await server.kill();
      rmSync(dataDirectory, { recursive: true });
      server = await start(kind, { dataDirectory, flags: FLAGS, ports: server.ports });
      await other.kv.put("m/new", "v", { isRepeatable: true });
      await poll("the new key", () => map.has("m/new"));
      assert.deepEqual([contentsOf(map), map.revision < revision], [{ "m/new": "v" }, true]);
      await done;
      assert.equal(terms.length, 2);
    });

    test("permissions: a map reports their loss and recovers; a TTL needs only write", {
      skip: !hasEtcd() && "etcd is not installed",
    }, async (t) => {
      const flags = ["--user=root:p", "--dial-timeout=30s", "--command-timeout=30s"];
      const ctl = async (line: string) => {
        const { code, stderr } = await etcdctl(server, [...flags, ...line.split(" ")]);
        assert.equal(code, 0, stderr);
      };
      const lines = [
        "user add root:p",
        "user grant-role root root",
        "user add app:p",
        "role add r",
      ];
      const grant = "role grant-permission r --prefix readwrite m/";
      lines.push("user grant-role app r", grant, "role grant-permission r write w", "auth enable");
      for (const line of lines) await ctl(line);
      const { proxy } = await clientsOf(t, server);
      using client = connect({ endpoints: [proxy.address], user: { name: "app", password: "p" } });
      for (const value of ["1", "2"]) await client.kv.put("w", value, { ttlSeconds: 600 });
      await assert.rejects(client.liveMap("x/"), { id: "PermissionDenied" });
      await assert.rejects(client.election("x").lead("", untilLost), { id: "PermissionDenied" });
      await client.kv.put("m/a", "v");
      using map = await client.liveMap("m/");
      await ctl("role revoke-permission r --prefix m/");
      proxy.cut();
      await poll("the error", () => isRefusal(map.error, "PermissionDenied"));
      await ctl("put m/b v");
      assert.deepEqual(contentsOf(map), { "m/a": "v" });
      await ctl(grant);
      await poll("the recovery", () => map.has("m/b") && map.error === undefined);
    });
  });
}
