/**
 * An encrypted backup of a store of Kubernetes pods to MinIO on loopback, and its restore.
 * Usage: npm run build && node bench/backup.ts [megabytes = 2000]
 */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { connect } from "#client";
import { poll, ROOT, run, start, temporaryDirectory } from "../test/support/harness/process.ts";
import { startS3 } from "../test/support/harness/s3.ts";
import { type Pod, pods } from "./pods.ts";
import { PeakWatch, readCpuMicros, readMemory } from "./process-stats.ts";

const [megabytes = 2_000] = process.argv.slice(2).map(Number);
const LOCATION = "s3://bench/cluster";
const PUT_INTERVAL_MS = 5;
const QUIET_MS = 10_000;
const DEADLINE_MS = 3_600_000;

process.env.HOLDFAST_UNDER_TEST ??= join(ROOT, "dist", "program", "main.js");
const directory = temporaryDirectory("bench-backup");
const identity = await generateX25519Identity();
writeFileSync(join(directory, "key.txt"), identity);
const s3 = await startS3();
// The bucket does not exist yet, so the first backup waits until the store is full and warm.
const server = await start("holdfast", {
  env: s3.env,
  flags: [
    `--backup-location=${LOCATION}`,
    `--backup-encrypt-to=${await identityToRecipient(identity)}`,
    `--quota-backend-bytes=${Math.max(2e9, 4e6 * megabytes)}`,
  ],
});
const client = connect({ endpoints: [server.address] });
const source = pods();

let dataBytes = 0;
async function load(): Promise<void> {
  while (dataBytes < megabytes * 1e6) {
    const { key, value } = source.next().value;
    dataBytes += key.length + value.length;
    await client.kv.put(key, value);
  }
}
await Promise.all(Array.from({ length: 64 }, load));

/** Puts pods at a fixed rate until `end` resolves, and describes the latencies. */
async function measurePuts(end: Promise<unknown>): Promise<{ p99Ms: number; count: number }> {
  const puts: Promise<number>[] = [];
  const timer = setInterval(() => {
    const { key, value } = updates[puts.length % updates.length] as Pod;
    const startMs = performance.now();
    puts.push(client.kv.put(key, value).then(() => performance.now() - startMs));
  }, PUT_INTERVAL_MS);
  await end;
  clearInterval(timer);
  const sorted = (await Promise.all(puts)).sort((a, b) => a - b);
  return { p99Ms: sorted[Math.floor(sorted.length * 0.99)] ?? 0, count: sorted.length };
}
const updates = Array.from({ length: 2_000 }, () => source.next().value);
const logged = (message: string): Promise<void> =>
  poll(message, () => server.log.includes(`"${message}"`), DEADLINE_MS);

await measurePuts(sleep(QUIET_MS / 2));
const quiet = await measurePuts(sleep(QUIET_MS));
await s3.call("PUT", "/bench");
await measurePuts(logged("scheduled backups started"));
const before = { ...readMemory(server.pid), cpuMicros: readCpuMicros(server.pid) };
const peak = new PeakWatch(server.pid, 20);
const busy = await measurePuts(logged("created a backup"));
const extraBytes = peak.stop() - before.anonymousBytes;
const cpuSeconds = (readCpuMicros(server.pid) - before.cpuMicros) / 1e6;
const line = server.log.split("\n").find((text) => text.includes('"created a backup"'));
const backup = JSON.parse(line ?? "") as {
  "size-bytes": number;
  "took-ms": number;
  revision: number;
};
const metrics = await (await fetch(`http://${server.address}/metrics`)).text();
const pacer = (name: string): number =>
  Number(new RegExp(`^holdfast_maintenance_${name}_total (.+)$`, "m").exec(metrics)?.[1]);
client.close();
await server.stop();
await server.dispose();

// The puts before the snapshot are in it too. The store's file format is not counted as data.
const podBytes =
  updates.reduce((sum, { key, value }) => sum + key.length + value.length, 0) / updates.length;
const snapshotBytes = (backup.revision - 1) * podBytes;
const mb = (bytes: number): string => `${(bytes / 1e6).toFixed(0)} MB`;
const speed = (ms: number): string =>
  `${(ms / 1000).toFixed(1)} s, ${mb((snapshotBytes / ms) * 1000)}/s`;
const ratio = (snapshotBytes / backup["size-bytes"]).toFixed(1);
console.log(
  `size: ${mb(snapshotBytes)} of keys and values in ${mb(backup["size-bytes"])}, 1/${ratio}`,
);
console.log(`backup: ${speed(backup["took-ms"])}, ${cpuSeconds.toFixed(1)} s of the member's CPU`);
console.log(
  `pacing, with the scrubber's: ${pacer("slowdowns")} slowdowns for clients, ` +
    `${pacer("paused_seconds").toFixed(1)} s paused`,
);
console.log(`extra memory: ${mb(extraBytes)}`);
console.log(
  `p99 of puts: ${quiet.p99Ms.toFixed(1)} ms quiet (${quiet.count} puts), ` +
    `${busy.p99Ms.toFixed(1)} ms during the backup (${busy.count} puts)`,
);

for (const [name, flags] of [
  ["the snapshot", [`--to-revision=${backup.revision}`]],
  ["the snapshot and the WAL", []],
] as const) {
  const target = join(directory, "restored");
  const args = ["utl", "snapshot", "restore", `--from=${LOCATION}`, `--data-dir=${target}`];
  const startMs = performance.now();
  const { code, stderr } = await run(
    join(ROOT, "bin", "holdfast"),
    [...args, `--identity=${join(directory, "key.txt")}`, ...flags],
    { env: { ...s3.env }, deadlineMs: DEADLINE_MS },
  );
  assert.equal(code, 0, stderr);
  console.log(`restore of ${name}: ${speed(performance.now() - startMs)}`);
  rmSync(target, { recursive: true });
}
await s3.stop();
