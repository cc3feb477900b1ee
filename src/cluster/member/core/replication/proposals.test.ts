import assert from "node:assert/strict";
import { test } from "node:test";
import { type EtcdError, errors } from "#errors";
import { internalRequester, type Requester } from "#scheduler";
import { marshalRaftRequest, type RaftRequest } from "#wire";
import { BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, FORWARDED_BYTES_MAX } from "../common/limits.ts";
import { type ProposalBatch, Proposals } from "./proposals.ts";

const PREFIX = 7;
const CLIENT: Requester = { identity: "client", peer: { address: "client:1" } };
const FOLLOWER = internalRequester("member 2");

function requestOf(sequence: number, memberPrefix = PREFIX): RaftRequest {
  return {
    header: { memberPrefix, sequence, username: "", authRevision: 0 },
    operation: { kind: "leaseRevoke", leaseRevoke: { id: BigInt(sequence) } },
  };
}

function setUp() {
  const proposals = new Proposals(PREFIX);
  const answers: string[] = [];
  const add = (
    sequence: number,
    atMs = 0,
    options: { isLeaders?: boolean; bytes?: number; requester?: Requester } = {},
  ) => {
    const request = requestOf(sequence);
    const data =
      options.bytes === undefined ? marshalRaftRequest(request) : Buffer.alloc(options.bytes);
    const waiter = {
      done: () => void answers.push(`${sequence}`),
      refused: (error: EtcdError) => void answers.push(`${sequence}: ${error.id}`),
    };
    const isLeaders = options.isLeaders ?? false;
    proposals.add({
      data,
      request,
      waiter,
      atMs,
      isLeaders,
      term: 0,
      isBound: false,
      requester: options.requester,
    });
    return data;
  };
  const take = (isLeader = true) => proposals.take({ isLeader, term: 1 }, 0);
  return { proposals, answers, add, take };
}

const sequences = (batch: ProposalBatch | undefined) =>
  batch?.own.map(({ request }) => request.header.sequence);

test("Proposals: a batch keeps arrival order, so a local write does not overtake a forwarded one", () => {
  const { proposals, add, take } = setUp();
  assert.equal(take(), undefined);
  proposals.addForwarded(Buffer.from("f"), 0, FOLLOWER);
  add(1, 0, { requester: CLIENT });
  add(2, 0, { requester: CLIENT });
  const batch = take();
  assert.deepEqual(sequences(batch), [1, 2]);
  assert.equal(batch?.data.length, 3);
  assert.equal(String(batch?.data[0]), "f");
  assert.equal(proposals.isWaiting, false);
  assert.equal(proposals.size, 2, "open until they are applied");
});

test("Proposals: a requeued batch is proposed before later proposals", () => {
  const { proposals, add, take } = setUp();
  add(1);
  proposals.addForwarded(Buffer.from("f"), 0, FOLLOWER);
  const batch = take() as ProposalBatch;
  add(2);
  proposals.addForwarded(Buffer.from("g"), 0, FOLLOWER);
  proposals.requeue(batch);
  const again = take();
  assert.deepEqual(sequences(again), [1, 2]);
  assert.deepEqual([again?.data[1], again?.data[3]].map(String), ["f", "g"]);
});

test("Proposals: a batch is limited in entries and bytes, and the rest goes into the next", () => {
  const { add, take } = setUp();
  for (let sequence = 1; sequence <= BATCH_ENTRIES_MAX + 1; sequence += 1) add(sequence);
  assert.equal(take()?.data.length, BATCH_ENTRIES_MAX);
  assert.deepEqual(sequences(take()), [BATCH_ENTRIES_MAX + 1]);
  const half = BATCH_BYTES_MAX / 2;
  for (const sequence of [1, 2, 3]) add(sequence, 0, { bytes: half });
  assert.deepEqual(sequences(take()), [1, 2]);
  assert.deepEqual(sequences(take()), [3]);
});

test("Proposals: beyond the limit on forwarded bytes, the heaviest follower's are dropped (FR-10)", () => {
  const { proposals, take } = setUp();
  const half = Buffer.alloc(FORWARDED_BYTES_MAX / 2);
  proposals.addForwarded(half, 0, FOLLOWER);
  proposals.addForwarded(half, 0, FOLLOWER);
  assert.deepEqual([proposals.waiting, proposals.shed], [2, 0]);
  proposals.addForwarded(Buffer.from("light"), 0, internalRequester("member 3"));
  assert.deepEqual([proposals.waiting, proposals.shed], [2, 1]);
  const batch = take() as ProposalBatch;
  proposals.requeue(batch);
  proposals.addForwarded(half, 0, FOLLOWER);
  assert.equal(proposals.shed, 2, "what is given back counts again");
  assert.deepEqual([take()?.data[0]?.length, String(take()?.data[0])], [half.length, "light"]);
});

test("Proposals: claim() returns the local proposal that produced a log entry, only once, and none for another member's entry", () => {
  const { proposals, add } = setUp();
  const data = add(1);
  assert.equal(proposals.claim(Buffer.from(data))?.request.header.sequence, 1);
  assert.equal(proposals.claim(data), undefined, "only once");
  add(2);
  assert.equal(proposals.claim(marshalRaftRequest(requestOf(2, PREFIX + 1))), undefined);
  // Two member IDs can share their low 16 bits.
  const other = { ...requestOf(2), operation: requestOf(3).operation };
  assert.equal(proposals.claim(marshalRaftRequest(other)), undefined);
  assert.equal(proposals.claim(Buffer.from("no request")), undefined);
  assert.equal(proposals.size, 1);
});

test("Proposals: expire times out the oldest proposals first, and their entries no longer match a waiter (FR-08)", () => {
  const { proposals, answers, add, take } = setUp();
  const data = add(1, 100);
  add(2, 200);
  add(3, 300);
  proposals.submitted(take() as ProposalBatch, 5);
  proposals.expire(200, () => errors.Timeout);
  assert.deepEqual(answers, ["1: Timeout", "2: Timeout"]);
  assert.equal(proposals.size, 1);
  assert.equal(proposals.claim(data), undefined, "applied like any entry, but nobody waits");
});

// Regression: without a leader, timed-out proposals stayed queued, so retries grew the queue
// without bound.
test("Proposals: timed-out proposals leave the queue when there is no leader (FR-10)", () => {
  const { proposals, answers, add, take } = setUp();
  for (let sequence = 1; sequence <= 100; sequence += 1) {
    add(sequence, sequence);
    proposals.expire(sequence - 10, () => errors.Timeout);
  }
  assert.equal(answers.length, 90);
  proposals.expire(1_000, () => errors.Timeout);
  assert.equal(proposals.isWaiting, false);
  assert.equal(take(), undefined);
});

// Regression: a forwarded write waited for a leader indefinitely, and took effect long after its
// client had timed out.
test("Proposals: expire drops old forwarded proposals and keeps newer ones", () => {
  const { proposals, take } = setUp();
  proposals.addForwarded(Buffer.from("old"), 100, FOLLOWER);
  proposals.addForwarded(Buffer.from("new"), 200, FOLLOWER);
  proposals.expire(100, () => errors.Timeout);
  assert.deepEqual(take()?.data.map(String), ["new"]);
});

test("Proposals: abandonBefore fails proposals submitted in earlier terms, and keeps queued ones", () => {
  const { proposals, answers, add, take } = setUp();
  add(1);
  proposals.submitted(take() as ProposalBatch, 4);
  add(2);
  proposals.submitted(take() as ProposalBatch, 5);
  add(3);
  proposals.abandonBefore(5, errors.TimeoutDueToLeaderFail);
  assert.deepEqual(answers, ["1: TimeoutDueToLeaderFail"]);
  assert.deepEqual(sequences(take()), [3]);
});

test("Proposals: leader-only proposals are never forwarded (LE-09)", () => {
  const { proposals, answers, add, take } = setUp();
  add(1, 0, { isLeaders: true });
  add(2);
  assert.deepEqual(sequences(take(false)), [2]);
  assert.deepEqual(answers, ["1: NotPrimaryLessor"]);
  assert.equal(proposals.size, 1);
});

test("Proposals: refuseAll answers each proposal once and leaves none", () => {
  const { proposals, answers, add, take } = setUp();
  add(1);
  proposals.submitted(take() as ProposalBatch, 4);
  add(2);
  proposals.addForwarded(Buffer.from("f"), 0, FOLLOWER);
  proposals.refuseAll(errors.Stopped);
  proposals.expire(1_000, () => errors.Timeout);
  assert.deepEqual(answers, ["1: Stopped", "2: Stopped"]);
  assert.equal(proposals.size, 0);
  assert.equal(proposals.isWaiting, false);
});

test("Proposals: an entry is abandoned once its caller has gone or has been answered, unless it is another member's", () => {
  const { proposals, add, take } = setUp();
  const entries = [
    add(1, 0, { requester: { ...CLIENT, deadlineMs: 100 } }),
    add(2),
    marshalRaftRequest(requestOf(3, PREFIX + 1)),
  ];
  proposals.submitted(take() as ProposalBatch, 4);
  const abandonedAt = (nowMs: number) => entries.map((data) => proposals.isAbandoned(data, nowMs));
  assert.deepEqual(abandonedAt(99), [false, false, false]);
  assert.deepEqual(abandonedAt(100), [true, false, false]);
  proposals.expire(0, () => errors.Timeout);
  assert.deepEqual(abandonedAt(100), [true, true, false]);
});

test("Proposals: a later term is reached → only the unmet, bound proposals of earlier terms are queued again", () => {
  const { proposals, answers, add, take } = setUp();
  const met = add(1);
  add(2);
  add(3, 0, { isLeaders: true });
  const rewritten = Buffer.concat([add(4), Buffer.from([8, 0])]);
  proposals.submitted(take() as ProposalBatch, 4, true);
  add(5);
  proposals.submitted(take() as ProposalBatch, 4, false);
  add(6);
  proposals.submitted(take() as ProposalBatch, 5, true);
  for (const [at, data] of [met, rewritten].entries()) {
    proposals.reached({ index: at + 1, term: 4 });
    proposals.claim(data);
  }
  assert.equal(take(), undefined);
  add(7);
  proposals.reached({ index: 3, term: 5 });
  assert.deepEqual(sequences(take()), [2, 7]);
  assert.deepEqual(answers, []);
});

test("Proposals: a submitted proposal can be withdrawn once it is proven lost, and not before", () => {
  const { proposals, answers, add, take } = setUp();
  add(1, 0, { requester: CLIENT });
  proposals.submitted(take() as ProposalBatch, 4, true);
  proposals.withdraw(() => true, errors.NoConnection);
  assert.equal(answers.length, 0);
  proposals.reached({ index: 1, term: 5 });
  proposals.withdraw(() => true, errors.NoConnection);
  assert.deepEqual(answers, ["1: NoConnection"]);
  assert.equal(take(), undefined);
  assert.ok(proposals.isDrained);
});
