import assert from "node:assert/strict";
import { test } from "node:test";
import { KeySlots } from "./key-slots.ts";

test("KeySlots: usedBytes counts short, long and leased keys, and is 0 once they are released", () => {
  const slots = new KeySlots();
  const held = [slots.allocate("k".repeat(24))];
  assert.equal(slots.usedBytes, 32);
  slots.setLease(held[0], 7n);
  assert.equal(slots.usedBytes, 32 + 40 + 20);
  held.push(slots.allocate("k".repeat(5_000)), slots.allocate("k".repeat(100_000)));
  assert.ok(slots.usedBytes > 105_000 && slots.usedBytes < 120_000);
  for (const slot of held) slots.release(slot);
  assert.equal(slots.usedBytes, 0);
});
