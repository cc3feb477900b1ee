/**
 * `--auto-compaction-mode space` under load. To measure it at another size, set SPACE_QUOTA_BYTES,
 * SPACE_VALUE_BYTES and SPACE_BYTES_PER_SECOND.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "#client";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import {
  holdfastCommand,
  numberFromEnv,
  poll,
  run,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const QUOTA_BYTES = numberFromEnv("SPACE_QUOTA_BYTES", 12_000_000);
const VALUE_BYTES = numberFromEnv("SPACE_VALUE_BYTES", 50_000);
const BYTES_PER_SECOND = numberFromEnv("SPACE_BYTES_PER_SECOND", 12_000_000);
const PUTS = Math.ceil((10 * QUOTA_BYTES) / VALUE_BYTES);
/** The live keys take a tenth of the quota. */
const KEYS = Math.ceil(PUTS / 100);
const WRITERS = 8;

/** The times from each start of a compaction in a log to its end. */
function compactionsIn(log: string): [startMs: number, endMs: number][] {
  const spans = log.matchAll(
    /"ts":"([^"]+)"[^\n]*"starting auto compaction".*?"ts":"([^"]+)"[^\n]*"finished scheduled/gs,
  );
  return Array.from(spans, ([, from = "", to = ""]) => [Date.parse(from), Date.parse(to)]);
}

function p99(puts: readonly { readonly ms: number }[]): string {
  const sorted = puts.map(({ ms }) => ms).sort((a, b) => a - b);
  return `${sorted[Math.floor(0.99 * sorted.length)]?.toFixed(1)} ms of ${sorted.length} puts`;
}

test("space mode: ten times the quota, a new leader, a watcher and backups → nothing fails", {
  timeout: 240_000,
}, async (t) => {
  const backups = temporaryDirectory("backups");
  const cluster = await ProcessCluster.start("holdfast", {
    members: 3,
    flags: [
      `--quota-backend-bytes=${QUOTA_BYTES}`,
      "--auto-compaction-mode=space",
      "--auto-compaction-retention=10ms",
      `--backup-location=${backups}`,
      "--backup-log-period=500ms",
    ],
  });
  t.after(() => cluster.dispose());
  using client = connect({ endpoints: [...cluster.addresses] });
  const watched = (async () => {
    let next = 2;
    for await (const { events } of client.watch("k", { prefix: true, startRevision: next })) {
      for (const { kv } of events) assert.equal(kv.modRevision, next++);
      if (next === PUTS + 2) break;
    }
  })();

  const value = randomBytes(VALUE_BYTES);
  const puts: { atMs: number; ms: number }[] = [];
  const fileBytes: number[] = [];
  const startMs = Date.now();
  let sent = 0;
  let middle = new Date();
  const write = async (): Promise<void> => {
    while (sent < PUTS) {
      const at = (sent += 1);
      await sleep(
        Math.max(0, startMs + (1_000 * at * VALUE_BYTES) / BYTES_PER_SECOND - Date.now()),
      );
      const [atMs, fromMs] = [Date.now(), performance.now()];
      await client.kv.put(`k${at % KEYS}`, value);
      puts.push({ atMs, ms: performance.now() - fromMs });
      if (at % Math.floor(PUTS / 10) !== 0) continue;
      const statuses = await Promise.all(cluster.members.map((member) => member.status()));
      fileBytes.push(Math.max(...statuses.map((status) => Number(status?.dbSize))));
      if (fileBytes.length === 4) await cluster.moveLeader((await cluster.followers())[0]);
      if (fileBytes.length === 7) middle = new Date();
    }
  };
  await Promise.all([watched, ...Array.from({ length: WRITERS }, write)]);

  const spans = cluster.members.flatMap(({ server }) => compactionsIn(server.log));
  const during = puts.filter(({ atMs, ms }) =>
    spans.some(([fromMs, toMs]) => atMs <= toMs && atMs + ms >= fromMs),
  );
  t.diagnostic(`${Date.now() - startMs} ms, ${spans.length} compactions`);
  t.diagnostic(`p99: ${p99(during)} during compactions, ${p99(puts)} in all`);
  t.diagnostic(`file / quota: ${fileBytes.map((one) => (one / QUOTA_BYTES).toFixed(2)).join(" ")}`);
  assert.ok(Math.max(...fileBytes) < 3 * QUOTA_BYTES);
  await client.kv.get("k0", { revision: PUTS - Math.floor(PUTS / 100) });

  const directory = join(temporaryDirectory("restored"), "data");
  const { program, args } = holdfastCommand();
  const source = [`--from=${backups}`, `--to-time=${middle.toISOString()}`];
  await poll("a backup after that time", async () => {
    const restore = ["utl", "snapshot", "restore", ...source, `--data-dir=${directory}`];
    return (await run(program, [...args, ...restore])).code === 0;
  });
  const restored = await start("holdfast", { dataDirectory: directory });
  t.after(() => restored.dispose());
  using reader = connect({ endpoints: [restored.address] });
  const { value: found, modRevision = 0 } = (await reader.kv.get("k0")).kvs[0] ?? {};
  assert.ok(found?.equals(value));
  assert.ok(modRevision > PUTS / 10 && modRevision < 0.8 * PUTS, `revision ${modRevision}`);
});
