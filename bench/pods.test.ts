import assert from "node:assert/strict";
import { test } from "node:test";
import { pods } from "./pods.ts";

test("pods: a copy has its sample's size, but its own name and hashes", () => {
  const source = pods();
  const made = Array.from({ length: 240 }, () => source.next().value);
  assert.equal(new Set(made.map(({ key }) => key)).size, 240);
  assert.equal(made[120]?.value.length, made[0]?.value.length);
  const seen = new Set<string>();
  for (const { key, value } of made) {
    const text = value.latin1Slice();
    assert.ok(text.includes(key.slice(key.lastIndexOf("/") + 1)), key);
    const hashes = text.match(/(?<=sha256:)[\da-f]{64}/g) ?? [];
    assert.ok(hashes.length > 0 && hashes.every((hash) => !seen.has(hash)));
    for (const hash of hashes) seen.add(hash);
  }
});
