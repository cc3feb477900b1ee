import assert from "node:assert/strict";
import { mkdtempSync, rmSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { hostDisk } from "#host";
import { DataDirectoryError, findDataDirectory, openDataDirectory } from "./data-directory.ts";
import { pathsOf } from "./layout.ts";

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-data-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return join(directory, "default.etcd");
}

test("openDataDirectory: creates the layout and the format file", async (t) => {
  const root = temporary(t);
  const paths = await openDataDirectory(hostDisk, root);
  assert.equal(paths.wal, `${root}/member/wal`);
  assert.match(readFileSync(`${root}/member/format`, "utf8"), /^(holdfast 1 #[0-9a-f]{8}\n){2}$/);
  await openDataDirectory(hostDisk, root);
});

test("openDataDirectory: repairs the format file after any one byte is corrupted", async (t) => {
  const root = temporary(t);
  await openDataDirectory(hostDisk, root);
  const path = `${root}/member/format`;
  const written = readFileSync(path);
  for (let at = 0; at < written.length; at += 1) {
    const bytes = Buffer.from(written);
    bytes[at] = (bytes[at] as number) ^ (1 << (at % 8));
    writeFileSync(path, bytes);
    await findDataDirectory(hostDisk, root);
    assert.ok(readFileSync(path).equals(bytes), "who only looks changes nothing");
    await openDataDirectory(hostDisk, root);
    assert.ok(readFileSync(path).equals(written), `byte ${at}`);
  }
  writeFileSync(path, "holdfast 1\n");
  await openDataDirectory(hostDisk, root);
  assert.ok(readFileSync(path).equals(written), "a mark without a seal gets one");
});

test("openDataDirectory: refuses a newer format, naming both versions (SV-02)", async (t) => {
  const root = temporary(t);
  await openDataDirectory(hostDisk, root);
  writeFileSync(`${root}/member/format`, "holdfast 3\n");
  await assert.rejects(openDataDirectory(hostDisk, root), (error: Error) => {
    assert.ok(error instanceof DataDirectoryError);
    assert.match(error.message, /format 3, this version reads up to 2; start the newer version/);
    return true;
  });
});

test("openDataDirectory: refuses an unreadable format file, quoting its content", async (t) => {
  const root = temporary(t);
  await openDataDirectory(hostDisk, root);
  writeFileSync(`${root}/member/format`, "??");
  await assert.rejects(openDataDirectory(hostDisk, root), /says "\?\?", wanted "holdfast 1"/);
});

test("openDataDirectory: recognizes and refuses etcd's data directory", async (t) => {
  const root = temporary(t);
  mkdirSync(`${root}/member/snap`, { recursive: true });
  writeFileSync(`${root}/member/snap/db`, "");
  await assert.rejects(
    openDataDirectory(hostDisk, root),
    /holds an etcd store .* start Holdfast on it to import it/,
  );
});

test("openDataDirectory: a store that etcd left in Holdfast's directory → set aside for the guard", async (t) => {
  const root = temporary(t);
  const db = `${root}/member/snap/db`;
  await openDataDirectory(hostDisk, root);
  rmSync(db, { recursive: true });
  writeFileSync(db, "etcd's");
  await openDataDirectory(hostDisk, root);
  assert.equal(readFileSync(`${db}.left-by-etcd`, "utf8"), "etcd's");
  assert.match(readFileSync(`${db}/README`, "utf8"), /belongs to Holdfast/);
});

test("openDataDirectory: no space for the guard → opens, and the next start adds it", async (t) => {
  const root = temporary(t);
  const db = `${root}/member/snap/db`;
  const full = Object.assign(new Error("no space"), { code: "ENOSPC" });
  const makeDirectory = (path: string) =>
    path === db ? Promise.reject(full) : hostDisk.makeDirectory(path);
  await openDataDirectory({ ...hostDisk, makeDirectory }, root);
  assert.equal(await hostDisk.exists(db), false);
  await openDataDirectory(hostDisk, root);
  assert.ok(await hostDisk.exists(`${db}/README`));
});

test("openDataDirectory: only the guard is left → not taken for etcd's directory", async (t) => {
  const root = temporary(t);
  await openDataDirectory(hostDisk, root);
  for (const name of ["store", "format"]) rmSync(`${root}/member/${name}`, { recursive: true });
  await openDataDirectory(hostDisk, root);
  assert.ok(await hostDisk.exists(`${root}/member/format`));
});

test("findDataDirectory: reports missing member data and creates nothing", async (t) => {
  const root = temporary(t);
  await assert.rejects(
    findDataDirectory(hostDisk, root),
    /no member's data in .*format is missing/,
  );
  assert.equal(await hostDisk.exists(root), false);
  await openDataDirectory(hostDisk, root);
  const paths = await findDataDirectory(hostDisk, root, "/elsewhere/wal");
  assert.equal(paths.wal, "/elsewhere/wal");
});

test("openDataDirectory: refuses a directory with an unfinished recovery", async (t) => {
  const root = temporary(t);
  await openDataDirectory(hostDisk, root);
  mkdirSync(pathsOf(root).oldRecovery);
  await assert.rejects(openDataDirectory(hostDisk, root), /holdfast disaster recover .* --yes/);
});

test("openDataDirectory: the disk fails to read the format file → the refusal names that error", async (t) => {
  const root = temporary(t);
  await openDataDirectory(hostDisk, root);
  const error = Object.assign(new Error("EIO: i/o error, read"), { code: "EIO" });
  const failing = { ...hostDisk, readFile: () => Promise.reject(error) };
  await assert.rejects(openDataDirectory(failing, root), /format cannot be read \(EIO: i.o error/);
});
