import assert from "node:assert/strict";
import { test } from "node:test";
import type { EtcdError } from "../../errors/index.ts";
import { ManualTime } from "../../testing/index.ts";
import { marshalRaftRequest, type RaftRequest } from "../../wire/index.ts";
import { answerCovered } from "./covered-proposals.ts";
import { Proposals } from "./proposals.ts";

const HEARTBEAT_MS = 100;

function setUp() {
  const proposals = new Proposals(7);
  const driver = { proposals, applied: 10, committed: 10 };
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
  const handOver = (): void => {
    const batch = proposals.take(false, {} as EtcdError);
    assert.ok(batch !== undefined);
    proposals.handedOver(batch, 3);
  };
  const replaced = (): void => answerCovered(driver, time, HEARTBEAT_MS);
  return { proposals, driver, time, answers, add, handOver, replaced };
}

// A joiner tells its name and is sent the whole store, with the entry that says so inside: it
// waited seven seconds for an entry that never came, and opened its client port that much later.
test("covered: a store came with what was handed over → answered soon, what waits stays", () => {
  const { proposals, time, answers, add, handOver, replaced } = setUp();
  add(1);
  handOver();
  add(2);
  replaced();
  assert.deepEqual(answers, []);
  time.advance(HEARTBEAT_MS);
  assert.deepEqual(answers, ["1: Timeout"]);
  assert.equal(proposals.size, 1, "what waits for a leader is not concerned");
});

test("covered: more of the log is to be applied → asked again later, what comes is not given up", () => {
  const { proposals, driver, time, answers, add, handOver, replaced } = setUp();
  const first = add(1);
  add(2);
  handOver();
  driver.committed = 20;
  replaced();
  time.advance(HEARTBEAT_MS);
  assert.deepEqual(answers, []);
  assert.ok(proposals.claim(first) !== undefined);
  driver.applied = 20;
  time.advance(HEARTBEAT_MS);
  assert.deepEqual(answers, ["2: Timeout"]);
});
