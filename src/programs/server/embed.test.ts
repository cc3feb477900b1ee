import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ManualTime } from "#fakes";
import { diagnose, type Finding } from "#runbook";
import { asGuest } from "./embed.ts";

test("failed: a fault keeps the member from serving → resolves once it has lasted over 30 s", async () => {
  const time = new ManualTime();
  const fault = { ...diagnose("corrupt-member", { name: "m1" }), isBlocking: true };
  let faults: Finding[] = [];
  await using member = asGuest(
    {
      clientUrls: [],
      metricsUrls: [],
      memberId: "1",
      clusterId: "2",
      serving: Promise.resolve(undefined),
      failed: new Promise(() => {}),
      faults: () => faults,
      close: () => Promise.resolve(),
    },
    time,
  );
  const failureAfter = (seconds: number, found: Finding[]) => {
    faults = found;
    for (let passed = 0; passed < seconds; passed += 1) time.advance(1_000);
    return Promise.race([member.failed, setImmediate(undefined)]);
  };
  assert.equal(await failureAfter(30, [fault]), undefined);
  assert.equal(await failureAfter(40, [{ ...fault, isBlocking: false }]), undefined);
  assert.equal(await failureAfter(30, [fault]), undefined);
  assert.match(String(await failureAfter(1, [fault])), /alarm CORRUPT/);
});
