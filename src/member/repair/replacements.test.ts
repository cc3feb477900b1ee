import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "../../errors/index.ts";
import { RUNS_ELSEWHERE } from "../../io/index.ts";
import { AlarmType, type AlarmMember } from "../../wire/index.ts";
import { Replacements, type ReplacementsOptions } from "./replacements.ts";
import type { ClusterMember, MembershipChange, Waiter } from "../types.ts";

const URL = "http://lost:2380";

function memberOf(id: bigint, url: string, isLearner = false): ClusterMember {
  return { id, name: isLearner ? "" : `m${id}`, peerUrls: [url], clientUrls: [], isLearner };
}

/**
 * The leader before this one had raised the alarm and removed the member, and was lost then. This
 * one had both in its log, and had not applied them when the member asked again: the second removal
 * was refused, and the member took itself for one that the cluster does not want any more.
 */
test("replacements: what the leader before began is applied meanwhile → a learner takes its place all the same", async () => {
  let members = [memberOf(1n, "http://a:2380"), memberOf(2n, "http://b:2380"), memberOf(3n, URL)];
  const alarms: AlarmMember[] = [];
  const done = { member: undefined, members: [] };
  const replacements = new Replacements({
    id: 1n,
    driver: { isLeader: true },
    state: { current: { alarmSet: { list: () => alarms }, machine: { members: () => members } } },
    network: { connectedSinceMs: () => 0 },
    settings: { electionTimeoutMs: 1_000 },
    logger: { warn: () => undefined },
    detector: { silentMs: () => Number.POSITIVE_INFINITY },
    barrier: { readIndex: (waiter: Waiter<void>) => waiter.done() },
    proposer: {
      propose: (_operation: unknown, waiter: Waiter<unknown>) => {
        alarms.push({ memberId: 3n, alarm: AlarmType.TIME_TRAVEL, isScoped: true });
        members = members.filter(({ id }) => id !== 3n);
        waiter.done(undefined);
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
  } as unknown as ReplacementsOptions);
  const answer = await replacements.replace({ id: 3n, peerUrls: [URL], isLearner: false });
  assert.deepEqual(
    answer.map(({ id }) => id),
    [4n, 1n, 2n],
  );
});

/** A leader that had been frozen said so of a member that was added since, which then ended. */
test("replacements: asked of a leader that is none any more → not that the member was removed", async () => {
  const replacements = new Replacements({
    driver: { isLeader: true },
    state: { current: { alarmSet: { list: () => [] }, machine: { members: () => [] } } },
    barrier: { readIndex: (waiter: Waiter<void>) => waiter.refused(errors.Timeout) },
  } as unknown as ReplacementsOptions);
  const answer = replacements.replace({ id: 3n, peerUrls: [URL], isLearner: false });
  await assert.rejects(answer, (error) => error === errors.Timeout);
});

/** The old machine of a member that had moved was switched on, and the member was removed. */
test("replacements: who asks is a copy, and the member is heard → nobody is removed", async () => {
  const replacements = new Replacements({
    driver: { isLeader: true },
    state: {
      current: {
        alarmSet: { list: () => [] },
        machine: { members: () => [memberOf(3n, URL, false)] },
      },
    },
    settings: { electionTimeoutMs: 1_000 },
    detector: { silentMs: () => 999 },
    barrier: { readIndex: (waiter: Waiter<void>) => waiter.done() },
  } as unknown as ReplacementsOptions);
  const answer = replacements.replace({ id: 3n, peerUrls: [URL], isLearner: false });
  await assert.rejects(answer, (error) => error === RUNS_ELSEWHERE);
});
