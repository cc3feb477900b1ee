import assert from "node:assert/strict";
import { test } from "node:test";
import { allowsColors, eraseLines } from "./ansi.ts";

test("eraseLines: 0 → nothing, since terminals take a count of 0 as 1", () => {
  assert.equal(eraseLines(0), "");
  assert.equal(eraseLines(2), "\x1b[2A\x1b[J");
});

test("allowsColors: false with NO_COLOR or on a dumb terminal", () => {
  const environments = [{}, { NO_COLOR: "" }, { NO_COLOR: "1" }, { TERM: "dumb" }];
  assert.deepEqual(environments.map(allowsColors), [true, true, false, false]);
});
