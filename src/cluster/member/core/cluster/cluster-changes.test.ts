import assert from "node:assert/strict";
import { test } from "node:test";
import { createMachine, type Machine } from "#apply";
import { openAlarms } from "#alarm";
import { MemoryBackend } from "#fakes/memory-backend";
import { type EtcdError, errors } from "#errors";
import { systemDigests } from "#host";
import { openLessor } from "#lease";
import { openStore } from "#mvcc";
import { ManualTime } from "#fakes";
import {
  type ConfChange,
  ConfChangeType,
  type ConfChangeV2,
  type ConfState,
  emptyConfState,
  encodeConfChange,
  type Entry,
  EntryType,
  marshal,
} from "#wire";
import { ClusterChanges } from "./cluster-changes.ts";
import { ConfStates } from "../log/conf-states.ts";
import { CHANGES_WAITING_MAX } from "../common/limits.ts";
import type { MembershipChange } from "../common/types.ts";

const LEARNER = 3n;

async function newMachine(): Promise<Machine> {
  const backend = new MemoryBackend();
  const lessor = openLessor(backend);
  const store = await openStore(backend, { yieldToLoop: () => Promise.resolve() });
  const alarms = openAlarms(backend);
  const machine = createMachine({ backend, store, lessor, alarms });
  for (const id of [1n, 2n, LEARNER]) {
    const peerUrls = [`http://m${id}:2380`];
    machine.putMember({ id, peerUrls, isLearner: id === LEARNER, name: `m${id}`, clientUrls: [] });
  }
  return machine;
}

/** Member 1 leads voters 1 and 2 and a learner. Each test decides when proposals are applied. */
async function setUp(options: { isStrict?: boolean } = {}) {
  const time = new ManualTime();
  const machine = await newMachine();
  const proposed: ConfChange[] = [];
  const answers: string[] = [];
  const effects: string[] = [];
  /** The node IDs of the changes passed to Raft. */
  const reconfigured: (bigint | undefined)[] = [];
  const progress = [1n, 2n, LEARNER].map((id) => [id, { match: 100 }] as const);
  const world = {
    connectedSinceMs: 0 as number | undefined,
    index: 0,
    learnerMatch: 100,
    hasSnapshot: false,
  };
  const driver = {
    get hasSnapshot() {
      return world.hasSnapshot;
    },
    get progress() {
      return new Map(
        progress.map(([id, { match }]) => [
          id,
          { match: id === LEARNER ? world.learnerMatch : match },
        ]),
      );
    },
    applyConfChange: (change: ConfChange | ConfChangeV2): ConfState => {
      reconfigured.push("changes" in change ? change.changes[0]?.nodeId : change.nodeId);
      return { ...emptyConfState(), voters: [BigInt(reconfigured.length)] };
    },
    proposeConfChange: (change: ConfChange) => void proposed.push(change),
    dropConfChange: (change: ConfChange) => void proposed.splice(proposed.indexOf(change), 1),
  };
  let requests = 0n;
  const confStates = new ConfStates({ ...emptyConfState(), voters: [1n, 2n], learners: [LEARNER] });
  const changes = new ClusterChanges({
    id: 1n,
    state: { current: { alarmSet: { scoped: [] }, machine } },
    driver,
    raft: driver,
    network: { connectedSinceMs: () => world.connectedSinceMs },
    leadership: { timeoutError: () => errors.Timeout },
    clock: time,
    digests: systemDigests,
    isStrict: options.isStrict ?? true,
    learnersMax: () => 2,
    confStates,
    newRequestId: () => {
      requests += 1n;
      return requests;
    },
    onEffect: ({ kind }) => void effects.push(kind),
  });
  const waiterOf = (name: string) => ({
    done: ({ member, members }: MembershipChange) =>
      void answers.push(`${name}: ${member?.peerUrls ?? "none"} of ${members.length}`),
    refused: (error: EtcdError) => void answers.push(`${name}: ${error.id}`),
  });
  const entryOf = (data: Buffer, type: number = EntryType.CONF_CHANGE): Entry => {
    world.index += 1;
    return { type, term: 1, index: world.index, data };
  };
  const applyNext = () => {
    const change = proposed.shift() as ConfChange;
    changes.apply(entryOf(marshal(encodeConfChange, change)));
  };
  const setup = { time, machine, proposed, answers, effects, reconfigured, world, changes };
  return { ...setup, confStates, waiterOf, entryOf, applyNext };
}

/**
 * Regression: a snapshot had set voters 1 to 4 when an older entry that added 4 as a learner was
 * applied. Raft then used a different quorum than the other members until a restart.
 */
test("ClusterChanges: a change older than Raft's snapshot updates the member table but not Raft", async () => {
  const { changes, answers, machine, reconfigured, world, waiterOf, applyNext } = await setUp();
  changes.add(["http://m4:2380"], true, waiterOf("add"));
  world.hasSnapshot = true;
  applyNext();
  assert.deepEqual(answers, ["add: http://m4:2380 of 4"]);
  assert.deepEqual(reconfigured, []);
  // The stored ConfState is part of the state digest, so it must equal the other members' here.
  const added = machine.members().find(({ peerUrls }) => peerUrls[0] === "http://m4:2380");
  assert.deepEqual(new Set(machine.confState()?.learners), new Set([LEARNER, added?.id]));
});

/**
 * Regression: an addition was rejected at apply time because its URL was taken. A member that
 * received a peer's store and skipped the entry counted the new member as a voter.
 */
test("ClusterChanges: a member addition that a peer rejected is not passed to Raft when replayed over that peer's store", async () => {
  const { changes, machine, reconfigured, entryOf } = await setUp();
  machine.putConfState({ ...emptyConfState(), voters: [1n, 2n], learners: [LEARNER] });
  machine.advance(10, 1);
  const add = (nodeId: bigint) =>
    marshal(encodeConfChange, {
      id: 1n,
      type: ConfChangeType.ADD_NODE,
      nodeId,
      context: Buffer.alloc(0),
    });
  changes.apply(entryOf(add(2n)));
  changes.apply(entryOf(add(9n)));
  assert.deepEqual(reconfigured, [2n, undefined]);
});

test("ClusterChanges: add, update and remove reach the table, Raft and the caller when applied (CL-01, CL-05, CL-06)", async () => {
  const { changes, answers, effects, machine, reconfigured, waiterOf, applyNext } = await setUp({
    isStrict: false,
  });
  changes.add(["http://m4:2380"], false, waiterOf("add"));
  assert.deepEqual(answers, [], "not before it is committed");
  assert.equal(machine.members().length, 3);
  applyNext();
  assert.deepEqual(answers, ["add: http://m4:2380 of 4"]);
  changes.update(2n, ["http://b:2380"], waiterOf("update"));
  applyNext();
  changes.remove(2n, waiterOf("remove"));
  applyNext();
  assert.deepEqual(answers.slice(1), ["update: http://b:2380 of 4", "remove: none of 3"]);
  assert.deepEqual(effects, ["added", "updated", "removed"]);
  assert.equal(reconfigured.length, 3);
  assert.equal(machine.isRemovedMember(2n), true);
});

test("ClusterChanges: a change that is invalid at apply time has no effect and returns its error (CL-12)", async () => {
  const { changes, answers, effects, reconfigured, time, waiterOf, applyNext } = await setUp();
  changes.add(["http://m4:2380"], false, waiterOf("first"));
  // Member IDs derive from the time in seconds, so advance it to get a different ID.
  time.advance(1_000);
  changes.add(["http://m4:2380"], false, waiterOf("second"));
  applyNext();
  applyNext();
  assert.deepEqual(answers, ["first: http://m4:2380 of 4", "second: PeerURLExist"]);
  assert.equal(reconfigured[1], 0n, "Raft must get an empty change");
  assert.deepEqual(effects, ["added"]);
});

test("ClusterChanges: a malformed entry is applied as a no-op and never throws (CL-12)", async () => {
  const { changes, machine, reconfigured, effects, entryOf } = await setUp();
  changes.apply(entryOf(Buffer.from("\xff\xff\xff", "latin1")));
  changes.apply(entryOf(Buffer.from("\xff\xff\xff", "latin1"), EntryType.CONF_CHANGE_V2));
  changes.apply(entryOf(Buffer.alloc(0), EntryType.CONF_CHANGE_V2));
  const change = { id: 1n, type: ConfChangeType.ADD_NODE, nodeId: 0n, context: Buffer.from("{") };
  changes.apply(entryOf(marshal(encodeConfChange, change)));
  assert.equal(machine.members().length, 3);
  assert.deepEqual(effects, []);
  assert.ok(reconfigured.every((id) => id === 0n || id === undefined));
});

test("ClusterChanges: an uncommitted change times out and is no longer proposed (CL-10)", async () => {
  const { changes, answers, proposed, time, waiterOf } = await setUp();
  changes.remove(LEARNER, waiterOf("a"));
  time.advance(100);
  changes.remove(LEARNER, waiterOf("b"));
  changes.expire(time.monotonicMs() - 100);
  assert.deepEqual(answers, ["a: Timeout"]);
  assert.equal(proposed.length, 1);
  changes.expire(time.monotonicMs());
  assert.deepEqual(answers, ["a: Timeout", "b: Timeout"]);
  assert.equal(proposed.length, 0);
});

test("ClusterChanges: strict checks reject a change before proposing it if too few members are healthy (CL-02, CL-05)", async () => {
  const strict = await setUp();
  strict.world.connectedSinceMs = undefined;
  strict.changes.add(["http://m4:2380"], false, strict.waiterOf("add"));
  assert.deepEqual(strict.answers, ["add: Unhealthy"]);
  assert.equal(strict.proposed.length, 0);
  const lax = await setUp({ isStrict: false });
  lax.world.connectedSinceMs = undefined;
  lax.changes.add(["http://m4:2380"], false, lax.waiterOf("add"));
  assert.equal(lax.proposed.length, 1);
});

test("ClusterChanges: only a caught-up learner is promoted, and failures are counted (CL-08)", async () => {
  const { changes, answers, world, machine, waiterOf, applyNext } = await setUp();
  changes.promote(9n, waiterOf("unknown"));
  changes.promote(2n, waiterOf("voter"));
  world.learnerMatch = 89;
  changes.promote(LEARNER, waiterOf("behind"));
  assert.deepEqual(answers, [
    "unknown: MemberNotFound",
    "voter: MemberNotLearner",
    "behind: MemberLearnerNotReady",
  ]);
  assert.equal(
    [...changes.promotionFailures.values()].reduce((a, b) => a + b),
    3,
  );
  world.learnerMatch = 90;
  changes.promote(LEARNER, waiterOf("ready"));
  applyNext();
  assert.equal(answers.at(-1), "ready: http://m3:2380 of 3");
  assert.equal(
    machine.members().some(({ isLearner }) => isLearner),
    false,
  );
  assert.equal(changes.promotions, 1);
});

// Regression: a change requested during shutdown was queued after the pending ones had been failed.
// The timers had stopped, so it never got a response.
test("ClusterChanges: stop() rejects pending and later requests", async () => {
  const { changes, answers, proposed, waiterOf } = await setUp();
  changes.remove(LEARNER, waiterOf("before"));
  changes.stop(errors.Stopped);
  changes.remove(LEARNER, waiterOf("after"));
  assert.deepEqual(answers, ["before: Stopped", "after: Stopped"]);
  assert.equal(proposed.length, 1);
});

test("ClusterChanges: too many pending changes give TooManyRequests (FR-10)", async () => {
  const { changes, answers, proposed, waiterOf } = await setUp();
  for (let count = 0; count <= CHANGES_WAITING_MAX; count += 1)
    changes.remove(LEARNER, waiterOf("x"));
  assert.deepEqual(answers, ["x: TooManyRequests"]);
  assert.equal(proposed.length, CHANGES_WAITING_MAX);
});

test("ClusterChanges: confStates.at returns the configuration at an index, as far back as it is kept", async () => {
  const { changes, confStates, waiterOf, applyNext, world } = await setUp({ isStrict: false });
  world.index = 10;
  const initial = confStates.current;
  for (const name of ["a", "b"]) {
    changes.update(2n, [`http://${name}:2380`], waiterOf(name));
    applyNext();
  }
  assert.equal(confStates.at(10), initial);
  assert.deepEqual(confStates.at(11).voters, [1n]);
  assert.deepEqual(confStates.at(12).voters, [2n]);
  assert.equal(confStates.current, confStates.at(99));
  const restored = { ...emptyConfState(), voters: [7n] };
  confStates.restore(restored);
  assert.equal(confStates.at(5), restored);
});

test("ClusterChanges: another member's change has the same request ID → it answers no local request", async () => {
  const { changes, answers, proposed, waiterOf, entryOf, applyNext } = await setUp();
  changes.remove(2n, waiterOf("remove"));
  const other = { ...(proposed[0] as ConfChange), nodeId: LEARNER };
  changes.apply(entryOf(marshal(encodeConfChange, other)));
  assert.deepEqual(answers, []);
  applyNext();
  assert.deepEqual(answers, ["remove: none of 1"]);
});
