import assert from "node:assert/strict";
import { test } from "node:test";
import { AssertionError } from "#base";
import { type Loss, lossIn, withLoss } from "#datadir";
import { afterRecording, transition } from "./recovery-state.ts";

const EPOCH = { epoch: 2, nonce: 7, base: 0 };
const loss: Loss = { reason: "rolled-back", evidence: "log diverges, in other words" };

test("afterRecording: the recovery state after a data loss depends on its reason code, not on its description", () => {
  const next = (one: Loss) => afterRecording(lossIn(withLoss(EPOCH, one)) as Loss).name;
  assert.equal(next(loss), "requesting");
  assert.equal(next({ reason: "diverged", evidence: "reworded" }), "awaiting-operator");
});

test("lossIn: the reason code of a data loss recorded by Holdfast 0.2 is derived from its description", () => {
  const texts = ["its data directory was empty", "log diverges at index 9", "peers saw term 3"];
  const reasons = texts.map((lost) => lossIn({ ...EPOCH, lost })?.reason);
  assert.deepEqual(reasons, ["empty", "diverged", "rolled-back"]);
});

test("transition: illegal steps fail an assertion, such as requesting replacement before the data loss is recorded, or when its log has forked", () => {
  const diverged: Loss = { ...loss, reason: "diverged" };
  const illegal = [
    [{ name: "healthy" }, { name: "requesting", loss }],
    [{ name: "duplicate" }, { name: "recording", loss }],
    [
      { name: "recording", loss: diverged },
      { name: "requesting", loss: diverged },
    ],
  ] as const;
  for (const [from, to] of illegal) assert.throws(() => transition(from, to), AssertionError);
});
