import assert from "node:assert/strict";
import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openDataDirectory } from "#datadir";
import { hostDisk } from "#host";
import { temporaryDirectory } from "../../../test/support/harness/process.ts";
import { refuseNonFile } from "./restore-input.ts";

test("refuseNonFile: Holdfast's member/snap/db, or a copy of it → the command that works", async () => {
  const parent = temporaryDirectory("guard");
  const [root, saved] = [join(parent, "data"), join(parent, "saved.db")];
  await openDataDirectory(hostDisk, root, undefined);
  mkdirSync(join(root, "member/store"), { recursive: true });
  const db = join(root, "member/snap/db");
  await assert.rejects(refuseNonFile(db), new RegExp(`disaster recover ${root}\``));
  cpSync(db, saved, { recursive: true });
  await assert.rejects(refuseNonFile(saved), /holds no data.*etcdctl snapshot save/);
});
