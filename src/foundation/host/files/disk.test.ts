import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { alignedBuffer } from "#base";
import { WatchedDirectory } from "../../../../test/support/fixtures/power-loss.ts";
import { hostDisk, withoutSync } from "./disk.ts";

function temporary(): { path: string; [Symbol.dispose](): void } {
  const path = mkdtempSync(join(tmpdir(), "holdfast-disk-"));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true }) };
}

test("hostDisk: plain and durable writes are read back at their offsets", async () => {
  using directory = temporary();
  const path = join(directory.path, "a");
  const file = await hostDisk.open(path, "create");
  await file.writeDurable(Buffer.from("abc"), 2);
  await file.write(Buffer.from("def"), 5);
  await file.writeDurable(new Uint8Array(0), 0);
  const into = Buffer.alloc(16, 0xff);
  assert.equal(await file.read(into, 1), 7);
  assert.equal(into.toString("latin1", 0, 7), "\0abcdef");
  assert.equal(await file.size(), 8);
  await file.truncate(4);
  await file.sync();
  await file.close();
  assert.equal(readFileSync(path, "latin1"), "\0\0ab");
  assert.equal(statSync(path).mode & 0o777, 0o600);
});

test("hostDisk: durable writes go to the opened file after it was renamed", async () => {
  using directory = temporary();
  const file = await hostDisk.open(join(directory.path, "new.tmp"), "create");
  await hostDisk.rename(join(directory.path, "new.tmp"), join(directory.path, "new"));
  await file.writeDurable(Buffer.from("x"), 0);
  await file.close();
  assert.deepEqual(await hostDisk.list(directory.path), ["new"]);
  assert.equal((await hostDisk.readFile(join(directory.path, "new"))).toString(), "x");
});

test("hostDisk: a read after an O_DIRECT write returns the new data, not cached pages", async () => {
  using directory = temporary();
  const file = await hostDisk.open(join(directory.path, "a"), "create");
  const pages = alignedBuffer(8192);
  const into = Buffer.alloc(8192);
  for (const byte of [1, 2]) {
    await file.writeUncached?.(pages.fill(byte), 4096);
    await file.read(into, 4096);
    assert.deepEqual(into, pages);
  }
  await file.close();
});

test("hostDisk: an unaligned writeUncached still writes its data", async () => {
  using directory = temporary();
  const file = await hostDisk.open(join(directory.path, "a"), "create");
  await file.writeUncached?.(Buffer.from("abc"), 1);
  await file.writeUncached?.(Buffer.from("de"), 4);
  await file.close();
  assert.equal(readFileSync(join(directory.path, "a"), "latin1"), "\0abcde");
});

test("hostDisk: readUncached returns unsynced data, holes and a last partial page", async () => {
  using directory = temporary();
  const file = await hostDisk.open(join(directory.path, "a"), "create");
  await file.write(Buffer.from("abc"), 8192);
  const pages = alignedBuffer(16384).fill(1);
  assert.equal(await file.readUncached?.(pages, 4096), 4099);
  assert.equal(pages.latin1Slice(0, 4099), `${"\0".repeat(4096)}abc`);
  assert.equal(await file.readUncached?.(pages, 8193), 2);
  assert.equal(await file.readUncached?.(pages, 8195), 0);
  await file.close();
});

test("hostDisk: mode create fails if the file exists, and read and write fail if it does not", async () => {
  using directory = temporary();
  const path = join(directory.path, "a");
  await assert.rejects(hostDisk.open(path, "write"), { code: "ENOENT" });
  await assert.rejects(hostDisk.open(path, "read"), { code: "ENOENT" });
  await (await hostDisk.open(path, "create")).close();
  await assert.rejects(hostDisk.open(path, "create"), { code: "EEXIST" });
  const reader = await hostDisk.open(path, "read");
  await assert.rejects(reader.write(Buffer.from("x"), 0), { code: "EBADF" });
  await reader.close();
  assert.equal(await hostDisk.exists(path), true);
  assert.equal(await hostDisk.exists(`${path}2`), false);
  await hostDisk.syncDirectory(directory.path);
});

test("hostDisk: makeDirectory creates parents, and rejects a path that cannot be a directory", async () => {
  using directory = temporary();
  const path = join(directory.path, "a/b/c");
  await hostDisk.makeDirectory(path);
  await hostDisk.makeDirectory(path);
  assert.equal(statSync(path).mode & 0o777, 0o700);
  await assert.rejects(hostDisk.makeDirectory("/proc/none/x"), { code: "ENOENT" });
  await (await hostDisk.open(join(path, "f"), "create")).close();
  await assert.rejects(hostDisk.makeDirectory(join(path, "f")), { code: "EEXIST" });
  await assert.rejects(hostDisk.makeDirectory(join(path, "f/g")), { code: "ENOTDIR" });
});

test("hostDisk: a large write and read are complete", async () => {
  using directory = temporary();
  const bytes = Buffer.alloc(9_000_001, "0123456789");
  const file = await hostDisk.open(join(directory.path, "big"), "create");
  await file.writeDurable(bytes, 0);
  const into = Buffer.alloc(bytes.length);
  assert.equal(await file.read(into, 0), bytes.length);
  assert.ok(into.equals(bytes));
  await file.close();
});

test("hostDisk: a power loss after each kind of durable write → the file has the data", async (t) => {
  const directory = await WatchedDirectory.make(t);
  const file = await hostDisk.open(join(directory.path, "a"), "create");
  await hostDisk.syncDirectory(directory.path);
  const page = alignedBuffer(4096);
  const writes = [
    () => file.write(page, 0).then(() => file.sync()),
    () => file.writeDurable(page, 0),
    () => file.writeUncached?.(page, 0),
  ];
  for (const [at, write] of writes.entries()) {
    page.fill(at + 1);
    await write();
    assert.ok(readFileSync(join(directory.afterPowerLoss(), "a")).equals(page), `write ${at}`);
  }
  await file.close();
});

test("withoutSync: writes the same bytes but never syncs", async () => {
  using directory = temporary();
  const asked: string[] = [];
  const disk = withoutSync({
    ...hostDisk,
    async open(path, mode) {
      const file = await hostDisk.open(path, mode);
      const told = <T>(what: string, run: () => Promise<T>): Promise<T> => {
        asked.push(what);
        return run();
      };
      return {
        path,
        write: (bytes, offset) => told("write", () => file.write(bytes, offset)),
        writeDurable: (bytes, offset) => told("durable", () => file.writeDurable(bytes, offset)),
        read: (into, offset) => file.read(into, offset),
        size: () => file.size(),
        truncate: (sizeBytes) => file.truncate(sizeBytes),
        sync: () => told("sync", () => file.sync()),
        close: () => file.close(),
      };
    },
    syncDirectory: () => Promise.reject(new Error("asked")),
  });
  const file = await disk.open(join(directory.path, "a"), "create");
  await file.writeDurable(Buffer.from("abc"), 0);
  await file.sync();
  await disk.syncDirectory(directory.path);
  await file.truncate(2);
  assert.equal(await file.size(), 2);
  const into = Buffer.alloc(2);
  await file.read(into, 0);
  assert.equal(into.toString(), "ab");
  await file.close();
  assert.deepEqual(asked, ["write"]);
});

// Regression: a start that hit a bad sector reported "EIO: i/o error, read" without a path.
test("hostDisk: an error from opening or reading a file names the file", async () => {
  using directory = temporary();
  const missing = join(directory.path, "missing");
  for (const path of [missing, directory.path]) {
    await assert.rejects(hostDisk.readFile(path), ({ message }: Error) =>
      message.endsWith(`'${path}'`),
    );
  }
});

test("hostDisk.makeDirectory: missing parents → the entry of each is synced", async (t) => {
  using directory = temporary();
  const syncs = t.mock.method(hostDisk, "syncDirectory");
  await hostDisk.makeDirectory(join(directory.path, "a", "b", "c"));
  const synced = syncs.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(synced, [directory.path, join(directory.path, "a")]);
});
