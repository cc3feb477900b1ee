import assert from "node:assert/strict";
import { test } from "node:test";
import { History } from "./single-key.ts";

test("linearizability: reads of the latest write → no violation", () => {
  const history = new History();
  const first = history.call("write", "a", "1");
  const early = history.call("read", "a");
  history.answered(first);
  history.answered(early);
  const late = history.call("read", "a");
  history.answered(late, "1");
  assert.deepEqual(history.faults(), []);
});

test("linearizability: a read returns a value overwritten before it began → a violation", () => {
  const history = new History();
  for (const value of ["1", "2"]) history.answered(history.call("write", "a", value));
  history.answered(history.call("write", "b", "1"));
  history.answered(history.call("read", "a"), "1");
  assert.deepEqual(history.faults(), ["a"]);
});

test("linearizability: a write with an unknown outcome → may appear late or never, but cannot be undone", () => {
  const history = new History();
  history.answered(history.call("write", "a", "1"));
  history.call("write", "a", "2");
  history.answered(history.call("read", "a"), "1");
  history.answered(history.call("read", "a"), "2");
  assert.deepEqual(history.faults(), []);
  history.answered(history.call("read", "a"), "1");
  assert.deepEqual(history.faults(), ["a"]);
});

test("linearizability: concurrent reads that see two writes in different orders → a violation", () => {
  const history = new History();
  const writes = ["1", "2"].map((value) => history.call("write", "a", value));
  for (const value of ["1", "2", "1"]) history.answered(history.call("read", "a"), value);
  for (const write of writes) history.answered(write);
  assert.deepEqual(history.faults(), ["a"]);
});

test("linearizability: a long history with many open writes → checked in time", () => {
  const history = new History();
  for (let number = 0; number < 600; number += 1) {
    const write = history.call("write", "a", String(number));
    if (number % 20 !== 0) history.answered(write);
    const read = history.call("read", "a");
    history.answered(read, String(number));
  }
  assert.deepEqual(history.faults(), []);
});
