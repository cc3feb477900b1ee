import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Prng } from "#base";
import { BackendFailed, CorruptRecord, isStoreDamage } from "./errors.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";
import { type Backend, PAGE_BYTES } from "./types.ts";

const FLIPS = Number(process.env["FUZZ_RUNS"] ?? 2_000) / 250;
const ROWS = 300;
const CHILD = new URL("../../../test/support/harness/backend-process.ts", import.meta.url).pathname;

function keyOf(at: number): Buffer {
  return Buffer.from(`key ${String(at).padStart(6, "0")}`, "latin1");
}

function valueOf(at: number): Buffer {
  return Buffer.from(`value ${at} ${"x".repeat(at % 200)}`, "latin1");
}

async function filled(): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-"));
  const backend = await openLmdbBackend({ directory });
  for (let at = 0; at < ROWS; at += 1) backend.put("key", keyOf(at), valueOf(at));
  backend.put("auth", Buffer.from("authEnabled"), Buffer.of(1));
  backend.setApplied({ index: ROWS, term: 3 });
  await backend.close();
  return directory;
}

function storeFile(directory: string): string {
  return join(directory, "data-000001.mdb");
}

test("LmdbBackend: a flipped byte in a value throws CorruptRecord for that row only (AP-01)", async () => {
  const directory = await filled();
  const whole = readFileSync(storeFile(directory));
  for (const at of [0, 17, 299]) {
    const bytes = Buffer.from(whole);
    const position = bytes.lastIndexOf(valueOf(at));
    assert.ok(position > 0);
    bytes[position + 2] = (bytes[position + 2] as number) ^ 0x04;
    writeFileSync(storeFile(directory), bytes);
    const backend = await openLmdbBackend({ directory });
    const isNamed = (error: unknown): boolean =>
      error instanceof CorruptRecord &&
      error.table === "key" &&
      error.key.equals(keyOf(at)) &&
      error.found !== error.wanted &&
      error.message.startsWith(`corrupt record in ${storeFile(directory)}, table "key", key `) &&
      error.message.includes(keyOf(at).toString("hex"));
    assert.throws(() => backend.get("key", keyOf(at)), isNamed);
    assert.throws(() => backend.scan("key", Buffer.alloc(0), undefined, 1e6), isNamed);
    const view = backend.openReadView();
    assert.throws(() => view.get("key", keyOf(at)), isNamed);
    view.close();
    const other = (at + 1) % ROWS;
    assert.deepEqual(backend.get("key", keyOf(other)), valueOf(other));
    await backend.close();
  }
  rmSync(directory, { recursive: true });
});

test("openLmdbBackend: rejects a flipped byte in a small table", async () => {
  const directory = await filled();
  const bytes = readFileSync(storeFile(directory));
  const position = bytes.lastIndexOf("authEnabled");
  bytes[position + "authEnabled".length] = 0;
  writeFileSync(storeFile(directory), bytes);
  await assert.rejects(
    openLmdbBackend({ directory }),
    (error: unknown) => error instanceof BackendFailed && /table "auth"/.test(error.message),
  );
  rmSync(directory, { recursive: true });
});

test("LmdbBackend: any flipped bit in the file yields the correct rows or an error", async () => {
  const source = await filled();
  const whole = readFileSync(storeFile(source));
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-flip-"));
  const prng = new Prng(11);
  const wanted = readRows(source);
  assert.equal(wanted.status, 0, wanted.stdout);
  for (let run = 0; run < FLIPS; run += 1) {
    const bytes = Buffer.from(whole);
    // Half of the flips hit the start of a page, where LMDB keeps its own structures.
    const page = prng.below(whole.length / PAGE_BYTES) * PAGE_BYTES;
    const at = prng.chance(0.5) ? page + prng.below(64) : prng.below(whole.length);
    bytes[at] = (bytes[at] as number) ^ (1 << prng.below(8));
    writeFileSync(storeFile(directory), bytes);
    const found = readRows(directory);
    // LMDB would crash on a corrupt page, so the page check must reject it first.
    assert.equal(found.signal, null, `byte ${at} ended the process`);
    if (found.status === 0) assert.equal(found.stdout, wanted.stdout, `byte ${at}`);
    else assert.ok(found.stdout.startsWith("error"), `byte ${at}`);
  }
  rmSync(source, { recursive: true });
  rmSync(directory, { recursive: true });
});

function readRows(directory: string): ReturnType<typeof spawnSync> & { stdout: string } {
  rmSync(`${storeFile(directory)}-lock`, { force: true });
  const options = { encoding: "utf8", timeout: 30_000 } as const;
  return spawnSync(process.execPath, [CHILD, "read", directory], options);
}

test("LmdbBackend.abandon: pending writes stay readable, but neither commit nor close writes them", async () => {
  const directory = await filled();
  const backend = await openLmdbBackend({ directory });
  backend.put("key", keyOf(ROWS), valueOf(ROWS));
  backend.abandon();
  await backend.commit();
  assert.ok(backend.get("key", keyOf(ROWS))?.equals(valueOf(ROWS)));
  await backend.close();
  const again = await openLmdbBackend({ directory });
  assert.equal(again.get("key", keyOf(ROWS)), undefined);
  assert.equal(again.applied.index, ROWS);
  await again.close();
  rmSync(directory, { recursive: true });
});

test("LmdbBackend: after a failed write, all commits reject and reads still work", async () => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-full-"));
  const command = `ulimit -f 2000; exec "$0" "$1" full "$2"`;
  const child = spawnSync("bash", ["-c", command, process.execPath, CHILD, directory], {
    encoding: "utf8",
    timeout: 60_000,
  });
  assert.match(child.stdout, /^rejected BackendFailed E[A-Z]+ /);
  assert.match(child.stdout, /\nagain BackendFailed\nread 300\nclosed\n$/);
  rmSync(directory, { recursive: true });
});

test("LmdbBackend: a full disk is reported as ENOSPC, not as LMDB's I/O error", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-full-"));
  const mount = `mount -t tmpfs -o size=2m tmpfs "$2"`;
  if (spawnSync("unshare", ["-rm", "sh", "-c", mount, "sh", "", directory]).status !== 0) {
    rmSync(directory, { recursive: true });
    return t.skip("small file systems cannot be mounted here");
  }
  const command = ["-rm", "sh", "-c", `${mount} && exec "$0" "$1" full "$2"`];
  const child = spawnSync("unshare", [...command, process.execPath, CHILD, directory], {
    encoding: "utf8",
    timeout: 60_000,
  });
  const [first] = child.stdout.split("\n");
  assert.match(first ?? "", /^rejected BackendFailed ENOSPC .*: no space left on device \(/);
  assert.match(child.stdout, /\nclosed\n$/);
  rmSync(directory, { recursive: true });
});

test("LmdbBackend: after kill -9, every acknowledged batch is present and complete", async () => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-kill-"));
  const prng = new Prng(5);
  let least = 0;
  for (let boot = 0; boot < 3; boot += 1) {
    const child = spawn(process.execPath, [CHILD, "write", directory], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const stop = least + 2 + prng.below(6);
    for await (const chunk of child.stdout.setEncoding("utf8")) {
      least = Math.max(least, Number(String(chunk).trim().split("\n").at(-1)));
      if (least >= stop) break;
    }
    child.kill("SIGKILL");
    if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
    const backend = await openLmdbBackend({ directory });
    const { index } = backend.applied;
    assert.ok(index >= least, `applied ${index}, reported ${least}`);
    const rows = backend.scan("key", Buffer.alloc(0), undefined, 1e6);
    assert.equal(rows.length, index * 100, "a batch is whole or absent");
    least = index;
    await backend.close();
  }
  rmSync(directory, { recursive: true });
});

async function grown(): Promise<{ directory: string; backend: Backend }> {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-"));
  const backend = await openLmdbBackend({ directory });
  for (let at = 0; at < 20_000; at += 1) backend.put("key", keyOf(at), valueOf(at));
  await backend.commit();
  return { directory, backend };
}

test("LmdbBackend: ascending keys fill pages instead of splitting them in half", async () => {
  const { directory, backend } = await grown();
  let bytes = 0;
  for (let at = 0; at < 20_000; at += 1) bytes += keyOf(at).length + valueOf(at).length + 4;
  const { total, inUse } = backend.sizeBytes();
  assert.ok(inUse <= total);
  // LMDB adds 8 to 10 bytes per row, and a header per page.
  assert.ok(inUse < bytes * 1.2, `${inUse} bytes in use for ${bytes}`);
  await backend.close();
  rmSync(directory, { recursive: true });
});

test("LmdbBackend.defragment: shrinks the store; old files and partial copies are removed", async () => {
  const { directory, backend } = await grown();
  for (let at = 0; at < 19_000; at += 1) backend.delete("key", keyOf(at));
  await backend.commit();
  const before = backend.sizeBytes();
  await Promise.all([backend.defragment(), backend.defragment()]);
  assert.ok(backend.sizeBytes().total < before.total / 5);
  assert.equal(statSync(join(directory, "data-000002.mdb")).mode & 0o777, 0o600);
  assert.deepEqual(
    readdirSync(directory).filter((name) => name.endsWith(".mdb")),
    ["data-000002.mdb"],
  );
  await backend.close();
  copyFileSync(join(directory, "data-000002.mdb"), join(directory, "data-000003.mdb.tmp"));
  copyFileSync(join(directory, "data-000002.mdb"), join(directory, "data-000001.mdb"));
  const again = await openLmdbBackend({ directory });
  assert.equal(again.storedRows("key"), 1000);
  assert.deepEqual(
    readdirSync(directory).filter((name) => !name.endsWith("-lock")),
    ["data-000002.mdb", "in-use"],
  );
  await again.close();
  rmSync(directory, { recursive: true });
});

test("LmdbBackend.defragment: a failed copy rejects and leaves the store usable", async () => {
  const { directory, backend } = await grown();
  mkdirSync(join(directory, "data-000002.mdb"));
  backend.put("key", keyOf(1), Buffer.from("before"));
  const refused = assert.rejects(backend.defragment(), BackendFailed);
  backend.put("key", keyOf(2), Buffer.from("during"));
  const committed = backend.commit();
  await refused;
  await committed;
  assert.equal(backend.failure, undefined);
  assert.equal(backend.get("key", keyOf(1))?.latin1Slice(), "before");
  assert.equal(backend.get("key", keyOf(2))?.latin1Slice(), "during");
  await backend.close();
  rmSync(directory, { recursive: true });
});

test("openLmdbBackend: rejects a directory path that is a file", async () => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-"));
  writeFileSync(join(directory, "store"), "");
  await assert.rejects(openLmdbBackend({ directory: join(directory, "store") }), /EEXIST|ENOTDIR/);
  rmSync(directory, { recursive: true });
});

test("openLmdbBackend: rejects a foreign or truncated file with a clear error", async () => {
  const source = await filled();
  const whole = readFileSync(storeFile(source));
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-"));
  const version = Buffer.from(whole);
  version.writeUInt32LE(9, 28);
  const cases: [Buffer, RegExp][] = [
    [Buffer.alloc(8192, 7), /no LMDB meta page at byte 0: found 7070707, wanted beefc0de/],
    [Buffer.from("short"), /the file ends at byte 5, within its meta pages/],
    [whole.subarray(0, 5000), /the file ends at byte 5000, before its root page|meta page/],
    [version, /unsupported LMDB format 9, expected 2/],
  ];
  for (const [bytes, wanted] of cases) {
    writeFileSync(storeFile(directory), bytes);
    await assert.rejects(openLmdbBackend({ directory }), (error: unknown) => {
      assert.ok(error instanceof BackendFailed);
      assert.match(error.message, /cannot open .*data-000001\.mdb: /);
      assert.match(error.message, wanted);
      return true;
    });
  }
  rmSync(source, { recursive: true });
  rmSync(directory, { recursive: true });
});

/**
 * Regression: a client was slowly reading a large range when a snapshot replaced the store. The old
 * store was closed during the read, and the error marked the new store as corrupt.
 */
test("LmdbBackend: a read after close fails, but is not reported as corruption", async () => {
  const directory = await filled();
  const backend = await openLmdbBackend({ directory });
  await backend.close();
  rmSync(directory, { recursive: true });
  const reads = [
    () => backend.get("key", keyOf(1)),
    () => backend.sizeOf("key", keyOf(1)),
    () => backend.scan("key", keyOf(1), undefined, 10),
  ];
  for (const read of reads) {
    assert.throws(read, (error) => error instanceof BackendFailed && !isStoreDamage(error));
  }
});

// Regression: a newly installed store was checked twice, which took two seconds for 1 GB.
test("openLmdbBackend: the isChecked option skips the validation of the file's pages", async () => {
  const directory = await filled();
  const file = storeFile(directory);
  const bytes = readFileSync(file);
  const page = bytes.indexOf(keyOf(0)) & ~(PAGE_BYTES - 1);
  bytes.writeUInt16LE(0xffff, page + 20);
  writeFileSync(file, bytes);
  await assert.rejects(openLmdbBackend({ directory }), isStoreDamage);
  const backend = await openLmdbBackend({ directory, isChecked: true });
  assert.deepEqual(backend.get("key", keyOf(ROWS - 1)), valueOf(ROWS - 1));
  await backend.close();
  rmSync(directory, { recursive: true });
});

test("openLmdbBackend: syncs the directory after its file exists, and before an older file is removed", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const synced: string[][] = [];
  const handle = await open(directory);
  await handle.close();
  t.mock.method(Object.getPrototypeOf(handle), "sync", async function (this: FileHandle) {
    if ((await this.stat()).ino !== statSync(directory).ino) return;
    synced.push(readdirSync(directory).filter((name) => name.endsWith(".mdb")));
  });
  await (await openLmdbBackend({ directory })).close();
  assert.deepEqual(synced.splice(0), [["data-000001.mdb"]]);
  // A defragmentation was killed right after it had renamed its copy.
  copyFileSync(storeFile(directory), join(directory, "data-000002.mdb"));
  await (await openLmdbBackend({ directory })).close();
  assert.deepEqual(synced[0], ["data-000001.mdb", "data-000002.mdb"]);
  assert.deepEqual(synced.at(-1), ["data-000002.mdb"]);
});

test("openLmdbBackend: the power fails while a new store is created → the next start creates it again", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lmdb-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const handle = await open(directory);
  await handle.close();
  // The first sync never ends. The files keep their names and sizes, but none of their bytes.
  const sync = t.mock.method(Object.getPrototypeOf(handle), "sync", () => {
    for (const name of readdirSync(directory).filter((one) => one.startsWith("data-"))) {
      writeFileSync(join(directory, name), Buffer.alloc(2 * PAGE_BYTES));
    }
    return Promise.reject(new Error("power loss"));
  });
  await assert.rejects(openLmdbBackend({ directory }), /power loss/);
  sync.mock.restore();
  const backend = await openLmdbBackend({ directory });
  assert.equal(backend.applied.index, 0);
  await backend.close();
});

test("openLmdbBackend: both header pages of a store are zeroed → damage, not an empty store", async (t) => {
  const directory = await filled();
  t.after(() => rmSync(directory, { recursive: true }));
  const zeroed = readFileSync(storeFile(directory)).fill(0, 0, 2 * PAGE_BYTES);
  writeFileSync(storeFile(directory), zeroed);
  await assert.rejects(openLmdbBackend({ directory }), isStoreDamage);
  assert.ok(readFileSync(storeFile(directory)).equals(zeroed));
});
