import assert from "node:assert/strict";
import { test } from "node:test";
import { readAuthMode } from "#auth";
import { META_DIGEST } from "#backend";
import { MemoryBackend } from "#fakes/memory-backend";
import { encodeStateDigest } from "#wire";
import { migrateAuthMode } from "./auth-mode.ts";

test("migrateAuthMode: enabled authentication is enforced in a store from etcd, and suspended in one from Holdfast 0.1.0", () => {
  const modeWith = (digestIndex: number | undefined) => {
    const backend = new MemoryBackend();
    backend.put("auth", Buffer.from("authEnabled"), Buffer.of(1));
    const putDigest = (index: number) =>
      backend.put("meta", META_DIGEST, encodeStateDigest({ index, a: 0, b: 0 }));
    if (digestIndex !== undefined) putDigest(digestIndex);
    backend.setApplied({ index: 9, term: 1 });
    migrateAuthMode(backend);
    // Migrating again must keep the mode, even though the store now looks like one from 0.1.0.
    putDigest(9);
    migrateAuthMode(backend);
    return readAuthMode(backend);
  };
  assert.deepEqual([undefined, 4, 9].map(modeWith), ["on", "on", "suspended"]);
});
