/** Value compression and prefetching on real store files. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import threads from "node:worker_threads";
import { ThreadMonitor } from "#thread";
import { poll } from "../../../test/support/harness/process.ts";
import { Prng } from "#base";
import { pods } from "../../../bench/pods.ts";
import { dictionaryKey } from "./compressed-record.ts";
import { isStoreDamage } from "./errors.ts";
import { scanRecords } from "./scan.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";
import { openStoreReadOnly } from "./read-only-backend.ts";
import type { Backend } from "./types.ts";
import { openZstd, portableZstd } from "./zstd.ts";

const NOTHING = Buffer.alloc(0);
const keyOf = (at: number) => Buffer.from(`row ${String(at).padStart(7, "0")}`);

/** Pods, with a few values that are empty, short, random or very large. */
function valuesOf(count: number): Buffer[] {
  const prng = new Prng(3);
  const source = pods();
  const others = [NOTHING, Buffer.from("short"), prng.bytes(5_000), Buffer.alloc(2_200_000, "ab")];
  return Array.from({ length: count }, (_, at) =>
    at % 50 === 7 && at < 200
      ? Buffer.concat([Buffer.of(10), others[(at - 7) / 50]]).subarray(at === 7 ? 1 : 0)
      : Buffer.from(source.next().value.value),
  );
}

const VALUES = valuesOf(600);

function directoryFor(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-compression-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

const fileIn = (directory: string) =>
  join(directory, readdirSync(directory).find((name) => name.endsWith(".mdb")) as string);

async function fill(directory: string, compresses: boolean, values = VALUES): Promise<Backend> {
  const backend = await openLmdbBackend({ directory, compresses });
  for (const [at, value] of values.entries()) {
    backend.put("key", keyOf(at), value);
    if (at % 500 === 499) await backend.commit();
  }
  backend.setApplied({ index: 1, term: 1 });
  await backend.commit();
  return backend;
}

async function assertHolds(backend: Backend): Promise<void> {
  for (const [at, value] of VALUES.entries()) {
    assert.equal(backend.sizeOf("key", keyOf(at)), value.length);
    assert.ok(backend.get("key", keyOf(at), at % 2 === 0)?.equals(value), `row ${at}`);
  }
  const rows = backend.scan("key", NOTHING, undefined, VALUES.length);
  assert.ok(VALUES.every((value, at) => rows[at]?.value.equals(value)));
  const view = backend.openReadView();
  const packed = await Array.fromAsync(scanRecords(view, { pause: async () => {} }), (rows) =>
    Buffer.from(rows.bytes.subarray(0, rows.ends.at(-1))),
  );
  const wanted = rows.flatMap(({ key, value }) => [key, value]);
  assert.ok(Buffer.concat(packed).equals(Buffer.concat(wanted)));
  view.close();
  for (let lo: Buffer | undefined = NOTHING; lo !== undefined;) {
    lo = (await backend.verify(lo, 1_000_000)).next;
  }
}

async function snapshotOf(backend: Backend): Promise<Buffer> {
  const snapshot = await backend.openBboltSnapshot!();
  const chunks = await Array.fromAsync(snapshot.read(0));
  snapshot.close();
  return Buffer.concat(chunks);
}

test("compression: pods take under a third of the space, and reads and snapshots are the same", async (t) => {
  const [plain, compressed] = [
    await fill(directoryFor(t), false),
    await fill(directoryFor(t), true),
  ];
  assert.deepEqual([plain.compression, compressed.compression], ["none", "active"]);
  assert.ok(compressed.sizeBytes().inUse < plain.sizeBytes().inUse / 3);
  assert.ok(compressed.get("local", dictionaryKey(1)) !== undefined);
  await assertHolds(compressed);
  assert.ok((await snapshotOf(compressed)).equals(await snapshotOf(plain)));
  await Promise.all([plain.close(), compressed.close()]);
});

test("compression: turned on and off, a store stays readable, and defragmenting converts all of it", async (t) => {
  const directory = directoryFor(t);
  let backend = await fill(directory, false);
  const plainBytes = backend.sizeBytes().inUse;
  const reopen = async (compresses: boolean | undefined) => {
    await backend.close();
    backend = await openLmdbBackend({ directory, compresses });
    return backend.compression;
  };
  assert.equal(await reopen(undefined), "none");
  assert.equal(await reopen(true), "active");
  await assertHolds(backend);
  await backend.defragment();
  assert.ok(backend.sizeBytes().total < plainBytes / 3);
  assert.equal(await reopen(undefined), "active");
  await backend.close();
  const readOnly = await openStoreReadOnly(directory);
  await assertHolds(readOnly);
  await readOnly.close();
  assert.equal(await reopen(false), "inactive");
  await assertHolds(backend);
  await backend.defragment();
  assert.equal(backend.compression, "none");
  assert.equal(backend.get("local", dictionaryKey(0)), undefined);
  await assertHolds(backend);
  await backend.close();
});

test("compression: a flipped bit in a dictionary or a record is corruption, never a wrong value", async (t) => {
  const directory = directoryFor(t);
  const filled = await fill(directory, true);
  const dictionary = filled.get("local", dictionaryKey(1)) as Buffer;
  const path = fileIn(directory);
  const intact = readFileSync(path);
  const flip = (at: number) => {
    const bytes = Buffer.from(intact);
    bytes[at] ^= 4;
    writeFileSync(path, bytes, { flag: "r+" });
  };
  flip(intact.indexOf(dictionary) + 1_000);
  await assert.rejects(filled.verify(NOTHING, 1), isStoreDamage);
  await filled.close();
  await assert.rejects(openLmdbBackend({ directory }), isStoreDamage);

  // The dictionary's ID, the size, and the frame.
  const row = intact.lastIndexOf(keyOf(VALUES.length - 1)) + keyOf(0).length;
  assert.equal(intact[row], 0);
  for (const offset of [0, 1, 2, 5, 6, 7, 300]) {
    flip(row + offset);
    const backend = await openStoreReadOnly(directory);
    assert.throws(() => backend.get("key", keyOf(VALUES.length - 1)), isStoreDamage, `${offset}`);
    if ([0, 2, 5].includes(offset)) {
      assert.throws(() => backend.sizeOf("key", keyOf(VALUES.length - 1)), isStoreDamage);
    }
    await backend.close();
  }
});

test("zstd: the native binding and node:zlib read each other's frames, and refuse bad ones", () => {
  const codecs = [openZstd(VALUES[0]), portableZstd(VALUES[0])];
  const [value, frame] = [VALUES[1], Buffer.alloc(20_000)];
  for (const writer of codecs) {
    assert.equal(writer.compress(value, frame.subarray(0, 100)), undefined);
    const written = frame.subarray(0, writer.compress(value, frame));
    for (const reader of codecs) {
      const target = Buffer.alloc(value.length);
      assert.ok(reader.decompress(written, target) && target.equals(value));
      assert.equal(reader.decompress(written, target.subarray(1)), false);
      assert.equal(reader.decompress(written, Buffer.alloc(value.length + 1)), false);
      assert.equal(reader.decompress(written.subarray(0, -9), target), false);
      assert.equal(reader.decompress(value, target), false);
    }
  }
  for (const codec of codecs) codec.close();
});

test("prefetch: no thread can be started → a warning, and reads go on", async (t) => {
  const backend = await fill(directoryFor(t), false, VALUES.slice(0, 100));
  t.after(() => backend.close());
  const warn = t.mock.method(process, "emitWarning", () => {});
  // What Node.js does at the limit of a control group's tasks.
  const worker = t.mock.method(threads, "Worker", function fail() {
    throw new Error("EAGAIN");
  });
  syncBuiltinESMExports();
  t.after(() => {
    worker.mock.restore();
    syncBuiltinESMExports();
  });
  const keys = Array.from({ length: 100 }, (_, at) => keyOf(at));
  await backend.prefetch(keys);
  await backend.prefetch(keys);
  assert.equal(warn.mock.callCount(), 1);
  assert.match(String(warn.mock.calls[0].arguments[0]), /thread failed.*prefetch.*EAGAIN/);
  assert.ok(backend.get("key", keys[0])?.equals(VALUES[0]));
});

test("prefetch: the thread dies → the read goes on, and the thread is reported and restarted", async (t) => {
  const directory = directoryFor(t);
  await (await fill(directory, false, VALUES.slice(0, 100))).close();
  const monitor = new ThreadMonitor({ warn: () => {} });
  const backend = await openLmdbBackend({ directory, threads: monitor });
  t.after(() => backend.close());
  const worker = t.mock.method(threads, "Worker");
  syncBuiltinESMExports();
  t.after(() => {
    worker.mock.restore();
    syncBuiltinESMExports();
  });
  const keys = Array.from({ length: 100 }, (_, at) => keyOf(at));
  const read = backend.prefetch(keys);
  void (worker.mock.calls[0].result as unknown as threads.Worker).terminate();
  await read;
  assert.equal(monitor.problems[0]?.feature, "prefetch");
  assert.equal(backend.prefetch(keys), undefined);
  assert.ok(backend.get("key", keys[0])?.equals(VALUES[0]));
  await poll("the restart", () => worker.mock.callCount() === 2);
  const again = backend.prefetch(keys);
  assert.notEqual(again, undefined);
  await again;
  assert.equal(monitor.problems[0]?.failures, 1);
  assert.ok(backend.get("key", keys[99])?.equals(VALUES[99]));
});

test("prefetch: a memory budget bounds the thread's memory, and records that do not fit are still read", async (t) => {
  const directory = directoryFor(t);
  await (await fill(directory, false)).close();
  const backend = await openLmdbBackend({ directory, prefetchBytes: 400_000 });
  t.after(() => backend.close());
  const worker = t.mock.method(threads, "Worker");
  syncBuiltinESMExports();
  t.after(() => {
    worker.mock.restore();
    syncBuiltinESMExports();
  });
  await backend.prefetch(VALUES.map((_, at) => keyOf(at)));
  const sizes = worker.mock.calls.map((call) => call.arguments[1].workerData.memory.byteLength);
  assert.deepEqual(sizes, [400_000]);
  await assertHolds(backend);
});

/** Major page faults of the main thread alone. */
function faults(): number {
  return Number(readFileSync("/proc/thread-self/stat", "utf8").split(") ")[1].split(" ")[9]);
}

/** Evicts the store from the page cache, and counts the faults of reads that were prefetched. */
async function faultsAfterPrefetch(directory: string, values: readonly Buffer[]): Promise<number> {
  const backend = await openLmdbBackend({ directory });
  try {
    execFileSync("dd", [`if=${fileIn(directory)}`, "iflag=nocache", "count=0", "status=none"]);
    let before = faults();
    for (let at = 2_900; at < 3_000 && !backend.isCold; at += 1) backend.get("key", keyOf(at));
    // Files in memory, as on tmpfs, cannot be evicted.
    if (faults() > before) assert.ok(backend.isCold);

    let total = 0;
    const rows = Array.from({ length: 1_500 }, (_, at) => (at * 7) % 1_500);
    for (const count of [1, 40, 500, 500, 459]) {
      const part = rows.splice(0, count);
      await backend.prefetch([...part, 9_999_999].map(keyOf));
      before = faults();
      for (const at of part) assert.ok(backend.get("key", keyOf(at))?.equals(values[at]));
      total += faults() - before;
    }
    await backend.prefetchScan(keyOf(2_000), 300, 100_000_000);
    before = faults();
    assert.equal(backend.scan("key", keyOf(2_000), undefined, 300).length, 300);
    return total + faults() - before;
  } finally {
    await backend.close();
  }
}

for (const compresses of [false, true]) {
  const store = compresses ? "a compressed store" : "an uncompressed store";
  test(`prefetch: after it, reading ${store} that was evicted takes no major page fault`, async (t) => {
    const directory = directoryFor(t);
    const values = valuesOf(3_000);
    await (await fill(directory, compresses, values)).close();
    // The kernel may evict any page meanwhile, also of the program. A page that the prefetch
    // leaves out causes a fault in every round.
    const counts: number[] = [];
    while (counts.length < 3 && counts.at(-1) !== 0) {
      counts.push(await faultsAfterPrefetch(directory, values));
    }
    assert.equal(counts.at(-1), 0, `faults by round: ${counts.join()}`);
  });
}
