import assert from "node:assert/strict";
import { test } from "node:test";
import { nameSnapshotFile, nameSegmentFile, readLineageName, readName } from "./names.ts";

const TIME_MS = Date.parse("2026-11-21T15:04:05.123Z");

test("readName: parses what nameSnapshotFile and nameSegmentFile produce", () => {
  const snapshot = nameSnapshotFile({ timeMs: TIME_MS, revision: 300_001, index: 300_017 });
  assert.equal(snapshot.name, "2026-11-21T15:04:05.123Z_etcd_r300001_i300017.db");
  assert.deepEqual(readName(snapshot.name), snapshot);
  const segment = nameSegmentFile({ timeMs: TIME_MS, revision: 5, first: 7, last: 9 });
  assert.equal(segment.name, "2026-11-21T15:04:05.123Z_log_r5_i7-9.wal");
  assert.deepEqual(readName(segment.name), segment);
});

test("readName: returns undefined for any other file name", () => {
  for (const name of [
    "image.part",
    "log.part",
    "2026-11-21T15:04:05.123Z_etcd_r1_i2.db.part",
    "2026-99-21T15:04:05.123Z_etcd_r1_i2.db",
    "2026-11-21T15:04:05.123Z_log_r5_i9-7.wal",
    "x2026-11-21T15:04:05.123Z_etcd_r1_i2.db",
    "2026-11-21T15:04:05Z_etcd",
    "",
  ]) {
    assert.equal(readName(name), undefined, name);
  }
});

test("readLineageName: no time in its place → not a lineage file", () => {
  assert.equal(readLineageName("2001-09-09T01:56:00.000Z_lineage_i7.json")?.index, 7);
  assert.equal(readLineageName("2001-09-09T01:56Z0041.0:_lineage_i7.json"), undefined);
});
