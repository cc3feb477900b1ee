import assert from "node:assert/strict";
import { test } from "node:test";
import { snapshotAt } from "../../../test/fixtures/backup-files.ts";
import type { OwnDirectory } from "./own-directory.ts";
import { Pruner } from "./prune.ts";
import type { BackupParts } from "./types.ts";

const OWNER = { compare: () => Promise.resolve() } as unknown as OwnDirectory;

/** A location with one expired snapshot, whose removal fails with `code`. */
function failingWith(code: string): { pruner: Pruner; warnings: string[] } {
  const warnings: string[] = [];
  const store = {
    describe: String,
    list: () => Promise.resolve({ objects: [snapshotAt(1), snapshotAt(2)], directories: [] }),
    remove: () => Promise.reject(Object.assign(new Error(code), { code })),
  };
  const parts = {
    location: { store },
    clock: { monotonicMs: () => 0, wallMs: () => 10_000 },
    settings: { retentionMs: 1_000, periodMs: 1_000 },
    logger: { warn: (message: string) => warnings.push(message) },
  };
  return { pruner: new Pruner(parts as unknown as BackupParts), warnings };
}

test("Pruner: removal is denied → the file stays in the chain, with one warning", async () => {
  const { pruner, warnings } = failingWith("EACCES");
  await pruner.prune(OWNER, "aa-1", 1_000);
  assert.equal((await pruner.prune(OWNER, "aa-1", 1_000))?.snapshots.length, 2);
  assert.equal(warnings.length, 1);
});

test("Pruner: the location is closed meanwhile → no advice to change the retention", async () => {
  const { pruner, warnings } = failingWith("ECANCELED");
  await assert.rejects(pruner.prune(OWNER, "aa-1", 1_000), { code: "ECANCELED" });
  assert.deepEqual(warnings, []);
});
