import assert from "node:assert/strict";
import { test } from "node:test";
import { type EtcdError, errors } from "#errors";
import { requesterOf } from "#scheduler";
import { emptyRaftMessage, EntryType, type Message, MessageType } from "#wire";
import {
  PROBE_LAG_ENTRIES_MAX,
  READ_RETRY_MS,
  READ_ROUNDS_MAX,
  READS_WAITING_MAX,
} from "../common/limits.ts";
import { ReadRounds } from "./read-rounds.ts";

/** A fake Raft node records ReadIndex requests, and confirms them when the test says so. */
function setUp() {
  const asked: Buffer[] = [];
  const sent: Message[] = [];
  const answers: string[] = [];
  const world = { hasLeader: true, applied: 10, roundTripMs: 0 };
  const rounds = new ReadRounds({
    id: 1n,
    epoch: 99n,
    ask: (context) => {
      if (world.hasLeader) asked.push(context);
      return world.hasLeader;
    },
    send: (message) => sent.push(message),
    applied: () => world.applied,
    term: () => 4,
    roundTripMs: () => world.roundTripMs,
  });
  const read = (name: string, atMs = 0, isProbe = false) =>
    rounds.add(
      {
        done: () => void answers.push(name),
        refused: (error: EtcdError) => void answers.push(`${name}: ${error.id}`),
      },
      atMs,
      isProbe,
    );
  const confirm = (round: number, index = 10) =>
    rounds.confirmed({ index, context: asked[round] as Buffer });
  const forward = (from: bigint, context: string) => {
    const entry = { type: EntryType.NORMAL, term: 0, index: 0, data: Buffer.from(context) };
    const type = MessageType.READ_INDEX;
    rounds.addForwarded({ ...emptyRaftMessage(), type, from, entries: [entry] });
  };
  const tick = (nowMs: number, deadlineMs = -1) =>
    rounds.tick(nowMs, deadlineMs, () => errors.Timeout);
  return { rounds, asked, sent, answers, world, read, confirm, forward, tick };
}

test("ReadRounds: waiting reads share a round, answered once its index is applied (KV-10)", () => {
  const { rounds, asked, answers, world, read, confirm } = setUp();
  read("a");
  read("b");
  rounds.start(0);
  rounds.start(0);
  assert.equal(asked.length, 1);
  confirm(0, 12);
  assert.deepEqual(answers, [], "the store is not there yet");
  rounds.appliedTo(11);
  assert.deepEqual(answers, []);
  world.applied = 12;
  rounds.appliedTo(12);
  assert.deepEqual(answers, ["a", "b"]);
  assert.equal(rounds.size, 0);
});

test("ReadRounds: a read that arrives during a round waits for the next (KV-10)", () => {
  const { rounds, asked, answers, read, confirm } = setUp();
  read("a");
  rounds.start(0);
  read("b");
  rounds.start(0);
  assert.equal(asked.length, 1);
  confirm(0);
  assert.deepEqual(answers, ["a"]);
  rounds.start(0);
  assert.notDeepEqual(asked[0], asked[1]);
  confirm(0);
  assert.deepEqual(answers, ["a"], "the first round says nothing about it");
  confirm(1);
  assert.deepEqual(answers, ["a", "b"]);
});

test("ReadRounds: forwarded reads join the leader's round and keep their own contexts", () => {
  const { rounds, asked, sent, answers, read, confirm, forward } = setUp();
  read("a");
  forward(2n, "two");
  forward(3n, "three");
  rounds.start(0);
  assert.equal(asked.length, 1);
  assert.equal(rounds.size, 1, "theirs are not reads of this member");
  confirm(0, 12);
  assert.deepEqual(answers, []);
  const texts = sent.map(({ type, to, from, index, term, entries }) => {
    assert.equal(type, MessageType.READ_INDEX_RESP);
    return `${from} to ${to}: ${index} in ${term} for ${entries[0]?.data}`;
  });
  assert.deepEqual(texts, ["1 to 2: 12 in 4 for two", "1 to 3: 12 in 4 for three"]);
});

test("ReadRounds: reads wait until there is a leader", () => {
  const { rounds, asked, answers, world, read, confirm } = setUp();
  world.hasLeader = false;
  read("a");
  rounds.start(0);
  assert.equal(rounds.isWaiting, true);
  world.hasLeader = true;
  rounds.start(0);
  assert.equal(asked.length, 1);
  confirm(0);
  assert.deepEqual(answers, ["a"]);
});

test("ReadRounds: a leader change starts a new round and ignores the old response", () => {
  const { rounds, asked, answers, read, confirm } = setUp();
  read("a");
  rounds.start(0);
  read("b");
  rounds.leaderChanged();
  rounds.start(0);
  assert.equal(asked.length, 2);
  confirm(0);
  assert.deepEqual(answers, []);
  confirm(1);
  assert.deepEqual(answers, ["a", "b"]);
});

// Regression: each retry started a new round and invalidated the previous one, so no read completed
// if the round trip took longer than the retry interval.
test("ReadRounds: a slow round is retried, and a late response still counts (KV-10)", () => {
  const { rounds, asked, answers, read, confirm, tick } = setUp();
  read("a");
  rounds.start(0);
  tick(READ_RETRY_MS - 1);
  assert.equal(asked.length, 1);
  tick(READ_RETRY_MS);
  assert.equal(asked.length, 2);
  assert.equal(rounds.slow, 1);
  tick(READ_RETRY_MS + 50);
  assert.equal(asked.length, 2);
  confirm(0);
  assert.deepEqual(answers, ["a"]);
  confirm(1);
  assert.deepEqual(answers, ["a"], "answered once");
});

test("ReadRounds: forwarded reads are still answered after a retry", () => {
  const { rounds, sent, forward, confirm, tick } = setUp();
  forward(2n, "two");
  rounds.start(0);
  forward(3n, "three");
  tick(READ_RETRY_MS);
  confirm(0);
  rounds.start(READ_RETRY_MS);
  confirm(2);
  assert.deepEqual(
    sent.map(({ to }) => to),
    [2n, 3n],
  );
});

test("ReadRounds: expired reads fail at every stage, and the others continue (FR-08)", () => {
  const { rounds, answers, world, read, confirm, tick } = setUp();
  read("applying", 100);
  rounds.start(100);
  confirm(0, 12);
  read("asked", 100);
  read("asked later", 200);
  rounds.start(200);
  read("waiting", 100);
  read("waiting later", 200);
  tick(300, 100);
  assert.deepEqual(answers.sort(), ["applying: Timeout", "asked: Timeout", "waiting: Timeout"]);
  assert.equal(rounds.failed, 3);
  assert.equal(rounds.size, 2);
  world.applied = 12;
  rounds.appliedTo(12);
  confirm(1);
  assert.deepEqual(answers.slice(3), ["asked later"]);
  rounds.start(300);
  confirm(2);
  assert.equal(answers.at(-1), "waiting later");
});

test("ReadRounds: a round ends when all its reads have expired", () => {
  const { rounds, asked, answers, read, confirm, tick } = setUp();
  read("a", 100);
  rounds.start(100);
  tick(200, 100);
  assert.equal(rounds.isBusy, false);
  read("b", 200);
  rounds.start(200);
  assert.equal(asked.length, 2);
  confirm(0);
  confirm(1);
  assert.deepEqual(answers, ["a: Timeout", "b"]);
});

test("ReadRounds: refuses reads over the limit (FR-10)", () => {
  const { rounds, answers, read, confirm } = setUp();
  for (let count = 0; count < READS_WAITING_MAX; count += 1) read("x");
  rounds.start(0);
  read("one more");
  assert.deepEqual(answers, ["one more: TooManyRequests"], "those of the round count as well");
  confirm(0);
  read("y");
  assert.equal(answers.length, READS_WAITING_MAX + 1);
});

test("ReadRounds: when too many reads wait, the heaviest client's are refused", () => {
  const { rounds, answers, confirm } = setUp();
  const read = (address: string) => {
    const done = () => void answers.push(address);
    const refused = (error: EtcdError) => void answers.push(`${address}: ${error.id}`);
    rounds.add({ done, refused }, 0, false, requesterOf({ address, isTls: false }));
  };
  for (let count = 0; count < READS_WAITING_MAX; count += 1) read("flood");
  rounds.start(0);
  read("modest");
  assert.deepEqual(new Set(answers), new Set(["flood: TooManyRequests"]));
  confirm(0);
  rounds.start(0);
  confirm(1);
  assert.deepEqual([answers.length, answers.at(-1)], [READS_WAITING_MAX + 1, "modest"]);
  assert.equal(rounds.size, 0);
});

test("ReadRounds: refuseAll fails each read once, and nothing answers it later", () => {
  const { rounds, answers, read, confirm } = setUp();
  read("applying");
  rounds.start(0);
  confirm(0, 12);
  read("asked");
  rounds.start(0);
  read("waiting");
  rounds.refuseAll(errors.Stopped);
  confirm(1);
  rounds.appliedTo(12);
  assert.deepEqual(answers, ["applying: Stopped", "asked: Stopped", "waiting: Stopped"]);
  assert.equal(rounds.size, 0);
});

test("ReadRounds: progress within a large entry answers health probes whose round is confirmed, but not reads", () => {
  const { rounds, answers, world, read, confirm } = setUp();
  for (const [round, index] of [11, 12].entries()) {
    read("read");
    read("probe", 0, true);
    rounds.start(0);
    rounds.sliceApplied();
    confirm(round, index);
    assert.deepEqual(answers, [], "no slice since the confirmation");
    rounds.sliceApplied();
    rounds.sliceApplied();
    assert.deepEqual(answers.splice(0), ["probe"]);
    world.applied = index;
    rounds.appliedTo(index);
    assert.deepEqual(answers.splice(0), ["read"]);
    assert.equal(rounds.size, 0);
  }
});

test("ReadRounds: progress within a large entry answers no health probe while the member is far behind", () => {
  const { rounds, answers, world, read, confirm } = setUp();
  read("probe", 0, true);
  rounds.start(0);
  confirm(0, world.applied + PROBE_LAG_ENTRIES_MAX + 1);
  rounds.sliceApplied();
  assert.deepEqual(answers, []);
  world.applied += 1;
  rounds.sliceApplied();
  assert.deepEqual(answers, ["probe"]);
});

test("ReadRounds: over a long distance rounds overlap, and one answers only reads that came before it", () => {
  const { rounds, asked, answers, world, read, confirm } = setUp();
  world.roundTripMs = 150;
  for (const name of ["a", "b", "c", "d"]) {
    read(name);
    rounds.start(0);
  }
  assert.equal(asked.length, 4);
  confirm(0);
  assert.deepEqual(answers, ["a"]);
  confirm(2);
  confirm(1);
  assert.deepEqual(answers, ["a", "b", "c"]);
  rounds.leaderChanged();
  confirm(3);
  assert.equal(rounds.size, 1, "the old leader's round no longer counts");
});

test("ReadRounds: over a long distance rounds are limited, and the newest is retried later", () => {
  const { rounds, asked, world, read, confirm, tick } = setUp();
  world.roundTripMs = 150;
  for (let count = 0; count <= READ_ROUNDS_MAX; count += 1) {
    read("a");
    rounds.start(0);
  }
  tick(READ_RETRY_MS);
  assert.equal(asked.length, READ_ROUNDS_MAX);
  tick(1_200);
  assert.equal(asked.length, READ_ROUNDS_MAX + 1);
  confirm(READ_ROUNDS_MAX);
  assert.equal(rounds.size, 1);
});
