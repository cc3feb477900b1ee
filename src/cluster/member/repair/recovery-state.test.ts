import assert from "node:assert/strict";
import { test } from "node:test";
import { AssertionError } from "#base";
import { type Loss, lossIn, withLoss } from "#datadir";
import { afterRecording, transition } from "./recovery-state.ts";

const EPOCH = { epoch: 2, nonce: 7, base: 0 };
const loss: Loss = { reason: "rolled-back", evidence: "log diverges, in other words" };

test("afterRecording: the next state depends on the loss's reason, not on its text", () => {
  const next = (one: Loss) => afterRecording(lossIn(withLoss(EPOCH, one)) as Loss).name;
  assert.equal(next(loss), "requesting");
  assert.equal(next({ reason: "diverged", evidence: "reworded" }), "awaiting-operator");
});

test("lossIn: the reason of a loss stored by Holdfast 0.2 is derived from its text", () => {
  const texts = ["its data directory was empty", "log diverges at index 9", "peers saw term 3"];
  const reasons = texts.map((lost) => lossIn({ ...EPOCH, lost })?.reason);
  assert.deepEqual(reasons, ["empty", "diverged", "rolled-back"]);
});

test("transition: illegal steps fail an assertion, such as a request before the loss is recorded or by a diverged member", () => {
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
