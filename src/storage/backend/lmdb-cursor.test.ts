/** Corrupts a leaf page of an open store, where the page check at startup cannot help. */
import assert from "node:assert/strict";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { isStoreDamage } from "./errors.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";
import { NODE_HEADER_BYTES, PAGE_HEADER_BYTES } from "./page-layout.ts";
import { storeFileOf } from "./read-only-backend.ts";
import { type Backend, PAGE_BYTES } from "./types.ts";

const ROWS = 100;
/** The offset in a page of the size of its node pointers, and in a node of the size of its key. */
const POINTER_BYTES_AT = 20;
const KEY_SIZE_AT = 6;
/** The offset in a node of its flags, and the flag that says that its key has several values. */
const NODE_FLAGS_AT = 4;
const DUPLICATES_FLAG = 4;

/** Starts with a zero byte, as a revision does. */
const keyOf = (row: number): Buffer => Buffer.from(`\0row ${String(row).padStart(4, "0")}`);
const uint16 = (value: number): Buffer => Buffer.of(value & 0xff, value >> 8);

async function opened(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-cursor-"));
  const writer = await openLmdbBackend({ directory });
  for (let row = 0; row < ROWS; row += 1) writer.put("key", keyOf(row), Buffer.alloc(200, "v"));
  await writer.close();
  const backend = await openLmdbBackend({ directory });
  const path = storeFileOf(directory, 1);
  const intact = readFileSync(path);
  const descriptor = openSync(path, "r+");
  t.after(async () => {
    closeSync(descriptor);
    await backend.close();
    rmSync(directory, { recursive: true });
  });
  /** Overwrites bytes of the file, and returns a function that restores them. */
  const damage = (at: number, bytes: Buffer) => {
    writeSync(descriptor, bytes, 0, bytes.length, at);
    return () => writeSync(descriptor, intact, at, bytes.length, at);
  };
  const placeOf = (row: number) => {
    const key = intact.findLastIndex(
      (_, at) => intact[at + 9] === 0x76 && keyOf(row).equals(intact.subarray(at, at + 9)),
    );
    const page = key - (key % PAGE_BYTES);
    const node = key - NODE_HEADER_BYTES;
    const offset = uint16(node - page - PAGE_HEADER_BYTES);
    return { key, page, node, offset, pointer: intact.indexOf(offset, page + PAGE_HEADER_BYTES) };
  };
  return { backend, intact, damage, placeOf };
}

type Store = Awaited<ReturnType<typeof opened>>;

/** Each returns the position and the bytes that hide a row. */
const FAULTS: Record<string, (store: Store, row: number) => [number, Buffer]> = {
  "an empty key": ({ placeOf }, row) => [placeOf(row).node + KEY_SIZE_AT, uint16(0)],
  "a key that became higher": ({ placeOf }, row) => [placeOf(row).key, Buffer.of(1)],
  "a key that became lower": ({ placeOf }, row) => [placeOf(row).key + 1, Buffer.from("2")],
};
const REPEATS: typeof FAULTS = {
  "a pointer to a later row": ({ placeOf }, row) => [placeOf(row).pointer, placeOf(row + 4).offset],
  "a pointer to an earlier row": ({ placeOf }, row) => [
    placeOf(row).pointer,
    placeOf(row - 4).offset,
  ],
};

async function snapshotBytes(backend: Backend): Promise<number> {
  assert.ok(backend.openBboltSnapshot !== undefined);
  const snapshot = await backend.openBboltSnapshot();
  try {
    let bytes = 0;
    for await (const chunk of snapshot.read(0)) bytes += chunk.length;
    return bytes;
  } finally {
    snapshot.close();
  }
}

test("scan: an intact store → exactly the rows of each range", async (t) => {
  const { backend } = await opened(t);
  for (let lo = 0; lo <= ROWS + 1; lo += 1) {
    const keys = backend.scan("key", keyOf(lo), keyOf(lo + 2), ROWS).map(({ key }) => key);
    assert.deepEqual(keys, [lo, lo + 1].filter((row) => row < ROWS).map(keyOf));
  }
  assert.equal(backend.scan("key", Buffer.of(0), undefined, ROWS + 1).length, ROWS);
  assert.deepEqual(backend.scan("lease", keyOf(0), undefined, 1), []);
});

for (const [name, fault] of Object.entries({ ...FAULTS, ...REPEATS })) {
  test(`scan and snapshot: ${name} hides a row → corruption is reported`, async (t) => {
    const store = await opened(t);
    const { backend } = store;
    const rows = name in REPEATS ? [8, 9, 17, 18] : [0, 1, 9, 17, 18, 35, 36, 37, ROWS - 1];
    for (const row of rows) {
      const restore = store.damage(...fault(store, row));
      const view = backend.openReadView();
      for (const lo of [Buffer.alloc(0), keyOf(Math.max(0, row - 1)), keyOf(row)]) {
        for (const hi of [keyOf(row + 1), keyOf(row + 2), undefined]) {
          const range = `row ${row}, from ${lo.toString("hex")} to ${hi?.toString("hex")}`;
          assert.throws(() => backend.scan("key", lo, hi, ROWS), isStoreDamage, range);
          assert.throws(() => view.scan("key", lo, hi, ROWS), isStoreDamage, range);
        }
      }
      view.close();
      if (row === 9) await assert.rejects(snapshotBytes(backend), isStoreDamage);
      restore();
    }
    assert.ok((await snapshotBytes(backend)) > 0);
  });
}

test("snapshot: a page has lost its last rows → corruption is reported", async (t) => {
  const { backend, intact, damage, placeOf } = await opened(t);
  const at = placeOf(9).page + POINTER_BYTES_AT;
  damage(at, uint16(intact.readUInt16LE(at) - 4));
  await assert.rejects(snapshotBytes(backend), /damaged table "key": page \d+: \d+ bytes in use/);
  // The page is consistent again if its free space, which ends at the next field, takes the rows.
  const rowBytes = placeOf(8).node - placeOf(9).node;
  damage(at + 2, uint16(intact.readUInt16LE(at + 2) + 2 * rowBytes));
  await assert.rejects(snapshotBytes(backend), /found 98 rows, the last commit counted 100/);
});

test("scan and snapshot: LMDB rejects the row before a range → corruption is reported", async (t) => {
  const { backend, damage, placeOf } = await opened(t);
  damage(placeOf(9).node + NODE_FLAGS_AT, uint16(DUPLICATES_FLAG));
  const view = backend.openReadView();
  t.after(() => view.close());
  assert.throws(() => view.scan("key", keyOf(10), undefined, ROWS), isStoreDamage);
  await assert.rejects(snapshotBytes(backend), isStoreDamage);
  assert.throws(() => backend.scan("key", keyOf(10), undefined, ROWS), isStoreDamage);
});
