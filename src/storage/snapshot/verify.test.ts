import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import {
  content,
  memoryFile,
  put,
  row,
  snapshotBytes,
  sourceOf,
} from "../../../test/support/fixtures/snapshot.ts";
import { snapshotStatus, verifySnapshotFile } from "./verify.ts";
import { DbHash, hashBuckets } from "./db-hash.ts";

const ROWS = content({
  key: Array.from({ length: 3000 }, (_, at) => put(at + 2, "key", Buffer.alloc(200, at))),
  meta: [
    row("consistent_index", "12345678"),
    row("storageVersion", "3.7.0"),
    row("term", "abcdefgh"),
  ],
});

test("verifySnapshotFile: accepts a valid or absent checksum, rejects a wrong one and truncation (MA-07)", async () => {
  const bytes = await snapshotBytes(sourceOf(ROWS));
  const verify = (file: Buffer): Promise<unknown> =>
    verifySnapshotFile(memoryFile(file, "/s.db"), createHash("sha256"));
  assert.deepEqual(await verify(bytes), { dbBytes: bytes.length - 32, hasChecksum: true });
  const plain = bytes.subarray(0, bytes.length - 32);
  assert.deepEqual(await verify(plain), { dbBytes: plain.length, hasChecksum: false });
  for (const at of [0, 5000, bytes.length - 33, bytes.length - 1]) {
    const flipped = Buffer.from(bytes);
    flipped[at] = (flipped[at] as number) ^ 1;
    await assert.rejects(verify(flipped), {
      name: "SnapshotCorrupt",
      path: "/s.db",
      offset: plain.length,
      found: /^the checksum [0-9a-f]{64}$/,
    });
  }
  for (const size of [0, 31, 32, 100, bytes.length - 1]) {
    await assert.rejects(verify(bytes.subarray(0, size)), { name: "SnapshotCorrupt" }, `${size}`);
  }
});

test("DbHash: the Hash RPC skips member-local meta keys, and snapshot status includes them (MA-05, UT-02)", async () => {
  const other = content({
    key: ROWS.get("key") ?? [],
    meta: [row("consistent_index", "87654321"), row("term", "hgfedcba")],
  });
  assert.equal(await hashBuckets(sourceOf(ROWS)), await hashBuckets(sourceOf(other)));
  const status = await snapshotStatus(memoryFile(await snapshotBytes(sourceOf(ROWS))));
  const otherStatus = await snapshotStatus(memoryFile(await snapshotBytes(sourceOf(other))));
  assert.notEqual(status.hash, otherStatus.hash);
  assert.equal(status.version, "3.7.0");
  assert.equal(status.revision, 3001);
  assert.equal(status.totalKey, 1, "one key, put again and again");
  assert.equal(otherStatus.version, "");
});

test("DbHash: is CRC-32C over bucket names, keys and values in order (MA-05)", () => {
  const hash = new DbHash({ leavesLocalOut: true });
  hash.bucket("1");
  hash.row(Buffer.from("23"), Buffer.from("456"));
  hash.bucket("7");
  hash.row(Buffer.from("8"), Buffer.from("9"));
  assert.equal(hash.value, 0xe3069283, "the check value of CRC-32C over 123456789");
  assert.equal(hash.rowCount, 2);
});

test("snapshotStatus: a record that is not a key-value → the error names the file and the row", async () => {
  const key = [{ ...put(2, "key", Buffer.alloc(1)), value: Buffer.alloc(4) }];
  const file = memoryFile(await snapshotBytes(sourceOf(content({ key }))));
  await assert.rejects(snapshotStatus(file), {
    name: "SnapshotCorrupt",
    path: file.path,
    message: /is corrupt: .* at key 00000000000000025f0+; take another snapshot/,
  });
});
