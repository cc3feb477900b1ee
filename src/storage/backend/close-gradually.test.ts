import assert from "node:assert/strict";
import {
  closeSync,
  fstatSync,
  mkdtempSync,
  openSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { closeGradually } from "./close-gradually.ts";

const MiB = 1024 * 1024;

// Regression: defragmenting 1 GB ended with a one-second stall, because the main thread closed the
// old file and so freed all its blocks at once.
test("closeGradually: shrinks a removed file before closing it, and leaves a linked file intact", async () => {
  const directory = mkdtempSync(join(tmpdir(), "give-back-"));
  const path = join(directory, "store");
  try {
    writeFileSync(path, Buffer.alloc(9 * MiB, 1));
    await closeGradually(openSync(path, "r+"));
    assert.equal(statSync(path).size, 9 * MiB);

    const descriptor = openSync(path, "r+");
    const watching = openSync(path, "r");
    rmSync(path);
    await closeGradually(descriptor);
    assert.equal(fstatSync(watching).size, MiB);
    closeSync(watching);
    assert.throws(() => fstatSync(descriptor), { code: "EBADF" });
  } finally {
    rmSync(directory, { recursive: true });
  }
});
