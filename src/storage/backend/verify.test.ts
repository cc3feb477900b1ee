import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { Prng } from "#base";
import { isStoreDamage } from "./errors.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";
import { storeFileOf } from "./read-only-backend.ts";
import { type Backend, PAGE_BYTES } from "./types.ts";

const ROUNDS = Math.max(40, Math.ceil(Number(process.env["PROP_RUNS"] ?? 0) / 10));
const START = Buffer.alloc(0);
/** Long keys, so that few fit into a page and the trees are deep. */
const KEY_BYTES = 900;

function keyOf(number: number): Buffer {
  return Buffer.from(String(number).padStart(KEY_BYTES, "0"));
}

async function storeOf(t: TestContext, values: readonly Buffer[]) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-verify-"));
  const backend = await openLmdbBackend({ directory });
  t.after(async () => {
    await backend.close();
    rmSync(directory, { recursive: true });
  });
  for (const [number, value] of values.entries()) backend.put("key", keyOf(number), value);
  await backend.commit();
  return { backend, path: storeFileOf(directory, 1) };
}

/** Verifies the whole table and returns the bytes checked by each `verify` call. */
async function pass(backend: Backend, bytesMax = 128 * 1024): Promise<number[]> {
  const slices: number[] = [];
  let lo: Buffer | undefined = START;
  while (lo !== undefined) {
    const { bytes, next } = await backend.verify(lo, bytesMax);
    slices.push(bytes);
    lo = next;
  }
  return slices;
}

function sum(numbers: Iterable<number>): number {
  return [...numbers].reduce((all, number) => all + number, 0);
}

test("LmdbBackend.verify: each pass reads every row once, across writes and defragmentations", async (t) => {
  const { backend } = await storeOf(t, []);
  assert.deepEqual(await pass(backend), [0]);
  const prng = new Prng(Number(process.env["SEED"] ?? 1));
  const sizes = new Map<number, number>();
  let last = 0;
  for (let round = 1; round <= ROUNDS; round += 1) {
    const meanwhile = pass(backend, 20_000);
    for (let row = prng.below(400); row > 0; row -= 1) {
      const value = Buffer.alloc(prng.below(prng.chance(0.05) ? 30_000 : 400), row);
      last += 1;
      backend.put("key", keyOf(last), value);
      sizes.set(last, KEY_BYTES + value.length);
    }
    const share = prng.pick([0, 0, 0, 0.1, 0.5, 0.99]);
    for (const number of sizes.keys()) {
      if (!prng.chance(share)) continue;
      backend.delete("key", keyOf(number));
      sizes.delete(number);
    }
    await Promise.all([meanwhile, backend.commit()]);
    if (round % 16 === 0) await backend.defragment();
    assert.equal(sum(await pass(backend, 1 + prng.below(50_000))), sum(sizes.values()));
  }
});

test("LmdbBackend.verify: a call can stop at its byte limit between large values of one leaf page", async (t) => {
  const { backend } = await storeOf(t, Array(3).fill(Buffer.alloc(200_000)));
  assert.deepEqual(await pass(backend), Array(3).fill(KEY_BYTES + 200_000));
});

const MARK = "to be damaged";
const RECORD = /^corrupt record in .*data-000001\.mdb, table "key", key /;
const CORRUPTIONS = [
  { what: "a value", valueBytes: 100, place: (at: number) => at, text: RECORD },
  { what: "the end of a large value", valueBytes: 50_000, place: (at: number) => at, text: RECORD },
  {
    what: "the number of rows of a page, which LMDB would believe,",
    valueBytes: 100,
    place: (at: number) => at - (at % PAGE_BYTES) + 21,
    text: /data-000001\.mdb: page \d+: invalid free space from/,
  },
];
/** A thread checks the large store. */
const CASES = ["small", "large"].flatMap((size) => CORRUPTIONS.map((one) => ({ ...one, size })));
for (const { what, valueBytes, place, text, size } of CASES) {
  test(`LmdbBackend.verify: corruption in ${what} of a ${size} store is reported with the file name`, async (t) => {
    const values: Buffer[] = Array(300).fill(Buffer.alloc(100));
    if (size === "large") values.push(Buffer.alloc(9e6));
    values[200] = Buffer.from(MARK.padStart(valueBytes));
    const { backend, path } = await storeOf(t, values);
    const bytes = readFileSync(path);
    const at = place(bytes.indexOf(MARK));
    bytes[at] = (bytes[at] as number) ^ 0x40;
    writeFileSync(path, bytes, { flag: "r+" });
    await assert.rejects(pass(backend), { name: "DamagedFile", message: text });
    // The store must stay writable, so that the member can record the corruption.
    backend.put("local", Buffer.from("note"), START);
    await backend.commit();
  });
}

test("LmdbBackend.verify: reports no corruption during defragmentation or after close", async (t) => {
  const { backend } = await storeOf(t, [START]);
  const [before, , during] = await Promise.all([
    pass(backend),
    backend.defragment(),
    backend.verify(START, 1),
  ]);
  assert.deepEqual([before, during], [[KEY_BYTES], { bytes: 0, next: START }]);
  await backend.close();
  await assert.rejects(pass(backend), (error) => !isStoreDamage(error));
});

// Regression: verification read through LMDB's memory map, which made the whole store resident on
// every member even if no client read it.
test("LmdbBackend.verify: does not increase the resident memory of the mapped store file", async (t) => {
  const { backend, path } = await storeOf(t, Array(4_000).fill(Buffer.alloc(1_000)));
  const residentKib = (): number => {
    const maps = readFileSync("/proc/self/smaps", "utf8").split(`${path}\n`).slice(1);
    return sum(maps.map((map) => Number(/^Rss: +(\d+)/m.exec(map)?.[1])));
  };
  const beforeKib = residentKib();
  await pass(backend);
  assert.ok(residentKib() <= beforeKib);
  backend.scan("key", START, undefined, 4_000);
  assert.ok(residentKib() > beforeKib, "a scan shows");
});
