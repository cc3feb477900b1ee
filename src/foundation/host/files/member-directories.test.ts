import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { hostDisk } from "./disk.ts";
import { explainFileError } from "./file-error.ts";
import { lockMemberDirectories, makeMemberDirectories } from "./member-directories.ts";

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-directories-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

async function take(dataDirectory: string, walDirectory?: string) {
  await makeMemberDirectories({ dataDirectory, walDirectory });
  return await lockMemberDirectories({ dataDirectory, walDirectory });
}

test("member directories: a second member on the same WAL directory is refused, also through a symlink", async (t) => {
  const root = temporary(t);
  const first = await take(`${root}/d1`, `${root}/wal`);
  symlinkSync(`${root}/wal`, `${root}/link`);
  for (const wal of [`${root}/wal`, `${root}/link`]) {
    await assert.rejects(take(`${root}/d2`, wal), /WAL directory .* is in use by .*--wal-dir$/);
  }
  await first.release();
  // The refused member has released its data directory.
  await (await take(`${root}/d2`, `${root}/wal`)).release();
});

test("member directories: a WAL directory inside a running member's data → refused", async (t) => {
  const root = temporary(t);
  mkdirSync(`${root}/d1/member/wal`, { recursive: true });
  writeFileSync(`${root}/d1/member/format`, "");
  const first = await take(`${root}/d1`, `${root}/d1/member/wal`);
  await assert.rejects(
    take(`${root}/d2`, `${root}/d1/member/wal`),
    /data directory .*d1 is in use/,
  );
  await first.release();
  await (await take(`${root}/d3`, `${root}/d3`)).release();
});

test("member directories: a killed process left the WAL directory → its parent is synced, if it can be", async (t) => {
  const root = temporary(t);
  const directories = { dataDirectory: `${root}/data`, walDirectory: `${root}/volume/wal` };
  mkdirSync(directories.walDirectory, { recursive: true });
  const syncs = t.mock.method(hostDisk, "syncDirectory");
  await makeMemberDirectories(directories);
  assert.ok(syncs.mock.calls.some((call) => call.arguments[0] === `${root}/volume`));
  const failWith = (code: string) =>
    syncs.mock.mockImplementation(() => Promise.reject(Object.assign(new Error(code), { code })));
  failWith("EROFS");
  await makeMemberDirectories(directories);
  failWith("EIO");
  await assert.rejects(makeMemberDirectories(directories), /cannot create data directory/);
});

test("file errors: a file in the way, a nested cause, another error → explained or unchanged", async (t) => {
  const root = temporary(t);
  writeFileSync(`${root}/file`, "");
  await assert.rejects(take(`${root}/file/d`), /ENOTDIR\): .*\/file is not a directory; move it/);
  const cause = Object.assign(new Error("full"), { code: "ENOSPC" });
  const { message } = explainFileError(new Error("outer", { cause }), root);
  assert.ok(message.startsWith(`cannot write ${root} (ENOSPC): no space left on`), message);
  const bug = new TypeError("a bug");
  assert.equal(explainFileError(bug, root), bug);
});
