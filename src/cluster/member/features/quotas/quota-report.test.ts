import assert from "node:assert/strict";
import { test } from "node:test";
import type { QuotaStatus } from "#member";
import type { QuotaSpec } from "#wire";
import { quotaFindings } from "./quota-report.ts";

const NO_LIMITS = { prefix: "", user: "", bytesMax: 0, keysMax: 0, requestsPerSecondMax: 0 };

function found(limits: Partial<QuotaSpec>, usage: Partial<QuotaStatus>) {
  const spec = { ...NO_LIMITS, isWarnOnly: false, ...limits };
  const status = { spec, bytes: 0, keys: 0, requestsPerSecond: 0, isCounting: false, ...usage };
  return quotaFindings([status], "m1").map(({ state, commands }) => [state, commands?.[0]]);
}

test("quotaFindings: a limit is reached → the command raises that limit and keeps the others", () => {
  const limits = { prefix: "/a b/", bytesMax: 1_000, keysMax: 10 };
  assert.deepEqual(found(limits, { bytes: 10, keys: 8 }), []);
  assert.deepEqual(found(limits, { bytes: 10, keys: 9 }), [
    ["prefix-quota-nearly-full", "holdfast ctl quota set --bytes=1000 --keys=20 prefix '/a b/'"],
  ]);
  assert.deepEqual(found({ prefix: "-", bytesMax: 10, isWarnOnly: true }, { bytes: 50 }), [
    ["prefix-quota-full", "holdfast ctl quota set --bytes=100 --warn-only -- prefix -"],
  ]);
  const accented = Buffer.from("é/").toString("latin1");
  assert.deepEqual(found({ prefix: accented, keysMax: 1 }, { keys: 1 }), [
    ["prefix-quota-full", "holdfast ctl quota set --keys=2 prefix 'é/'"],
  ]);
  assert.deepEqual(found({ user: "ann", requestsPerSecondMax: 5 }, { requestsPerSecond: 7 }), [
    ["rate-quota-exceeded", "holdfast ctl quota set --rate=14 user ann"],
  ]);
});

test("quotaFindings: a prefix that cannot be typed → no command", () => {
  assert.deepEqual(found({ prefix: "\0", keysMax: 1 }, { keys: 1 }), [
    ["prefix-quota-full", undefined],
  ]);
});
