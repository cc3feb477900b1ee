import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend, StableStorage } from "#fakes/memory-backend";
import type { LogFields } from "#io";
import { fakeLogger, SimulatedDisk } from "#fakes";
import { recordsUntilCheckpoint } from "./checkpoint.ts";
import { CHECKPOINT_RECORDS } from "./limits.ts";
import { LostRecord } from "./records.ts";
import { openStore, RecordsMissing } from "./restore.ts";
import { revisionKey } from "./revision.ts";
import type { MvccStore } from "./store.ts";

const yieldToLoop = (): Promise<void> => Promise.resolve();

function put(store: MvccStore, ...keys: string[]): void {
  const tx = store.begin();
  for (const key of keys) tx.put(key, Buffer.from(`value of ${key}`), 0n);
  tx.end();
}

function remove(store: MvccStore, key: string): void {
  const tx = store.begin();
  tx.deleteRange(key, "");
  tx.end();
}

async function storageWith(write: (store: MvccStore) => void): Promise<StableStorage> {
  const backend = new MemoryBackend();
  write(await openStore(backend, { yieldToLoop }));
  await backend.close();
  return backend.storage;
}

function open(storage: StableStorage): Promise<MvccStore> {
  return openStore(new MemoryBackend({ storage }), { yieldToLoop });
}

function drop(storage: StableStorage, main: number, sub = 0): void {
  const key = revisionKey(main, sub, false).latin1Slice();
  storage.write([{ table: "key", key, value: undefined }], storage.applied);
}

test("openStore: an empty store is at revision 1 and was never compacted (DB-01)", async () => {
  const store = await open(new StableStorage());
  assert.equal(store.currentRevision, 1);
  assert.equal(store.compactRevision, -1);
  assert.equal(store.isCompacting, false);
});

test("openStore: restores the keys of one transaction as sub-revisions of one revision (DB-03, AP-05)", async () => {
  const store = await open(await storageWith((fresh) => put(fresh, "a", "b", "c")));
  assert.equal(store.currentRevision, 2);
  const found = store.changesFrom(1, 10);
  assert.ok(Array.isArray(found));
  assert.deepEqual(
    found.map(({ revision, changes }) => [revision, ...changes.map(({ key, sub }) => key + sub)]),
    [[2, "a0", "b1", "c2"]],
  );
});

test("openStore: the revision does not go back after compaction at a final delete (DB-01)", async () => {
  const storage = await storageWith((store) => {
    put(store, "a");
    remove(store, "a");
    put(store, "b");
    remove(store, "b");
    assert.equal(store.compact(5), "ok");
    while (store.compactStep(1));
  });
  const store = await open(storage);
  assert.equal(store.currentRevision, 5);
  assert.equal(store.compactRevision, 5);
});

test("openStore: resumes an unfinished compaction (DB-04, CP-04)", async () => {
  const storage = await storageWith((store) => {
    for (let round = 0; round < 5; round += 1) put(store, "a", "b");
    assert.equal(store.compact(5), "ok");
  });
  const store = await open(storage);
  assert.equal(store.compactRevision, 5);
  assert.equal(store.isCompacting, true);
  assert.equal(store.range(query("a", 4)).kind, "compacted");
  assert.equal(store.range(query("a", 5)).kind, "ok");
  while (store.compactStep(1));
  assert.equal(store.isCompacting, false);
  await store.backend.commit();
  assert.equal(store.backend.storedRows("key"), 4);
  assert.equal((await open(storage)).isCompacting, false);
});

test("openStore: reattaches keys to their leases (DB-01)", async () => {
  const count = 12_345;
  const names = Array.from({ length: count }, (_, at) => String(at).padStart(6, "0"));
  const storage = await storageWith((store) => {
    const tx = store.begin();
    for (const [at, name] of names.entries()) tx.put(name, Buffer.alloc(0), BigInt(at % 3));
    tx.end();
  });
  const store = await openStore(new MemoryBackend({ storage }), { yieldToLoop });
  for (const lease of [1, 2]) {
    const wanted = names.filter((_, at) => at % 3 === lease);
    assert.deepEqual(store.leasedKeys(BigInt(lease)), wanted);
  }
});

test("openStore: rejects a store with missing records, and reports both counts", async () => {
  const storage = await storageWith((store) => put(store, "a", "b"));
  class Miscounting extends MemoryBackend {
    override storedRows(): number {
      return 3;
    }
  }
  const opened = openStore(new Miscounting({ storage }), { yieldToLoop });
  await assert.rejects(opened, (error: unknown) => {
    assert.ok(error instanceof RecordsMissing);
    assert.match(error.message, /has 2 records, expected 3/);
    return true;
  });
});

test("openStore: discards a checkpoint that lists a missing record", async () => {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/data");
  const checkpoint = { disk, directory: "/data" };
  const backend = new MemoryBackend();
  const store = await openStore(backend, { yieldToLoop, checkpoint });
  put(store, "a", "b");
  assert.equal(await store.checkpoint(), true);
  await backend.close();
  drop(backend.storage, 2, 1);
  const lines: LogFields[] = [];
  const logger = { info: (_: string, fields: LogFields) => lines.push(fields) };
  const opened = await openStore(new MemoryBackend({ storage: backend.storage }), {
    yieldToLoop,
    checkpoint,
    logger: fakeLogger(logger),
  });
  assert.equal(opened.keyCount, 1);
  assert.equal(lines[0]?.["checkpoint-revision"], -1);
  assert.match(String(lines[0]?.["no-checkpoint-because"]), /implies 2 records/);
});

test("MvccStore.historyCount: counts older versions and deletes, but no current value", async () => {
  const store = await open(await storageWith((first) => put(first, "a", "b", "c")));
  assert.equal(store.historyCount, 0);
  put(store, "a");
  assert.equal(store.historyCount, 1);
  remove(store, "b");
  assert.equal(store.historyCount, 3);
});

test("MvccStore.get: throws LostRecord with the revision if an indexed record is missing", async () => {
  const storage = await storageWith((store) => put(store, "a"));
  const backend = new MemoryBackend({ storage });
  const store = await openStore(backend, { yieldToLoop });
  backend.delete("key", revisionKey(2, 0, false));
  assert.throws(() => store.get("a", 0), LostRecord);
  assert.throws(() => store.get("a", 0), /revision 2\.0/);
});

function query(key: string, revision: number) {
  return { key, rangeEnd: "", revision, limit: 0, countOnly: false, keysOnly: false };
}

test("isCheckpointDue: saving the key index depends on the number of records written, not of revisions (DB-01)", async () => {
  // Regression: a million keys loaded in transactions of 100 puts are only ten thousand revisions,
  // so no checkpoint was ever due and each start read every record.
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/store");
  const checkpoint = { disk, directory: "/store" };
  const store = await openStore(new MemoryBackend(), { yieldToLoop, checkpoint });
  const keys = Array.from({ length: CHECKPOINT_RECORDS / 10 }, (_, at) => `k${at}`);
  for (let round = 0; round < 9; round += 1) put(store, ...keys);
  assert.equal(store.isCheckpointDue(false), false);
  put(store, ...keys);
  assert.equal(store.isCheckpointDue(false), true);
  assert.equal(await store.checkpoint(), true);
  assert.equal(store.isCheckpointDue(false), false);
});

/** A store on its own disk, with enough keys to make a checkpoint due. */
async function checkpointing() {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/store");
  const checkpoint = { disk, directory: "/store" };
  const store = await openStore(new MemoryBackend(), { yieldToLoop, checkpoint });
  const keys = Array.from({ length: CHECKPOINT_RECORDS }, (_, at) => `k${at}`);
  put(store, ...keys);
  return { disk, store, keys };
}

test("isCheckpointDue: a workload of only new keys keeps triggering checkpoints (DB-01)", async () => {
  // Regression: the checkpoint threshold was the key count, which grew as fast as the new records.
  // A start after a crash then read all records but the first hundred thousand.
  const { store, keys } = await checkpointing();
  const dueAfter = (prefix: string): boolean => {
    put(store, ...keys.map((key) => prefix + key));
    return store.isCheckpointDue(false);
  };
  await store.checkpoint();
  assert.equal(dueAfter("a"), true);
  await store.checkpoint();
  assert.equal(store.isCheckpointDue(false), false);
  assert.equal(dueAfter("b"), true);
});

test("recordsUntilCheckpoint: the key index is saved once new records reach a tenth of the revisions or half of the keys", () => {
  const due = (oldRevisions: number, isLast: boolean): number =>
    recordsUntilCheckpoint({ keys: 10e6, oldRevisions }, isLast);
  assert.deepEqual([due(0, false), due(10e6, false), due(90e6, false)], [1e6, 2e6, 5e6]);
  assert.equal(due(90e6, true), 1e6);
});

test("MvccStore.checkpoint: the key index is saved before the writes made meanwhile reach a tenth of the key count", async () => {
  const { store, keys } = await checkpointing();
  let written = 0;
  await store.checkpoint(() => {
    put(store, ...keys.slice(0, 100));
    written += 100;
    return Promise.resolve();
  });
  assert.ok(written > 0 && written < keys.length / 10, `${written} records`);
});

test("MvccStore.checkpoint: on a full disk it leaves no file, and is retried only after more writes", async () => {
  // Regression: attempts left partial files every five seconds, which used up the disk space
  // reserved for deletes and compactions.
  const { disk, store, keys } = await checkpointing();
  disk.capacityBytes = disk.usedBytes() + 1_000_000;
  await assert.rejects(store.checkpoint(), /not enough free disk space/);
  assert.deepEqual([await disk.list("/store"), store.isCheckpointDue(false)], [[], false]);
  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  disk.failNext("writeDurable", "ENOSPC");
  await assert.rejects(store.checkpoint(), { code: "ENOSPC" });
  assert.deepEqual([await disk.list("/store"), store.isCheckpointDue(false)], [[], false]);
  assert.equal(store.isCheckpointDue(true), true, "the last chance is taken");
  put(store, ...keys);
  assert.equal(store.isCheckpointDue(false), true);
  assert.equal(await store.checkpoint(), true);
  assert.deepEqual(await disk.list("/store"), ["index-1.ckpt"]);
});

test("isCheckpointDue: true after a compaction invalidates the checkpoint (DB-01)", async () => {
  // Regression: an invalidated checkpoint was not replaced, so the next start read every record.
  const { store } = await checkpointing();
  assert.equal(await store.checkpoint(), true);
  put(store, "gone");
  remove(store, "gone");
  put(store, "last");
  assert.equal(store.isCheckpointDue(false), false);
  store.compact(store.currentRevision);
  while (store.compactStep(1_000));
  assert.equal(store.isCheckpointDue(false), true);
});
