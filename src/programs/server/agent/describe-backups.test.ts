import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { withLocation } from "#backup";
import { hostDisk } from "#host";
import { segmentAt, snapshotAt } from "../../../../test/support/fixtures/backup-files.ts";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { describeBackups, describeSnapshot } from "./describe-backups.ts";

const [OLD, NEW] = ["00000000000000aa", "00000000000000bb"];
/** A restore raises the revision by this much. */
const BUMP = 1_000_000_000;

/** Describes a location with these files, which are empty, for member 1 of each incarnation. */
function describeFiles(files: Record<string, readonly { readonly name: string }[]>) {
  const root = temporaryDirectory("backups");
  for (const [incarnation, own] of Object.entries(files)) {
    mkdirSync(join(root, `${incarnation}-1`));
    for (const { name } of own) writeFileSync(join(root, `${incarnation}-1`, name), "");
  }
  return withLocation(root, { disk: hostDisk }, describeBackups);
}

test("describeBackups: gives the end of the last incarnation that has a snapshot", async () => {
  assert.equal(await describeFiles({}), undefined);
  const old = { [OLD]: [snapshotAt(5), segmentAt(6, 9)] };
  const ofOld = { incarnation: OLD, earlier: [], directory: `${OLD}-1`, isShared: false };
  assert.deepEqual(await describeFiles(old), { ...ofOld, revision: 9, index: 9 });
  const restored = await describeFiles({ ...old, [NEW]: [snapshotAt(BUMP + 9, 20_000)] });
  assert.deepEqual([restored?.incarnation, restored?.earlier], [NEW, [OLD]]);
  const unfinished = { ...old, [NEW]: [segmentAt(BUMP + 9, BUMP + 9, 20_000)] };
  assert.deepEqual(await describeFiles(unfinished), { ...ofOld, revision: 9, index: 9 });
});

test("describeBackups: the newest state cannot be restored → its revision, and the reason", async () => {
  const found = await describeFiles({ [OLD]: [segmentAt(6, 9)] });
  assert.equal(found?.revision, 9);
  assert.match(found.refusal ?? "", /snapshot/);
});

test("describeBackups: lists each directory of the location once", async (t) => {
  const root = temporaryDirectory("backups");
  mkdirSync(join(root, `${OLD}-1`));
  writeFileSync(join(root, `${OLD}-1`, snapshotAt(5).name), "");
  await withLocation(root, { disk: hostDisk }, async (location) => {
    const list = t.mock.method(location.store, "list");
    assert.equal((await describeBackups(location))?.revision, 5);
    assert.deepEqual(
      list.mock.calls.map((call) => call.arguments[0]),
      ["", `${OLD}-1`],
    );
  });
});

test("describeSnapshot: files differ by their checksums, and one without is refused", async () => {
  const path = join(temporaryDirectory("snapshot"), "db");
  const describeEnding = (checksum: string) => {
    writeFileSync(path, "x".repeat(4_096) + checksum);
    return describeSnapshot(path);
  };
  const [first, second] = [
    await describeEnding("a".repeat(32)),
    await describeEnding("b".repeat(32)),
  ];
  assert.notEqual(first.incarnation, second.incarnation);
  assert.equal(first.refusal, undefined);
  assert.match((await describeEnding("")).refusal ?? "", /not a whole, uncompressed snapshot/);
});
