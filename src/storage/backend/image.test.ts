/** Tests store snapshots, built by the LMDB snapshot thread or in slices by `imageOfView`. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { CorruptRecord } from "./errors.ts";
import { imageOfView } from "./image.ts";
import type { StoreImage } from "./types.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";
import type { Backend } from "./types.ts";

const ROWS = 4000;

function directoryOf(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-image-"));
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

async function open(backend: Backend): Promise<StoreImage> {
  assert.ok(backend.openImage !== undefined);
  return backend.openImage();
}

async function bytesOf(image: StoreImage, offset = 0): Promise<Buffer> {
  const pieces: Buffer[] = [];
  for await (const piece of image.read(offset)) pieces.push(piece);
  return Buffer.concat(pieces);
}

test("openImage: produces the same bytes as imageOfView, with the announced size (MA-07)", async (t) => {
  const backend = await filled(directoryOf(t));
  const image = await open(backend);
  const bytes = await bytesOf(image);
  assert.deepEqual(image.applied, { index: 12, term: 3 });
  assert.equal(bytes.length, image.sizeBytes);
  const sliced = await imageOfView(backend.openReadView(), () => Promise.resolve());
  assert.equal(sliced.sizeBytes, image.sizeBytes);
  assert.ok((await bytesOf(sliced)).equals(bytes));
  assert.equal(bytes.includes("stays here"), false);
  sliced.close();
  image.close();
  await backend.close();
});

test("openImage: repeated, concurrent and offset reads return the same bytes", async (t) => {
  const backend = await filled(directoryOf(t));
  const image = await open(backend);
  const [bytes, again] = await Promise.all([bytesOf(image), bytesOf(image)]);
  assert.ok(again.equals(bytes));
  for (const offset of [1, 4096, 1024 * 1024, bytes.length - 1, bytes.length]) {
    assert.ok((await bytesOf(image, offset)).equals(bytes.subarray(offset)), `from ${offset}`);
  }
  // Abandon a read partway.
  for await (const piece of image.read(0)) {
    assert.ok(piece.length > 0);
    break;
  }
  assert.ok((await bytesOf(image)).equals(bytes));
  image.close();
  await backend.close();
});

test("openImage: the snapshot is unaffected by later writes and defragmentation", async (t) => {
  const backend = await filled(directoryOf(t));
  const [opening, moved] = [open(backend), backend.defragment()];
  const image = await opening;
  await moved;
  for (let at = 0; at < ROWS; at += 2) backend.delete("key", keyOf(at));
  backend.setApplied({ index: 13, term: 3 });
  await backend.commit();
  await backend.defragment();
  const before = await bytesOf(image);
  assert.equal(before.length, image.sizeBytes);
  assert.equal(image.applied.index, 12);
  const later = await open(backend);
  assert.equal(later.applied.index, 13);
  assert.ok(later.sizeBytes < image.sizeBytes);
  later.close();
  image.close();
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

test("openImage: a flipped byte in the store fails the read with table and key (AP-01)", async (t) => {
  const directory = directoryOf(t);
  await (await filled(directory)).close();
  const path = join(directory, readdirSync(directory).find((name) => name.endsWith(".mdb")) ?? "");
  const bytes = readFileSync(path);
  const at = bytes.indexOf(keyOf(600)) + keyOf(600).length + 40;
  bytes[at] = (bytes[at] as number) ^ 1;
  writeFileSync(path, bytes);
  const backend = await openLmdbBackend({ directory });
  const image = await open(backend);
  await assert.rejects(bytesOf(image), (error: Error) => {
    assert.ok(error instanceof CorruptRecord, String(error));
    assert.equal(error.table, "key");
    assert.deepEqual(error.key, keyOf(600));
    return true;
  });
  image.close();
  await backend.close();
});

test("openImage: reads reject instead of hanging once the store or snapshot is closed", async (t) => {
  const backend = await filled(directoryOf(t));
  const image = await open(backend);
  const reading = image.read(0)[Symbol.asyncIterator]();
  await reading.next();
  await backend.close();
  await assert.rejects(async () => {
    for (let step = await reading.next(); step.done !== true; step = await reading.next());
  }, /snapshot is closed|snapshot thread exited/);
  image.close();
  await assert.rejects(bytesOf(image), /snapshot is closed|snapshot thread exited/);
});

test("openImage: storageVersion follows the cluster version from 3.6 on, and is absent before", async (t) => {
  const backend = await openLmdbBackend({ directory: directoryOf(t) });
  backend.put("meta", Buffer.from("storageVersion"), Buffer.from("3.6.0"));
  for (const [cluster, storage] of [
    ["3.7.0", "3.7.0"],
    ["3.6.0", "3.6.0"],
    ["3.5.0", undefined],
  ] as const) {
    backend.put("cluster", Buffer.from("clusterVersion"), Buffer.from(cluster));
    await backend.commit();
    const sliced = await imageOfView(backend.openReadView(), () => Promise.resolve());
    for (const image of [await open(backend), sliced]) {
      const text = (await bytesOf(image)).toString("latin1");
      image.close();
      assert.equal(/storageVersion(\d\.\d\.\d)/.exec(text)?.[1], storage);
    }
  }
  await backend.close();
});
