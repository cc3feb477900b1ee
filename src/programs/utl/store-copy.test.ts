import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { updateCopy } from "./store-copy.ts";

test("updateCopy: the original has changed, grown or shrunk → the copy equals it", async (t) => {
  const directory = mkdtempSync(`${tmpdir()}/holdfast-copy-`);
  t.after(() => rmSync(directory, { recursive: true }));
  const [original, copy] = [`${directory}/original`, `${directory}/copy`];
  writeFileSync(copy, Buffer.alloc(3e6));
  for (const size of [3e6, 5e6, 2 ** 21]) {
    const bytes = Buffer.alloc(size).fill(1, size / 2, size / 2 + 1);
    writeFileSync(original, bytes);
    await updateCopy(original, copy);
    assert.ok(readFileSync(copy).equals(bytes), `${size} bytes`);
  }
});
