/** Tests store snapshots, built by the LMDB snapshot thread or in slices by `snapshotOfView`. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import threads from "node:worker_threads";
import { OPTIONAL_ALARM_SUFFIX } from "#wire";
import { CorruptRecord } from "./errors.ts";
import { snapshotOfView } from "./bbolt-snapshot.ts";
import type { BboltSnapshot } from "./types.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";
import type { Backend } from "./types.ts";

const ROWS = 4000;

function directoryOf(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-snapshot-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function keyOf(at: number): Buffer {
  return Buffer.from(`key ${String(at).padStart(8, "0")}`, "latin1");
}

async function filled(directory: string): Promise<Backend> {
  const backend = await openLmdbBackend({ directory });
  for (let at = 0; at < ROWS; at += 1) backend.put("key", keyOf(at), Buffer.alloc(at % 700, at));
  backend.put("key", keyOf(ROWS), Buffer.alloc(3_000_000, "large"));
  backend.put("members", Buffer.from("1"), Buffer.from("{}"));
  backend.put("local", Buffer.from("own"), Buffer.from("stays here"));
  backend.setApplied({ index: 12, term: 3 });
  await backend.commit();
  return backend;
}

async function open(backend: Backend): Promise<BboltSnapshot> {
  assert.ok(backend.openBboltSnapshot !== undefined);
  return backend.openBboltSnapshot();
}

async function bytesOf(snapshot: BboltSnapshot, offset = 0): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of snapshot.read(offset)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

test("openBboltSnapshot: produces the same bytes as snapshotOfView, with the announced size (MA-07)", async (t) => {
  const backend = await filled(directoryOf(t));
  const snapshot = await open(backend);
  const bytes = await bytesOf(snapshot);
  assert.deepEqual(snapshot.applied, { index: 12, term: 3 });
  assert.equal(bytes.length, snapshot.sizeBytes);
  const sliced = await snapshotOfView(backend.openReadView(), () => Promise.resolve());
  assert.equal(sliced.sizeBytes, snapshot.sizeBytes);
  assert.ok((await bytesOf(sliced)).equals(bytes));
  assert.equal(bytes.includes("stays here"), false);
  sliced.close();
  snapshot.close();
  await backend.close();
});

test("openBboltSnapshot: only an exact snapshot has the optional alarms, from either builder", async (t) => {
  const backend = await filled(directoryOf(t));
  const optional = Buffer.concat([Buffer.from("optional alarm"), OPTIONAL_ALARM_SUFFIX]);
  for (const key of [optional, Buffer.from("required alarm")])
    backend.put("alarm", key, Buffer.alloc(0));
  backend.setApplied({ index: 13, term: 3 });
  await backend.commit();
  for (const content of ["exact", "hidden checkpoints", "without checkpoints"] as const) {
    const snapshot = await backend.openBboltSnapshot(content);
    const sliced = await snapshotOfView(backend.openReadView(), () => Promise.resolve(), content);
    const bytes = await bytesOf(snapshot);
    assert.equal(bytes.length, snapshot.sizeBytes);
    assert.ok((await bytesOf(sliced)).equals(bytes), content);
    assert.equal(bytes.includes(optional), content === "exact", content);
    assert.ok(bytes.includes("required alarm"), content);
    sliced.close();
    snapshot.close();
  }
  await backend.close();
});

test("openBboltSnapshot: repeated, concurrent and offset reads return the same bytes", async (t) => {
  const backend = await filled(directoryOf(t));
  const snapshot = await open(backend);
  const [bytes, again] = await Promise.all([bytesOf(snapshot), bytesOf(snapshot)]);
  assert.ok(again.equals(bytes));
  for (const offset of [1, 4096, 1024 * 1024, bytes.length - 1, bytes.length]) {
    assert.ok((await bytesOf(snapshot, offset)).equals(bytes.subarray(offset)), `from ${offset}`);
  }
  // Abandon a read partway.
  for await (const chunk of snapshot.read(0)) {
    assert.ok(chunk.length > 0);
    break;
  }
  assert.ok((await bytesOf(snapshot)).equals(bytes));
  snapshot.close();
  await backend.close();
});

test("openBboltSnapshot: the snapshot is unaffected by later writes and defragmentation", async (t) => {
  const backend = await filled(directoryOf(t));
  const [opening, moved] = [open(backend), backend.defragment()];
  const snapshot = await opening;
  await moved;
  for (let at = 0; at < ROWS; at += 2) backend.delete("key", keyOf(at));
  backend.setApplied({ index: 13, term: 3 });
  await backend.commit();
  await backend.defragment();
  const before = await bytesOf(snapshot);
  assert.equal(before.length, snapshot.sizeBytes);
  assert.equal(snapshot.applied.index, 12);
  const later = await open(backend);
  assert.equal(later.applied.index, 13);
  assert.ok(later.sizeBytes < snapshot.sizeBytes);
  later.close();
  snapshot.close();
  await backend.close();
});

/**
 * Regression: LMDB crashed if the first transaction in a compacted copy freed many pages. Deleting
 * compacted revisions right after a defragmentation took the member down.
 */
test("LmdbBackend.defragment: the next batch can delete half of all rows", async (t) => {
  const backend = await filled(directoryOf(t));
  await backend.defragment();
  for (let at = 0; at < ROWS; at += 2) backend.delete("key", keyOf(at));
  await backend.commit();
  assert.equal(backend.storedRows("key"), ROWS / 2 + 1);
  await backend.close();
});

test("openBboltSnapshot: a flipped byte in the store fails the read with table and key (AP-01)", async (t) => {
  const directory = directoryOf(t);
  await (await filled(directory)).close();
  const path = join(directory, readdirSync(directory).find((name) => name.endsWith(".mdb")) ?? "");
  const bytes = readFileSync(path);
  const at = bytes.indexOf(keyOf(600)) + keyOf(600).length + 40;
  bytes[at] = (bytes[at] as number) ^ 1;
  writeFileSync(path, bytes);
  const backend = await openLmdbBackend({ directory });
  const snapshot = await open(backend);
  await assert.rejects(bytesOf(snapshot), (error: Error) => {
    assert.ok(error instanceof CorruptRecord, String(error));
    assert.equal(error.table, "key");
    assert.deepEqual(error.key, keyOf(600));
    return true;
  });
  snapshot.close();
  await backend.close();
});

test("openBboltSnapshot: reads reject instead of hanging once the store or snapshot is closed", async (t) => {
  const backend = await filled(directoryOf(t));
  const snapshot = await open(backend);
  const reading = snapshot.read(0)[Symbol.asyncIterator]();
  await reading.next();
  await backend.close();
  await assert.rejects(async () => {
    for (let step = await reading.next(); step.done !== true; step = await reading.next());
  }, /snapshot is closed|snapshot thread exited/);
  snapshot.close();
  await assert.rejects(bytesOf(snapshot), /snapshot is closed|snapshot thread exited/);
});

test("openBboltSnapshot: storageVersion follows the cluster version from 3.6 on, and is absent before", async (t) => {
  const backend = await openLmdbBackend({ directory: directoryOf(t) });
  backend.put("meta", Buffer.from("storageVersion"), Buffer.from("3.6.0"));
  for (const [cluster, storage] of [
    ["3.7.0", "3.7.0"],
    ["3.6.0", "3.6.0"],
    ["3.5.0", undefined],
  ] as const) {
    backend.put("cluster", Buffer.from("clusterVersion"), Buffer.from(cluster));
    await backend.commit();
    const sliced = await snapshotOfView(backend.openReadView(), () => Promise.resolve());
    for (const snapshot of [await open(backend), sliced]) {
      const text = (await bytesOf(snapshot)).toString("latin1");
      snapshot.close();
      assert.equal(/storageVersion(\d\.\d\.\d)/.exec(text)?.[1], storage);
    }
  }
  await backend.close();
});

/** Its rows need several slices of the main thread's work. */
async function small(directory: string): Promise<Backend> {
  const backend = await openLmdbBackend({ directory });
  for (let at = 0; at < 1000; at += 1) backend.put("key", keyOf(at), Buffer.alloc(100, at));
  backend.setApplied({ index: 12, term: 3 });
  await backend.commit();
  return backend;
}

test("openBboltSnapshot: a small store → no thread, and the same bytes despite later writes", async (t) => {
  const backend = await small(directoryOf(t));
  const sliced = await snapshotOfView(backend.openReadView(), () => Promise.resolve());
  const wanted = await bytesOf(sliced);
  sliced.close();
  const workers = t.mock.method(threads, "Worker");
  syncBuiltinESMExports();
  const opening = open(backend);
  workers.mock.restore();
  syncBuiltinESMExports();
  assert.equal(workers.mock.callCount(), 0);
  for (let at = 0; at < 1000; at += 2) backend.delete("key", keyOf(at));
  await Promise.all([backend.commit(), backend.defragment()]);
  const snapshot = await opening;
  assert.deepEqual([snapshot.applied.index, snapshot.sizeBytes], [12, wanted.length]);
  for await (const chunk of snapshot.read(0)) chunk.fill(0);
  for (const offset of [0, 1, wanted.length]) {
    assert.ok((await bytesOf(snapshot, offset)).equals(wanted.subarray(offset)), `from ${offset}`);
  }
  const unfinished = open(backend);
  const outcome = assert.rejects(async () => bytesOf(await unfinished), /snapshot is closed/);
  await backend.close();
  await outcome;
  await assert.rejects(bytesOf(snapshot), /snapshot is closed/);
});

test("openBboltSnapshot: a flipped byte in a small store → the read fails with table and key", async (t) => {
  const directory = directoryOf(t);
  await (await small(directory)).close();
  const path = join(directory, readdirSync(directory).find((name) => name.endsWith(".mdb")) ?? "");
  const [bytes, key] = [readFileSync(path), keyOf(601)];
  const at = bytes.indexOf(key) + key.length + 40;
  bytes[at] = (bytes[at] as number) ^ 1;
  writeFileSync(path, bytes);
  const backend = await openLmdbBackend({ directory });
  const snapshot = await open(backend);
  await assert.rejects(bytesOf(snapshot), { name: "CorruptRecord", table: "key", key });
  await backend.close();
});
