/** A fleet that backs up to a real S3 server, and comes back from it after losing every disk. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { runUtl } from "#utl";
import { IS_IDLE, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { poll } from "../../support/harness/process.ts";
import { skipWithoutS3, startS3 } from "../../support/harness/s3.ts";
import { Fleet, type Host } from "./harness.ts";

/** The default of --backup-log-period. */
const LOG_PERIOD_MS = 10_000;
const WAIT_MS_MAX = 180_000;

async function metric(host: Host, name: string): Promise<number> {
  const { body } = await host.page("/metrics");
  return Number(new RegExp(`^holdfast_backup_${name} (.*)$`, "m").exec(body)?.[1] ?? 0);
}

/** Waits until exactly one running host uploads, and has archived `segments` WAL files. */
async function soleUploader(fleet: Fleet, segments: number): Promise<Host> {
  let uploaders: Host[] = [];
  const isSettled = async (): Promise<boolean> => {
    await delay(250);
    uploaders = [];
    for (const host of fleet.members)
      if ((await metric(host, "uploading")) === 1) uploaders.push(host);
    const [host, second] = uploaders;
    if (host === undefined || second !== undefined) return false;
    return (await metric(host, "log_segments_total")) >= segments;
  };
  await poll("one host uploads", isSettled, WAIT_MS_MAX);
  return uploaders[0] as Host;
}

/** Puts `k/0`, `k/1` and so on, one after the other, and records when each was acknowledged. */
function startWriter(t: TestContext, fleet: Fleet) {
  const client = fleet.client();
  const acknowledgedMs: number[] = [];
  let isStopped = false;
  const writing = (async () => {
    while (!isStopped) {
      const key = `k/${acknowledgedMs.length}`;
      const put = client.kv.put(key, key, { timeoutMs: 2_000 });
      // A put that fails during an election is repeated.
      if (await put.then(Boolean, () => false)) acknowledgedMs.push(performance.now());
      await delay(10);
    }
    client.close();
  })();
  const stop = (): Promise<void> => {
    isStopped = true;
    return writing;
  };
  t.after(stop);
  return { acknowledgedMs, stop };
}

const skip = SKIP_UNLESS_LONG || skipWithoutS3;

test("fleet: loses every disk under writes → the same command on each host restores it from the bucket", {
  skip,
}, async (t) => {
  const s3 = await startS3();
  t.after(() => s3.stop());
  const location = `s3://${await s3.createBucket()}/prod`;
  const identity = await generateX25519Identity();
  const fleet = await Fleet.create(t, 3, [
    ...["--size=3", "--bootstrap-expect=3", "--dead-after=10m", "--election-timeout=2000"],
    // The Raft log is released often, so a takeover must read from the WAL files.
    ...["--snapshot-count=100", "--snapshot-catchup-entries=20"],
    `--backup-location=${location}`,
    `--backup-encrypt-to=${await identityToRecipient(identity)}`,
    `--initial-restore-from=${location}`,
  ]);
  const identityFile = join(fleet.directory, "identity.txt");
  writeFileSync(identityFile, `${identity}\n`, { mode: 0o600 });
  const launch = { env: s3.env, flags: [`--initial-restore-identity=${identityFile}`] };
  const utl = async (...args: string[]) => {
    let output = "";
    const write = (text: string): void => void (output += text);
    const words = ["backup", ...args, "--from", location, "-w", "json"];
    assert.equal(await runUtl(words, { stdout: write, stderr: write, env: s3.env }), 0, output);
    return JSON.parse(output);
  };

  for (const host of fleet.members) host.launch(launch);
  await fleet.settled(3);
  const writer = startWriter(t, fleet);
  const first = await soleUploader(fleet, 2);
  await first.kill();
  const second = await soleUploader(fleet, 1);
  first.launch(launch);
  await fleet.settled(3);
  assert.deepEqual(
    [await metric(second, "log_gaps_total"), await metric(second, "snapshots_total")],
    [0, 0],
  );
  // Lose the disks shortly before the next upload, when the most is at stake.
  const nextUpload = async () =>
    soleUploader(fleet, (await metric(second, "log_segments_total")) + 1);
  await nextUpload();
  const acknowledgedBeforeUpload = writer.acknowledgedMs.length;
  await nextUpload();
  await delay(0.8 * LOG_PERIOD_MS);
  const lostMs = performance.now();
  await Promise.all(fleet.members.map((host) => host.destroy()));
  await writer.stop();

  const { histories } = await utl("list");
  assert.equal(histories.length, 1);
  assert.ok(histories[0].directories.length >= 2);
  assert.deepEqual([histories[0].gaps, histories[0].unreachable], [[], null]);
  const verified = await utl("verify", "--identity", identityFile, "--max-age", "10m");
  assert.equal(verified.revision, histories[0].ranges[0].to.revision);

  for (const host of fleet.members) host.launch(launch);
  await fleet.settled(3);
  using client = fleet.client();
  const { kvs } = await client.kv.get("k/", { prefix: true });
  const numbers = kvs.map(({ value }) => Number(String(value).slice(2))).sort((a, b) => a - b);
  assert.deepEqual(numbers, [...numbers.keys()]);
  assert.equal(numbers.length, verified.keys);
  const lossMs = lostMs - (writer.acknowledgedMs[numbers.length] ?? lostMs);
  t.diagnostic(
    `kept ${numbers.length} of ${writer.acknowledgedMs.length} writes; lost ${lossMs.toFixed(0)} ms`,
  );
  assert.ok(numbers.length >= acknowledgedBeforeUpload, "an upload holds every earlier write");
  if (IS_IDLE) assert.ok(lossMs <= LOG_PERIOD_MS, `lost the writes of ${lossMs} ms`);

  // The restored fleet backs up beside the old backups, and the next restore would use its own.
  const { revision } = (await client.kv.put("after", "1")).header;
  assert.ok(revision > verified.revision + 1e9);
  const isBackedUp = async (): Promise<boolean> => {
    await delay(1_000);
    return (await utl("list")).histories[1]?.ranges.at(-1)?.to.revision === revision;
  };
  await poll("the new write is backed up", isBackedUp, WAIT_MS_MAX);
  const after = await utl("list");
  assert.deepEqual([after.histories[0], after.needsIncarnation], [histories[0], false]);
  assert.equal((await utl("verify", "--identity", identityFile)).revision, revision);
});
