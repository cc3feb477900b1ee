import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { type Line, recordingLogger } from "../../../../test/support/fixtures/backup.ts";
import { snapshotAt } from "../../../../test/support/fixtures/backup-files.ts";
import { Pruner } from "./prune.ts";

const chain = { directory: "aa-1", snapshots: [1, 2, 3].map((at) => snapshotAt(at)), segments: [] };
const OWNER = {
  read: () => Promise.resolve({ found: [{ memberId: 1n, name: "aa-1", chain }], chain }),
};

/** A location with one expired snapshot, whose removal fails with `code`. */
function failingWith(code: string): { pruner: Pruner; warnings: Line[] } {
  const warnings: Line[] = [];
  const remove = () => Promise.reject(Object.assign(new Error(code), { code }));
  const pruner = new Pruner({
    source: { isRemovedMember: () => false },
    location: { store: { describe: String, remove, removeUnfinished: remove } },
    clock: new ManualTime(10_000),
    settings: { retentionMs: 1_000 },
    logger: recordingLogger(warnings),
  });
  return { pruner, warnings };
}

test("Pruner: removal is denied → the file stays in the chain, with one warning", async () => {
  const { pruner, warnings } = failingWith("EACCES");
  await pruner.prune(OWNER, "aa-1", 1_000);
  assert.equal((await pruner.prune(OWNER, "aa-1", 1_000))?.snapshots.length, 3);
  assert.equal(warnings.length, 1);
});

test("Pruner: the location is closed meanwhile → no advice to change the retention", async () => {
  const { pruner, warnings } = failingWith("ECANCELED");
  await assert.rejects(pruner.prune(OWNER, "aa-1", 1_000), { code: "ECANCELED" });
  assert.deepEqual(warnings, []);
});
