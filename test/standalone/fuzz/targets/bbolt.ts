/** A snapshot or etcd's store, whose meta pages get right checksums. */
import assert from "node:assert/strict";
import { BboltPages, PAGE_BYTES, SnapshotCorrupt, snapshotStatus } from "#snapshot";
import { fnv1a64 } from "../../../../src/storage/snapshot/bbolt-format.ts";
import {
  content,
  memoryFile,
  put,
  readContent,
  row,
  snapshotBytes,
  sourceOf,
} from "../../../support/fixtures/snapshot.ts";
import { refused } from "../target.ts";

export const SOURCES = ["bbolt-reader", "bbolt-scan", "page-rows", "page-source"].map(
  (file) => `src/storage/snapshot/${file}.ts`,
);

export async function seeds(): Promise<Buffer[]> {
  const key = Array.from({ length: 60 }, (_, at) => put(at + 2, "k", Buffer.alloc(at, at)));
  const rows = [{ key: key.slice(0, 2) }, { key, authUsers: [row("user", Buffer.alloc(5_000))] }];
  const files = await Promise.all(rows.map((one) => snapshotBytes(sourceOf(content(one)))));
  return files.map((file) => file.subarray(0, -32));
}

export async function fuzz(input: Buffer): Promise<boolean> {
  const bytes = Buffer.from(input);
  for (const lo of [16, PAGE_BYTES + 16].filter((at) => at + 64 <= bytes.length)) {
    bytes.writeBigUInt64LE(fnv1a64(bytes, lo, lo + 56), lo + 56);
  }
  const file = memoryFile(bytes);
  try {
    await (await BboltPages.open(file)).scan();
    const rows = [...(await readContent(file)).values()].flat();
    assert.ok(rows.length <= bytes.length, `${rows.length} rows`);
    await snapshotStatus(file);
    return true;
  } catch (error) {
    return refused(error, SnapshotCorrupt);
  }
}
