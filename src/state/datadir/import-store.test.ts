import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { type Backend, openLmdbBackend } from "#backend";
import { MemoryBackend } from "#fakes/memory-backend";
import { Prng } from "#base";
import { SnapshotCorrupt } from "#snapshot";
import { decodeLeaseRecord, encodeHiddenLease, encodeLeaseRecord, marshal } from "#wire";
import { SnapshotRefused } from "./errors.ts";
import {
  disk,
  fill,
  bboltSnapshotBytes,
  pair,
  revisionKey,
  rowsOf,
  timers,
} from "../../../test/support/fixtures/datadir.ts";
import { importedPoint, importStore, type ImportOptions } from "./import-store.ts";

const RUNS = Number(process.env["FUZZ_RUNS"] ?? 2_000) / 10;
const POINT = { index: 500, term: 7 };
const openLmdb = (directory: string): Promise<Backend> => openLmdbBackend({ directory });

interface Place {
  readonly snapshotPath: string;
  readonly directory: string;
}

async function placeOf(t: TestContext, bytes: Buffer): Promise<Place> {
  const root = mkdtempSync(join(tmpdir(), "holdfast-import-"));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const snapshotPath = join(root, "snapshot.db");
  await writeFile(snapshotPath, bytes);
  return { snapshotPath, directory: join(root, "store.incoming") };
}

async function sample(change: (backend: Backend) => void = () => {}): Promise<Buffer> {
  const backend = new MemoryBackend();
  fill(backend, 3000, POINT);
  change(backend);
  return bboltSnapshotBytes(backend);
}

function options(place: Place, given: Partial<ImportOptions> = {}): ImportOptions {
  return { disk, timers, openBackend: openLmdb, ...place, ...given };
}

test("importStore: builds a store with the snapshot's rows and applied point (SN-02, DB-03)", async (t) => {
  const source = new MemoryBackend();
  fill(source, 3000, POINT);
  const place = await placeOf(t, await bboltSnapshotBytes(source));
  assert.deepEqual(await importStore(options(place)), POINT);
  const backend = await openLmdb(place.directory);
  assert.deepEqual(rowsOf(backend), rowsOf(source));
  assert.deepEqual(importedPoint(backend), POINT);
  assert.equal(backend.get("local", Buffer.from("own")), undefined);
  await backend.close();
});

test("importStore: removes the directory's previous contents", async (t) => {
  const place = await placeOf(t, await sample());
  const before = await openLmdb(join(place.directory, "..", "store.incoming"));
  before.put("key", revisionKey(1), pair("old", 1));
  await before.close();
  await importStore(options(place));
  const backend = await openLmdb(place.directory);
  assert.equal(backend.get("key", revisionKey(1)), undefined);
  await backend.close();
});

test("importStore: uses the applied index that the sender declared, and refuses one below the snapshot's own", async (t) => {
  const place = await placeOf(t, await sample());
  const later = { index: 501, term: 8 };
  assert.deepEqual(await importStore(options(place, { point: later })), later);
  const refused = importStore(options(place, { point: { index: 499, term: 7 } }));
  await assert.rejects(refused, /contains index 500, but its sender declared index 499/);
});

test("importStore: refuses invalid rows, naming the bucket and key", async (t) => {
  const cases: { change: (backend: Backend) => void; wanted: RegExp }[] = [
    {
      change: (b) => b.put("key", Buffer.from("short"), pair("a", 1)),
      wanted: /bucket key, key 73686f7274: invalid revision/,
    },
    {
      change: (b) => b.put("key", revisionKey(2 ** 50 * 16), pair("a", 1)),
      wanted: /bucket key, .*: invalid revision/,
    },
    {
      change: (b) => b.put("key", revisionKey(9000), Buffer.from([10, 200, 1])),
      wanted: /bucket key, .*: invalid key-value record/,
    },
    { change: (b) => b.put("lease", Buffer.from("x"), Buffer.alloc(0)), wanted: /8 wanted/ },
    {
      change: (b) => b.put("members", Buffer.from("8"), Buffer.from("{")),
      wanted: /invalid member record/,
    },
    {
      change: (b) => b.put("meta", Buffer.from("scheduledCompactRev"), Buffer.from("1")),
      wanted: /scheduledCompactRev is 31/,
    },
  ];
  for (const { change, wanted } of cases) {
    const place = await placeOf(t, await sample(change));
    await assert.rejects(importStore(options(place)), (error: Error) => {
      assert.ok(error instanceof SnapshotRefused, String(error));
      assert.match(error.message, wanted);
      assert.match(error.message, /^snapshot file .*snapshot\.db cannot be used: .*; take another/);
      return true;
    });
    const half = await openLmdb(place.directory);
    assert.equal(importedPoint(half), undefined, "not complete");
    assert.equal(half.applied.index, 0);
    await half.close();
  }
});

test("importStore: a corrupt file is either imported or refused with a snapshot error", async (t) => {
  const whole = await sample();
  const prng = new Prng(77);
  const place = await placeOf(t, whole);
  let refused = 0;
  for (let run = 0; run < RUNS; run += 1) {
    const bytes = Buffer.from(whole);
    for (let change = 1 + prng.below(3); change > 0; change -= 1) {
      const page = prng.below(bytes.length / 4096) * 4096;
      const at = page + (prng.chance(0.7) ? prng.below(200) : prng.below(4096));
      bytes[at] = prng.below(256);
    }
    await writeFile(
      place.snapshotPath,
      prng.chance(0.1) ? bytes.subarray(0, prng.below(bytes.length)) : bytes,
    );
    let opened: MemoryBackend | undefined;
    const openBackend = async (): Promise<Backend> => {
      opened = new MemoryBackend();
      return opened;
    };
    try {
      // The corruption may have hit the snapshot's applied index, so pass the correct one.
      await importStore(options(place, { openBackend, point: POINT }));
      assert.deepEqual(opened?.storage.applied, POINT);
    } catch (error) {
      const isNamed = error instanceof SnapshotCorrupt || error instanceof SnapshotRefused;
      assert.ok(isNamed, (error as Error).stack);
      refused += 1;
    }
  }
  assert.ok(refused > RUNS / 10, `${refused} of ${RUNS}`);
});

test("importStore: a hidden checkpoint → put back, unless etcd has applied entries since", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "holdfast-hidden-"));
  t.after(() => rmSync(root, { recursive: true }));
  const place = { snapshotPath: join(root, "db"), directory: join(root, "store") };
  const lease = { id: 7n, ttlSeconds: 60, remainingTtlSeconds: 9 };
  const key = Buffer.from("0000000000000007", "hex");
  const hidden = marshal(encodeHiddenLease, { ...lease, index: 500 });
  assert.equal(decodeLeaseRecord(hidden).remainingTtlSeconds, 0);
  for (const [index, remainingTtlSeconds] of [[500, 9] as const, [501, 0] as const]) {
    const source = new MemoryBackend();
    source.put("lease", key, hidden);
    source.setApplied({ index, term: 1 });
    await source.commit();
    await writeFile(place.snapshotPath, await bboltSnapshotBytes(source));
    await importStore({ disk, timers, openBackend: openLmdb, ...place });
    const store = await openLmdb(place.directory);
    const found = store.get("lease", key);
    await store.close();
    assert.deepEqual(found, marshal(encodeLeaseRecord, { ...lease, remainingTtlSeconds }));
  }
});
