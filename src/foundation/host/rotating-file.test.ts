import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync } from "node:fs";
import { writeFileSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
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
    writeSync(file.descriptorFor(line.length), line);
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
