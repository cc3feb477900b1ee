/** Direct I/O with aligned buffers on a real disk is tested in datadir/cold-store.test.ts. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { alignedBuffer } from "./aligned-buffer.ts";

test("alignedBuffer: has the requested length and starts at a page boundary", () => {
  const { length, byteOffset, buffer } = alignedBuffer(65_537);
  assert.deepEqual([length, byteOffset, buffer.byteLength], [65_537, 0, 131_072]);
});

test("alignedBuffer: falls back to an ordinary buffer if WebAssembly memory is unavailable", () => {
  const script = `
    import { alignedBuffer } from ${JSON.stringify(import.meta.resolve("./aligned-buffer.ts"))};
    process.stdout.write(String(alignedBuffer(9_000_001).buffer.byteLength));`;
  const parts = ["--wasm-max-mem-pages=128", "-e", script];
  assert.equal(execFileSync(process.execPath, parts, { encoding: "utf8" }), "9000001");
});
