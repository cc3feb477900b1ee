import assert from "node:assert/strict";
import { test } from "node:test";
import { Flags, textFlag } from "#cli";
import { readTime } from "./values.ts";

const NOW_MS = Date.UTC(2026, 2, 1, 12);

function timeOf(text: string): string {
  const spec = textFlag("to-time", "", "");
  const flags = new Flags([spec]);
  flags.set(spec, text);
  return new Date(readTime(flags, "to-time", NOW_MS)).toISOString();
}

test("readTime: takes a duration before now, and each form of RFC 3339", () => {
  assert.equal(timeOf("10m ago"), "2026-03-01T11:50:00.000Z");
  assert.equal(timeOf("1d2h ago"), "2026-02-28T10:00:00.000Z");
  assert.equal(timeOf("2024-02-29T00:30:00.5+01:00"), "2024-02-28T23:30:00.500Z");
  assert.equal(timeOf("2026-02-28 23:30:00-01:00"), "2026-03-01T00:30:00.000Z");
  assert.equal(timeOf("2026-02-28t23:30:00z"), "2026-02-28T23:30:00.000Z");
});

test("readTime: a day or an hour that does not exist is refused", () => {
  for (const time of ["02-30T00", "02-29T00", "04-31T00", "13-01T00", "01-01T24", "01-01T25"]) {
    assert.throws(() => timeOf(`2026-${time}:00:00Z`), /a date and time that exist/, time);
  }
});

test("readTime: no zone, no unit or no direction → an error that shows both forms", () => {
  for (const text of ["2026-02-28T23:30:00", "10 ago", "10m", "-10m ago", "10 minutes ago"]) {
    assert.throws(() => timeOf(text), /15:04:05Z, with its time zone, or "10m ago"/, text);
  }
});
