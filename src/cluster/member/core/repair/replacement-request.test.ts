import assert from "node:assert/strict";
import { test } from "node:test";
import { permitToDiscard } from "#lineage";
import { lineageOf } from "../../../../../test/support/fixtures/lineage.ts";
import { requestReplacement } from "./replacement-request.ts";

const peer = (writes: string, hasLeader = true) =>
  JSON.stringify({ lineage: lineageOf(writes), hasLeader });
const OLD_RELEASE = undefined;
const WITHOUT_QUORUM = peer("a:7");

/** A member with the writes "a:5" asks peers that grant the request if they can. */
async function outcomeWith(...timelines: (string | undefined)[]): Promise<string> {
  const outcome = await requestReplacement(
    {
      timeline: async (id) => timelines[Number(id)],
      replace: async (id) =>
        timelines[Number(id)] === WITHOUT_QUORUM ? Promise.reject(new Error("timed out")) : [],
    },
    timelines.map((_, at) => BigInt(at)),
    { id: 9n, peerUrls: [], isLearner: false },
    (successor) => permitToDiscard(lineageOf("a:5"), successor, "allow"),
  );
  return outcome.blockage ?? outcome.kind;
}

test("requestReplacement: the leader lacks a write → no other peer is asked in its place", async () => {
  assert.equal(await outcomeWith(OLD_RELEASE, peer("a:4 b:9")), "uncovered");
  assert.equal(await outcomeWith(peer("a:5", false), peer("a:4 b:9")), "uncovered");
});

test("requestReplacement: one peer lags, or none can be compared → the member is replaced", async () => {
  assert.equal(await outcomeWith(peer("a:4"), peer("a:5")), "granted");
  assert.equal(await outcomeWith(OLD_RELEASE, OLD_RELEASE), "granted");
});

test("requestReplacement: one peer lags, and one with all writes cannot commit → no fork is reported", async () => {
  assert.equal(await outcomeWith(peer("a:4"), WITHOUT_QUORUM), "no-quorum");
});
