import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ctl } from "../../../../test/support/harness/ctl.ts";

test("ctl txn: more lines than a request can hold → stops reading at the limit", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "txn-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const flags = ["--endpoints", `unix://${directory}/none`, "--max-request-bytes", "1000"];
  for (const line of ["get a\n", `put a ${"x".repeat(100)}\n`]) {
    // The last line would give another error, if it were read.
    const input = `\n${line.repeat(300)}nonsense\n`;
    const { stderr } = await ctl([...flags, "txn"], { input });
    assert.match(stderr, /the transaction on stdin is too large: the limit is 1000 bytes/);
  }
});
