/** That a disk takes them is shown in datadir/cold-store.test.ts. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { alignedBuffer } from "./aligned-buffer.ts";

test("aligned buffer: any size → that long, at the start of whole pages", () => {
  const { length, byteOffset, buffer } = alignedBuffer(65_537);
  assert.deepEqual([length, byteOffset, buffer.byteLength], [65_537, 0, 131_072]);
});

test("aligned buffer: WebAssembly gets no such memory → a buffer all the same", () => {
  const script = `
    import { alignedBuffer } from ${JSON.stringify(import.meta.resolve("./aligned-buffer.ts"))};
    process.stdout.write(String(alignedBuffer(9_000_001).buffer.byteLength));`;
  const parts = ["--wasm-max-mem-pages=128", "-e", script];
  assert.equal(execFileSync(process.execPath, parts, { encoding: "utf8" }), "9000001");
});
