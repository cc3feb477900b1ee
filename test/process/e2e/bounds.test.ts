/** No request and no signal takes a real member down, or makes it use unbounded disk or memory. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { BULK_TXN_PUTS, bulkPut } from "../../support/harness/bulk-put.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { IS_LONG, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  cleanEnv,
  holdfastCommand,
  http,
  poll,
  probe,
  Server,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const SLOW = { deadlineMs: 1_200_000 };

async function started(t: TestContext, options: StartOptions = {}) {
  const flags = [`--max-txn-ops=${BULK_TXN_PUTS}`, "--quota-backend-bytes=8589934592"];
  const server = await start("holdfast", { ...options, flags });
  const client = new TestClient(server.address);
  t.after(() => {
    client.close();
    return server.dispose();
  });
  return { server, client };
}

async function countKeys(client: TestClient): Promise<number> {
  const all = { key: Buffer.of(0), rangeEnd: Buffer.of(0), countOnly: true, serializable: true };
  return Number((await client.must(METHODS.range, all)).count);
}

/** For the report of a run: CPU time and peak resident memory so far. */
async function usage({ pid, url }: Server): Promise<string> {
  const peakKiB = /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  const { body } = await http(`${url}/metrics`);
  const seconds = /^process_cpu_seconds_total (\S+)/m.exec(body)?.[1];
  return `${Number(seconds).toFixed(1)} CPU-seconds, peak RSS ${Math.round(Number(peakKiB) / 1024)} MiB`;
}

test("signals: SIGUSR1 and SIGUSR2 → ignored, and no inspector is opened", async (t) => {
  const { server, client } = await started(t);
  server.signal("SIGUSR1");
  server.signal("SIGUSR2");
  await client.must(METHODS.put, { key: Buffer.from("k") });
  assert.deepEqual(await server.stop(), { code: 0, signal: null });
  assert.doesNotMatch(server.log, /Debugger|inspector/i);
});

test("leased keys: more than the V8 heap could hold → stored, restored and revoked", async (t) => {
  const [count, heapMiB] = IS_LONG ? [10_000_000, 512] : [200_000, 48];
  const env = { NODE_OPTIONS: `--max-old-space-size=${heapMiB}` };
  const first = await started(t, { env });
  await first.client.must(METHODS.leaseGrant, { id: 7n, ttl: 100_000n });
  const keyOf = (at: number) => `/leased/by/one/client/${(at * 7_919) % count}`;
  await bulkPut(first.server.url, count, (at) => ({ key: keyOf(at), lease: 7n }));
  t.diagnostic(`stored: ${await usage(first.server)}`);
  await first.server.kill();
  const { dataDirectory } = first.server;
  const { server, client } = await started(t, { env, dataDirectory, isReadyAwaited: false });
  await server.ready(SLOW.deadlineMs);
  assert.equal(await countKeys(client), count);
  t.diagnostic(`restarted: ${await usage(server)}`);
  const revoked = client.call(METHODS.leaseRevoke, { id: 7n }, SLOW);
  const probesMs: number[] = [];
  let passedMeanwhile = 0;
  const isGone = async (): Promise<boolean> => {
    const { raftIndex, raftAppliedIndex } = await client.must(METHODS.status, {});
    for (const path of ["/health", "/readyz"]) {
      const startMs = performance.now();
      const response = await fetch(`${server.url}${path}`);
      assert.equal(response.status, 200, await response.text());
      probesMs.push(Math.round(performance.now() - startMs));
    }
    const seen = await countKeys(client);
    assert.ok(seen === 0 || seen === count, `a reader saw ${seen} keys`);
    if (raftAppliedIndex < raftIndex && seen === count) passedMeanwhile += 1;
    return seen === 0;
  };
  await poll("the keys are gone", isGone, SLOW.deadlineMs);
  assert.ok((await revoked).ok);
  // The short suite has so few keys that the revocation can end before the first probe arrives.
  await t.test("probes pass while the revocation is applied", { skip: SKIP_UNLESS_LONG }, () => {
    assert.ok(passedMeanwhile > 0);
  });
  t.diagnostic(`revoked: ${await usage(server)}`);
  const slowest = probesMs.toSorted((a, b) => b - a).slice(0, 5);
  t.diagnostic(`the slowest of ${probesMs.length} probes took ${slowest.join(", ")} ms`);
});

test("external memory of over twice the heap limit → writes do not cause one major GC after another", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  // The buffers simulate the index of 10 million keys. Unwritten, they take no physical memory.
  const preload = `import { constants, PerformanceObserver } from "node:perf_hooks";
    import { isMainThread } from "node:worker_threads";
    if (isMainThread) {
      globalThis.ballast = Array.from({ length: 1200 }, () => new ArrayBuffer(2 ** 20));
      new PerformanceObserver((list) => {
        for (const { detail } of list.getEntries()) {
          if (detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) console.error("major GC");
        }
      }).observe({ entryTypes: ["gc"] });
    }`;
  const imported = `--import=data:text/javascript,${encodeURIComponent(preload)}`;
  const { server } = await started(t, {
    env: { NODE_OPTIONS: `--max-old-space-size=512 ${imported}` },
  });
  const transactions = 30;
  await bulkPut(server.url, transactions * BULK_TXN_PUTS, (at) => ({ key: `/key/${at}` }));
  await server.says("major GC");
  const count = server.log.split("major GC").length - 1;
  assert.ok(count < transactions, `${count} major GCs`);
});

test("compaction: every second record is removed → the file grows by less than a tenth", async (t) => {
  const count = IS_LONG ? 2_000_000 : 60_000;
  const { server, client } = await started(t);
  const value = Buffer.alloc(250, "v");
  const keyOf = (at: number) => `${at % 2}/${(at * 7_919) % count}`;
  await bulkPut(server.url, count, (at) => ({ key: keyOf(at), value }));
  const even = { key: Buffer.from("0/"), rangeEnd: Buffer.from("00") };
  assert.ok((await client.call(METHODS.deleteRange, even, SLOW)).ok);
  const { header } = await client.must(METHODS.put, { key: Buffer.from("last") });
  // HashKV forces a backend commit, so that the file's size is up to date.
  assert.ok((await client.call(METHODS.hashKv, { revision: 1n }, SLOW)).ok);
  const file = join(server.dataDirectory, "member", "store", "data-000001.mdb");
  const before = statSync(file).size;
  const compaction = { revision: header?.revision ?? 0n, physical: true };
  assert.ok((await client.call(METHODS.compact, compaction, SLOW)).ok);
  const after = statSync(file).size;
  t.diagnostic(`the file had ${before} bytes before the compaction and ${after} after it`);
  assert.ok(after < 1.1 * before);
  assert.equal(await countKeys(client), count / 2 + 1);
});

test("file descriptors: idle clients reach the connection limit → the metrics and peer ports still respond", async (t) => {
  const metricsUrl = `http://127.0.0.1:${await freePort()}`;
  const command = holdfastCommand();
  const limited = ["-c", 'ulimit -n 256 && exec "$@"', "sh", command.program, ...command.args];
  const ports = { client: await freePort(), peer: await freePort() };
  const [clientUrl, peerUrl] = [ports.client, ports.peer].map((port) => `http://127.0.0.1:${port}`);
  const path = temporaryDirectory("descriptors");
  const flags = [
    `--data-dir=${path}`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${peerUrl}`,
    `--listen-metrics-urls=${metricsUrl}`,
  ];
  const child = spawn("sh", [...limited, ...flags], { env: cleanEnv() });
  const server = new Server("holdfast", child, { path, isOurs: true }, ports);
  t.after(() => server.dispose());
  await server.ready();
  const idle = Array.from({ length: 300 }, () => connect(ports.client, "127.0.0.1"));
  t.after(() => idle.forEach((socket) => socket.destroy()));
  // The member resets connections beyond its limit, and all of them when it is killed.
  for (const socket of idle) socket.on("error", () => socket.destroy());
  await Promise.all(idle.map((socket) => once(socket, "connect")));
  await server.says(/rejected connections/);
  for (const url of [`${metricsUrl}/livez`, `${metricsUrl}/metrics`, `${peerUrl}/version`]) {
    await poll(url, async () => (await probe(url))?.status === 200);
  }
});
