import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { IdleOutput } from "./idle-output.ts";

async function until(output: IdleOutput, isWanted: (failure?: string) => boolean): Promise<void> {
  while (!isWanted(output.check())) await turn();
}

test("IdleOutput: a file is in a directory's place, or the reverse → a failure until it is gone", {
  timeout: 60_000,
}, async (t) => {
  const root = mkdtempSync(join(tmpdir(), "idle-output-"));
  t.after(() => rmSync(root, { recursive: true }));
  writeFileSync(join(root, "backups"), "");
  mkdirSync(join(root, "audit.log"));
  const cases = [
    ["backup-location", "backups", "directory", /^--backup-location cannot be written: .*ENOTDIR/],
    ["audit-log", "audit.log", "file", /^--audit-log cannot be written: .* is a directory$/],
  ] as const;
  for (const [flag, name, kind, expected] of cases) {
    const output = new IdleOutput(flag, join(root, name), kind);
    await until(output, (failure) => failure !== undefined);
    assert.match(output.refusal ?? "", expected);
    rmSync(join(root, name), { recursive: true });
    await until(output, (failure) => failure === undefined);
  }
  assert.deepEqual(readdirSync(root), [], "the check creates nothing");
});
