import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import {
  content,
  memoryFile,
  put,
  readContent,
  row,
  planBboltFile,
  snapshotBytes,
  writeBboltFile,
  sourceOf,
} from "../../../test/support/fixtures/snapshot.ts";
import { TreeBuilder } from "./tree-builder.ts";
import type { BucketRow, BucketSource } from "./types.ts";

async function bytesOf(buckets: readonly BucketSource[], chunkBytes?: number): Promise<Buffer> {
  const plan = await planBboltFile(buckets);
  const chunks: Buffer[] = [];
  for await (const chunk of writeBboltFile(buckets, plan, chunkBytes)) chunks.push(chunk);
  const bytes = Buffer.concat(chunks);
  assert.equal(bytes.length, plan.sizeBytes);
  return bytes;
}

test("BboltWriter: writes empty buckets if there are no rows (SN-03)", async () => {
  const rows = content({});
  const bytes = await bytesOf(sourceOf(rows));
  assert.equal(bytes.length % 4096, 0);
  assert.deepEqual(await readContent(memoryFile(bytes)), rows);
});

test("BboltWriter: rows of every size round-trip (SN-03, DB-03)", async () => {
  const prng = new Prng(5);
  const rows: BucketRow[] = [];
  for (let main = 2; main < 4000; main += 1) {
    const size = prng.chance(0.02) ? prng.below(40_000) : prng.below(300);
    rows.push(put(main, `key ${main % 100}`, prng.bytes(size)));
  }
  rows.push(put(5000, "large", Buffer.alloc(1_500_000, 1)));
  const edges = [4096 - 16 - 16, 4096 - 16 - 16 + 1, 2048 - 24, 8192 - 32, 8192 - 31];
  const lease = edges.map((size, at) => row(Buffer.of(0, at), Buffer.alloc(size - 2, at)));
  const authUsers = [row("a", ""), row("b".repeat(9000), "x"), row("c".repeat(32_768), "y")];
  const all = content({ key: rows, lease, authUsers });
  const bytes = await bytesOf(sourceOf(all));
  assert.deepEqual(await readContent(memoryFile(bytes)), all);
});

test("BboltWriter: terminates and writes a valid tree even if each key is larger than a page", async () => {
  const rows = Array.from({ length: 300 }, (_, at) =>
    row(Buffer.concat([Buffer.alloc(5000, 1), Buffer.from([at >> 8, at & 255])]), "v"),
  );
  const all = content({ key: rows });
  assert.deepEqual(await readContent(memoryFile(await bytesOf(sourceOf(all)))), all);
});

test("BboltWriter: the output does not depend on the chunk size", async () => {
  const rows = content({
    key: Array.from({ length: 500 }, (_, at) => put(at + 2, "k", Buffer.alloc(300, at))),
  });
  const whole = await bytesOf(sourceOf(rows));
  for (const size of [1000, 4096, 32_768, 10_000_000]) {
    assert.ok((await bytesOf(sourceOf(rows, 100), size)).equals(whole));
  }
});

test("BboltWriter: fails if the rows changed after the pass that computed the file's layout", async () => {
  const few = content({ key: [put(2, "a", Buffer.alloc(10))] });
  const many = content({
    key: Array.from({ length: 100 }, (_, at) => put(at + 2, "a", Buffer.alloc(100))),
  });
  const plan = await planBboltFile(sourceOf(few));
  const consume = async (): Promise<void> => {
    for await (const chunk of writeBboltFile(sourceOf(many), plan)) assert.ok(chunk.length > 0);
  };
  await assert.rejects(consume(), /changed while its snapshot was written/);
});

test("TreeBuilder: rejects unordered, empty and oversized keys", () => {
  const tree = (): TreeBuilder => new TreeBuilder(() => 3);
  const value = Buffer.from("v");
  assert.throws(() => tree().add(Buffer.alloc(0), value), /1 to 32768 bytes/);
  assert.throws(() => tree().add(Buffer.alloc(32_769), value), /1 to 32768 bytes/);
  const ordered = tree();
  ordered.add(Buffer.from("b"), value);
  assert.throws(() => ordered.add(Buffer.from("b"), value), /comes after/);
  assert.throws(() => ordered.add(Buffer.from("a"), value), /comes after/);
  assert.equal(ordered.rowCount, 1);
});

test("BboltWriter: buffers less than 1 MB while writing 200 000 rows", async () => {
  const count = 200_000;
  const value = Buffer.alloc(250, 7);
  let most = 0;
  let read = 0;
  const source: BucketSource = {
    name: "key",
    open() {
      let main = 2;
      return {
        next() {
          if (main >= count + 2) return undefined;
          const rows = Array.from({ length: 1000 }, (_, at) => put(main + at, "key", value));
          main += 1000;
          read += 1000;
          return rows;
        },
      };
    },
  };
  const plan = await planBboltFile([source]);
  read = 0;
  let written = 0;
  for await (const chunk of writeBboltFile([source], plan)) {
    written += chunk.length;
    // Bytes read but not yet emitted.
    most = Math.max(most, read * 290 - written);
  }
  assert.equal(written, plan.sizeBytes);
  assert.equal(plan.rowCount, count);
  assert.ok(plan.sizeBytes > 55_000_000);
  assert.ok(most < 1_000_000, `${most} bytes were held`);
});

test("streamSnapshot: equal stores produce identical bytes", async () => {
  const rows = content({ key: [put(2, "a", Buffer.from("b"))], meta: [row("term", "12345678")] });
  assert.ok((await snapshotBytes(sourceOf(rows))).equals(await snapshotBytes(sourceOf(rows, 1))));
});
