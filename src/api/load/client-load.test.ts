import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import { ManualTime } from "#fakes";
import type { LogFields, Logger } from "#io";
import { ClientLoad, type Grouping } from "./client-load.ts";
import { dominantClientOf, loadFindings } from "./dominance.ts";
import { Meter } from "./meter.ts";

function setUp() {
  const time = new ManualTime();
  const logged: (LogFields | undefined)[] = [];
  const logger = { warn: (_, fields) => void logged.push(fields) } as Logger;
  const load = new ClientLoad({ clock: time, timers: time, logger, slowMs: 300 });
  const call = { path: "/etcdserverpb.KV/Range", peer: { address: "10.0.0.1:5", isTls: false } };
  const open = (client: string, key: string, rangeEnd = "") => {
    const meter = new Meter(load, { ...call, identity: client }, true);
    meter.received(10);
    meter.keys(key, rangeEnd);
    return meter;
  };
  const column = (by: Grouping, counter: "requests" | "watches" | "bytesOut", period = [5, 0]) => {
    const { rows } = load.report(by, period[0] ?? 0, period[1]);
    return Object.fromEntries(rows.map((row) => [row.name, row[counter]]));
  };
  return { time, logged, load, open, column };
}

test("ClientLoad: a request → counted under its client and under its prefix", () => {
  const { time, load, open } = setUp();
  const meter = open("alice", "/app/config/a");
  time.advance(40);
  meter.waited(15);
  meter.sent(200);
  meter.ended(Code.PERMISSION_DENIED);
  meter.ended(Code.PERMISSION_DENIED);
  time.advance(960);
  const counts = {
    ...{ requests: 1, keyRequests: 1, failed: 1, bytesIn: 10, bytesOut: 200 },
    ...{ events: 0, timeMs: 40, waitMs: 15, watches: 0 },
  };
  assert.deepEqual(load.report("client", 5).rows, [{ name: "alice", ...counts }]);
  assert.deepEqual(load.report("prefix", 5).rows, [{ name: "/app/config/", ...counts }]);
  assert.equal(load.report("client", 5).seconds, 1);
});

test("ClientLoad: similar prefixes, no key and the whole store → each has its own row", () => {
  const { time, open, column } = setUp();
  for (const key of ["/a/xy/1", "/b/xy/1", "/a/xy/2", "", "(no key)"]) open("alice", key);
  open("alice", "\0", "\0");
  time.advance(1_000);
  assert.deepEqual(column("prefix", "requests"), {
    ...{ "/a/xy/": 2, "/b/xy/": 1 },
    ...{ "(no key)": 1, "(": 1, "(all keys)": 1 },
  });
});

test("ClientLoad: a burst → found by the second for a minute, and by the minute for an hour", () => {
  const { time, load, open, column } = setUp();
  time.advance(90_000);
  open("burst", "a").ended(Code.OK);
  time.advance(20_000);
  assert.deepEqual(column("client", "requests"), {});
  assert.deepEqual(column("client", "requests", [1, 19]), { burst: 1 });
  assert.deepEqual(column("client", "requests", [300, 0]), { burst: 1 });
  time.advance(600_000);
  assert.deepEqual(column("client", "requests", [300, 0]), {});
  assert.deepEqual(column("client", "requests", [5, 620]), { burst: 1 });
  assert.equal(load.report("client", 5, 620).seconds, 60);
  time.advance(3_600_000);
  assert.deepEqual(column("client", "requests", [7_200, 0]), {});
});

test("ClientLoad: watches → open until closed, with their events under their own prefixes", () => {
  const { time, open, column } = setUp();
  const meter = open("alice", "/a/");
  meter.watchOpened(1, "/a/", "/a0");
  meter.watchOpened(2, "/b/", "/b0");
  meter.watchOpened(3, "/b/", "/b0");
  time.advance(10_000);
  meter.events(2, 3);
  meter.sent(500);
  meter.watchClosed(3);
  meter.watchClosed(3);
  time.advance(1_000);
  assert.deepEqual(column("prefix", "watches"), { "/a/": 1, "/b/": 1 });
  assert.deepEqual(column("prefix", "bytesOut"), { "/a/": 0, "/b/": 500 });
  assert.deepEqual(column("client", "watches"), { alice: 2 });
  meter.ended(Code.CANCELLED);
  time.advance(10_000);
  assert.deepEqual(column("client", "watches"), {});
  assert.deepEqual(column("prefix", "watches"), {});
});

test("ClientLoad: thousands of clients → a short report whose rows and other add up", () => {
  const { time, load, open } = setUp();
  const stream = open("stream", "/s/");
  for (let count = 0; count < 6_000; count += 1)
    open(`client-${count}`, "a").watchOpened(1, "a", "");
  stream.sent(7);
  time.advance(1_000);
  const { rows, other } = load.report("client", 5);
  assert.equal(rows.length, 100);
  const total = (counter: "requests" | "watches") =>
    rows.reduce((sum, row) => sum + row[counter], other[counter]);
  assert.deepEqual([total("requests"), total("watches")], [6_001, 6_000]);
  assert.equal(rows.find(({ name }) => name === "stream")?.bytesOut, 7);
});

test("ClientLoad: control characters and invalid UTF-8 in a name or key → escaped", () => {
  const { time, open, column } = setUp();
  open("é\x1b[2J\u202e\n", "/\xc3\xa9\xff\x7f/k").ended(Code.OK);
  time.advance(1_000);
  assert.deepEqual(column("client", "requests"), { "é\\x1b[2J\\u202e\\n": 1 });
  assert.deepEqual(column("prefix", "requests"), { "/é\\xff\\x7f/": 1 });
});

test("slow-request log: names the user and the key range, for at most ten requests a second", () => {
  const { time, logged, open } = setUp();
  const quick = open("bob", "a");
  const slow = Array.from({ length: 20 }, () => open("alice", "/a/\n", "z".repeat(300)));
  time.advance(300);
  quick.ended(Code.OK);
  time.advance(1);
  for (const meter of slow) meter.ended(Code.OK);
  assert.equal(logged.length, 10);
  const { user, key, "range-end": rangeEnd, "time spent": spent, remote } = logged[0] ?? {};
  assert.deepEqual(
    [user, key, rangeEnd, spent, remote],
    ["alice", "/a/\\n", `${"z".repeat(256)}...`, "301.000ms", "10.0.0.1:5"],
  );
});

test("dominantClientOf: names a client only if requests queue and another client uses keys", () => {
  const dominant = (waitMs: number, others: readonly (readonly [string, string])[]) => {
    const { time, load, open } = setUp();
    const flood = Array.from({ length: 90 }, () => open("flood", "/a/"));
    const rest = others.map(([client, key]) => open(client, key));
    time.advance(500);
    for (const meter of flood) meter.waited(waitMs);
    for (const meter of [...flood, ...rest]) meter.ended(Code.OK);
    time.advance(500);
    return dominantClientOf(load);
  };
  const times = (count: number, client: string, key: string) =>
    Array.from({ length: count }, () => [client, key] as const);
  assert.deepEqual(dominant(400, times(10, "modest", "/b/")), { client: "flood", percent: 90 });
  assert.equal(dominant(1, times(10, "modest", "/b/")), undefined);
  assert.equal(dominant(400, []), undefined);
  assert.equal(dominant(400, times(10, "monitor", "")), undefined);
  assert.equal(dominant(400, times(90, "equal", "/b/")), undefined);
});

test("dominantClientOf: a client whose only use is an old watch counts as another client", () => {
  const { time, load, open } = setUp();
  open("watcher", "/b/").watchOpened(1, "/b/", "");
  time.advance(60_000);
  const flood = open("flood", "/a/");
  time.advance(40_000);
  flood.waited(35_000);
  flood.ended(Code.OK);
  time.advance(1_000);
  assert.deepEqual(dominantClientOf(load), { client: "flood", percent: 100 });
  const [forRoot] = loadFindings("m1", load, true);
  assert.equal(forRoot?.state, "dominant-client");
  assert.match(forRoot.problem, /the client "flood" causes 100 %/);
  assert.doesNotMatch(JSON.stringify(loadFindings("m1", load, false)), /flood/);
});

test("ClientLoad: a watch that ends → the waits of its whole life are not charged to that second", () => {
  const { time, load, open } = setUp();
  const meter = open("alice", "/a/");
  meter.watchOpened(1, "/a/", "");
  meter.waited(50_000);
  meter.ended(Code.CANCELLED);
  time.advance(1_000);
  assert.equal(load.report("client", 5).rows[0]?.waitMs, 0);
});
