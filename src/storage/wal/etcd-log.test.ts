import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import type { Entry } from "#wire";
import { readEtcdLog } from "./etcd-log.ts";
import { createWal } from "./open.ts";
import type { Wal } from "./wal.ts";

const clock = { monotonicMs: () => 0, wallMs: () => 0 };

function entries(term: number, ...indexes: number[]): Entry[] {
  return indexes.map((index) => ({ type: 0, term, index, data: Buffer.from(`${index}`) }));
}

async function logAfter(write: (wal: Wal) => Promise<void>) {
  const disk = new SimulatedDisk();
  const options = { clock, segmentBytes: 8192, preallocateBytes: 0 };
  const wal = await createWal(disk, "/wal", { nodeId: 1n, clusterId: 2n }, options);
  await wal.append(entries(1, 1, 2, 3, 4), { term: 1, vote: 0n, commit: 1 });
  await write(wal);
  await wal.close();
  const log = await readEtcdLog(disk, "/wal", ({ index }) => index > 1);
  return {
    entries: log.entries.map(({ index, term }) => `${index}@${term}`),
    snapshots: log.snapshots.map(({ index }) => index),
    range: [log.firstIndex, log.lastIndex],
  };
}

test("readEtcdLog: returns the entries that the caller selects, without those that a later leader replaced", async () => {
  const log = await logAfter((wal) => wal.append(entries(2, 3), { term: 2, vote: 0n, commit: 2 }));
  assert.deepEqual(log, { entries: ["2@1", "3@2"], snapshots: [0], range: [1, 3] });
});

test("readEtcdLog: a snapshot that contradicts an entry discards it and all later entries", async () => {
  const log = await logAfter((wal) =>
    wal.installSnapshot({ index: 3, term: 2 }, { term: 2, vote: 0n, commit: 3 }),
  );
  assert.deepEqual(log, { entries: ["2@1"], snapshots: [0, 3], range: [4, 3] });
});
