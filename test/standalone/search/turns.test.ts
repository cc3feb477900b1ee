import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { describeCoverage } from "../../../bench/one-failure/comparison/coverage.ts";
import { ROWS } from "../../../bench/one-failure/comparison/rows.ts";
import { TARGET_NAMES } from "../fuzz/target.ts";
import { ALL_COVERED, roundOf, SEEDS_PER_ROUND } from "./turns.ts";

const rounds = TARGET_NAMES.map((_, at) => roundOf(12_345 + at * SEEDS_PER_ROUND, "out"));

test("search: each kind has a name of its own, and a program that exists", () => {
  const round = rounds[0]!;
  assert.equal(new Set(round.map(({ name }) => name)).size, round.length);
  for (const { command } of round) assert.ok(existsSync(command.split(" ")[0]!), command);
});

test("search: as many rounds as there are parsers → no command repeats, and each parser is fuzzed", () => {
  const commands = rounds.flat().map(({ command }) => command);
  assert.equal(new Set(commands).size, commands.length);
  const fuzzed = commands.flatMap((command) => /fuzz.* --only (\S+)/.exec(command)?.[1] ?? []);
  assert.deepEqual(fuzzed.sort(), TARGET_NAMES.toSorted());
});

test("search: a table begins again only when all its rows have passed", () => {
  assert.match(describeCoverage({ passed: ROWS, failed: [] }), ALL_COVERED);
  assert.doesNotMatch(describeCoverage({ passed: ROWS.slice(0, 1), failed: [] }), ALL_COVERED);
});
