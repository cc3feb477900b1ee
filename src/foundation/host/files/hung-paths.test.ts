import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { reachFileSystem, reportingHang, respondsInTime } from "./hung-paths.ts";

test("respondsInTime: a response → true; an error → rejected", async () => {
  assert.equal(await respondsInTime(reachFileSystem("/no/such/path")), true);
  await assert.rejects(respondsInTime(Promise.reject(new Error("denied"))), /denied/);
});

test("reportingHang: an overdue request → reported, and its result still arrives", async () => {
  const [slow, failing] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()];
  const reported = reportingHang(slow.promise, () => slow.resolve("reported"));
  assert.equal(await respondsInTime(failing.promise), false);
  assert.equal(await reported, "reported");
  // A late error must not end the process as an unhandled rejection.
  failing.reject(new Error("late"));
  await setImmediate();
});
