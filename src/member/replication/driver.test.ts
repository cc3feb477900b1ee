import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "../../testing/index.ts";
import {
  emptyPutRequest,
  marshalRaftRequest,
  emptyConfState,
  emptyRaftMessage,
  type Entry,
  EntryType,
  type Message,
  MessageType,
} from "../../wire/index.ts";
import { TermRuns } from "../../wal/index.ts";
import { Driver, type DriverHost, type DriverOptions } from "./driver.ts";
import { LOG_WAITING_BYTES_MAX } from "../limits.ts";
import { RaftStorage } from "../log/raft-storage.ts";

/** Applied in three slices. */
const COUNT = 600;
const TURN_MS = 0.01;
const MEMORY_BYTES = 1_000_000;
const CONF_STATE = { ...emptyConfState(), voters: [1n, 2n, 3n] };

/** Follower 1 of leader 2, with entries in its log of which the last one is a change. */
function setUp(isStateVoid = false) {
  const time = new ManualTime();
  const entries = Array.from({ length: COUNT }, (_, at): Entry => {
    const type = at + 1 === COUNT ? EntryType.CONF_CHANGE : EntryType.NORMAL;
    return { type, term: 1, index: at + 1, data: Buffer.alloc(0) };
  });
  const terms = new TermRuns(0, 0);
  for (const { index, term } of entries) terms.append(index, term);
  // That the last entry is committed is not on the disk.
  const hardState = { term: 1, vote: 2n, commit: COUNT - 1 };
  const storage = new RaftStorage({
    log: { hardState, confState: CONF_STATE, applied: 0, terms, entries },
    load: () => Promise.reject(new Error("all is in memory")),
    cacheBytesMax: MEMORY_BYTES,
    memoryBytesMax: MEMORY_BYTES,
    snapshotMetadata: () => undefined,
    onLoaded: () => undefined,
    onLoadFailed: () => undefined,
  });
  const log = { waitingBytes: 0, append: () => Promise.resolve(), setCommit: () => undefined };
  const store = { isApplyHeld: false };
  const changed: number[] = [];
  const installed: number[] = [];
  const lives = { mayStand: true, takes: () => lives.mayStand, sends: () => lives.mayStand };
  const driver: Driver = new Driver({
    id: 1n,
    log,
    storage,
    hardState,
    network: { send: () => undefined, flush: () => undefined },
    timers: {
      after: (delayMs: number, run: () => void) => time.after(delayMs, run),
      soon: (run: () => void) => void time.after(TURN_MS, run),
    },
    entropy: { bytes: (count: number) => Buffer.alloc(count, 3) },
    nowMs: 0,
    electionTicks: 10,
    preVote: true,
  } as unknown as DriverOptions);
  driver.attach({
    applier: {
      applyRequest: () => ({ kind: "leaseCheckpoint" }),
      pass: () => undefined,
      lastWork: 0,
      applyConfChange: ({ index }: Entry) => void changed.push(index),
      appliedTo: (index: number) => storage.setApplied(index),
    },
    isHeldBack: () => false,
    isApplyHeld: () => store.isApplyHeld,
    isRead: () => false,
    digests: { report: () => undefined, stamp: () => undefined },
    filter: lives,
    events: {
      leadershipChanged: () => undefined,
      installSnapshot: async ({ metadata }: { metadata: { index: number; term: number } }) => {
        await driver.allApplied(() => isStateVoid);
        storage.installSnapshot(metadata);
        installed.push(metadata.index);
      },
      broken: (error: Error) => assert.fail(error),
    },
  } as unknown as DriverHost);
  const receive = (message: Partial<Message>): void => {
    driver.receive({ ...emptyRaftMessage(), from: 2n, to: 1n, term: 1, ...message });
  };
  const run = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 1) {
      time.advance(1);
      await new Promise((resolve) => void setImmediate(resolve));
    }
  };
  return { time, driver, lives, log, store, receive, run, changed, installed };
}

/**
 * The change waited until the disk knew that it is committed, which a snapshot that was being
 * installed kept from being written; and the snapshot waited for the change.
 */
test("driver: a snapshot while a committed change waits to be applied → both are done", async () => {
  const { time, driver, receive, run, changed, installed } = setUp();
  receive({ type: MessageType.HEARTBEAT, commit: COUNT });
  // The first entries are applied; the change is on its way.
  time.advance(1.5 * TURN_MS);
  const metadata = { index: 5_000, term: 1, confState: CONF_STATE };
  receive({ type: MessageType.SNAP, snapshot: { data: Buffer.alloc(0), metadata } });
  await run(20);
  assert.deepEqual([changed, installed], [[COUNT], [5_000]]);
  assert.equal(driver.hasSnapshot, false);
  driver.stop();
});

/**
 * The change was passed over with all that was to be applied to a state that is wrong, and counted
 * as waiting for ever: when the cluster removed the member, it waited for that, and did not end.
 */
test("driver: a snapshot takes the place of a wrong state and of a change that waits → none waits", async () => {
  const { time, driver, receive, run, changed, installed } = setUp(true);
  receive({ type: MessageType.HEARTBEAT, commit: COUNT });
  // No write ends before the event loop runs.
  time.advance(10 * TURN_MS);
  assert.equal(driver.isChangeWaiting, true);
  const metadata = { index: 5_000, term: 1, confState: CONF_STATE };
  receive({ type: MessageType.SNAP, snapshot: { data: Buffer.alloc(0), metadata } });
  time.advance(10 * TURN_MS);
  await run(20);
  assert.deepEqual([changed, installed], [[], [5_000]]);
  assert.equal(driver.isChangeWaiting, false);
  driver.stop();
});

/**
 * Time stopped for a leader that found that its disk had gone back in time. So it never missed its
 * quorum, and called itself the leader beside the next one until it was replaced.
 */
test("driver: a leader that may take part in nothing any more → leads no more (thesis 6.2)", async () => {
  const { driver, lives, receive, run } = setUp();
  receive({ type: MessageType.HEARTBEAT, commit: COUNT });
  await run(20);
  driver.forgetLeader();
  driver.campaign();
  await run(5);
  receive({ type: MessageType.PRE_VOTE_RESP, term: 2 });
  await run(5);
  receive({ type: MessageType.VOTE_RESP, term: 2 });
  await run(5);
  assert.equal(driver.isLeader, true);
  lives.mayStand = false;
  for (let tick = 0; tick < 20; tick += 1) driver.tick();
  assert.deepEqual([driver.isLeader, driver.leader], [false, 0n]);
  // And it does not stand again.
  for (let tick = 0; tick < 40; tick += 1) driver.tick();
  assert.equal(driver.role, "follower");
  driver.stop();
});

/**
 * The leader had 512 messages under way, of a megabyte each; the log refused them, and that ended
 * it.
 */
test("driver: more waits for a follower's slow disk than may → appends are lost, and taken again later", () => {
  const { driver, log, receive } = setUp();
  const entry = { type: EntryType.NORMAL, term: 1, index: COUNT + 1, data: Buffer.from("x") };
  const append = { type: MessageType.APP, index: COUNT, logTerm: 1, entries: [entry] };
  log.waitingBytes = LOG_WAITING_BYTES_MAX + 1;
  receive(append);
  assert.equal(driver.lastIndex, COUNT);
  receive({ type: MessageType.HEARTBEAT, commit: COUNT });
  assert.equal(driver.committed, COUNT, "the leader is heard all the same");
  log.waitingBytes = 0;
  receive(append);
  assert.equal(driver.lastIndex, COUNT + 1);
  driver.stop();
});

/** A member whose state stayed in doubt applied nothing, and kept every new entry in memory. */
test("driver: nothing can be applied → a follower takes so much of the log, and more when it can", async () => {
  const { driver, store, receive, run } = setUp();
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
    append(driver.lastIndex + 1);
    await run(1);
  }
  assert.equal(driver.lastIndex, COUNT + 4);
  store.isApplyHeld = false;
  driver.storeCaughtUp();
  await run(20);
  assert.equal(driver.applied, COUNT + 4);
  append(COUNT + 5);
  assert.equal(driver.lastIndex, COUNT + 5);
  driver.stop();
});

test("driver: one entry alone → is written without a turn of the loop; several → wait for it", async () => {
  const { time, driver, log, receive, run } = setUp();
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
  driver.stop();
});
