import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { type EtcdError, errors } from "#errors";
import { internalRequester, requesterOf } from "#scheduler";
import { ManualTime } from "#fakes";
import {
  AlarmAction,
  AlarmType,
  decodeRaftRequest,
  emptyPutRequest,
  type RaftOperation,
  readRaftRequestHeader,
} from "#wire";
import { FORWARDED_BYTES_MAX, PROPOSALS_MAX, QUEUED_BYTES_MAX } from "../common/limits.ts";
import type { Waiter } from "../common/types.ts";
import { Proposals } from "./proposals.ts";
import { Proposer } from "./proposer.ts";
import { BackendQuota } from "../store/backend-quota.ts";

const ID = 0xabcd_0000_0000_1234n;
const WALL_MS = 1_700_000_000_000;
const REVOKE: RaftOperation = { kind: "leaseRevoke", leaseRevoke: { id: 1n } };

function setUp() {
  const time = new ManualTime();
  const proposals = new Proposals(0x1234);
  const answers: string[] = [];
  const world = { isStopped: false, alarms: 0, wakes: 0, isFull: false };
  const backend = new MemoryBackend();
  const quota = new BackendQuota(
    backend,
    { recordSizes: { total: Infinity }, keptTombstones: { keyBytes: 0 } },
    0,
  );
  quota.admits = () => !world.isFull;
  const alarmSet = { isCapped: false, isCorrupt: false };
  const current = { alarmSet, quota, hasLeaseCapacity: true };
  const proposer = new Proposer({
    id: ID,
    wallMs: WALL_MS,
    requestBytesMax: 1_000,
    state: { current },
    driver: {
      proposals,
      wakeFor: () => {
        world.wakes += 1;
      },
    },
    hasClusterVersion: () => true,
    clock: time,
    timers: time,
    lifecycle: world,
  });
  proposer.onQuotaExceeded = () => void (world.alarms += 1);
  const waiter = {
    done: () => void answers.push("done"),
    refused: (error: EtcdError) => void answers.push(error.id),
  };
  const propose = (operation = REVOKE) => proposer.propose(operation, waiter);
  const put = (bytes: number) =>
    propose({ kind: "put", put: { ...emptyPutRequest(), key: "k", value: Buffer.alloc(bytes) } });
  const proposeAs = (address: string, count = 1): void => {
    const refused = (error: EtcdError) => void answers.push(`${address}: ${error.id}`);
    const requester = requesterOf({ address, isTls: false });
    for (let left = count; left > 0; left -= 1) {
      proposer.propose(REVOKE, { done: () => undefined, refused }, undefined, requester);
    }
  };
  return { proposeAs, time, proposals, answers, world, proposer, propose, put, waiter, current };
}

test("Proposer: queues an entry with a new request ID and wakes the driver", () => {
  const { proposals, answers, world, propose } = setUp();
  propose();
  propose();
  assert.equal(world.wakes, 2);
  assert.deepEqual(answers, []);
  const batch = proposals.take({ isLeader: true, term: 1 }, 0);
  const ids = batch?.data.map((data) => {
    const header = { memberPrefix: 0, sequence: 0, username: "", authRevision: 0 };
    assert.equal(readRaftRequestHeader(data, header), true);
    return header;
  });
  assert.deepEqual(
    ids?.map(({ memberPrefix }) => memberPrefix),
    [0x1234, 0x1234],
  );
  const first = ids?.[0]?.sequence as number;
  assert.equal(ids?.[1]?.sequence, first + 1);
  assert.equal(Math.floor(first / 256), WALL_MS % 2 ** 40, "an earlier run's do not come again");
});

test("Proposer: a request ID is 16 bits of the member ID followed by the sequence number", () => {
  const { proposer } = setUp();
  const id = proposer.newRequestId();
  assert.equal(id >> 48n, 0x1234n);
  assert.equal(proposer.newRequestId(), id + 1n);
});

test("Proposer: refuses proposals over the limit, asynchronously (FR-10)", () => {
  const { time, answers, proposer, propose } = setUp();
  for (let count = 0; count <= PROPOSALS_MAX; count += 1) propose();
  assert.deepEqual(answers, []);
  time.turn();
  assert.deepEqual(answers, ["TooManyRequests"]);
  assert.equal(proposer.failed, 1);
});

test("Proposer: over quota, refuses only writes that need space and raises the alarm (QU-02)", () => {
  const { time, answers, world, proposals, propose, put } = setUp();
  world.isFull = true;
  put(10);
  propose();
  time.turn();
  assert.deepEqual(answers, ["NoSpace"]);
  assert.equal(world.alarms, 1);
  assert.equal(proposals.size, 1);
});

// Regression: refused puts went through the WAL, until every disk was full and all members exited.
test("Proposer: under NOSPACE, proposes a put only if catching up clears the alarm", () => {
  const { time, answers, proposals, proposer, propose, put, current } = setUp();
  const reads: Waiter<void>[] = [];
  proposer.barrier = { readIndex: (waiter) => void reads.push(waiter) };
  current.alarmSet.isCapped = true;
  for (let count = 0; count < 3; count += 1) put(10);
  reads[0].done();
  reads[1].refused(errors.Timeout);
  time.turn();
  assert.deepEqual([answers, proposals.size], [["NoSpace", "Timeout"], 0]);
  propose();
  assert.equal(proposals.size, 1, "a revoke needs no space");
  current.alarmSet.isCapped = false;
  reads[2].done();
  assert.equal(proposals.size, 2);
});

test("Proposer: refuses a request that is too large (FR-03)", () => {
  const { time, answers, put } = setUp();
  put(900);
  put(1_000);
  time.turn();
  assert.deepEqual(answers, ["RequestTooLarge"]);
});

test("Proposer: Stopped takes precedence over other errors", () => {
  const { time, answers, world, proposals, put } = setUp();
  world.isStopped = true;
  world.isFull = true;
  put(10);
  time.turn();
  assert.deepEqual(answers, ["Stopped"]);
  assert.equal(world.alarms, 0);
  assert.equal(proposals.size, 0);
});

test("Proposer: writes the caller's identity into the header, anonymous by default", () => {
  const { proposals, proposer, propose, waiter } = setUp();
  proposer.propose(REVOKE, waiter, { username: "alice", authRevision: 7 });
  propose();
  const headers = proposals.take({ isLeader: true, term: 1 }, 0)?.data.map((data) => {
    const { username, authRevision } = decodeRaftRequest(data).header;
    return [username, authRevision];
  });
  assert.deepEqual(headers, [
    ["alice", 7],
    ["", 0],
  ]);
});

test("Proposer: at the lease limit, refuses grants but not revocations", () => {
  const { current, propose, answers, proposals, time } = setUp();
  current.hasLeaseCapacity = false;
  propose({ kind: "leaseGrant", leaseGrant: { id: 2n, ttlSeconds: 60 } });
  propose();
  time.turn();
  assert.deepEqual([answers, proposals.size], [["TooManyLeases"], 1]);
});

test("Proposer: a member-scoped alarm entry is marked isOptional", () => {
  const { proposals, propose } = setUp();
  const isOptional = (change: object): boolean => {
    const alarm = { action: AlarmAction.ACTIVATE, memberId: 1n, alarm: AlarmType.CORRUPT };
    propose({ kind: "alarm", alarm: { ...alarm, isScoped: true, ...change } });
    const data = proposals.take({ isLeader: true, term: 1 }, 0)?.data[0] ?? assert.fail("no entry");
    const { operation } = decodeRaftRequest(data);
    return operation.kind === "alarm" && operation.alarm.isOptional === true;
  };
  assert.equal(isOptional({}), true);
  assert.equal(isOptional({ alarm: AlarmType.NOSPACE }), true);
  assert.equal(isOptional({ isScoped: false }), false);
  assert.equal(isOptional({ alarm: AlarmType.TIME_TRAVEL }), true);
  assert.equal(isOptional({ action: AlarmAction.DEACTIVATE }), false);
});

test("Proposer: a full queue refuses the heaviest client, and the member's own proposals go first", () => {
  const { proposals, answers, propose, proposeAs } = setUp();
  proposeAs("flood", PROPOSALS_MAX);
  proposeAs("modest");
  propose();
  assert.deepEqual(answers, ["flood: TooManyRequests", "flood: TooManyRequests"]);
  const batch = proposals.take({ isLeader: true, term: 1 }, 0);
  const order = batch?.own.map(({ requester }) => requester?.identity) ?? [];
  assert.equal(order[0], undefined);
  assert.ok(order.slice(0, 40).includes("modest"), "after one quantum of the flood");
});

test("Proposer: a flood that Raft would take whole still loses to a modest client at the limit", () => {
  const { time, proposals, answers, proposeAs } = setUp();
  const take = () => proposals.take({ isLeader: true, term: 1 }, 0);
  proposeAs("flood", PROPOSALS_MAX);
  for (let batch = take(); batch !== undefined; batch = take()) proposals.submitted(batch, 1);
  proposeAs("modest");
  proposeAs("flood");
  time.turn();
  assert.deepEqual(answers, ["flood: TooManyRequests", "flood: TooManyRequests"]);
  assert.equal(take()?.own.filter(({ requester }) => requester?.identity === "modest").length, 1);
  assert.equal(take(), undefined);
  proposals.abandonBefore(2, errors.Timeout);
  assert.ok((take()?.own.length ?? 0) > 1_000, "answered proposals make way for the backlog");
});

test("Proposer: clients lose nothing to the limit on forwarded bytes, nor followers to that on clients", () => {
  const { proposals, answers, proposeAs } = setUp();
  const forward = (id: number, bytes: number) =>
    proposals.addForwarded(Buffer.allocUnsafe(bytes), 0, internalRequester(`member ${id}`));
  proposeAs("flood", PROPOSALS_MAX);
  for (let id = 0; id <= 8; id += 1) forward(id, FORWARDED_BYTES_MAX / 8);
  assert.deepEqual([answers, proposals.shed], [[], 1]);
  proposals.expire(0, () => errors.Timeout);
  forward(0, FORWARDED_BYTES_MAX);
  proposeAs("flood");
  assert.deepEqual([answers, proposals.size], [["flood: TooManyRequests"], PROPOSALS_MAX]);
});

test("Proposer: few but large proposals fill the queue too", () => {
  const { proposals, answers, proposeAs, waiter } = setUp();
  const data = Buffer.allocUnsafe(QUEUED_BYTES_MAX / 1_024);
  const requester = requesterOf({ address: "flood", isTls: false });
  for (let sequence = 1; sequence <= 1_024; sequence += 1) {
    const header = { memberPrefix: 0x1234, sequence, username: "", authRevision: 0 };
    const request = { header, operation: REVOKE };
    proposals.add({ data, request, waiter, atMs: 0, isLeaders: false, term: 0, requester });
  }
  proposeAs("modest");
  assert.deepEqual([answers, proposals.size], [["TooManyRequests"], 1_024]);
});
