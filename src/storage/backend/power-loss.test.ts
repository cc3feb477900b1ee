/** The syncs that LMDB does not make itself: those of drafts, copies and file names. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { WatchedDirectory } from "../../../test/support/fixtures/power-loss.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";

const KEY = Buffer.from("key");

async function valueIn(directory: string): Promise<string | undefined> {
  const backend = await openLmdbBackend({ directory });
  const value = backend.get("key", KEY)?.toString();
  await backend.close();
  return value;
}

test("LmdbBackend.close: a draft, then a power loss → the store has its rows", async (t) => {
  const directory = await WatchedDirectory.make(t);
  const backend = await openLmdbBackend({ directory: directory.path, isDraft: true });
  backend.put("key", KEY, Buffer.from("restored"));
  await backend.close();
  assert.equal(await valueIn(directory.afterPowerLoss({ keepsNames: true })), "restored");
});

test("LmdbBackend.defragment: a power loss during it or after it → no commit is lost", async (t) => {
  const directory = await WatchedDirectory.make(t);
  const backend = await openLmdbBackend({ directory: directory.path });
  const commit = async (value: string): Promise<void> => {
    backend.put("key", KEY, Buffer.from(value));
    await backend.commit();
    directory.keepContents();
  };
  await commit("before");
  const during: string[] = [];
  directory.beforeSync = () => during.push(directory.afterPowerLoss({ keepsNames: true }));
  await backend.defragment();
  directory.beforeSync = undefined;
  await commit("after");
  const after = directory.afterPowerLoss();
  await backend.close();
  assert.equal(await valueIn(after), "after");
  assert.ok(during.length > 0);
  for (const left of during) assert.equal(await valueIn(left), "before");
});
