import assert from "node:assert/strict";
import { test } from "node:test";
import { hashOf, Overlay } from "./overlay.ts";

test("Overlay: keys whose hashes collide keep their own values", () => {
  const byHash = new Map<number, Buffer>();
  let pair: Buffer[] | undefined;
  for (let at = 0; pair === undefined; at += 1) {
    const key = Buffer.from(`lease ${at}`);
    const first = byHash.getOrInsert(hashOf(key), key);
    if (first !== key) pair = [first, key];
  }
  const overlay = new Overlay();
  overlay.put("lease", pair[0], Buffer.from("first"));
  assert.equal(overlay.get("lease", pair[1]), undefined);
  overlay.put("lease", pair[1], Buffer.from("second"));
  overlay.delete("lease", pair[0]);
  assert.deepEqual(
    pair.map((key) => overlay.get("lease", key)),
    [null, Buffer.from("second")],
  );
});
