import assert from "node:assert/strict";
import { test } from "node:test";
import { openDataDirectory } from "../../datadir/index.ts";
import { errors } from "../../errors/index.ts";
import { ManualTime, SimulatedDisk } from "../../testing/index.ts";
import {
  emptyConfState,
  emptyRaftMessage,
  encodePeerNote,
  type Message,
  MessageType,
} from "../../wire/index.ts";
import { RollbackRecovery, type RollbackRecoveryOptions } from "./rollback-recovery.ts";
import { REPLACE_RETRY_MS } from "../limits.ts";

const SUCCESSOR = { id: 4n, name: "", peerUrls: ["http://c"], clientUrls: [], isLearner: true };

/** Member 3 of three, whose disk went back in time; the others replace it when they are asked. */
async function setUp({
  voters = [1n, 2n, 3n],
  knownPeers = [] as object[],
  disk = new SimulatedDisk(),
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
    boot: { paths, stored: { epoch: 2, nonce: 7, base: 0 }, floors: [], rejoin: undefined },
    knownPeers,
    settings: { rollbackProtection: "detect", heartbeatMs: 100, electionTimeoutMs: 1_000 },
    disk,
    clock,
    logger: { warn: nothing, error: nothing },
    eventLog: { note: nothing },
    driver: { ...raft, forgetPromises: nothing },
    cluster: { changes: { confState: { ...emptyConfState(), voters } } },
    state: { current: { machine: { members: () => [], isRemovedMember: () => false } } },
    network: {
      send: ({ type }: Message) => void sent.push(type),
      replace: (id: bigint) => {
        if (id !== 1n) return Promise.reject(errors.NotLeader);
        told.push("asked");
        return Promise.resolve([SUCCESSOR]);
      },
    },
    onReplaced: () => void told.push("replaced"),
  } as unknown as RollbackRecoveryOptions);
  const tick = async (): Promise<string[]> => {
    clock.advance(REPLACE_RETRY_MS);
    recovery.tick(clock.monotonicMs());
    for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    return told.splice(0);
  };
  return { recovery, disk, sent, tick };
}

// What it had to write down before it may ask did not fit on the disk, and it never tried again.
test("rollback recovery: its quarantine cannot be noted → noted later, and the others are asked then", async () => {
  const { recovery, disk, tick } = await setUp();
  disk.failNext("writeDurable", "ENOSPC");
  recovery.detector.prove({ reason: "rolled-back", evidence: "an old copy" });
  assert.deepEqual(await tick(), []);
  assert.deepEqual([await tick(), await tick()].flat(), ["asked", "replaced"]);
  assert.deepEqual(await tick(), []);
});

// The others had made a place for it, and as whom it comes back did not fit on the disk.
test("rollback recovery: its new id cannot be noted → the others are asked once more", async () => {
  const { recovery, disk, tick } = await setUp();
  recovery.detector.prove({ reason: "rolled-back", evidence: "an old copy" });
  await tick();
  disk.failNext("writeDurable", "ENOSPC");
  assert.deepEqual(await tick(), ["asked"]);
  assert.deepEqual(await tick(), ["asked", "replaced"]);
  assert.deepEqual(await tick(), []);
});

// Its disk went back to the moment of its first start: it had no members yet, and asked nobody.
test("rollback recovery: an old copy without a log → the members that it was to join are asked", async () => {
  const knownPeers = [1n, 3n].map((id) => ({ id, peerUrls: [`http://${id}`] }));
  const { recovery, tick } = await setUp({ voters: [], knownPeers });
  recovery.detector.prove({ reason: "rolled-back", evidence: "an old copy" });
  assert.deepEqual([await tick(), await tick()].flat(), ["asked", "replaced"]);
});

/** The second greeting found nothing left to write down, and was answered at once. */
test("rollback recovery: a peer greets twice while its new life is on its way to the disk → no answer before it is there", async () => {
  const gate = Promise.withResolvers<void>();
  let isSlow = false;
  const disk = new SimulatedDisk({ delay: () => (isSlow ? gate.promise : Promise.resolve()) });
  const { recovery, sent } = await setUp({ disk });
  isSlow = true;
  const note = encodePeerNote({ life: { epoch: 5, nonce: 1, base: 0 }, floors: [], epochs: [] });
  const greeting = { ...emptyRaftMessage(), type: MessageType.HELLO, from: 1n, to: 3n, note };
  const answers = async (): Promise<number> => {
    for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    return sent.filter((type) => type === MessageType.HELLO_RESP).length;
  };
  for (let count = 0; count < 2; count += 1) {
    recovery.detector.takes(greeting);
    assert.equal(await answers(), 0);
  }
  isSlow = false;
  gate.resolve();
  assert.equal(await answers(), 2);
});

/**
 * All were put back from copies of different moments: it was said to wait for the others, and later
 * to start the one with the newest data with the flag. Nobody may be able to accuse that one.
 */
test("rollback recovery: the others answer, and nobody leads for long → the replacement is reported as blocked", async () => {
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
