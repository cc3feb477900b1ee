import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { answerLeaseTimes, LeaseTimeBatches } from "./lease-time-batches.ts";

const IDS = Array.from({ length: 10_000 }, (_, at) => BigInt(at + 1));

test("LeaseTimeBatches: the leader does not respond → the waiting queries fail with the first", async (t) => {
  const ask = t.mock.fn(() => Promise.reject(new Error("timed out")));
  const batches = new LeaseTimeBatches({ one: ask, many: ask });
  const outcomes = await Promise.allSettled(IDS.map((id) => batches.ask(id)));
  assert.ok(outcomes.every(({ reason }) => reason.message === "timed out"));
  assert.equal(ask.mock.callCount(), 4);
});

test("LeaseTimeBatches: one lease does not exist → the other queries are answered", async () => {
  const timesOf = async (id) => ({ ttlSeconds: Number(id), grantedTtlSeconds: 9, keys: [] });
  const batches = new LeaseTimeBatches({
    one: (id) => (id === 1n ? Promise.reject(errors.LeaseNotFound) : timesOf(id)),
    many: (request) => answerLeaseTimes(request, timesOf),
  });
  const [missing, ...others] = await Promise.allSettled(IDS.map((id) => batches.ask(id)));
  assert.equal(missing.reason, errors.LeaseNotFound);
  assert.deepEqual(
    others.map(({ value }) => value.ttlSeconds),
    IDS.slice(1).map(Number),
  );
});
