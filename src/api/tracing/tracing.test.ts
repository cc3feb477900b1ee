import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fakeLogger, ManualTime } from "#fakes";
import type { LogFields } from "#io";
import { hrTimeToMilliseconds } from "@opentelemetry/core";
import {
  CallQueue,
  type CallQueueOptions,
  QUEUED_SPANS_MAX,
  type TracedCall,
} from "./call-queue.ts";
import { CallRecorder, type RecordedCall, STAGES_MAX, type Stage } from "./call-recorder.ts";
import { CallSpans } from "./call-spans.ts";
import { ExporterSettingError, openExporter } from "./exporter.ts";
import { BATCHES_MAX, LogTimes } from "./log-times.ts";
import { sampledParentOf } from "./sampling.ts";

function setUp() {
  const time = { nowMs: 0, originMs: 1_000_000 };
  const clock = { monotonicMs: () => time.nowMs, wallMs: () => time.originMs + time.nowMs };
  const logTimes = new LogTimes(clock);
  const calls: RecordedCall[] = [];
  const onEnded = (call: RecordedCall): void => void calls.push(call);
  const recorder = new CallRecorder({ clock, logTimes, startMs: 0, hasStages: true, onEnded });
  /** Runs the steps at 1 ms, 2 ms and so on, and describes the stages of the call. */
  const play = (...steps: (() => void)[]): string[] => {
    for (const step of steps) {
      time.nowMs += 1;
      step();
    }
    return calls.flatMap(({ stages }) => stages.map(describe));
  };
  return { time, clock, logTimes, recorder, calls, play };
}

function describe({ name, startMs, endMs, child }: Stage): string {
  return `${name} ${startMs}-${endMs}${child === undefined ? "" : ` (${describe(child)})`}`;
}

test("CallRecorder: a write → the times of its own WAL write and commit", () => {
  const { logTimes, recorder, play } = setUp();
  const stages = play(
    () => recorder.enter("queue"),
    () => recorder.leave(),
    () => recorder.enter("queue"),
    () => recorder.enter("raft"),
    () => logTimes.writing(6, 9),
    () => logTimes.writing(7, 8),
    () => logTimes.writing(9, 9),
    () => logTimes.durable(8),
    () => logTimes.durable(9),
    () => logTimes.committed(6),
    () => logTimes.committed(7),
    () => logTimes.committed(9),
    () => recorder.applying(7),
    () => recorder.ended(0),
  );
  assert.deepEqual(stages, [
    "queue 0-4",
    "raft 4-11 (disk 6-8)",
    "apply_wait 11-13",
    "apply 13-14",
  ]);
});

test("CallRecorder: applied before its own write is durable → the disk span says so", () => {
  const { logTimes, recorder, calls, play } = setUp();
  const stages = play(
    () => recorder.enter("raft"),
    () => logTimes.writing(1, 2),
    () => recorder.applying(1),
    () => recorder.ended(0),
  );
  assert.equal(stages[0], "raft 1-3 (disk 2-3)");
  assert.deepEqual(calls[0]?.stages[0]?.child?.attributes, {
    "wal.entries": 2,
    "wal.synced": false,
  });
});

test("CallRecorder: a call that ends in a stage → reported once, and never changed", () => {
  const { recorder, play } = setUp();
  const stages = play(
    () => recorder.enter("raft"),
    () => recorder.ended(4),
    () => recorder.enter("raft"),
    () => recorder.applying(1),
    () => recorder.ended(0),
  );
  assert.deepEqual(stages, ["raft 1-2"]);
});

test("CallRecorder and LogTimes: what they keep is bounded", () => {
  const { logTimes, recorder, play } = setUp();
  for (let index = 0; index <= BATCHES_MAX; index += 1) {
    recorder.enter(index % 2 === 0 ? "read" : "queue");
    logTimes.writing(index, index);
  }
  assert.equal(play(() => recorder.ended(0)).length, STAGES_MAX);
  assert.deepEqual([logTimes.writeOf(0), logTimes.writeOf(1)?.first], [undefined, 1]);
});

test("sampledParentOf: a valid traceparent decides, and otherwise the rate", () => {
  const id = "4bf92f3577b34da6a3ce929d0e0e4736";
  const sample = (header: string | undefined, perMillion: number, random = 0.25) => {
    const metadata = (name: string) => (name === "traceparent" ? header : undefined);
    const parent = sampledParentOf({ metadata }, perMillion, () => random);
    return parent && (parent.span?.traceId ?? "new");
  };
  assert.equal(sample(`00-${id}-00f067aa0ba902b7-01`, 0), id);
  assert.equal(sample(`00-${id}-00f067aa0ba902b7-03`, 0), id);
  assert.equal(sample(`00-${id}-00f067aa0ba902b7-00`, 1_000_000), undefined);
  for (const header of [undefined, "", "nonsense", `00-${"0".repeat(32)}-00f067aa0ba902b7-01`]) {
    assert.equal(sample(header, 250_001), "new");
    assert.equal(sample(header, 250_000), undefined);
    assert.equal(sample(header, 0, 0), undefined);
  }
});

test("openExporter: TLS files that cannot be used → an error, never plain text", (t) => {
  for (const [name, path, message] of [
    ["OTEL_EXPORTER_OTLP_CERTIFICATE", "/nonexistent", /cannot read \w+_CERTIFICATE: ENOENT/],
    ["OTEL_EXPORTER_OTLP_CLIENT_KEY", import.meta.filename, /CLIENT_KEY are not a pair/],
  ] as const) {
    t.mock.property(process, "env", { [name]: path });
    assert.throws(
      () => openExporter("127.0.0.1:1", readFileSync),
      (error) => error instanceof ExporterSettingError && message.test(error.message),
    );
    t.mock.reset();
  }
});

function sendTo(send: CallQueueOptions["send"]) {
  const { time, clock } = setUp();
  const timers = new ManualTime(0);
  const warnings: unknown[] = [];
  const logger = { warn: (_: string, fields: LogFields) => warnings.push(fields["dropped-total"]) };
  const queue = new CallQueue({ clock, timers, logger: fakeLogger(logger), send });
  const emit = (): boolean => {
    const { lost } = queue;
    queue.add("/S/M", {}, { code: 0, startMs: 5, endMs: 7, stages: [] });
    return queue.lost === lost;
  };
  return { time, timers, queue, warnings, emit };
}

test("CallQueue: a stalled collector → a full queue and a warning a minute, until it is back", async () => {
  const back = Promise.withResolvers<undefined>();
  let sent = 0;
  const { time, queue, warnings, emit } = sendTo((calls) => {
    sent += calls.length;
    return back.promise;
  });
  let admitted = 0;
  while (emit()) admitted += 1;
  assert.equal(admitted - sent, QUEUED_SPANS_MAX);
  emit();
  time.nowMs += 60_000;
  emit();
  assert.deepEqual(warnings, [1, 3]);
  assert.match(queue.problem ?? "", /more slowly/);
  back.resolve(undefined);
  await queue.flush();
  assert.equal(sent, admitted);
  assert.ok(emit());
  time.nowMs += 60_000;
  assert.equal(queue.problem, undefined);
});

test("CallQueue: a batch is lost → a problem until the next one arrives", async () => {
  const outcomes = ["refused", undefined];
  const { timers, queue, emit } = sendTo(() => Promise.resolve(outcomes.shift()));
  emit();
  await assert.rejects(queue.flush(), /refused/);
  assert.deepEqual([queue.problem, queue.lost], ["refused", 1]);
  emit();
  timers.advance(5_000);
  assert.deepEqual(outcomes, []);
  await queue.flush();
  assert.deepEqual([queue.problem, queue.lost], [undefined, 1]);
});

test("CallSpans: the wall clock is set → later spans follow it", async () => {
  const calls: TracedCall[] = [];
  const { time, queue, emit } = sendTo((batch) => Promise.resolve(void calls.push(...batch)));
  for (const stepMs of [0, 1, 5_000]) {
    time.originMs += stepMs;
    emit();
  }
  await queue.flush();
  const spans = new CallSpans({ serviceName: "etcd", instanceId: "" }).of(calls);
  const starts = spans.map(({ startTime }) => hrTimeToMilliseconds(startTime));
  assert.deepEqual(starts, [1_000_005, 1_000_005, 1_005_006]);
});
