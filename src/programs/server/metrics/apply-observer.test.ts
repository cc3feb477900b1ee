import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { Logger } from "#io";
import { ManualTime } from "#fakes";
import { ApplyObserver } from "./apply-observer.ts";
import { CallObserver } from "./call-observer.ts";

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

test("durations: docs/reference/metrics.md lists every metric of the observers", () => {
  const page = readFileSync(
    new URL("../../../../docs/reference/metrics.md", import.meta.url),
    "utf8",
  );
  const flags = { metrics: "basic" };
  const logger = {} as Logger;
  const observers = [new ApplyObserver(1, time, logger), new CallObserver(flags)];
  for (const { name, type, help } of observers.flatMap((observer) => observer.metrics())) {
    assert.ok(page.includes(`| \`${name}\` | ${type} | ${help} |`), name);
  }
});
