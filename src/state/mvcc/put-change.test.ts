import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { PutChange } from "./put-change.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

function changeOfLargeRequest(): { change: PutChange; request: WeakRef<ArrayBufferLike> } {
  const request = Buffer.allocUnsafeSlow(1_500_000);
  const pair = { key: "k", createRevision: 2, modRevision: 2, version: 1, lease: 0n };
  const change = new PutChange({ ...pair, value: request.subarray(0, 1) }, 0);
  return { change, request: new WeakRef(request.buffer) };
}

/** Regression: with one stalled watch, 32 MB of history retained gigabytes of requests. */
test("PutChange: releases the request buffer once its record is encoded", async () => {
  const { change, request } = changeOfLargeRequest();
  assert.ok(change.record.length < 100);
  await turn();
  collectGarbage();
  assert.equal(request.deref(), undefined);
  assert.equal(change.key, "k");
});
