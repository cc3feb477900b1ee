import assert from "node:assert/strict";
import { test } from "node:test";
import { callerOf, exactWords } from "./caller.ts";

const joined = (...entries: string[]) => entries.map((entry) => `${entry}\0`).join("");

test("callerOf: takes the launcher's record, with the environment from all its chunks", () => {
  const encoded = Buffer.from(joined("a.b=\xff", "X="), "latin1").toString("base64");
  const record = {
    ENV_1: encoded.slice(4),
    ENV_0: encoded.slice(0, 4),
    FDS: " 1 2 7",
    FILES: "1024",
    IGNORED: "1",
  };
  const entries = Object.entries(record).map(([name, value]) => `HOLDFAST_CALLER_${name}=${value}`);
  assert.deepEqual(callerOf(joined("PWD=/", ...entries)), {
    state: {
      blockedSignals: "0",
      ignoredSignals: "1",
      descriptors: [1, 2, 7],
      openFilesLimit: 1024,
    },
    env: ["a.b=\xff", "X="],
  });
});

test("callerOf: without a record, the guard's own environment and standard descriptors", () => {
  const { state, env } = callerOf(joined("A=1"));
  assert.deepEqual([env, state.descriptors, state.openFilesLimit], [["A=1"], [0, 1, 2], undefined]);
});

test("exactWords: restores bytes that are not UTF-8, and never substitutes another word", () => {
  assert.deepEqual(exactWords(["rm", "a\ufffd"], joined("node", "--", "rm", "a\xff")), [
    "rm",
    "a\xff",
  ]);
  assert.deepEqual(exactWords(["é"], joined("node", "x", "--flag")), ["\xc3\xa9"]);
});
