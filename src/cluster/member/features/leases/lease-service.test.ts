import assert from "node:assert/strict";
import { test } from "node:test";
import { AuthStore } from "#auth";
import type { ApplyResponse } from "#apply";
import { MemoryBackend } from "#fakes/memory-backend";
import { type EtcdError, errors } from "#errors";
import { openLessor } from "#lease";
import { ManualTime } from "#fakes";
import type { LeaseAnswer } from "#peer-api";
import type { RaftOperation } from "#wire";
import { LeaderForwarder } from "../../core/replication/leader-forwarder.ts";
import { LeaseService } from "./lease-service.ts";
import { FORWARD_RETRY_MS } from "../../core/common/limits.ts";
import type { Waiter } from "../../core/common/types.ts";

const TTL_SECONDS = 60;
const LEASE = 7n;

/** Leader 1 with one lease. The test completes read rounds and proposals itself. */
function setUp() {
  const time = new ManualTime();
  const lessor = openLessor(new MemoryBackend());
  lessor.promote(time.monotonicMs(), 0);
  assert.equal(lessor.grant(LEASE, TTL_SECONDS), undefined);
  const world = { leader: 1n, isHeldUp: false, isStopped: false };
  const rounds: Waiter<void>[] = [];
  const proposed: { operation: RaftOperation; waiter: Waiter<ApplyResponse> }[] = [];
  const asked: string[] = [];
  const answers: unknown[] = [];
  const times: LeaseAnswer = { ttlSeconds: 5, grantedTtlSeconds: 60, keys: [] };
  const service = new LeaseService({
    state: {
      current: {
        machine: { auth: new AuthStore(new MemoryBackend()) },
        lessor,
        entryEnd: undefined,
        leasedKeys: (id) => (id === LEASE ? ["a", "b"] : []),
      },
    },
    negotiation: { hasEtcd: false },
    barrier: {
      get isPrimary() {
        return world.leader === 1n && lessor.isPrimary;
      },
      readIndex: (waiter) => void rounds.push(waiter),
    },
    stalls: {
      get isLeadershipUnconfirmed() {
        return world.isHeldUp;
      },
    },
    proposer: { proposeAsLeader: (operation, waiter) => void proposed.push({ operation, waiter }) },
    forwarder: new LeaderForwarder({
      id: 1n,
      timers: time,
      nowMs: () => time.monotonicMs(),
      timeoutMs: 7_000,
      leader: () => world.leader,
      isStopped: () => world.isStopped,
    }),
    routes: {
      renew: async (leader, leaseId) => {
        asked.push(`renew ${leaseId} of ${leader}`);
        if (leaseId !== LEASE) throw errors.LeaseNotFound;
        return 30;
      },
    },
    network: {
      leaseTimes: async (leader, leaseId, withKeys) => {
        asked.push(`times ${leaseId} of ${leader}, keys: ${withKeys}`);
        return times;
      },
    },
    electionTimeoutMs: 1_000,
    clock: time,
    timers: time,
    entropy: { bytes: (count) => Buffer.alloc(count, 0xff) },
  });
  const waiter = {
    done: (answer: unknown) => void answers.push(answer),
    refused: (error: EtcdError) => void answers.push(error.id),
  };
  const heard = () => new Promise<void>((resolve) => setImmediate(resolve));
  const depose = (leader: bigint) => {
    world.leader = leader;
    lessor.demote();
  };
  const all = { time, lessor, world, rounds, proposed, asked, answers, service };
  return { ...all, waiter, heard, depose, times };
}

test("LeaseService: the leader renews a lease without a read round (LE-04)", () => {
  const { service, answers, rounds, waiter } = setUp();
  service.keepAlive(LEASE, waiter);
  assert.deepEqual(answers, [TTL_SECONDS]);
  assert.equal(rounds.length, 0);
});

test("LeaseService: an unknown lease yields TTL 0, after leadership is confirmed (LE-04)", async () => {
  const { service, answers, rounds, waiter, lessor, world, asked, time, heard, depose } = setUp();
  service.keepAlive(99n, waiter);
  assert.deepEqual(answers, []);
  rounds.shift()?.done();
  assert.deepEqual(answers, [0]);
  // A lease that is granted during the ReadIndex round is found and renewed.
  service.keepAlive(98n, waiter);
  assert.equal(lessor.grant(98n, TTL_SECONDS), undefined);
  lessor.expired(time.monotonicMs(), 10);
  rounds.shift()?.done();
  assert.deepEqual(answers, [0, TTL_SECONDS]);
  // Another member leads now, so the renewal is forwarded.
  service.keepAlive(97n, waiter);
  depose(2n);
  world.leader = 2n;
  rounds.shift()?.refused(errors.NotPrimaryLessor);
  time.advance(FORWARD_RETRY_MS);
  await heard();
  assert.deepEqual(asked, ["renew 97 of 2"]);
});

test("LeaseService: a follower forwards renewals, and an unknown lease yields TTL 0 (LE-04)", async () => {
  const { service, answers, asked, waiter, heard, depose } = setUp();
  depose(2n);
  service.keepAlive(LEASE, waiter);
  service.keepAlive(99n, waiter);
  await heard();
  assert.deepEqual(asked, ["renew 7 of 2", "renew 99 of 2"]);
  assert.deepEqual(answers, [30, 0]);
});

test("LeaseService: after a stall, the leader confirms its leadership before renewing (LE-04)", async () => {
  const { service, answers, rounds, asked, world, time, waiter, heard, depose } = setUp();
  world.isHeldUp = true;
  service.keepAlive(LEASE, waiter);
  assert.deepEqual(answers, []);
  rounds[0]?.done();
  assert.deepEqual(answers, [TTL_SECONDS]);
  service.keepAlive(LEASE, waiter);
  depose(2n);
  rounds[1]?.done();
  time.advance(FORWARD_RETRY_MS);
  await heard();
  assert.deepEqual(asked, ["renew 7 of 2"], "the one that leads now is asked");
  assert.deepEqual(answers, [TTL_SECONDS, 30]);
});

test("LeaseService: a renewal waits until the checkpointed remaining TTL is cleared (LE-07)", () => {
  const { service, lessor, answers, proposed, waiter } = setUp();
  lessor.checkpoint([{ id: LEASE, remainingTtlSeconds: 10 }]);
  service.keepAlive(LEASE, waiter);
  assert.deepEqual(answers, []);
  const checkpoints = [{ id: LEASE, remainingTtlSeconds: 0 }];
  assert.deepEqual(proposed[0]?.operation, { kind: "leaseCheckpoint", checkpoints });
  proposed[0]?.waiter.done({ kind: "leaseCheckpoint" });
  assert.deepEqual(answers, [TTL_SECONDS]);
});

test("LeaseService: only the leader revokes expired leases (LE-08, LE-10)", () => {
  const leader = setUp();
  leader.time.advance(TTL_SECONDS * 1_000 + 1_000);
  const revoked = leader.proposed.map(({ operation }) => operation.kind);
  assert.ok(revoked.includes("leaseRevoke"));
  assert.ok(leader.service.stats.expired > 0);
  const follower = setUp();
  follower.depose(2n);
  follower.time.advance(TTL_SECONDS * 1_000 + 1_000);
  assert.deepEqual(follower.proposed, []);
  leader.service.close();
  follower.service.close();
});

test("LeaseService: a new leader extends every lease beyond its full TTL (LE-09)", () => {
  const { service, lessor, proposed, time, depose, world } = setUp();
  time.advance(TTL_SECONDS * 1_000 - 1_000);
  depose(2n);
  world.leader = 1n;
  lessor.promote(time.monotonicMs(), 1_000);
  const isRevoked = () =>
    proposed.some(({ operation }) => operation.kind === "leaseRevoke" && operation.isExpiry);
  time.advance(TTL_SECONDS * 1_000);
  assert.equal(isRevoked(), false);
  time.advance(2_000);
  assert.equal(isRevoked(), true);
  service.close();
});

test("LeaseService.times: a time-to-live request waits for ReadIndex, lists keys if asked, and yields -1 for an unknown lease (LE-05)", () => {
  const { service, answers, rounds, time, waiter } = setUp();
  time.advance(10_000);
  service.times(LEASE, true, waiter);
  service.times(LEASE, false, waiter);
  service.times(99n, true, waiter);
  assert.deepEqual(answers, []);
  for (const round of rounds) round.done();
  assert.deepEqual(answers, [
    { ttlSeconds: 50, grantedTtlSeconds: TTL_SECONDS, keys: ["a", "b"] },
    { ttlSeconds: 50, grantedTtlSeconds: TTL_SECONDS, keys: [] },
    { ttlSeconds: -1, grantedTtlSeconds: 0, keys: [] },
  ]);
});

test("LeaseService.times: a time-to-live request is forwarded if the leader is deposed meanwhile (LE-05)", async () => {
  const { service, answers, asked, rounds, time, waiter, heard, depose, times } = setUp();
  service.times(LEASE, true, waiter);
  depose(2n);
  rounds[0]?.done();
  time.advance(FORWARD_RETRY_MS);
  await heard();
  assert.deepEqual(asked, ["times 7 of 2, keys: true"]);
  assert.deepEqual(answers, [times]);
});

test("LeaseService: IDs are positive, and TTLs are at least 1.5 election timeouts (LE-01, LE-02)", () => {
  const { service } = setUp();
  assert.equal(service.newId(), 2n ** 63n - 1n);
  assert.deepEqual(
    [-1, 0, 2, 3].map((ttl) => service.effectiveTtlSeconds(ttl)),
    [2, 2, 2, 3],
  );
});

test("LeaseService: a lease is revoked while a renewal waits, or its keys are being deleted → TTL 0 (LE-04)", () => {
  const { service, lessor, answers, proposed, rounds, waiter } = setUp();
  lessor.checkpoint([{ id: LEASE, remainingTtlSeconds: 10 }]);
  service.keepAlive(LEASE, waiter);
  lessor.startRevoke(LEASE);
  service.keepAlive(LEASE, waiter);
  rounds.shift()?.done();
  assert.deepEqual(answers, [0]);
  lessor.finishRevoke(LEASE);
  proposed[0]?.waiter.done({ kind: "leaseCheckpoint" });
  rounds.shift()?.done();
  assert.deepEqual(answers, [0, 0]);
});
