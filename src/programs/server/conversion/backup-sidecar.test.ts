import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { refuseDeletingSidecar } from "./backup-sidecar.ts";

test("refuseDeletingSidecar: safe_guard beside the directory → refuses unless Holdfast's data is there", () => {
  const volume = temporaryDirectory("sidecar");
  const start = (): void => refuseDeletingSidecar(`${volume}/new.etcd`);
  assert.doesNotThrow(start);
  writeFileSync(`${volume}/safe_guard`, "namespace");
  mkdirSync(`${volume}/new.etcd/member`, { recursive: true });
  assert.throws(start, /etcd-backup-restore manages/);
  writeFileSync(`${volume}/new.etcd/member/format`, "");
  assert.doesNotThrow(start);
});
