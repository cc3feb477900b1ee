import assert from "node:assert/strict";
import { test } from "node:test";
import { callerOf, exactWords } from "./caller.ts";

const joined = (...entries: string[]) => entries.map((entry) => `${entry}\0`).join("");

test("callerOf: reads the HOLDFAST_CALLER_* variables, and reassembles the environment from its chunks", () => {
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

test("callerOf: without HOLDFAST_CALLER_* variables, returns the guard's own environment and descriptors 0 to 2", () => {
  const { state, env } = callerOf(joined("A=1"));
  assert.deepEqual([env, state.descriptors, state.openFilesLimit], [["A=1"], [0, 1, 2], undefined]);
});

test("exactWords: restores non-UTF-8 bytes of arguments from /proc's cmdline, but only where the argument matches", () => {
  assert.deepEqual(exactWords(["rm", "a\ufffd"], joined("node", "--", "rm", "a\xff")), [
    "rm",
    "a\xff",
  ]);
  assert.deepEqual(exactWords(["é"], joined("node", "x", "--flag")), ["\xc3\xa9"]);
});
