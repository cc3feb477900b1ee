import assert from "node:assert/strict";
import { test } from "node:test";
import { successorId } from "#alarm";
import { fakeLogger } from "#fakes";
import { errors } from "#errors";
import { RUNS_ELSEWHERE } from "#peer-api";
import { AlarmType, type AlarmMember } from "#wire";
import { unreached } from "../../../../../test/support/fixtures/local-store.ts";
import { Replacements, type ReplacementsOptions } from "./replacements.ts";
import type { ClusterMember, MembershipChange, Waiter } from "../common/types.ts";

const URL = "http://lost:2380";

function memberOf(id: bigint, url: string, isLearner = false): ClusterMember {
  return { id, name: isLearner ? "" : `m${id}`, peerUrls: [url], clientUrls: [], isLearner };
}

/** Member 1, which is the leader. */
function replacementsOf(
  given: Pick<ReplacementsOptions, "state" | "barrier"> & Partial<ReplacementsOptions>,
): Replacements {
  return new Replacements({
    id: 1n,
    raft: { isLeader: true, leader: 1n },
    network: { connectedSinceMs: () => 0, replace: unreached },
    changes: { add: unreached, removeLost: unreached },
    detector: { silentMs: unreached },
    filter: { of: unreached },
    incarnation: unreached,
    proposer: { propose: unreached },
    settings: { electionTimeoutMs: 1_000 },
    logger: fakeLogger(),
    ...given,
  });
}

/**
 * Regression: the previous leader raised the alarm, removed the member and failed. The new leader
 * had not applied those entries when the member asked again. The second removal was rejected, and
 * the member concluded that it had been removed for good.
 */
test("Replacements: the learner is still added if the previous leader's removal is applied meanwhile", async () => {
  let members = [memberOf(1n, "http://a:2380"), memberOf(2n, "http://b:2380"), memberOf(3n, URL)];
  const alarms: AlarmMember[] = [];
  const done = { member: undefined, members: [] };
  const replacements = replacementsOf({
    state: { current: { alarmSet: { list: () => alarms }, machine: { members: () => members } } },
    detector: { silentMs: () => Number.POSITIVE_INFINITY },
    barrier: { readIndex: (waiter: Waiter<void>) => waiter.done() },
    proposer: {
      propose: (_operation, waiter) => {
        alarms.push({ memberId: 3n, alarm: AlarmType.TIME_TRAVEL, isScoped: true });
        members = members.filter(({ id }) => id !== 3n);
        waiter.done({ kind: "leaseCheckpoint" });
      },
    },
    changes: {
      removeLost: (_id: bigint, waiter: Waiter<MembershipChange>) =>
        waiter.refused(errors.MemberNotFound),
      add: (_urls: readonly string[], _isLearner: boolean, waiter: Waiter<MembershipChange>) => {
        members = [...members, memberOf(4n, URL, true)];
        waiter.done(done);
      },
    },
  });
  const answer = await replacements.replace({ id: 3n, peerUrls: [URL], isLearner: false });
  assert.deepEqual(
    answer.map(({ id }) => id),
    [4n, 1n, 2n],
  );
});

test("Replacements: a leader converted from etcd lacks the alarm → it still returns the learner that was added", async () => {
  const learner = memberOf(successorId(3n, 9n), URL, true);
  const members = [memberOf(1n, "http://a:2380"), learner];
  const replacements = replacementsOf({
    state: { current: { alarmSet: { list: () => [] }, machine: { members: () => members } } },
    barrier: { readIndex: (waiter: Waiter<void>) => waiter.done() },
  });
  const [added] = await replacements.replace({ id: 3n, peerUrls: [URL], isLearner: false });
  assert.equal(added?.id, learner.id);
  const removed = replacements.replace({ id: 4n, peerUrls: [URL], isLearner: false });
  await assert.rejects(removed, (error) => error === errors.MemberNotFound);
});

/** Regression: a leader that had been paused reported a newer member as removed, which exited. */
test("Replacements: a deposed leader does not report an unknown member as removed", async () => {
  const replacements = replacementsOf({
    state: { current: { alarmSet: { list: () => [] }, machine: { members: () => [] } } },
    barrier: { readIndex: (waiter: Waiter<void>) => waiter.refused(errors.Timeout) },
  });
  const answer = replacements.replace({ id: 3n, peerUrls: [URL], isLearner: false });
  await assert.rejects(answer, (error) => error === errors.Timeout);
});

/** Regression: the old machine of a moved member was switched on, and the member was removed. */
test("Replacements: a request from a duplicate process does not remove a member that is still active", async () => {
  const replacements = replacementsOf({
    state: {
      current: {
        alarmSet: { list: () => [] },
        machine: { members: () => [memberOf(3n, URL, false)] },
      },
    },
    detector: { silentMs: () => 999 },
    barrier: { readIndex: (waiter: Waiter<void>) => waiter.done() },
  });
  const answer = replacements.replace({ id: 3n, peerUrls: [URL], isLearner: false });
  await assert.rejects(answer, (error) => error === RUNS_ELSEWHERE);
});
