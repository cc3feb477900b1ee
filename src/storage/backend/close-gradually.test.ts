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
const O_PATH = 0o10000000;

// Regression: defragmenting 1 GB ended with a one-second stall, because the main thread closed the
// old file and so freed all its blocks at once.
test("closeGradually: shrinks a removed file before closing it, and leaves one intact that is linked or being read", async () => {
  const directory = mkdtempSync(join(tmpdir(), "give-back-"));
  const path = join(directory, "store");
  try {
    writeFileSync(path, Buffer.alloc(9 * MiB, 1));
    await closeGradually(openSync(path, "r+"));
    assert.equal(statSync(path).size, 9 * MiB);

    // A descriptor with O_PATH cannot read, so it does not count.
    for (const [flags, sizeLeft] of [
      [O_PATH, MiB],
      ["r", 9 * MiB],
    ]) {
      writeFileSync(path, Buffer.alloc(9 * MiB, 1));
      const descriptor = openSync(path, "r+");
      const watching = openSync(path, flags);
      rmSync(path);
      await closeGradually(descriptor);
      assert.equal(fstatSync(watching).size, sizeLeft);
      closeSync(watching);
      assert.throws(() => fstatSync(descriptor), { code: "EBADF" });
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});
