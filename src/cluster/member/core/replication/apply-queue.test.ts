import assert from "node:assert/strict";
import { test } from "node:test";
import type { Applying, ApplyOutcome } from "#apply";
import { type Sliced, SlicedTask } from "#base";
import { type EtcdError, errors } from "#errors";
import { ManualTime } from "#fakes";
import { type Entry, EntryType, marshalRaftRequest, type RaftRequest } from "#wire";
import { ApplyQueue } from "./apply-queue.ts";
import { APPLY_SLICE_ENTRIES } from "../common/limits.ts";
import { Proposals } from "./proposals.ts";

const EMPTY = Buffer.alloc(0);

function requestOf(sequence: number): RaftRequest {
  return {
    header: { memberPrefix: 1, sequence, username: "", authRevision: 0 },
    operation: { kind: "leaseRevoke", leaseRevoke: { id: BigInt(sequence) } },
  };
}

function entryOf(index: number, data = marshalRaftRequest(requestOf(index))): Entry {
  return { type: EntryType.NORMAL, term: 1, index, data };
}

function entriesOf(count: number, from = 1): Entry[] {
  return Array.from({ length: count }, (_, at) => entryOf(from + at));
}

function setUp(
  apply: (index: number) => Applying = () => ({ kind: "leaseCheckpoint" }),
  isRepairable = () => false,
) {
  const time = new ManualTime();
  const proposals = new Proposals(1);
  /** The calls to the applier, as text: "3 waited" means entry 3 was applied for a local client. */
  const steps: string[] = [];
  const answers: string[] = [];
  const broken: unknown[] = [];
  const store = { isBehind: false, durableCommit: 1_000_000 };
  const queue = new ApplyQueue({
    timers: time,
    proposals,
    applier: {
      applyRequest: ({ index }, _request, isWaited) => {
        steps.push(isWaited ? `${index} waited` : `${index}`);
        return apply(index);
      },
      lastWork: 0,
      applyConfChange: ({ index }) => void steps.push(`conf ${index}`),
      pass: ({ index }) => void steps.push(`pass ${index}`),
      appliedTo: (index) => void steps.push(`to ${index}`),
    },
    isRepairable,
    onSlice: () => undefined,
    ensureCommit: (index) => store.durableCommit >= index,
    isHeldBack: () => store.isBehind,
    onBroken: (error) => {
      broken.push(error);
      proposals.refuseAll(errors.Stopped);
    },
  });
  const propose = (sequence: number) => {
    const request = requestOf(sequence);
    proposals.add({
      data: marshalRaftRequest(request),
      request,
      waiter: {
        done: () => void answers.push(`${sequence}`),
        refused: (error: EtcdError) => void answers.push(`${sequence}: ${error.id}`),
      },
      atMs: 0,
      isLeaders: false,
      term: 1,
    });
  };
  return { time, proposals, steps, answers, broken, store, queue, propose };
}

test("ApplyQueue: applies entries in order, answers waiters, then reports the applied index", () => {
  const { queue, steps, answers, propose } = setUp((index) =>
    index === 2 ? errors.LeaseNotFound : { kind: "leaseCheckpoint" },
  );
  propose(1);
  propose(2);
  let isDone = false;
  queue.push(entriesOf(3), () => {
    isDone = true;
  });
  assert.deepEqual(steps, ["1 waited", "2 waited", "3", "to 3"]);
  assert.deepEqual(answers, ["1", "2: LeaseNotFound"]);
  assert.equal(isDone, true);
  assert.equal(queue.isEmpty, true);
});

test("ApplyQueue: a long batch is applied over several event-loop iterations, APPLY_SLICE_ENTRIES at a time", () => {
  const { queue, steps, time } = setUp();
  const done: number[] = [];
  const all = entriesOf(2 * APPLY_SLICE_ENTRIES + 1, 1_000);
  queue.push(all, () => done.push(1));
  assert.equal(steps.length, APPLY_SLICE_ENTRIES + 1);
  assert.equal(steps.at(-1), `to ${1_000 + APPLY_SLICE_ENTRIES - 1}`);
  assert.deepEqual(done, []);
  time.turn();
  assert.equal(steps.at(-1), `to ${1_000 + 2 * APPLY_SLICE_ENTRIES}`);
  assert.deepEqual(done, [1]);
});

test("ApplyQueue: queued batches share one limit of entries per event-loop iteration, and complete in order", () => {
  const { queue, steps, store, time } = setUp();
  store.isBehind = true;
  const done: number[] = [];
  const half = APPLY_SLICE_ENTRIES / 2;
  for (const at of [0, 1, 2]) queue.push(entriesOf(half, 1 + at * half), () => done.push(at));
  store.isBehind = false;
  // Even pushing no entries makes the queue apply one iteration's worth of those queued.
  queue.push([], () => done.push(3));
  assert.equal(steps.at(-1), `to ${APPLY_SLICE_ENTRIES}`);
  assert.deepEqual(done, [0, 1]);
  time.turn();
  assert.deepEqual(done, [0, 1, 2, 3]);
});

test("ApplyQueue: entries pushed from a batch's completion callback are applied in a later event-loop iteration", () => {
  const { queue, steps, time } = setUp();
  queue.push(entriesOf(1), () => queue.push(entriesOf(1, 2), () => undefined));
  assert.deepEqual(steps, ["1", "to 1"]);
  time.turn();
  assert.deepEqual(steps, ["1", "to 1", "2", "to 2"]);
});

test("ApplyQueue: empty entries and configuration changes go to their own handlers", () => {
  const { queue, steps } = setUp();
  const entries = [
    entryOf(1, EMPTY),
    entryOf(2, EMPTY),
    { ...entryOf(3), type: EntryType.CONF_CHANGE },
    { ...entryOf(4), type: EntryType.CONF_CHANGE_V2 },
  ];
  queue.push(entries, () => undefined);
  assert.deepEqual(steps, ["pass 1", "pass 2", "conf 3", "conf 4", "to 4"]);
});

test("ApplyQueue: stops at an undecodable entry instead of skipping it", () => {
  const { queue, steps, broken, time } = setUp();
  const entries = [entryOf(1, EMPTY), entryOf(2, Buffer.of(0xff, 0xff)), entryOf(3, EMPTY)];
  queue.push(entries, () => assert.fail("the batch is not complete"));
  time.turn();
  assert.deepEqual(steps, ["pass 1"]);
  assert.match(String(broken), /cannot apply log entry 2/);
});

test("ApplyQueue: applies nothing while the store's commits lag behind", () => {
  const { queue, steps, store, time } = setUp();
  store.isBehind = true;
  queue.push(entriesOf(1), () => undefined);
  time.turn();
  assert.deepEqual(steps, []);
  queue.wake();
  time.turn();
  assert.deepEqual(steps, [], "it is still behind");
  store.isBehind = false;
  queue.wake();
  time.turn();
  assert.deepEqual(steps, ["1", "to 1"]);
});

// Regression: the proposal was no longer tracked when its apply failed, so its client never got an
// answer.
test("ApplyQueue: if the applier throws, the queue stops and the entry's waiter is refused", () => {
  const { queue, answers, broken, steps, propose, time } = setUp(() => {
    throw new Error("record at key x: bad checksum");
  });
  propose(1);
  propose(2);
  queue.push(entriesOf(2), () => assert.fail("nothing was applied"));
  assert.match(String(broken[0]), /bad checksum/);
  assert.deepEqual(answers, ["1: Stopped", "2: Stopped"]);
  queue.push(entriesOf(1, 3), () => assert.fail("it has stopped"));
  time.turn();
  assert.deepEqual(steps, ["1 waited"]);
  assert.equal(broken.length, 1);
});

/** Regression: the first batch's bytes stayed counted as in flight, which throttled applies. */
test("ApplyQueue: a batch completes even if a later batch in the same event-loop iteration hits a corrupt record", () => {
  const damage = { isThere: true };
  const { time, queue, store } = setUp(
    (index) => {
      if (index === 3 && damage.isThere) throw new Error("record at key x: bad checksum");
      return { kind: "leaseCheckpoint" };
    },
    () => {
      store.isBehind = true;
      return true;
    },
  );
  const done: string[] = [];
  store.isBehind = true;
  queue.push(entriesOf(2), () => void done.push("1-2"));
  queue.push(entriesOf(1, 3), () => void done.push("3"));
  store.isBehind = false;
  queue.wake();
  time.turn();
  assert.deepEqual(done, ["1-2"]);
  // The store was replaced with another member's.
  damage.isThere = false;
  store.isBehind = false;
  queue.wake();
  time.turn();
  assert.deepEqual(done, ["1-2", "3"]);
});

test("ApplyQueue: stop discards the queued entries", () => {
  const { queue, steps, time } = setUp();
  queue.push(entriesOf(APPLY_SLICE_ENTRIES + 1), () => assert.fail("it was stopped"));
  queue.stop();
  time.turn();
  assert.equal(steps.at(-1), `to ${APPLY_SLICE_ENTRIES}`);
  assert.equal(queue.isEmpty, true);
});

test("ApplyQueue: skipQueued completes queued batches without applying them", () => {
  const { queue, steps, store } = setUp();
  store.isBehind = true;
  let isDone = false;
  queue.push(entriesOf(3), () => {
    isDone = true;
  });
  queue.skipQueued();
  assert.equal(isDone, true);
  assert.equal(queue.isEmpty, true);
  assert.deepEqual(steps, []);
});

// Regression: a member exited on its removal, but the leader crashed, lost the commit index, and
// still needed that member for quorum (docs/internals/replication.md).
test("ApplyQueue: a configuration change and later entries wait for a durable commit index (CL-05, RA-04)", () => {
  const { queue, steps, store, time } = setUp();
  store.durableCommit = 2;
  const change: Entry = { type: EntryType.CONF_CHANGE, term: 1, index: 3, data: EMPTY };
  let isDone = false;
  queue.push([entryOf(2), change, entryOf(4)], () => {
    isDone = true;
  });
  assert.deepEqual(steps, ["2", "to 2"]);
  time.turn();
  queue.wake();
  time.turn();
  assert.equal(time.hasSoon, false, "nothing is tried until it is woken");
  assert.deepEqual(steps, ["2", "to 2"]);
  store.durableCommit = 3;
  queue.wake();
  time.turn();
  assert.deepEqual(steps, ["2", "to 2", "conf 3", "4", "to 4"]);
  assert.equal(isDone, true);
});

/** Regression: 256 transactions of 128 puts each blocked the event loop for 100 ms. */
test("ApplyQueue: a transaction's operations count towards the limit of entries applied per event-loop iteration", () => {
  const { queue, steps } = setUp();
  const put = { key: "k", value: EMPTY, lease: 0n, prevKv: false };
  const success = Array.from({ length: 128 }, () => ({
    kind: "put" as const,
    put: { ...put, ignoreValue: false, ignoreLease: false },
  }));
  const txn = { compare: [], success, failure: [] };
  const data = marshalRaftRequest({ ...requestOf(1), operation: { kind: "txn", txn } });
  const entries = Array.from({ length: 256 }, (_, at) => entryOf(at + 1, data));
  queue.push(entries, () => undefined);
  assert.deepEqual(steps, ["1", "2", "to 2"]);
});

/** An entry that is applied in three steps. Appends "ended" to `log`, even if it fails. */
function* largeEntry(log: string[], error?: Error): Sliced<ApplyOutcome> {
  try {
    yield;
    yield;
    if (error !== undefined) throw error;
    return { kind: "leaseCheckpoint" };
  } finally {
    log.push("ended");
  }
}

function withLargeSecond(error?: Error) {
  const log: string[] = [];
  const all = setUp((index) =>
    index === 2 ? SlicedTask.start(largeEntry(log, error)) : { kind: "leaseCheckpoint" },
  );
  all.propose(2);
  all.queue.push(entriesOf(3), () => log.push("done"));
  return { ...all, log };
}

test("ApplyQueue: a large entry finishes even if the store is behind, and the next one waits", () => {
  const { queue, steps, answers, store, time } = withLargeSecond();
  assert.deepEqual([steps, answers], [["1", "2 waited", "to 1"], []]);
  store.isBehind = true;
  time.turn();
  assert.deepEqual([steps.slice(3), answers], [["to 2"], ["2"]]);
  store.isBehind = false;
  queue.wake();
  time.turn();
  assert.deepEqual(steps.slice(4), ["3", "to 3"]);
});

test("ApplyQueue: stop cancels a half-applied entry and refuses its waiter", () => {
  const { queue, answers, log, time, steps } = withLargeSecond();
  queue.stop();
  time.turn();
  assert.deepEqual([answers, log, steps.at(-1)], [["2: Stopped"], ["ended"], "to 1"]);
});

test("ApplyQueue: if a later step of a large entry throws, the queue stops and the waiter is refused once", () => {
  const { answers, broken, time } = withLargeSecond(new Error("bad checksum"));
  time.turn();
  assert.deepEqual([answers, broken.length], [["2: Stopped"], 1]);
});
