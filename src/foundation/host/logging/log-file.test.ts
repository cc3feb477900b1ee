import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  lstatSync,
  openSync,
  symlinkSync,
} from "node:fs";
import { mkdtempSync, readdirSync, readFileSync, readSync, rmSync, utimesSync } from "node:fs";
import { mkdirSync, renameSync, statSync, truncateSync, writeFileSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
import { poll } from "../../../../test/support/harness/process.ts";
import { LineWriter } from "./line-writer.ts";
import { openLog } from "./log.ts";
import { LogFile } from "./log-file.ts";
import type { LogRotation } from "./log-rotation.ts";

const KEEP_ALL: LogRotation = {
  sizeBytesMax: 10,
  ageMsMax: 0,
  backupsMax: 0,
  isLocalTime: false,
  isCompressed: false,
};

const NEEDS_ROOT = process.getuid?.() !== 0 && "needs root";
const NOBODY = 65_534;

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-rotation-"));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** The contents of the directory's files, in the order of their names, after writing `lines`. */
async function written(directory: string, rotation: Partial<LogRotation>, lines: string[]) {
  const file = new LogFile(join(directory, "a.log"), { ...KEEP_ALL, ...rotation }, assert.fail);
  for (const line of lines) {
    writeSync(await file.descriptorFor(line.length), line);
    await file.tidied;
  }
  return readdirSync(directory)
    .sort()
    .map((name) => {
      const bytes = readFileSync(join(directory, name));
      return name.endsWith(".gz") ? `gz:${String(gunzipSync(bytes))}` : String(bytes);
    });
}

test("rotation: a full file → renamed, and nothing is lost, also across a restart", async (t) => {
  const directory = temporary(t);
  await written(directory, {}, ["11111", "22222", "33333"]);
  const all = await written(directory, {}, ["444444", "55"]);
  assert.deepEqual(all, ["1111122222", "33333", "44444455"]);
  assert.match(readdirSync(directory).sort()[0] ?? "", /^a-\d{4}-\d\d-\d\dT[\d-]{8}\.\d{3}\.log$/);
});

test("rotation: backups → compressed, and deleted by count; other files stay", async (t) => {
  const directory = temporary(t);
  writeFileSync(join(directory, "a-notes.log"), "notes");
  const lines = ["111111", "222222", "333333", "444444"];
  const all = await written(directory, { backupsMax: 2, isCompressed: true }, lines);
  assert.deepEqual(all, ["gz:222222", "gz:333333", "notes", "444444"]);
});

test("rotation: an old backup → deleted by age", async (t) => {
  const directory = temporary(t);
  const old = join(directory, "a-2020-01-01T00-00-00.000.log");
  writeFileSync(old, "old");
  utimesSync(old, 1, 1);
  const all = await written(directory, { ageMsMax: 86_400_000 }, ["111111", "222222"]);
  assert.deepEqual(all, ["111111", "222222"]);
});

test("rotation: the logger never splits a line across two files", async (t) => {
  const directory = temporary(t);
  const outputs = [join(directory, "new", "a.log")];
  const logger = openLog({ level: "info", format: "json", outputs, rotation: KEEP_ALL });
  await logger.open();
  const messagesOf = (): string[] =>
    readdirSync(join(directory, "new"))
      .sort()
      .flatMap((name) => readFileSync(join(directory, "new", name), "utf8").match(/.+\n/g) ?? [])
      .map((line) => (JSON.parse(line) as { msg: string }).msg);
  for (const message of ["one", "two", "three"]) {
    logger.info(message);
    while (!messagesOf().includes(message)) await logger.flush();
  }
  assert.deepEqual(messagesOf(), ["one", "two", "three"]);
  assert.equal(readdirSync(join(directory, "new")).length, 3);
});

test("rotation: a file that logrotate moves or truncates → writing follows it", async (t) => {
  const path = join(temporary(t), "a.log");
  const writer = new LineWriter(new LogFile(path, KEEP_ALL, assert.fail), 100);
  const append = (line: string): Promise<void> => {
    writer.write(line);
    return writer.flush(30_000);
  };
  await append("first\n");
  renameSync(path, `${path}.1`);
  await append("second\n");
  assert.equal(readFileSync(path, "utf8"), "second\n");
  assert.equal(statSync(path).mode & 0o777, 0o600);
  truncateSync(path);
  writer.write("third\n");
  assert.equal(await writer.close(30_000), 0);
  assert.deepEqual(readdirSync(dirname(path)), ["a.log", "a.log.1"]);
  assert.equal(readFileSync(path, "utf8") + readFileSync(`${path}.1`, "utf8"), "third\nfirst\n");
});

test("rotation: writes fail → lines wait up to the limit, and are written later", async (t) => {
  const directory = join(temporary(t), "logs");
  const file = new LogFile(join(directory, "a.log"), KEEP_ALL, assert.fail);
  await file.open();
  const writer = new LineWriter(file, 8, { retryMs: 1 });
  rmSync(directory, { recursive: true });
  assert.equal(writer.write("one\n"), true);
  while (writer.error === undefined) await writer.flush(1);
  assert.deepEqual([writer.write("two\n"), writer.write("six\n")], [true, false]);
  mkdirSync(directory);
  assert.equal(await writer.close(30_000), 0);
  assert.equal(writer.error, undefined);
  assert.equal(readFileSync(join(directory, "a.log"), "utf8"), "one\ntwo\n");
});

function accessOf(path: string): string {
  const { mode, uid, gid } = statSync(path);
  return `${(mode & 0o777).toString(8)} ${uid}:${gid}`;
}

test("rotation: a linked file with its own mode and owner → the next one and the backups keep all three", async (t) => {
  const [links, volume] = [temporary(t), temporary(t)];
  const target = join(volume, "real.log");
  writeFileSync(target, "");
  chmodSync(target, 0o640);
  await t.test("the owner is another user", { skip: NEEDS_ROOT }, () => {
    chownSync(target, NOBODY, 4);
  });
  const access = accessOf(target);
  symlinkSync(target, join(links, "a.log"));
  const lines = ["111111", "222222", "333333"];
  assert.deepEqual(await written(links, { isCompressed: true }, lines), ["333333"]);
  assert.ok(lstatSync(join(links, "a.log")).isSymbolicLink());
  const accesses = readdirSync(volume).map((name) => accessOf(join(volume, name)));
  assert.deepEqual(accesses, [access, access, access]);
});

test("rotation: an owner that this user cannot give away → the file stays, and is copied", {
  skip: NEEDS_ROOT,
}, async (t) => {
  const directory = temporary(t);
  const path = join(directory, "a.log");
  writeFileSync(path, "111111");
  chmodSync(path, 0o666);
  chownSync(directory, NOBODY, NOBODY);
  process.seteuid?.(NOBODY);
  try {
    assert.deepEqual(await written(directory, {}, ["222222"]), ["111111", "222222"]);
  } finally {
    process.seteuid?.(0);
  }
  assert.equal(accessOf(path), "666 0:0");
});

test("rotation: a file that is a mount point → reported until it is small again, and no line is lost", async (t) => {
  const directory = temporary(t);
  const [path, onHost] = [join(directory, "a.log"), join(directory, "host")];
  for (const name of [path, onHost]) writeFileSync(name, "");
  if (spawnSync("mount", ["--bind", onHost, path]).status !== 0) return t.skip("cannot mount");
  try {
    const errors: Error[] = [];
    const file = new LogFile(path, KEEP_ALL, (error) => errors.push(error));
    for (const line of ["111111", "222222", "33"]) writeSync(await file.descriptorFor(6), line);
    assert.equal(readFileSync(onHost, "utf8"), "11111122222233");
    assert.match(String(file.rotationError), /is a mount point; mount its directory/);
    assert.deepEqual([errors.length, readdirSync(directory)], [1, ["a.log", "host"]]);
    truncateSync(path);
    await file.descriptorFor(1);
    assert.equal(file.rotationError, undefined);
    file.close();
  } finally {
    execFileSync("umount", ["-l", path]);
  }
});

test("log file: moved away, and no new one can be opened → lines go on to the old one", async (t) => {
  const path = join(temporary(t), "a.log");
  const file = new LogFile(path, undefined, () => undefined);
  await file.open();
  renameSync(path, `${path}.1`);
  mkdirSync(path);
  writeSync(await file.descriptorFor(4), "kept");
  assert.equal(readFileSync(`${path}.1`, "utf8"), "kept");
  assert.match(String(file.rotationError), /EISDIR/);
});

test("log file: a named pipe without a reader → lines wait for one", async (t) => {
  const path = join(temporary(t), "pipe");
  execFileSync("mkfifo", [path]);
  const writer = new LineWriter(new LogFile(path, KEEP_ALL, assert.fail), 100, { retryMs: 1 });
  writer.write("early\n");
  while (writer.error === undefined) await writer.flush(1);
  assert.match(writer.error.message, /no process reads the named pipe/);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  t.after(() => closeSync(reader));
  assert.equal(await writer.close(30_000), 0);
  const bytes = Buffer.alloc(20);
  assert.equal(bytes.toString("utf8", 0, readSync(reader, bytes)), "early\n");
});

test("log: a file cannot be opened → open rejects, and the logger has a problem until it can", async (t) => {
  const path = join(temporary(t), "later", "a.log");
  const logger = openLog({ level: "info", format: "json", outputs: [path] });
  await assert.rejects(logger.open(), { code: "ENOENT" });
  logger.info("kept");
  await poll("the problem", () => logger.child("other").outputProblem !== undefined);
  assert.match(logger.outputProblem ?? "", /a\.log cannot be written: ENOENT/);
  mkdirSync(dirname(path));
  await poll("the recovery", () => logger.outputProblem === undefined);
  assert.match(readFileSync(path, "utf8"), /"kept"/);
});

test("log: a file cannot be reopened, and then can → the problem ends without another line", async (t) => {
  const directory = join(temporary(t), "logs");
  mkdirSync(directory);
  const logger = openLog({ level: "info", format: "json", outputs: [join(directory, "a.log")] });
  await logger.open();
  renameSync(directory, `${directory}.away`);
  logger.info("reopens the file");
  await poll("the problem", () => logger.outputProblem !== undefined);
  await logger.flush();
  renameSync(`${directory}.away`, directory);
  await poll("the recovery", () => logger.outputProblem === undefined);
});

test("rotation: the clock jumps ahead → no backup is deleted by age", async (t) => {
  const directory = temporary(t);
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 86_400_000 });
  const all = await written(directory, { ageMsMax: 3_600_000 }, ["111111", "222222"]);
  assert.deepEqual(all, ["111111", "222222"]);
});
