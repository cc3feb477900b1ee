import assert from "node:assert/strict";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { Prng } from "#base";
import { closeStoreEnvironment, decompressorOf, openStoreEnvironment } from "./dictionaries.ts";
import { DamagedPages, isStoreDamage } from "./errors.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";
import { keyTableRoot } from "./lmdb-env.ts";
import { RowPacker } from "./packed-rows.ts";
import { storeFileOf } from "./read-only-backend.ts";
import { scanAll } from "./scan.ts";
import { PAGE_BYTES, type Row } from "./types.ts";

/** Long keys, so that few fit into a page and the tree is deep. */
const keyOf = (number: number): Buffer => Buffer.from(String(number).padStart(400, "0"));

/** A store, and a way to pack its records as they were when `view` was called. */
async function storeOf(t: TestContext, compresses = false) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-page-scan-"));
  const path = storeFileOf(directory, 1);
  const backend = await openLmdbBackend({ directory, compresses });
  const environment = openStoreEnvironment(path);
  const descriptor = openSync(path, "r");
  const transactions: { done(): void }[] = [];
  t.after(async () => {
    for (const transaction of transactions) transaction.done();
    closeSync(descriptor);
    await closeStoreEnvironment(environment);
    await backend.close();
    rmSync(directory, { recursive: true });
  });
  const packer = new RowPacker(descriptor, decompressorOf(environment));
  let passes = 0;
  const view = () => {
    environment.root.resetReadTxn();
    const transaction = environment.root.useReadTransaction();
    transactions.push(transaction);
    const root = keyTableRoot(environment, transaction);
    return (from = "", hi = "\xff", isResumed = true): Row[] => {
      const rows: Row[] = [];
      passes += 1;
      for (let lo = from; ; lo = `${rows.at(-1)?.key.latin1Slice()}\0`) {
        if (!isResumed) passes += 1;
        const slice = packer.pack({ kind: "pack", pass: passes, root, lo, hi, memory: undefined });
        if (slice === undefined) return rows;
        const [bytes, ends] = [Buffer.from(slice.memory), slice.ends];
        for (let at = 0; at < ends.length; at += 2) {
          const key = bytes.subarray(ends[at - 1] ?? 0, ends[at]);
          rows.push({ key, value: bytes.subarray(ends[at], ends[at + 1]) });
        }
      }
    };
  };
  return { backend, path, view };
}

function assertRows(found: readonly Row[], wanted: readonly Row[]): void {
  assert.equal(found.length, wanted.length);
  for (const [at, { key, value }] of wanted.entries()) {
    assert.ok(found[at]?.key.equals(key) && found[at].value.equals(value), `row ${at}`);
  }
}

for (const compresses of [false, true]) {
  test(`PageScan: reads the rows of its transaction as LMDB does, whatever is written later (compression: ${compresses})`, async (t) => {
    const { backend, view } = await storeOf(t, compresses);
    const prng = new Prng(Number(process.env["SEED"] ?? 1));
    let earlier = { read: view(), rows: [] as Row[] };
    let last = 0;
    for (let round = 0; round < 4; round += 1) {
      for (let row = 0; row < 1_500; row += 1) {
        const size = row === 700 ? 2_500_000 : prng.below(prng.chance(0.1) ? 30_000 : 400);
        last += 1;
        backend.put("key", keyOf(last), Buffer.alloc(size, `value ${last} `));
      }
      for (const { key } of earlier.rows) if (prng.chance(0.5)) backend.delete("key", key);
      await backend.commit();
      assertRows(earlier.read(), earlier.rows);
      const [read, rows] = [view(), [...scanAll(backend, "key")]];
      const [lo, hi] = [keyOf(prng.below(last / 2)), keyOf(last - prng.below(last / 2))];
      const part = read(lo.latin1Slice(), hi.latin1Slice(), false);
      assertRows(part, [...scanAll(backend, "key", lo, hi)]);
      earlier = { read, rows };
    }
  });
}

const MARK = "to be damaged";
const pageOf = (at: number): number => at - (at % PAGE_BYTES);
const CORRUPTIONS = [
  { what: "a value", valueBytes: 100, place: (at: number) => at },
  { what: "a large value", valueBytes: 50_000, place: (at: number) => at + 40_000 },
  { what: "the header of an overflow page", valueBytes: 50_000, place: pageOf },
  { what: "the number of rows of a page", valueBytes: 100, place: (at: number) => pageOf(at) + 20 },
];
for (const { what, valueBytes, place } of CORRUPTIONS) {
  test(`PageScan: corruption in ${what} → no slice, no snapshot and no defragmented copy`, async (t) => {
    const { backend, path, view } = await storeOf(t);
    for (let row = 0; row < 300; row += 1) {
      backend.put("key", keyOf(row), Buffer.from(row === 200 ? MARK.padEnd(valueBytes) : "value"));
    }
    await backend.commit();
    const bytes = readFileSync(path);
    const at = place(bytes.indexOf(MARK));
    bytes[at] = (bytes[at] as number) ^ 2;
    writeFileSync(path, bytes, { flag: "r+" });
    assert.throws(view(), (error) => error instanceof DamagedPages || isStoreDamage(error));
    await assert.rejects(async () => {
      const snapshot = await backend.openBboltSnapshot?.();
      await Array.fromAsync(snapshot?.read(0) ?? []).finally(() => snapshot?.close());
    }, isStoreDamage);
    await assert.rejects(backend.defragment(), isStoreDamage);
    backend.put("local", Buffer.from("note"), Buffer.from("the store is still writable"));
    await backend.commit();
  });
}
