import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { StopTimer } from "./signal-escalation.ts";

const ESCALATION = [
  { signal: "SIGINT", atMs: 0 },
  { signal: "SIGTERM", atMs: 500 },
  { signal: "SIGKILL", atMs: 1_000 },
] as const;

function setUp(deadlineMs: number) {
  const time = new ManualTime();
  const startMs = time.monotonicMs();
  const pause = { ms: 0 };
  const clock = { wallMs: () => 0, monotonicMs: () => time.monotonicMs() - startMs + pause.ms };
  const sent: string[] = [];
  const timer = new StopTimer({ clock, timers: time }, ESCALATION, deadlineMs, (signal) => {
    sent.push(`${signal}@${clock.monotonicMs()}`);
  });
  return { time, pause, sent, timer };
}

test("StopTimer: extending the deadline delays the stop signals, unless one was already sent", () => {
  const { time, sent, timer } = setUp(1_000);
  timer.extend(2_000);
  time.advance(2_100);
  timer.extend(9_000);
  time.advance(900);
  assert.deepEqual(sent, ["SIGINT@2000", "SIGTERM@2500", "SIGKILL@3000"]);
  assert.ok(timer.hasExpired);
});

test("StopTimer: stop() signals at once and does not count as expiry; cancel() ends the signals", () => {
  const { time, sent, timer } = setUp(9_000);
  timer.stop();
  timer.cancel();
  time.advance(20_000);
  assert.deepEqual([sent, timer.hasExpired], [["SIGINT@0"], false]);
});

test("StopTimer: after a suspend past all signal times, sends only SIGKILL, repeatedly", () => {
  const { time, pause, sent } = setUp(1_000);
  pause.ms = 60_000;
  time.advance(500);
  assert.ok(sent.length > 1 && sent.every((line) => line.startsWith("SIGKILL")), String(sent));
});
