import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { Scheduler } from "#scheduler";
import {
  emptyPutRequest,
  marshalRaftRequest,
  emptyConfState,
  emptyRaftMessage,
  type Entry,
  EntryType,
  type Message,
  MessageType,
} from "#wire";
import { TermRuns } from "#wal";
import { unreached } from "../../../../../test/support/fixtures/local-store.ts";
import { MEMBER_SETTINGS } from "../../../../../test/support/fixtures/member-settings.ts";
import { Driver } from "./driver.ts";
import { ReadyLoop } from "./ready-loop.ts";
import { LOG_WAITING_BYTES_MAX } from "../common/limits.ts";
import { RaftStorage } from "../log/raft-storage.ts";

/** The number of log entries: enough that applying them takes three event-loop iterations. */
const COUNT = 600;
const TURN_MS = 0.01;
const MEMORY_BYTES = 1_000_000;
const CONF_STATE = { ...emptyConfState(), voters: [1n, 2n, 3n] };

/** Follower 1 of leader 2. The last entry of its log is a configuration change. */
function setUp(isStateVoid = false) {
  const time = new ManualTime();
  const entries = Array.from({ length: COUNT }, (_, at): Entry => {
    const type = at + 1 === COUNT ? EntryType.CONF_CHANGE : EntryType.NORMAL;
    return { type, term: 1, index: at + 1, data: Buffer.alloc(0) };
  });
  const terms = new TermRuns(0, 0);
  for (const { index, term } of entries) terms.append(index, term);
  // The commit of the last entry is not on disk.
  const hardState = { term: 1, vote: 2n, commit: COUNT - 1 };
  const storage = new RaftStorage({
    log: { hardState, confState: CONF_STATE, applied: 0, terms, entries },
    load: () => Promise.reject(new Error("all is in memory")),
    cacheBytesMax: MEMORY_BYTES,
    memoryBytesMax: MEMORY_BYTES,
    snapshotMetadata: () => undefined,
    onLoadFailed: () => undefined,
  });
  const log = { waitingBytes: 0, append: () => Promise.resolve(), setCommit: () => undefined };
  const store = { isApplyHeld: false };
  const changed: number[] = [];
  const installed: number[] = [];
  const filter = { isOpen: true, takes: () => filter.isOpen };
  const options = {
    id: 1n,
    storage,
    network: { send: () => undefined },
    timers: {
      after: (delayMs: number, run: () => void) => time.after(delayMs, run),
      every: unreached,
      soon: (run: () => void) => void time.after(TURN_MS, run),
    },
    entropy: { bytes: (count: number) => Buffer.alloc(count, 3) },
    clock: new ManualTime(),
    scheduler: new Scheduler(time, time),
    settings: { ...MEMBER_SETTINGS, heartbeatMs: 100, electionTimeoutMs: 1_000, preVote: true },
  };
  const driver = new Driver(options);
  const loop: ReadyLoop = new ReadyLoop({
    ...options,
    driver,
    wal: log,
    hardState,
    applier: {
      applyRequest: () => ({ kind: "leaseCheckpoint" }),
      pass: () => undefined,
      lastWork: 0,
      applyConfChange: ({ index }: Entry) => void changed.push(index),
      appliedTo: (index: number) => storage.setApplied(index),
    },
    isHeldBack: () => false,
    isApplyHeld: () => store.isApplyHeld,
    detector: filter,
    outbox: {
      send: () => undefined,
      flush: () => undefined,
      addDigest: () => undefined,
      sendSnapshot: unreached,
    },
    events: {
      leadershipChanged: () => undefined,
      ...{ evidence: unreached, followerAnswered: unreached },
      damaged: unreached,
      installSnapshot: async ({ metadata }: { metadata: { index: number; term: number } }) => {
        await loop.allApplied(() => isStateVoid);
        storage.installSnapshot(metadata);
        installed.push(metadata.index);
      },
      broken: (error: Error) => assert.fail(error),
    },
  });
  const receive = (message: Partial<Message>): void => {
    loop.receive({ ...emptyRaftMessage(), from: 2n, to: 1n, term: 1, ...message });
  };
  const run = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 1) {
      time.advance(1);
      await new Promise((resolve) => void setImmediate(resolve));
    }
  };
  return {
    time,
    driver,
    loop,
    raft: driver.status,
    filter,
    log,
    store,
    receive,
    run,
    changed,
    installed,
  };
}

/**
 * Regression: a deadlock. The change waited for a durable commit index, the snapshot install
 * blocked that write, and the install waited for the change.
 */
test("ReadyLoop: a snapshot install and a committed configuration change that is still queued do not deadlock", async () => {
  const { time, driver, loop, raft, receive, run, changed, installed } = setUp();
  receive({ type: MessageType.HEARTBEAT, commit: COUNT });
  driver.wake();
  // The first entries are applied; the change is still queued.
  time.advance(1.5 * TURN_MS);
  const metadata = { index: 5_000, term: 1, confState: CONF_STATE };
  receive({ type: MessageType.SNAP, snapshot: { data: Buffer.alloc(0), metadata } });
  await run(20);
  assert.deepEqual([changed, installed], [[COUNT], [5_000]]);
  assert.equal(raft.hasSnapshot, false);
  loop.stop();
});

/**
 * Regression: a configuration change that was skipped when a snapshot replaced a corrupt store
 * stayed marked as waiting, so the member never exited when it was removed.
 */
test("ReadyLoop: a snapshot that replaces a corrupt state resets isChangeWaiting for the configuration change that it skips", async () => {
  const { time, driver, loop, raft, receive, run, changed, installed } = setUp(true);
  receive({ type: MessageType.HEARTBEAT, commit: COUNT });
  driver.wake();
  // Advance time synchronously, so that no WAL write can complete.
  time.advance(10 * TURN_MS);
  assert.equal(raft.isChangeWaiting, true);
  const metadata = { index: 5_000, term: 1, confState: CONF_STATE };
  receive({ type: MessageType.SNAP, snapshot: { data: Buffer.alloc(0), metadata } });
  driver.wake();
  time.advance(10 * TURN_MS);
  await run(20);
  assert.deepEqual([changed, installed], [[], [5_000]]);
  assert.equal(raft.isChangeWaiting, false);
  loop.stop();
});

/**
 * Regression: a leader that detected its own disk rollback stopped ticking, so check-quorum never
 * fired and it claimed leadership alongside its successor.
 */
test("ReadyLoop: a leader that is quarantined after a disk rollback steps down (thesis 6.2)", async () => {
  const { driver, loop, raft, filter, receive, run } = setUp();
  receive({ type: MessageType.HEARTBEAT, commit: COUNT });
  await run(20);
  driver.forgetLeader();
  driver.campaign(true);
  await run(5);
  receive({ type: MessageType.PRE_VOTE_RESP, term: 2 });
  await run(5);
  receive({ type: MessageType.VOTE_RESP, term: 2 });
  await run(5);
  assert.equal(raft.isLeader, true);
  filter.isOpen = false;
  for (let tick = 0; tick < 20; tick += 1) driver.tick(false);
  assert.deepEqual([raft.isLeader, raft.leader], [false, 0n]);
  // It does not campaign again.
  for (let tick = 0; tick < 40; tick += 1) driver.tick(false);
  driver.campaign(false);
  assert.equal(raft.role, "follower");
  loop.stop();
});

/** Regression: 512 in-flight appends of 1 MB overflowed the follower's WAL queue and killed it. */
test("ReadyLoop: a follower drops appends while its WAL queue is full, and accepts them later", () => {
  const { loop, raft, log, receive } = setUp();
  const entry = { type: EntryType.NORMAL, term: 1, index: COUNT + 1, data: Buffer.from("x") };
  const append = { type: MessageType.APP, index: COUNT, logTerm: 1, entries: [entry] };
  log.waitingBytes = LOG_WAITING_BYTES_MAX + 1;
  receive(append);
  assert.equal(raft.lastIndex, COUNT);
  receive({ type: MessageType.HEARTBEAT, commit: COUNT });
  assert.equal(raft.committed, COUNT, "the leader is heard all the same");
  log.waitingBytes = 0;
  receive(append);
  assert.equal(raft.lastIndex, COUNT + 1);
  loop.stop();
});

/** Regression: a quarantined member applied nothing and kept every new entry in memory. */
test("ReadyLoop: a follower that cannot apply accepts entries only up to its memory limit", async () => {
  const { loop, raft, store, receive, run } = setUp();
  store.isApplyHeld = true;
  const put = { ...emptyPutRequest(), key: "k", value: Buffer.alloc(MEMORY_BYTES / 4) };
  const header = { memberPrefix: 9, sequence: 1, username: "", authRevision: 0 };
  const data = marshalRaftRequest({ header, operation: { kind: "put", put } });
  const append = (index: number): void => {
    const entry = { type: EntryType.NORMAL, term: 1, index, data };
    receive({
      type: MessageType.APP,
      index: index - 1,
      logTerm: 1,
      commit: index,
      entries: [entry],
    });
  };
  for (let count = 1; count <= 10; count += 1) {
    append(raft.lastIndex + 1);
    await run(1);
  }
  assert.equal(raft.lastIndex, COUNT + 4);
  store.isApplyHeld = false;
  loop.storeCaughtUp();
  await run(20);
  assert.equal(raft.applied, COUNT + 4);
  append(COUNT + 5);
  assert.equal(raft.lastIndex, COUNT + 5);
  loop.stop();
});

test("ReadyLoop: a single append is written at once, and several are batched until the end of the event-loop iteration", async () => {
  const { time, loop, log, receive, run } = setUp();
  let writes = 0;
  log.append = () => {
    writes += 1;
    return Promise.resolve();
  };
  const append = (index: number): void => {
    const entry = { type: EntryType.NORMAL, term: 1, index, data: Buffer.alloc(0) };
    receive({ type: MessageType.APP, index: index - 1, logTerm: 1, entries: [entry] });
  };
  append(COUNT + 1);
  await Promise.resolve();
  assert.equal(writes, 1);
  await run(20);
  append(COUNT + 2);
  append(COUNT + 3);
  await new Promise((resolve) => void setImmediate(resolve));
  assert.equal(writes, 1);
  time.advance(TURN_MS);
  assert.equal(writes, 2, "both together");
  loop.stop();
});

test("ReadyLoop: a follower whose log memory is full of uncommitted entries takes the append that commits them", async () => {
  const { loop, raft, receive, run } = setUp();
  receive({ type: MessageType.HEARTBEAT, commit: COUNT });
  await run(50);
  const put = { ...emptyPutRequest(), key: "k", value: Buffer.alloc(2 * MEMORY_BYTES) };
  const header = { memberPrefix: 9, sequence: 1, username: "", authRevision: 0 };
  const data = marshalRaftRequest({ header, operation: { kind: "put", put } });
  for (const index of [COUNT + 1, COUNT + 2]) {
    const entries = [{ type: EntryType.NORMAL, term: 1, index, data }];
    receive({ type: MessageType.APP, index: index - 1, logTerm: 1, commit: COUNT, entries });
    await run(5);
    assert.equal(raft.lastIndex, index);
  }
  loop.stop();
});
