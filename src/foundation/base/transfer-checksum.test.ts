import assert from "node:assert/strict";
import { test } from "node:test";
import { systemDigests } from "#host";
import { Prng } from "./prng.ts";
import { TransferChecksum } from "./transfer-checksum.ts";

const MiB = 1024 * 1024;

function checksumOf(...chunks: Buffer[]): string {
  const checksum = new TransferChecksum(systemDigests);
  for (const chunk of chunks) checksum.update(chunk);
  return checksum.end().toString("hex");
}

test("TransferChecksum: matches fixed test vectors, which other versions rely on", () => {
  // Test case 1 of McGrew and Viega, The Galois/Counter Mode of Operation, appendix B.
  assert.equal(checksumOf(), "58e2fccefa7e3061367f1d57a4e7455a");
  // The expected value was computed with `openssl mac GMAC`, one MiB at a time.
  assert.equal(checksumOf(Buffer.alloc(MiB + 3, "a")), "4a75cb5821e59b21f8466596ef8f44cd");
});

test("TransferChecksum: detects flipped bits, dropped zeros and reordered blocks", () => {
  const prng = new Prng(3);
  const [one, two, zeros] = [prng.bytes(MiB), prng.bytes(MiB), Buffer.alloc(MiB)];
  const whole = Buffer.concat([zeros, one, two, zeros.subarray(0, 9)]);
  const found = [
    checksumOf(whole),
    checksumOf(whole.subarray(MiB)),
    checksumOf(whole.subarray(0, -1)),
    checksumOf(zeros, two, one, whole.subarray(3 * MiB)),
  ];
  for (const at of [0, MiB - 1, MiB, whole.length - 1]) {
    const flipped = Buffer.of(whole.readUInt8(at) ^ 1);
    found.push(checksumOf(whole.subarray(0, at), flipped, whole.subarray(at + 1)));
  }
  assert.equal(new Set(found).size, found.length);
});

test("TransferChecksum: after repeated rewinds it equals the checksum of the bytes kept", () => {
  const prng = new Prng(5);
  let checksum = new TransferChecksum(systemDigests);
  let kept = Buffer.alloc(0);
  for (let round = 0; round < 30; round += 1) {
    const more = Buffer.alloc(prng.chance(0.2) ? MiB : prng.below(3 * MiB), round);
    checksum.update(more);
    kept = Buffer.concat([kept, more]);
    if (prng.chance(0.5)) continue;
    assert.equal(checksum.end().toString("hex"), checksumOf(kept));
    const arrived = prng.below(kept.length + 1);
    checksum = checksum.rewound(arrived);
    assert.equal(checksum.offset, arrived - (arrived % MiB));
    kept = kept.subarray(0, checksum.offset);
  }
});

test("TransferChecksum: rewinding by more than 256 MiB restarts at offset 0", () => {
  const checksum = new TransferChecksum(systemDigests);
  const chunk = Buffer.alloc(MiB);
  for (let count = 0; count < 257; count += 1) checksum.update(chunk);
  assert.equal(checksum.rewound(2 * MiB).offset, 2 * MiB);
  assert.equal(checksum.rewound(MiB).offset, 0);
});
