import assert from "node:assert/strict";
import { test } from "node:test";
import { afterCallback } from "./after-callback.ts";

test("after callback: runs when the present one has, before the event loop goes on", async () => {
  const order: string[] = [];
  const nextTurn = new Promise((resolve) => void setImmediate(() => resolve(order.push("loop"))));
  afterCallback(() => order.push("after"));
  order.push("present");
  await nextTurn;
  assert.deepEqual(order, ["present", "after", "loop"]);
});
