import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chmodSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

const PROGRAM = `
  import { hostDisk } from "#host";
  import { replaceFile } from "#host/replace-file";
  if (process.getuid() === 0) process.setuid(65534);
  await hostDisk.syncDirectory(process.argv[1]);
  replaceFile(process.argv[1] + "/file", "text", { mode: 0o600 });`;

test("a directory that may be written but not listed → can be synced and written to", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-unlisted-"));
  t.after(() => rmSync(directory, { recursive: true }));
  chmodSync(directory, 0o333);
  const words = ["--input-type=module", "--eval", PROGRAM, directory];
  const { status, stderr } = spawnSync(process.execPath, words, { encoding: "utf8" });
  chmodSync(directory, 0o700);
  assert.equal(status, 0, stderr);
  assert.deepEqual(readdirSync(directory), ["file"]);
});
