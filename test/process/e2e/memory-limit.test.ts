/** A member under a memory limit slows down or refuses, stays below the limit, and recovers. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { makeMemoryGroup } from "../../support/harness/memory-group.ts";
import { CUT_OFF, flood, peakDuring, stall } from "../../support/harness/memory-load.ts";
import { WatchRequest } from "../../support/harness/messages.ts";
import { Operator } from "../../support/harness/operator.ts";
import {
  holdfastCommand,
  http,
  LAUNCHER_ENV,
  poll,
  run,
  type Server,
  start,
  type StartOptions,
} from "../../support/harness/process.ts";

const MIB = 2 ** 20;
const LIMIT_BYTES = 256 * MIB;
const LIMIT_FLAG = "--memory-limit=256MiB";
const WATCH = { path: "/etcdserverpb.Watch/Watch", request: WatchRequest };
const TXN_PUTS = 100;
const ALL = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
const SORTED = { ...ALL, sortTarget: 3, sortOrder: 2 };
const RETRYABLE =
  /^8 (holdfast: the member is near its memory limit|etcdserver: too many requests|grpc: too many incomplete)|^(4|14) /;

async function metric({ url }: Server, name: string): Promise<number> {
  const { body } = await http(`${url}/metrics`);
  return Number(new RegExp(`^holdfast_memory_${name} (\\S+)`, "m").exec(body)?.[1]);
}

async function started(t: TestContext, options: StartOptions) {
  const server = await start("holdfast", { env: LAUNCHER_ENV, ...options });
  const client = new TestClient(server.address);
  t.after(() => {
    client.close();
    return server.dispose();
  });
  return { server, client };
}

function assertRetryable(t: TestContext, what: string, outcomes: Map<string, number>): void {
  t.diagnostic(`${what}: ${JSON.stringify([...outcomes])}`);
  for (const outcome of outcomes.keys()) {
    if (outcome !== "ok" && outcome !== CUT_OFF) assert.match(outcome, RETRYABLE);
  }
}

async function putWhenAdmitted(client: TestClient, key: string, value?: Buffer): Promise<void> {
  await poll(`a put of ${key} succeeds`, async () => {
    const answer = await client.call(METHODS.put, {
      key: Buffer.from(key),
      ...(value && { value }),
    });
    if (!answer.ok) assert.match(`${answer.refusal.code} ${answer.refusal.message}`, RETRYABLE);
    if (!answer.ok) await delay(100);
    return answer.ok;
  });
}

/** Runs one flood after another. `scale` multiplies their connections. */
async function overload(t: TestContext, server: Server, client: TestClient, scale: number) {
  const { url } = server;
  const phase = async (what: string, load: () => Promise<void>): Promise<void> => {
    const peakBytes = await peakDuring(server.pid, async () => {
      await load();
      await putWhenAdmitted(client, "after");
    });
    t.diagnostic(`${what}: peak of ${Math.round(peakBytes / MIB)} MiB`);
    assert.ok(peakBytes < LIMIT_BYTES, `${what} took ${peakBytes} bytes`);
  };
  for (let at = 0; at < 40; at += 1) await putWhenAdmitted(client, `k${at}`, Buffer.alloc(MIB / 2));

  await phase("puts", async () => {
    const put = { key: Buffer.from("large"), value: Buffer.alloc(1.25 * MIB) };
    const size = { connections: 2 * scale, calls: 60 };
    const outcomes = await flood(url, METHODS.put, put, size);
    assertRetryable(t, "puts", outcomes);
    assert.ok(outcomes.has("ok"));
  });
  await phase("sorted lists", async () => {
    const size = { connections: scale, calls: 12 };
    assertRetryable(t, "sorted lists", await flood(url, METHODS.range, SORTED, size));
  });
  await phase("transactions", async () => {
    const txn = { success: [{ range: { ...ALL, limit: 28n } }] };
    const size = { connections: scale, calls: 12 };
    assertRetryable(t, "transactions", await flood(url, METHODS.txn, txn, size));
  });
  const closedBefore = await metric(server, "closed_connections_total");
  await phase("unread lists", async () => {
    (await stall(url, METHODS.range, ALL, { connections: 20 * scale, calls: 24 }))();
  });
  assert.ok((await metric(server, "closed_connections_total")) > closedBefore);
  await phase("slow watchers", async () => {
    const watch = { create: { ...ALL, startRevision: 1n } };
    const close = await stall(url, WATCH, watch, { connections: 20 * scale, calls: 8 });
    // Watches take turns, so once this one has caught up, the others have filled their buffers.
    const reading = client.watch();
    reading.send({ create: { ...ALL, startRevision: 1n } });
    await reading.until((all) => all.flatMap(({ events }) => events).length === 40, 60_000);
    reading.cancel();
    close();
  });
  assert.equal((await client.must(METHODS.range, ALL)).kvs.length, 40);
  assert.deepEqual(await server.stop(), { code: 0, signal: null });
}

test("--memory-limit: live memory above 75 % → puts are refused, gets and deletes work, and it recovers", async (t) => {
  const preload = `--import=${new URL("../../support/harness/memory-ballast.mjs", import.meta.url).href}`;
  const { server, client } = await started(t, {
    flags: [LIMIT_FLAG, "--enable-v2"],
    env: { ...LAUNCHER_ENV, NODE_OPTIONS: `${LAUNCHER_ENV.NODE_OPTIONS} ${preload}` },
  });
  assert.equal(await metric(server, "limit_bytes"), LIMIT_BYTES);
  const key = Buffer.from("k");
  await client.must(METHODS.put, { key });
  const v2 = (name: string): string => `${server.url}/v2/keys/${name}`;
  for (const [name, bytes] of Object.entries({ small: 1, large: MIB })) {
    const body = new URLSearchParams({ value: "v".repeat(bytes) });
    assert.equal(
      (await fetch(`${v2(name)}?noValueOnSuccess=true`, { method: "PUT", body })).status,
      201,
    );
  }

  process.kill(server.pid, "SIGUSR2");
  await server.says(/memory is near the limit; refusing writes/);
  const answer = await client.call(METHODS.put, { key });
  assert.ok(!answer.ok);
  assert.match(`${answer.refusal.code} ${answer.refusal.message}`, /^8 .* near its memory limit/);
  assert.equal(await metric(server, "refused_total"), 1);
  assert.equal((await client.must(METHODS.range, { key })).kvs.length, 1);
  assert.equal((await http(v2("small"))).status, 200);
  assert.match((await http(v2("large"))).body, /"errorCode":300.* near its memory limit/);
  assert.equal(Number((await client.must(METHODS.deleteRange, { key })).deleted), 1);

  await prove(new Operator([server]), "memory-nearly-used", {
    remedy: () => process.kill(server.pid, "SIGUSR2"),
  });
  await putWhenAdmitted(client, "after");
  assert.deepEqual(await server.stop(), { code: 0, signal: null });
});

// The peaks, and which connections are closed, depend on how the processes are scheduled.
test("--memory-limit: floods of puts, lists and slow watchers → memory stays below it, and the member recovers", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const { server, client } = await started(t, { flags: [LIMIT_FLAG] });
  assert.equal(await metric(server, "limit_bytes"), LIMIT_BYTES);
  await overload(t, server, client, 1);
});

test("control group: its limit is found, and floods → the member is not killed", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const group = makeMemoryGroup(LIMIT_BYTES);
  if (typeof group === "string") return t.skip(group);
  const { server, client } = await started(t, { prefix: group.prefix }).finally(() =>
    // Registered last, so that it runs after the member has been stopped.
    t.after(() => group.remove()),
  );
  assert.equal(await metric(server, "limit_bytes"), LIMIT_BYTES);
  await overload(t, server, client, 4);
  assert.equal(group.kills(), 0);
});

test("--memory-limit: the key index outgrows a follower's → NOSPACE, equal states, and deletes end it", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 2, env: LAUNCHER_ENV });
  t.after(() => cluster.dispose());
  const [large, small] = [cluster.member(0), cluster.member(1)];
  await small.stop();
  await small.launch([LIMIT_FLAG]).ready();
  await cluster.moveLeader(large);

  // Long keys fill the index quickly.
  const keyOf = (at: number) => Buffer.from(`k${String(at).padStart(6, "0")}`.padEnd(8_000, "."));
  let count = 0;
  const peakBytes = await peakDuring(small.server.pid, async () => {
    for (; ; count += TXN_PUTS) {
      assert.ok(count < 20_000, "the writes were never refused");
      const success = Array.from({ length: TXN_PUTS }, (_, at) => ({
        put: { key: keyOf(count + at) },
      }));
      const answer = await large.client.call(METHODS.txn, { success });
      if (answer.ok) continue;
      return assert.equal(answer.refusal.message, "etcdserver: mvcc: database space exceeded");
    }
  });
  t.diagnostic(`${count} keys; peak of ${Math.round(peakBytes / MIB)} MiB`);
  assert.ok(peakBytes < LIMIT_BYTES, `the follower took ${peakBytes} bytes`);
  const { alarms } = await large.client.must(METHODS.alarm, {});
  assert.deepEqual(alarms, [{ memberId: await small.id(), alarm: 1 }]);
  await small.server.says(/used up their share of the memory limit/);
  const health = await run(holdfastCommand().program, [
    ...holdfastCommand().args,
    "health",
    `--endpoints=${large.address}`,
  ]);
  assert.match(health.stdout, /alarm NOSPACE: keys, revisions and leases have used up/);
  const counted = await small.client.must(METHODS.range, { ...ALL, countOnly: true });
  assert.equal(Number(counted.count), count);
  await cluster.assertAlike();

  await small.client.must(METHODS.deleteRange, { key: keyOf(0), rangeEnd: keyOf(count / 2) });
  const { header } = await small.client.must(METHODS.deleteRange, { key: keyOf(count - 1) });
  await small.client.must(METHODS.compact, { revision: header.revision, physical: true });
  await small.client.must(METHODS.alarm, { action: 2, ...alarms[0] });
  await putWhenAdmitted(small.client, "after");
  await cluster.assertAlike();
});
