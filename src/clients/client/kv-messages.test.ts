import assert from "node:assert/strict";
import { test } from "node:test";
import { putRequestOf, spanOf } from "./kv-messages.ts";

test("spanOf: encodes one key, a range, a prefix, an open range and all keys", () => {
  assert.deepEqual(spanOf("k", {}, ""), { key: "k", rangeEnd: "" });
  assert.deepEqual(spanOf("k", { rangeEnd: "m" }, ""), { key: "k", rangeEnd: "m" });
  assert.deepEqual(spanOf("k", { prefix: true }, ""), { key: "k", rangeEnd: "l" });
  assert.deepEqual(spanOf("k", { fromKey: true }, ""), { key: "k", rangeEnd: "\0" });
  assert.deepEqual(spanOf("", { prefix: true }, ""), { key: "\0", rangeEnd: "\0" });
  assert.deepEqual(spanOf("", { fromKey: true }, ""), { key: "\0", rangeEnd: "\0" });
});

test("spanOf: no range extends outside the namespace", () => {
  assert.deepEqual(spanOf("k", {}, "n/"), { key: "n/k", rangeEnd: "" });
  assert.deepEqual(spanOf("k", { rangeEnd: "m" }, "n/"), { key: "n/k", rangeEnd: "n/m" });
  assert.deepEqual(spanOf("k", { fromKey: true }, "n/"), { key: "n/k", rangeEnd: "n0" });
  assert.deepEqual(spanOf("", { prefix: true }, "n/"), { key: "n/", rangeEnd: "n0" });
  assert.deepEqual(spanOf("\xff", { prefix: true }, "n/").rangeEnd, "n/\xc3\xc0");
  const last = Buffer.from([0xff]);
  assert.deepEqual(spanOf(last, { prefix: true }, "n/"), { key: "n/\xff", rangeEnd: "n0" });
});

test("putRequestOf: an empty key → gets no namespace, so that the server refuses it", () => {
  assert.equal(putRequestOf("", Buffer.from("v"), {}, "n/").key, "");
});
