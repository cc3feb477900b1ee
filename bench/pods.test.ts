import assert from "node:assert/strict";
import { test } from "node:test";
import { constants, zstdCompressSync } from "node:zlib";
import { PodMaker, pods } from "./pods.ts";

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

test("pods: a later version keeps its name and size, and pods compress as the samples do", () => {
  const maker = new PodMaker();
  const params = { [constants.ZSTD_c_compressionLevel]: 1 };
  let [bytes, compressedBytes] = [0, 0];
  for (let index = 3_000_000; index < 3_000_120; index += 1) {
    const [key, first, second] = [
      maker.keyOf(index),
      maker.valueOf(index, 1),
      maker.valueOf(index, 2),
    ];
    const [, namespace, name] = /^\/registry\/pods\/(team\d{3})\/([^/]+)$/.exec(key) ?? [];
    assert.ok(second.includes(`${name}`) && second.includes(`\x1a\x07${namespace}`), key);
    assert.ok(!first.equals(second) && first.equals(maker.valueOf(index, 1)));
    assert.equal(key.length + second.length, maker.bytesOf(index));
    bytes += second.length;
    compressedBytes += zstdCompressSync(second, { params }).length;
  }
  assert.ok(Math.abs(bytes / compressedBytes - 3.15) < 0.1, `${bytes / compressedBytes}`);
});
