import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync } from "node:fs";
import { mkdirSync, renameSync, statSync, truncateSync, writeFileSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
import { LineWriter } from "./line-writer.ts";
import { openLog } from "./log.ts";
import { type LogRotation, RotatingFile } from "./rotating-file.ts";

const KEEP_ALL: LogRotation = {
  sizeBytesMax: 10,
  ageMsMax: 0,
  backupsMax: 0,
  isLocalTime: false,
  isCompressed: false,
};

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-rotation-"));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** The contents of the directory's files, in the order of their names, after writing `lines`. */
async function written(directory: string, rotation: Partial<LogRotation>, lines: string[]) {
  const file = new RotatingFile(
    join(directory, "a.log"),
    { ...KEEP_ALL, ...rotation },
    assert.fail,
  );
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
  const writer = new LineWriter(new RotatingFile(path, KEEP_ALL, assert.fail), 100);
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
  const file = new RotatingFile(join(directory, "a.log"), KEEP_ALL, assert.fail);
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
