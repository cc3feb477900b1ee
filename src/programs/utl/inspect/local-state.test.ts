import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { test } from "node:test";
import { lockDirectory } from "#host";
import { makeMember, temporary } from "../../../../test/support/fixtures/disaster.ts";
import { withLocalState } from "./local-state.ts";
import { withMemberFiles } from "./member-files.ts";

function revisionsIn(path: string, walDirectory?: string): Promise<number[]> {
  return withLocalState({ path, walDirectory }, async ({ store, committedRevision }) => [
    committedRevision,
    store.currentRevision,
  ]);
}

test("local state: entries beyond the commit index → applied, and told apart", async (t) => {
  const path = temporary(t);
  await makeMember(path, { puts: 20, unapplied: 5, uncommitted: 2 });
  assert.deepEqual(await revisionsIn(path), [19, 21]);
});

test("local state: a snapshot install was interrupted → the store that a start would use", async (t) => {
  const path = temporary(t);
  await makeMember(path, { uncommitted: 0 });
  renameSync(`${path}/member/store`, `${path}/member/store.old`);
  assert.deepEqual(await revisionsIn(path), [21, 21]);
});

test("local state: quarantined data → never the WAL of the member that replaced it", async (t) => {
  const [path, walDirectory] = [temporary(t), `${temporary(t)}/wal`];
  await makeMember(path, { walDirectory });
  const aside = `${path}/member.quarantine-1`;
  renameSync(`${path}/member`, aside);
  await assert.rejects(revisionsIn(aside, walDirectory), /no files named \*\.wal\.quarantine-1/);
  await assert.rejects(revisionsIn(aside), (error: Error) =>
    error.message.includes(`${aside}/wal;`),
  );
});

test("local state: while the files are read → another reader may join, and no member", async (t) => {
  const path = temporary(t);
  await makeMember(path);
  await (await lockDirectory(path)).release();
  await withMemberFiles({ path, walDirectory: undefined }, temporary(t), async () => {
    assert.deepEqual(await revisionsIn(path), [19, 21]);
    await assert.rejects(lockDirectory(path), /is in use/);
  });
  await (await lockDirectory(path)).release();
});

test("local state: a store file → read without the WAL, unless a member runs on it", async (t) => {
  const path = temporary(t);
  await makeMember(path, { puts: 20, unapplied: 5, uncommitted: 2 });
  const file = `${path}/member/store/data-000001.mdb`;
  assert.deepEqual(await revisionsIn(file), [16, 16]);
  const lock = await lockDirectory(path);
  t.after(() => lock.release());
  await assert.rejects(revisionsIn(file), /is in use/);
});
