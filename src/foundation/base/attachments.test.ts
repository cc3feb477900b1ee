import assert from "node:assert/strict";
import { test } from "node:test";
import { Attachments } from "./attachments.ts";

test("Attachments: at the start, together and at the end → all bytes in order, until cleared", () => {
  const attachments = new Attachments();
  const buffer = Buffer.from("abcd");
  for (const [at, text] of [
    [0, "1"],
    [2, "22"],
    [2, "3"],
    [4, "4"],
  ] as const)
    attachments.add(at, Buffer.from(text));
  assert.deepEqual([attachments.within(buffer).join(""), attachments.bytes], ["1ab223cd4", 5]);
  attachments.clear();
  assert.deepEqual([attachments.within(buffer), attachments.bytes], [[buffer], 0]);
});
