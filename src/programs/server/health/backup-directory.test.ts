import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { poll, temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { BackupDirectory } from "./backup-directory.ts";

test("BackupDirectory: lists the members of this incarnation, and nothing of a missing directory", async () => {
  const path = temporaryDirectory("backups");
  for (const name of ["c1-a", "c1.1-b", "d2-e"]) mkdirSync(`${path}/${name}`);
  const directory = new BackupDirectory(`${path}/`);
  const isListed = async () => (await directory.read("c1"))?.memberIds.toSorted().join() === "a,b";
  await poll("a and b are listed", isListed, 30_000);
  assert.equal(await new BackupDirectory(`${path}/none`).read("c1"), undefined);
});
