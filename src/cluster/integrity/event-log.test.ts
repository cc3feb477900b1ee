import assert from "node:assert/strict";
import { test } from "node:test";
import { readWhole } from "#datadir";
import { fakeLogger, ManualTime, SimulatedDisk } from "#fakes";
import { type RepairEventKind, EventLog, EVENT_LOG_ROWS_MAX } from "./event-log.ts";

const PATH = "/data/care.jsonl";

async function setUp() {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/data");
  const lines: string[] = [];
  const note = (message: string) => void lines.push(message);
  const logger = fakeLogger({ error: note, info: note, warn: note });
  const clock = new ManualTime();
  const open = () => EventLog.open({ disk, path: PATH, clock, logger });
  return { disk, lines, clock, open };
}

const event = (kind: RepairEventKind, found = "x") => ({
  kind,
  found,
  why: "because",
  done: "done",
});

test("EventLog: events are logged, counted, and kept in order across a restart", async () => {
  const { open, lines } = await setUp();
  const eventLog = await open();
  eventLog.note(event("damage", "a"));
  eventLog.note(event("quarantined", "b"));
  await eventLog.close();
  eventLog.note(event("healed", "c"));
  await eventLog.close();
  assert.equal(lines.length, 3);
  assert.equal(eventLog.counts.get("damage"), 1);
  const again = await open();
  assert.deepEqual(again.rows, eventLog.rows);
  assert.deepEqual(
    again.rows.map(({ found }) => found),
    ["a", "b", "c"],
  );
  assert.equal(again.counts.size, 0);
});

test("EventLog: only the newest rows are kept, and the file stays bounded", async () => {
  const { open, disk } = await setUp();
  const eventLog = await open();
  for (let number = 0; number < 5 * EVENT_LOG_ROWS_MAX; number += 1) {
    eventLog.note(event("damage", String(number)));
    if (number % 50 === 0) await eventLog.close();
  }
  await eventLog.close();
  const again = await open();
  assert.equal(again.rows.length, EVENT_LOG_ROWS_MAX);
  assert.equal(again.rows.at(-1)?.found, String(5 * EVENT_LOG_ROWS_MAX - 1));
  const lines = (await disk.readFile(PATH)).toString().split("\n").length;
  assert.ok(lines < 3 * EVENT_LOG_ROWS_MAX, `${lines} lines`);
});

test("EventLog: invalid lines and a torn last line are dropped, and valid rows are kept", async () => {
  const { open, disk } = await setUp();
  const eventLog = await open();
  eventLog.note(event("damage", "a"));
  await eventLog.close();
  const file = await disk.open(PATH, "write");
  await file.write(Buffer.from('{"at":1}\nnonsense\n{"at":"2026'), await file.size());
  await file.close();
  const again = await open();
  assert.equal(again.rows.length, 1);
  again.note(event("healed", "b"));
  await again.close();
  assert.deepEqual(
    (await open()).rows.map(({ found }) => found),
    ["a", "b"],
  );
});

test("EventLog: recent() counts events of a kind by wall-clock time, across restarts", async () => {
  const { open, clock } = await setUp();
  const eventLog = await open();
  eventLog.note(event("replaced"));
  clock.advance(10_000);
  eventLog.note(event("replaced"));
  eventLog.note(event("healed"));
  await eventLog.close();
  const again = await open();
  assert.equal(again.recent("replaced", 20_000), 2);
  assert.equal(again.recent("replaced", 5_000), 1);
});

test("EventLog: a kind that the file spells differently → translated in both directions", async () => {
  const { open, disk } = await setUp();
  const kinds = ["space recovered", "disk rollback", "damage"] as const;
  const eventLog = await open();
  for (const kind of kinds) eventLog.note(event(kind));
  await eventLog.close();
  const stored = String(await readWhole(disk, PATH)).match(/(?<="kind":")[^"]+/g);
  assert.deepEqual(stored, ["room", "time travel", "damage"]);
  assert.deepEqual(
    (await open()).rows.map(({ kind }) => kind),
    kinds,
  );
});
