import assert from "node:assert/strict";
import { test } from "node:test";
import { readBackupRetention } from "./backup-retention.ts";

const DAY_MS = 86_400_000;

test("--backup-retention: takes a duration, tiers or forever, and its default depends on the location", () => {
  assert.deepEqual(readBackupRetention("", false), { retentionMs: DAY_MS });
  assert.deepEqual(readBackupRetention("1h30m", true), { retentionMs: 5_400_000 });
  assert.deepEqual(readBackupRetention("forever", true), { retentionMs: Infinity });
  assert.deepEqual(readBackupRetention("", true).retentionTiers, [
    { every: "hourly", keepMs: 7 * DAY_MS },
    { every: "daily", keepMs: 30 * DAY_MS },
  ]);
  assert.deepEqual(readBackupRetention("1d12h, monthly=1y, weekly = 1.5w", false), {
    retentionMs: 1.5 * DAY_MS,
    retentionTiers: [
      { every: "monthly", keepMs: 365 * DAY_MS },
      { every: "weekly", keepMs: 10.5 * DAY_MS },
    ],
  });
});

test("--backup-retention: a value that could delete more than was meant is refused with the reason", () => {
  const refusals = {
    "86400": /"86400" is not a positive duration/,
    "-1d": /not a positive duration/,
    "24h,daily=30": /"30" is not a positive duration/,
    "24h,monthly=12m": /monthly=12m is not longer than 24h/,
    "daily=30d": /must begin with the time to keep every revision/,
    "24h,7d": /"7d" must be hourly=/,
    "24h,": /"" must be hourly=/,
    "24h,constructor=7d": /must be hourly=/,
    "24h,daily=7d,daily=9d": /daily is repeated/,
    "24h,hourly=1y": /hourly can be at most 40d/,
  };
  for (const [text, message] of Object.entries(refusals)) {
    assert.throws(() => readBackupRetention(text, true), message, text);
  }
});
