import assert from "node:assert/strict";
import { test } from "node:test";
import { IncarnationFilter } from "#integrity";
import { openDataDirectory } from "#datadir";
import { errors } from "#errors";
import { fakeLogger, ManualTime, SimulatedDisk } from "#fakes";
import type { PeerMember, PeerRelease } from "#peer-api";
import { emptyConfState, emptyRaftMessage, encodePeerNote, type Message, MessageType } from "#wire";
import { lineageOf } from "../../../../../test/support/fixtures/lineage.ts";
import { MEMBER_SETTINGS } from "../../../../../test/support/fixtures/member-settings.ts";
import { openLocalStore, unreached } from "../../../../../test/support/fixtures/local-store.ts";
import { ConfStates } from "../log/conf-states.ts";
import { RollbackRecovery } from "./rollback-recovery.ts";
import { REPLACE_RETRY_MS } from "../common/limits.ts";

const SUCCESSOR = { id: 4n, name: "", peerUrls: ["http://c"], clientUrls: [], isLearner: true };

/** Member 3 of three, with a rolled-back disk. Member 1 grants its replacement requests. */
async function setUp({
  voters = [1n, 2n, 3n],
  knownPeers = [] as PeerMember[],
  disk = new SimulatedDisk(),
  mayRespond = false,
  leaderHas = "a:9",
  releases = new Map<bigint, PeerRelease>(),
} = {}) {
  const clock = new ManualTime();
  const paths = await openDataDirectory(disk, "/data");
  const told: string[] = [];
  const sent: number[] = [];
  const nothing = (): void => undefined;
  const raft = { term: 1, vote: 1n, lastTerm: 1, lastIndex: 5, committed: 5, applied: 5 };
  const recovery = new RollbackRecovery({
    id: 3n,
    clusterId: 9n,
    boot: {
      paths,
      stored: { epoch: 2, nonce: 7, base: 0 },
      watermarks: [],
      rejoin: undefined,
      witness: undefined,
    },
    knownPeers,
    settings: {
      ...MEMBER_SETTINGS,
      rollbackProtection: "detect",
      heartbeatMs: 100,
      electionTimeoutMs: 1_000,
    },
    disk,
    clock,
    logger: fakeLogger(),
    eventLog: { note: nothing },
    driver: { enterTerm: nothing, forgetPromises: nothing, sendHeartbeats: nothing },
    raft: { ...raft, isLeader: false, isLeaderOnDisk: false, unappliedChanges: () => [] },
    filter: new IncarnationFilter({ own: () => undefined, unapplied: [] }),
    addTimeline: nothing,
    confStates: new ConfStates({ ...emptyConfState(), voters }),
    cluster: { leadership: { leader: 0n }, promote: unreached },
    state: { current: await openLocalStore() },
    proposer: { propose: unreached },
    writes: {
      countWholeLog() {},
      all: () => ({ committed: lineageOf("a:5"), logged: lineageOf("a:5") }),
    },
    network: {
      timeline: async () => JSON.stringify({ lineage: lineageOf(leaderHas), hasLeader: true }),
      mayRespond: () => mayRespond,
      releaseOf: (id: bigint) => releases.get(id),
      send: ({ type }: Message) => void sent.push(type),
      replace: (id: bigint) => {
        if (id !== 1n) return Promise.reject(errors.NotLeader);
        told.push("asked");
        return Promise.resolve([SUCCESSOR]);
      },
    },
    onReplaced: () => void told.push("replaced"),
    onRemoved: unreached,
  });
  const tick = async (): Promise<string[]> => {
    clock.advance(REPLACE_RETRY_MS);
    recovery.tick(clock.monotonicMs(), { isDurable: true });
    for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    return told.splice(0);
  };
  return { recovery, disk, sent, tick };
}

// Regression: recording the loss failed on a full disk and was never retried.
test("RollbackRecovery: a failure to record the loss is retried, and the replacement is requested afterwards", async () => {
  const { recovery, disk, tick } = await setUp();
  disk.failNext("writeDurable", "ENOSPC");
  recovery.detector.prove({ reason: "rolled-back", evidence: "an old copy" });
  assert.deepEqual(await tick(), []);
  assert.deepEqual([await tick(), await tick()].flat(), ["asked", "replaced"]);
  assert.deepEqual(await tick(), []);
});

// Regression: the leader granted a new member ID, but the disk was too full to record it.
test("RollbackRecovery: if the new ID cannot be written to disk, the replacement is requested again", async () => {
  const { recovery, disk, tick } = await setUp();
  recovery.detector.prove({ reason: "rolled-back", evidence: "an old copy" });
  await tick();
  disk.failNext("writeDurable", "ENOSPC");
  assert.deepEqual(await tick(), ["asked"]);
  assert.deepEqual(await tick(), ["asked", "replaced"]);
  assert.deepEqual(await tick(), []);
});

// Regression: a disk rolled back to its first start listed no members, so no peer was asked.
test("RollbackRecovery: a member whose log lists no members asks the peers in peers.json", async () => {
  const knownPeers = [1n, 3n].map((id) => ({
    ...SUCCESSOR,
    isLearner: false,
    id,
    peerUrls: [`http://${id}`],
  }));
  const { recovery, tick } = await setUp({ voters: [], knownPeers });
  recovery.detector.prove({ reason: "rolled-back", evidence: "an old copy" });
  assert.deepEqual([await tick(), await tick()].flat(), ["asked", "replaced"]);
});

/** Regression: a repeated handshake was answered while the first one's disk write was pending. */
test("RollbackRecovery: a repeated handshake is not answered before the peer's new boot epoch is durable", async () => {
  const gate = Promise.withResolvers<void>();
  let isSlow = false;
  const disk = new SimulatedDisk({ delay: () => (isSlow ? gate.promise : Promise.resolve()) });
  const { recovery, sent } = await setUp({ disk });
  isSlow = true;
  const note = encodePeerNote({
    bootEpoch: { epoch: 5, nonce: 1, base: 0 },
    watermarks: [],
    epochs: [],
  });
  const handshake = { ...emptyRaftMessage(), type: MessageType.HELLO, from: 1n, to: 3n, note };
  const answers = async (): Promise<number> => {
    for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    return sent.filter((type) => type === MessageType.HELLO_RESP).length;
  };
  for (let count = 0; count < 2; count += 1) {
    recovery.detector.takes(handshake);
    assert.equal(await answers(), 0);
  }
  isSlow = false;
  gate.resolve();
  assert.equal(await answers(), 2);
});

/**
 * Regression: with all members restored from copies of different ages, the log advised waiting,
 * although possibly no peer could detect the rollback of the newest one.
 */
test("RollbackRecovery: the replacement is reported as blocked if peers respond but stay without a leader", async () => {
  const { recovery, tick } = await setUp({ voters: [2n, 3n] });
  recovery.detector.prove({
    reason: "rolled-back",
    evidence: "it acknowledged index 9, and its log ends at 5",
  });
  for (let count = 0; count < 4; count += 1) await tick();
  assert.equal(recovery.blockage, undefined);
  for (let count = 0; count < 8; count += 1) await tick();
  assert.equal(recovery.blockage, "no-quorum");
});

test("RollbackRecovery: a starting member waits longer for a peer that may be distant than for one that is down", async () => {
  const mayVoteAfterTicks = async (mayRespond: boolean): Promise<boolean[]> => {
    const { recovery, tick } = await setUp({ mayRespond });
    await tick();
    const first = recovery.detector.mayVote;
    await tick();
    return [first, recovery.detector.mayVote];
  };
  assert.deepEqual(await mayVoteAfterTicks(false), [true, true]);
  assert.deepEqual(await mayVoteAfterTicks(true), [false, true]);
});

// Regression: move-leader from an etcd leader to a member that had just started timed out.
test("RollbackRecovery: a starting member does not wait for peers known to be etcd, but does for any other", async () => {
  const etcd = { version: "", features: [] };
  const transfer = { ...emptyRaftMessage(), type: MessageType.TIMEOUT_NOW, from: 1n, to: 3n };
  const releases = new Map<bigint, PeerRelease>([[1n, etcd]]);
  const { detector } = (await setUp({ releases })).recovery;
  assert.equal(detector.takes(transfer), false);
  releases.set(2n, { version: "0.1.0", features: [] });
  assert.equal(detector.takes(transfer), false);
  releases.set(2n, etcd);
  assert.equal(detector.takes(transfer), true);
});

test("RollbackRecovery: the leader lacks a write → no replacement is requested without an operator's consent", async () => {
  const { recovery, tick } = await setUp({ leaderHas: "a:4 b:9" });
  recovery.detector.prove({ reason: "rolled-back", evidence: "a peer knows a later start" });
  const told: string[] = [];
  for (let ms = 0; ms < 6_000; ms += REPLACE_RETRY_MS) told.push(...(await tick()));
  assert.deepEqual(told, []);
  assert.equal(recovery.blockage, "uncovered");
});
