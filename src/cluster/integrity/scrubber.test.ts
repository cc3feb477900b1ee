import assert from "node:assert/strict";
import { test } from "node:test";
import { MaintenancePacer } from "#scheduler";
import { type Backend, CorruptRecord, type VerifiedSlice } from "#backend";
import { MemoryBackend } from "#fakes/memory-backend";
import { ManualTime, SimulatedDisk } from "#fakes";
import { createWal } from "#wal";
import { Scrubber } from "./scrubber.ts";

const HOUR_MS = 3_600_000;

function rowKey(number: number): Buffer {
  const key = Buffer.alloc(17, "_");
  key.writeBigUInt64BE(BigInt(number), 0);
  return key;
}

async function setUp(rows: number, firstPassMs?: number) {
  const time = new ManualTime();
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/wal");
  const options = { clock: time, preallocateBytes: 0, segmentBytes: 8192 };
  const log = await createWal(disk, "/wal", { nodeId: 1n, clusterId: 2n }, options);
  const backend = new MemoryBackend();
  for (let number = 0; number < rows; number += 1) {
    backend.put("key", rowKey(number), Buffer.alloc(300, number));
  }
  const state = { backend: backend as Backend, found: [] as string[], warned: [] as unknown[] };
  const scrubber = new Scrubber({
    backend: () => state.backend,
    log,
    pacer: new MaintenancePacer(time, time),
    disk,
    clock: time,
    timers: time,
    firstPassMs,
    logger: { warn: (_message, fields) => void state.warned.push(fields?.["error"]) },
    onStoreDamage: (error) => void state.found.push(`store: ${error.name}`),
    onLogDamage: (error) => void state.found.push(`log: ${error.name}`),
  });
  const run = async (ms: number, stepMs: number) => {
    for (let at = 0; at < ms; at += stepMs) {
      time.advance(stepMs);
      for (let turn = 0; turn < 20; turn += 1)
        await new Promise((resolve) => setImmediate(resolve));
    }
  };
  return { scrubber, log, state, run, disk, time };
}

test("Scrubber: reads the whole store and WAL once an hour", async () => {
  const { scrubber, log, state, run } = await setUp(2_000);
  await run(5_000, 1_000);
  await run(20, 1);
  assert.ok(scrubber.bytes > 600_000, `${scrubber.bytes} bytes`);
  assert.equal(scrubber.passes, 1);
  await run(HOUR_MS - 60_000, HOUR_MS / 20);
  assert.equal(scrubber.passes, 1);
  await run(120_000, 1_000);
  assert.equal(scrubber.passes, 2);
  assert.deepEqual(state.found, []);
  await scrubber.close();
  await log.close();
});

test("Scrubber: a store of 30 GB is read every four hours", async () => {
  const { scrubber, log, state, run } = await setUp(0);
  const verify = async () => ({ bytes: 30e9, next: undefined });
  state.backend = Object.create(state.backend, { verify: { value: verify } });
  await run(10_000, 1_000);
  await run(3.8 * HOUR_MS, HOUR_MS / 5);
  assert.equal(scrubber.passes, 1);
  await run(HOUR_MS, HOUR_MS / 10);
  assert.equal(scrubber.passes, 2);
  await scrubber.close();
  await log.close();
});

test("Scrubber: polls four times a second while the store cannot be read", async () => {
  const { scrubber, log, state, run } = await setUp(0, 0);
  let calls = 0;
  const verify = async (lo: Buffer) => {
    calls += 1;
    return { bytes: 0, next: lo };
  };
  state.backend = Object.create(state.backend, { verify: { value: verify } });
  await run(1_000, 50);
  assert.equal(calls, 4);
  await scrubber.close();
  await log.close();
});

/** Starts a scrub whose first store read stays pending until the test resolves or rejects it. */
async function setUpWaiting() {
  const parts = await setUp(10);
  const sound = parts.state.backend;
  const slice = Promise.withResolvers<VerifiedSlice>();
  parts.state.backend = Object.create(sound, { verify: { value: () => slice.promise } });
  await parts.run(6_000, 1_000);
  return { ...parts, sound, slice };
}

test("Scrubber: close() during a pending read ends the pass after that read", async () => {
  const { scrubber, log, state, slice } = await setUpWaiting();
  const closed = scrubber.close();
  slice.resolve({ bytes: 300, next: rowKey(1) });
  await closed;
  assert.deepEqual([scrubber.passes, state.warned], [0, []]);
  await log.close();
});

test("Scrubber: corruption in a store that has since been replaced is not reported", async () => {
  const { scrubber, log, state, run, sound, slice } = await setUpWaiting();
  state.backend = sound;
  slice.reject(new CorruptRecord("key", rowKey(3), 1, 2));
  await run(70_000, 1_000);
  assert.deepEqual([state.found, scrubber.passes], [[], 1]);
  await scrubber.close();
  await log.close();
});

test("Scrubber: a read error other than corruption is logged, and the pass is retried", async () => {
  const { scrubber, log, state, run, sound, slice } = await setUpWaiting();
  slice.reject(new Error("out of memory"));
  await run(1_000, 1_000);
  assert.deepEqual([state.found, state.warned], [[], ["out of memory"]]);
  state.backend = sound;
  await run(70_000, 1_000);
  assert.equal(scrubber.passes, 1);
  await scrubber.close();
  await log.close();
});

test("Scrubber: the first pass starts after firstPassMs", async () => {
  const { scrubber, log, run } = await setUp(10, 300);
  await run(200, 100);
  assert.equal(scrubber.bytes, 0);
  await run(100, 100);
  assert.ok(scrubber.bytes > 0);
  await run(300, 64);
  assert.equal(scrubber.passes, 1);
  await scrubber.close();
  await log.close();
});

test("Scrubber: a checksum failure is reported once, and the pass is retried", async () => {
  const { scrubber, log, state, run } = await setUp(10);
  const sound = state.backend;
  const corrupt: Backend = Object.create(sound, {
    scan: {
      value: () => {
        throw new CorruptRecord("key", rowKey(3), 1, 2);
      },
    },
  });
  state.backend = corrupt;
  await run(6_000, 1_000);
  assert.deepEqual(state.found, ["store: CorruptRecord"]);
  state.backend = sound;
  await run(70_000, 1_000);
  assert.equal(scrubber.passes, 1);
  assert.equal(state.found.length, 1);
  await scrubber.close();
  await log.close();
});

test("Scrubber: WAL corruption is reported, and close() ends a running pass", async () => {
  const { scrubber, log, state, run, disk } = await setUp(2_000);
  const [segment] = log.segments;
  assert.ok(segment !== undefined);
  const file = await disk.open(segment.path, "write");
  await file.write(Buffer.from([0xff]), 20);
  await file.close();
  await run(7_000, 64);
  assert.deepEqual(state.found, ["log: WalCorrupt"]);
  await run(60_000, 20_000);
  await scrubber.close();
  await log.close();
});

// Regression: clients had used up all file descriptors. The WAL was treated as corrupt, opening a
// new segment failed too, and the member exited.
test("Scrubber: EMFILE is retried later, and not reported as WAL corruption", async () => {
  const { scrubber, log, state, run, disk } = await setUp(0);
  disk.failNext("open", "EMFILE");
  await run(6_000, 1_000);
  assert.deepEqual([state.found, scrubber.passes], [[], 0]);
  assert.match(String(state.warned), /EMFILE/);
  await run(70_000, 1_000);
  assert.deepEqual([state.found, scrubber.passes], [[], 1]);
  disk.failNext("open", "EIO");
  await run(HOUR_MS, 60_000);
  assert.deepEqual(state.found, ["log: Error"]);
  await scrubber.close();
  await log.close();
});
