/** Real etcd's directories are imported in test/external/compat/data-directory.test.ts. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { fakeLogger } from "#fakes";
import { readCommandLine } from "../config/command-line.ts";
import { resolveConfig } from "../config/server-config.ts";
import { adoptEtcdData } from "./etcd-import.ts";

const logger = fakeLogger();

function directoryWith(t: TestContext, name: string) {
  const root = mkdtempSync(join(tmpdir(), "holdfast-adopt-"));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  mkdirSync(join(root, "member/snap"), { recursive: true });
  writeFileSync(join(root, "member", name), "garbage");
  const adopt = async (...flags: string[]): Promise<number> => {
    const { config } = resolveConfig(readCommandLine(["--data-dir", root, ...flags]).settings);
    return (await adoptEtcdData(config, {}, logger)).minorVersion;
  };
  return { root, adopt };
}

test("adoptEtcdData: a corrupt stored compatibility version fails the start until --compat supplies a new one", async (t) => {
  const { adopt } = directoryWith(t, "compat");
  await assert.rejects(adopt(), /compat is damaged; start once with --compat/);
  assert.equal(await adopt("--compat", "3.5"), 5);
  assert.equal(await adopt(), 5);
});

test("adoptEtcdData: a db that is not a bbolt file → an error that names it, and nothing changes", async (t) => {
  const { root, adopt } = directoryWith(t, "snap/db");
  await assert.rejects(adopt(), /member\/snap\/db/);
  assert.deepEqual(readdirSync(root, { recursive: true }), [
    "member",
    "member/snap",
    "member/snap/db",
  ]);
});
