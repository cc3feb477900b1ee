import assert from "node:assert/strict";
import { test } from "node:test";
import { type EtcdError, errors } from "#errors";
import { ManualTime } from "#fakes";
import { type LeaderRequest, LeaderForwarder } from "./leader-forwarder.ts";
import { FORWARD_RETRY_MS, FORWARDED_REQUESTS_MAX } from "../common/limits.ts";
import type { Waiter } from "../common/types.ts";

const TIMEOUT_MS = 7_000;

/** Member 1. `world` sets the leader, and the local and remote answers. */
function setUp(isRepeatable = false) {
  const time = new ManualTime();
  const answers: string[] = [];
  const asked: bigint[] = [];
  const world = {
    leader: 1n,
    isStopped: false,
    here: (waiter: Waiter<string>): boolean => {
      waiter.done("here");
      return true;
    },
    there: (): Promise<string> => Promise.resolve("there"),
  };
  const forwarder = new LeaderForwarder({
    id: 1n,
    timers: time,
    nowMs: () => time.monotonicMs(),
    timeoutMs: TIMEOUT_MS,
    leader: () => world.leader,
    isStopped: () => world.isStopped,
  });
  const request: LeaderRequest<string> = {
    isRepeatable,
    here: (waiter) => (world.leader === 1n ? world.here(waiter) : false),
    there: (leader) => {
      asked.push(leader);
      return world.there();
    },
  };
  const ask = () =>
    forwarder.ask(request, {
      done: (answer) => void answers.push(answer),
      refused: (error: EtcdError) => void answers.push(error.id),
    });
  /** Lets the callbacks of settled promises run. */
  const heard = () => new Promise<void>((resolve) => setImmediate(resolve));
  const advance = async (byMs: number) => {
    for (let passedMs = 0; passedMs < byMs; passedMs += FORWARD_RETRY_MS) {
      time.advance(FORWARD_RETRY_MS);
      await heard();
    }
  };
  return { answers, asked, world, forwarder, ask, heard, advance };
}

test("LeaderForwarder: the leader answers locally, and a follower forwards (LE-04)", async () => {
  const { answers, asked, world, ask, heard } = setUp();
  ask();
  assert.deepEqual(answers, ["here"]);
  world.leader = 3n;
  ask();
  await heard();
  assert.deepEqual(answers, ["here", "there"]);
  assert.deepEqual(asked, [3n]);
});

test("LeaderForwarder: retries while there is no leader or it is not ready", async () => {
  const { answers, world, ask, advance } = setUp();
  world.leader = 0n;
  ask();
  await advance(1_000);
  assert.deepEqual(answers, []);
  const answerHere = world.here;
  world.here = () => false;
  world.leader = 1n;
  await advance(1_000);
  assert.deepEqual(answers, []);
  world.here = answerHere;
  await advance(FORWARD_RETRY_MS);
  assert.deepEqual(answers, ["here"]);
});

test("LeaderForwarder: retries when the leader is unreachable or no longer leads", async () => {
  const { answers, asked, world, ask, advance, heard } = setUp();
  world.leader = 2n;
  world.there = () => Promise.reject(new Error("connection refused"));
  ask();
  await heard();
  world.there = () => Promise.reject(errors.NotPrimaryLessor);
  await advance(FORWARD_RETRY_MS);
  world.leader = 3n;
  world.there = () => Promise.resolve("there");
  await advance(FORWARD_RETRY_MS);
  assert.deepEqual(asked, [2n, 2n, 3n]);
  assert.deepEqual(answers, ["there"]);
});

test("LeaderForwarder: returns any other error from the leader at once", async () => {
  const { answers, world, ask, heard } = setUp();
  world.leader = 2n;
  world.there = () => Promise.reject(errors.LeaseNotFound);
  ask();
  await heard();
  assert.deepEqual(answers, ["LeaseNotFound"]);
});

// Regression: a leader deposed while confirming its leadership failed a local lease renewal with
// `NotPrimaryLessor`, although a renewal through a follower was retried at the new leader.
test("LeaderForwarder: forwards to the new leader if this one is deposed before answering (LE-04)", async () => {
  const { answers, world, ask, advance } = setUp();
  let waiter: Waiter<string> | undefined;
  world.here = (given) => {
    waiter = given;
    return true;
  };
  ask();
  world.leader = 2n;
  waiter?.refused(errors.NotPrimaryLessor);
  assert.deepEqual(answers, []);
  await advance(FORWARD_RETRY_MS);
  assert.deepEqual(answers, ["there"]);
});

test("LeaderForwarder: times out once if no answer arrives (FR-08)", async () => {
  const { answers, world, ask, advance } = setUp();
  world.leader = 0n;
  ask();
  await advance(TIMEOUT_MS - FORWARD_RETRY_MS);
  assert.deepEqual(answers, []);
  await advance(TIMEOUT_MS);
  assert.deepEqual(answers, ["Timeout"]);
});

test("LeaderForwarder: fails pending and new requests when the member stops", async () => {
  const { answers, world, ask, advance, heard } = setUp();
  world.leader = 0n;
  ask();
  world.leader = 2n;
  const there = Promise.withResolvers<string>();
  world.there = () => there.promise;
  ask();
  world.isStopped = true;
  await advance(FORWARD_RETRY_MS);
  assert.deepEqual(answers, ["Stopped"]);
  there.reject(new Error("the network is closed"));
  await heard();
  ask();
  assert.deepEqual(answers, ["Stopped", "Stopped", "Stopped"]);
});

test("LeaderForwarder: refuses requests over the limit, and accepts later ones (FR-10)", async () => {
  const { answers, world, ask, advance } = setUp();
  world.leader = 0n;
  for (let count = 0; count < FORWARDED_REQUESTS_MAX; count += 1) ask();
  ask();
  assert.deepEqual(answers, ["TooManyRequests"]);
  world.leader = 1n;
  await advance(FORWARD_RETRY_MS);
  assert.equal(answers.length, FORWARDED_REQUESTS_MAX + 1);
  ask();
  assert.equal(answers.at(-1), "here");
});

test("LeaderForwarder: a silent leader is replaced → only a repeatable request goes to the new one", async () => {
  for (const isRepeatable of [true, false]) {
    const { answers, world, forwarder, ask, heard, advance } = setUp(isRepeatable);
    const old = Promise.withResolvers<string>();
    Object.assign(world, { leader: 2n, there: () => old.promise });
    ask();
    Object.assign(world, { leader: 3n, there: () => Promise.resolve("new") });
    forwarder.leaderChanged();
    await advance(FORWARD_RETRY_MS);
    old.resolve("old");
    await heard();
    assert.deepEqual(answers, [isRepeatable ? "new" : "old"]);
  }
});
