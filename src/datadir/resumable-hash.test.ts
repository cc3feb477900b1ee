import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { Prng } from "../base/index.ts";
import { systemDigests } from "../host/index.ts";
import { ResumableHash } from "./resumable-hash.ts";

const MiB = 1024 * 1024;

test("resumable hash: taken back again and again, other bytes after each → that of what counts", () => {
  const prng = new Prng(5);
  let hash = new ResumableHash(systemDigests);
  let kept = Buffer.alloc(0);
  for (let round = 0; round < 30; round += 1) {
    const more = Buffer.alloc(prng.chance(0.2) ? MiB : prng.below(3 * MiB), round);
    hash.update(more);
    kept = Buffer.concat([kept, more]);
    assert.deepEqual(hash.sha256(), createHash("sha256").update(kept).digest());
    if (prng.chance(0.5)) continue;
    const arrived = prng.below(kept.length + 1);
    hash = hash.rewound(arrived);
    assert.equal(hash.offset, arrived - (arrived % MiB));
    kept = kept.subarray(0, hash.offset);
  }
});

test("resumable hash: taken back further than it remembers → it begins anew", () => {
  const hash = new ResumableHash(systemDigests);
  const piece = Buffer.alloc(MiB);
  for (let count = 0; count < 257; count += 1) hash.update(piece);
  assert.equal(hash.rewound(2 * MiB).offset, 2 * MiB);
  assert.equal(hash.rewound(MiB).offset, 0);
});
