import assert from "node:assert/strict";
import { test } from "node:test";
import type { Logger } from "#io";
import { ManualTime } from "#fakes";
import { ApplyObserver } from "./apply-observer.ts";

const time = new ManualTime();

test("ApplyObserver: counts every slow apply, but logs only ten of a burst", () => {
  const warnings: string[] = [];
  const logger = { warn: (message: string) => void warnings.push(message) } as Logger;
  const observer = new ApplyObserver(100, time, logger);
  observer.applied("put", true, time.monotonicMs() - 100);
  for (let count = 0; count < 25; count += 1)
    observer.applied("txn", true, time.monotonicMs() - 101);
  assert.equal(warnings.length, 10);
  const slow = observer.metrics().find(({ name }) => name === "etcd_server_slow_apply_total");
  assert.deepEqual(slow?.type === "counter" && slow.samples(), [{ value: 25 }]);
});
