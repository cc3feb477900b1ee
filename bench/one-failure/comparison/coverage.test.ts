import assert from "node:assert/strict";
import { test } from "node:test";
import { describeCoverage, parseCoverage, remainingRows } from "./coverage.ts";
import { nameOf } from "./rows.ts";

const [FIXED, BROKEN] = ["cut:follower:one:go:password", "kill:leader:all:jetcd:none"] as const;
const line = (row: string, hasPassed: boolean): string => `${JSON.stringify({ row, hasPassed })}\n`;
const FILE = line(FIXED, false) + line(BROKEN, true) + line(FIXED, true) + line(BROKEN, false);

test("coverage: a row's last result counts, and a failed row covers nothing", () => {
  const coverage = parseCoverage(FILE);
  assert.deepEqual(coverage.passed.map(nameOf), [FIXED]);
  assert.match(describeCoverage(coverage), /^Pairs: 10 of \d+ covered; 1 rows passed, 1 failed$/);
});

test("coverage: a resumed run → omits the passed row, and ends with the failed one", () => {
  const names = remainingRows(1, parseCoverage(FILE)).map(nameOf);
  assert.ok(!names.includes(FIXED));
  assert.equal(names.indexOf(BROKEN), names.length - 1);
});

test("coverage: an unknown row → an error that names it", () => {
  assert.throws(() => parseCoverage(line("flood:leader", true)), /unknown row flood:leader/);
});
