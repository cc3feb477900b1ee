import assert from "node:assert/strict";
import { test } from "node:test";
import { afterCallback } from "./after-callback.ts";

test("afterCallback: runs after the current callback and before the event loop continues", async () => {
  const order: string[] = [];
  const nextTurn = new Promise((resolve) => void setImmediate(() => resolve(order.push("loop"))));
  afterCallback(() => order.push("after"));
  order.push("present");
  await nextTurn;
  assert.deepEqual(order, ["present", "after", "loop"]);
});
