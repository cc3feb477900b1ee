import assert from "node:assert/strict";
import { test } from "node:test";
import { snapshotDelayMs, snapshotPeriodMs } from "./snapshot-period.ts";

const MINUTE_MS = 60_000;
const SET = { periodMs: 15 * MINUTE_MS };
const BY_SIZE = { ...SET, isPeriodBySize: true };

test("snapshotPeriodMs: grows with the store up to 6 hours, unless the operator has set it", () => {
  const sizes = [0, 30e6, 2e9, 8e9, 30e9, 500e9];
  const minutes = sizes.map((bytes) => snapshotPeriodMs(BY_SIZE, bytes) / MINUTE_MS);
  assert.deepEqual(minutes, [15, 15, 15, 60, 210, 360]);
  assert.equal(snapshotPeriodMs(SET, 30e9), SET.periodMs);
});

test("snapshotDelayMs: asks again each short period, and is due early once the WAL outgrows the store", () => {
  const minutes = (age: number, logBytes: number): number =>
    snapshotDelayMs(BY_SIZE, { ageMs: age * MINUTE_MS, logBytes, storeBytes: 30e9 }) / MINUTE_MS;
  assert.deepEqual([minutes(0, 0), minutes(200, 29e9), minutes(210, 0)], [15, 10, 0]);
  assert.deepEqual([minutes(5, 31e9), minutes(30, 31e9)], [10, 0]);
});
