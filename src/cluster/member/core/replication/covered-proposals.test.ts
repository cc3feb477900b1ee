import assert from "node:assert/strict";
import { test } from "node:test";
import type { EtcdError } from "#errors";
import { ManualTime } from "#fakes";
import { marshalRaftRequest, type RaftRequest } from "#wire";
import { answerCovered } from "./covered-proposals.ts";
import { Proposals } from "./proposals.ts";

const HEARTBEAT_MS = 100;

function setUp() {
  const proposals = new Proposals(7);
  const raft = { applied: 10, committed: 10 };
  const time = new ManualTime();
  const answers: string[] = [];
  const add = (sequence: number): Buffer => {
    const request: RaftRequest = {
      header: { memberPrefix: 7, sequence, username: "", authRevision: 0 },
      operation: { kind: "leaseRevoke", leaseRevoke: { id: 1n } },
    };
    const waiter = {
      done: () => void answers.push(`${sequence}`),
      refused: (error: EtcdError) => void answers.push(`${sequence}: ${error.id}`),
    };
    const data = marshalRaftRequest(request);
    proposals.add({ data, request, waiter, atMs: 0, isLeaders: false, term: 0 });
    return data;
  };
  const transferLeadership = (): void => {
    const batch = proposals.take({ isLeader: false, term: 1 }, 0);
    assert.ok(batch !== undefined);
    proposals.submitted(batch, 3);
  };
  const replaced = (): void => answerCovered(proposals, raft, time, HEARTBEAT_MS);
  return { proposals, raft, time, answers, add, transferLeadership, replaced };
}

// Regression: a joining member received a snapshot that contained its own attributes entry. It
// waited 7 s for that entry to be applied before it opened its client port.
test("answerCovered: after a snapshot is installed, proposals already given to Raft time out early, and queued ones are kept", () => {
  const { proposals, time, answers, add, transferLeadership, replaced } = setUp();
  add(1);
  transferLeadership();
  add(2);
  replaced();
  assert.deepEqual(answers, []);
  time.advance(HEARTBEAT_MS);
  assert.deepEqual(answers, ["1: Timeout"]);
  assert.equal(proposals.size, 1, "what waits for a leader is not concerned");
});

test("answerCovered: waits until the committed entries are applied", () => {
  const { proposals, raft, time, answers, add, transferLeadership, replaced } = setUp();
  const first = add(1);
  add(2);
  transferLeadership();
  raft.committed = 20;
  replaced();
  time.advance(HEARTBEAT_MS);
  assert.deepEqual(answers, []);
  assert.ok(proposals.claim(first) !== undefined);
  raft.applied = 20;
  time.advance(HEARTBEAT_MS);
  assert.deepEqual(answers, ["2: Timeout"]);
});
