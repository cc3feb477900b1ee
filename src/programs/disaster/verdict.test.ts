import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemberRecord } from "#apply";
import { UNKNOWN_STORED_WRITES } from "#lineage";
import { verdictText } from "./report.ts";
import type { Survivor } from "./survivor.ts";
import { assessSurvivors, type Missing, type RecoveryAssessment } from "./verdict.ts";

interface Given {
  readonly id: bigint;
  readonly term?: number;
  readonly index?: number;
  readonly commit?: number;
  readonly members?: number;
  readonly learners?: readonly bigint[];
  readonly faults?: readonly string[];
  readonly clusterId?: bigint;
  readonly committed?: number;
  readonly divergent?: readonly bigint[];
  readonly quarantine?: string;
}

function survivor(given: Given): Survivor {
  const { id, term = 3, index = 100, commit = index, members = 3 } = given;
  const rows = Array.from({ length: members }, (_, at): MemberRecord => {
    const own = BigInt(at + 1);
    const isLearner = given.learners?.includes(own) ?? false;
    return { id: own, name: `m${own}`, peerUrls: [`http://h${own}:1`], clientUrls: [], isLearner };
  });
  return {
    directory: `/data/m${id}`,
    walDirectory: undefined,
    faults: given.faults ?? [],
    storedWrites: UNKNOWN_STORED_WRITES,
    isLocked: false,
    isUnfinished: false,
    repair: { committed: given.committed ?? 0, quarantine: given.quarantine, isRejoining: false },
    members: rows,
    divergent: given.divergent ?? [],
    storeDirectory: `/data/m${id}/member/store`,
    log: {
      memberId: id,
      clusterId: given.clusterId ?? 9n,
      term,
      lastIndex: index,
      lastTerm: term,
      commit,
      lastWriteMs: 1_000,
      sizeBytes: 1,
      torn: undefined,
    },
    store: {
      applied: { index: commit, term },
      revision: 50,
      compactRevision: -1,
      keys: 7,
      hash: 1,
      sizeBytes: 1,
      incarnation: undefined,
      isCorruptAlarmed: false,
      mark: undefined,
    },
  };
}

function missingOf(...given: Given[]): Missing {
  const { missing } = assessSurvivors(given.map(survivor), undefined);
  assert.ok(missing !== undefined);
  return missing;
}

function directoryOf({ chosen }: RecoveryAssessment): string | undefined {
  return chosen?.directory;
}

test("assessSurvivors: ranks by last term, then last index, then commit index", () => {
  const five = { members: 5 };
  const of = (...given: Given[]) => directoryOf(assessSurvivors(given.map(survivor), undefined));
  assert.equal(
    of({ id: 1n, term: 3, index: 900, ...five }, { id: 2n, term: 4, index: 100, ...five }),
    "/data/m2",
  );
  assert.equal(
    of({ id: 1n, index: 101, commit: 50, ...five }, { id: 2n, index: 100, ...five }),
    "/data/m1",
  );
  assert.equal(
    of({ id: 1n, index: 100, commit: 50, ...five }, { id: 2n, index: 100, ...five }),
    "/data/m2",
  );
});

test("assessSurvivors: writes may be missing when a majority of the voters is lost", () => {
  const one = missingOf({ id: 2n, index: 100, commit: 96 });
  assert.deepEqual(one, {
    voters: 3,
    present: 1,
    lost: ["m1", "m3"],
    asked: [],
    mayBeMissing: true,
    known: 0,
    unconfirmed: 4,
  });
  // A majority of four is three: one of the two survivors has every acknowledged write.
  const two = missingOf({ id: 1n, members: 4 }, { id: 2n, members: 4 });
  assert.equal(two.mayBeMissing, false);
  assert.equal(missingOf({ id: 1n, members: 4 }).mayBeMissing, true);
  assert.equal(missingOf({ id: 1n, members: 5 }, { id: 2n, members: 5 }).mayBeMissing, true);
  // A learner does not count.
  const learner = missingOf(
    { id: 1n, members: 4, learners: [4n] },
    { id: 4n, members: 4, learners: [4n], index: 90 },
  );
  assert.deepEqual([learner.voters, learner.present, learner.mayBeMissing], [3, 1, true]);
});

test("assessSurvivors: counts entries that are known to be committed but that no survivor has", () => {
  const [first, second] = [
    { id: 1n, members: 4 },
    { id: 2n, members: 4, index: 90, committed: 130 },
  ];
  const missing = missingOf(first, second);
  assert.deepEqual([missing.mayBeMissing, missing.known], [true, 30]);
  const text = verdictText(assessSurvivors([survivor(first), survivor(second)], undefined));
  assert.match(text, /At least 30 entries are missing: index 130 is known to have been/);
});

test("assessSurvivors: refuses when the survivors are a majority or a single-member cluster", () => {
  const both = assessSurvivors([survivor({ id: 1n }), survivor({ id: 2n })], undefined);
  assert.match(both.refusals.join(), /2 of 3 voting members, a majority: no recovery is needed/);
  const alone = assessSurvivors([survivor({ id: 1n, members: 1 })], undefined);
  assert.match(alone.refusals.join(), /already a single-member cluster/);
  assert.deepEqual(assessSurvivors([survivor({ id: 1n })], undefined).refusals, []);
});

test("assessSurvivors: refuses different clusters, the same member twice, and differing data", () => {
  const strangers = [
    survivor({ id: 1n, members: 5 }),
    survivor({ id: 2n, members: 5, clusterId: 8n }),
  ];
  assert.match(
    assessSurvivors(strangers, undefined).refusals.join(),
    /belong to different clusters/,
  );
  const twins = [survivor({ id: 1n, members: 5 }), survivor({ id: 1n, members: 5 })];
  assert.match(assessSurvivors(twins, undefined).refusals.join(), /belong to the same member/);
  const others = [survivor({ id: 1n, members: 5 }), survivor({ id: 2n, members: 5 })];
  const hashes = new Map(others.map((other, at) => [other, at]));
  const refusals = assessSurvivors(others, { revision: 40, hashes }).refusals.join();
  assert.match(refusals, /at revision 40 the data differs between members/);
});

test("assessSurvivors: skips a more advanced but damaged survivor, with a warning", () => {
  const damaged = { id: 2n, index: 140, faults: ["corrupt record"], members: 5 };
  const verdict = assessSurvivors([survivor({ id: 1n, members: 5 }), survivor(damaged)], undefined);
  assert.equal(directoryOf(verdict), "/data/m1");
  assert.match(
    verdict.warnings.join(),
    /m2 is more advanced .* 40 entries of its log are not recovered/,
  );
  const none = assessSurvivors([survivor(damaged)], undefined);
  assert.equal(none.chosen, undefined);
  assert.match(none.refusals.join(), /none of the directories can be used/);
});

test("verdictText: shows the last index, the lost members and the time of the last write", () => {
  const text = verdictText(assessSurvivors([survivor({ id: 2n, commit: 97 })], undefined));
  assert.match(text, /Most advanced: \/data\/m2 \(last term 3, index 100\)/);
  assert.match(text, /every acknowledged write after index 100: 2 of 3 .* are lost \(m1, m3\)/);
  assert.match(text, /the last entry here was written at 1970-01-01T00:00:01Z/);
  assert.match(text, /possibly never acknowledged: the last 3 entries/);
});

/**
 * Regression: a member marked as corrupt keeps appending to its log, so it was often the most
 * advanced, and was recovered instead of a healthy one.
 */
test("assessSurvivors: chooses a member marked as corrupt only if no other is left, with a warning", () => {
  const wrong = { id: 1n, members: 5, index: 104, commit: 103, divergent: [1n] };
  const sound = { id: 2n, members: 5 };
  const both = assessSurvivors([survivor(wrong), survivor(sound)], undefined);
  assert.equal(directoryOf(both), "/data/m2");
  assert.match(
    both.warnings.join(),
    /m1 is more advanced .*marked it as corrupt: 4 entries .* not recovered/,
  );
  assert.deepEqual([both.missing?.mayBeMissing, both.missing?.known], [true, 3]);
  const alone = assessSurvivors([survivor(wrong)], undefined);
  assert.equal(directoryOf(alone), "/data/m1");
  assert.match(
    alone.warnings.join(),
    /had marked \/data\/m1 as corrupt .* no other survivor is left/,
  );
  // m1 was repaired later; only the other survivor's older log still marks it as corrupt.
  const healed = assessSurvivors(
    [survivor({ ...wrong, divergent: [] }), survivor({ ...sound, divergent: [1n] })],
    undefined,
  );
  assert.equal(directoryOf(healed), "/data/m1");
});

/** Regression: a quarantined survivor was assumed to have every entry that it had acknowledged. */
test("assessSurvivors: a quarantined survivor counts as lost, with a warning", () => {
  const given: Given[] = [
    {
      id: 1n,
      members: 4,
      index: 18,
      quarantine: "it acknowledged index 31, and ends at 18",
    },
    { id: 2n, members: 4, index: 25 },
  ];
  const { mayBeMissing, present, lost } = missingOf(...given);
  assert.deepEqual([mayBeMissing, present, lost], [true, 1, ["m1", "m3", "m4"]]);
  const { warnings } = assessSurvivors(given.map(survivor), undefined);
  assert.match(warnings.join(), /m1 was quarantined and counts as lost: it ack/);
});

test("assessSurvivors: no lineages, and a rolled-back store is ahead of a longer log's → that log", () => {
  const rolledBack = survivor({ id: 2n, index: 100, quarantine: "rolled back" });
  const ahead = { ...rolledBack, store: { ...rolledBack.store, revision: 60 } };
  const { chosen } = assessSurvivors([ahead, survivor({ id: 1n, index: 110 })], undefined);
  assert.equal(chosen?.log.memberId, 1n);
});
