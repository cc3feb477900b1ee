import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { CorruptRecord } from "./errors.ts";
import {
  CHECKSUM_BYTES,
  checkRecord,
  recordChecksum,
  rowChecksum,
  storedOf,
} from "./record-checksum.ts";

const prng = new Prng(1);
const key = prng.bytes(17);
const value = prng.bytes(300);

function stored(checksum: number): Buffer {
  const bytes = Buffer.alloc(value.length + CHECKSUM_BYTES);
  value.copy(bytes);
  bytes.writeUInt32LE(checksum, value.length);
  return bytes;
}

test("rowChecksum: equals recordChecksum of the same key and value", () => {
  const row = Buffer.concat([Buffer.alloc(3), key, value]);
  const found = rowChecksum(row, 3, 3 + key.length, row.length);
  assert.equal(found, recordChecksum(key, value, value.length));
});

test("checkRecord: detects any flipped bit and a shifted key/value boundary", () => {
  const sound = stored(recordChecksum(key, value, value.length));
  checkRecord("key", key, storedOf(sound));
  for (let bit = 0; bit < sound.length * 8; bit += 1) {
    const flipped = Buffer.from(sound);
    flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
    assert.throws(() => checkRecord("key", key, storedOf(flipped)), CorruptRecord);
  }
  const ab = recordChecksum(Buffer.from("ab"), Buffer.from("c"), 1);
  assert.notEqual(ab, recordChecksum(Buffer.from("a"), Buffer.from("bc"), 2));
});
