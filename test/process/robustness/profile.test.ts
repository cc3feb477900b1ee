/** A short version of `npm run robustness`, and tests of `chronicleOf`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { UNDER_TEST } from "../../support/harness/process.ts";
import { type HistoryEvent, kv, range, Recorder } from "../../support/model/history.ts";
import { chronicleOf } from "./chronicle.ts";
import { runProfile } from "./run-profile.ts";
import { SEED } from "./scenario.ts";

const SECONDS = 4;

/** Faults that need neither root nor namespaces. */
const RUNS = [
  { profile: "put", faults: ["kill", "freeze"], what: "killed and frozen" },
  { profile: "delete", faults: ["failpoint"], what: "crashed at failpoints" },
];

for (const { profile, faults, what } of RUNS) {
  const isMissing = UNDER_TEST === "etcd" && faults.includes("failpoint");
  const skip = isMissing && "etcd is not built with failpoints";
  test(`profile: ${profile} on three members, ${what} one after the other (seed ${SEED}) → all checks pass`, {
    skip,
  }, async (t) => {
    const report = await runProfile({
      target: UNDER_TEST,
      profile,
      seconds: SECONDS,
      seed: SEED,
      members: 3,
      faults,
      say: (line) => t.diagnostic(line),
    });
    t.diagnostic(`${report.answered} answers, ${report.revisions} revisions`);
    assert.deepEqual(report.problems, []);
    assert.ok(report.answered > 50 && report.faults.size > 0, "something happened");
  });
}

/** Records one watch per member, which delivers its list of values from revision 2 on. */
function recorded(...members: string[][]): Recorder {
  const recorder = new Recorder(() => 0);
  for (const [at, values] of members.entries()) {
    const request = {
      key: "a",
      rangeEnd: "z",
      startRevision: 1,
      wantsPrevious: false,
      wantsProgress: false,
      filter: "none",
    } as const;
    const watch = recorder.watch("historyWatcher", `m${at + 1}`, request);
    const events = values.map((value, index): HistoryEvent => {
      const modRevision = index + 2;
      const pair = { key: "a", value, createRevision: 2, modRevision, version: index + 1 };
      return { type: "put", pair: { ...pair, lease: "0" } };
    });
    const response = { revision: 2, isProgress: false, isFragment: false, isCanceled: false };
    recorder.responded(watch, { ...response, events, compactRevision: 0 });
  }
  return recorder;
}

test("chronicleOf: equal histories are merged, and a member that differs is reported", () => {
  const same = chronicleOf(recorded(["1"], ["1"]));
  assert.deepEqual(same.problems, []);
  assert.equal(same.chronicle.get(2)?.[0]?.pair.value, "1");
  const other = chronicleOf(recorded(["1", "2"], ["1", "3"]));
  const text = "1 revisions from 3 on m2 are not what another member showed";
  assert.deepEqual(other.problems, [{ check: "members differ", text }]);
});

// etcd 17780: after a crash a member continues from an older revision, so all later ones differ.
test("chronicleOf: a member whose revision went back → reported as a revision that went back, not as different content", () => {
  const values = Array.from({ length: 30 }, (_, index) => String(index));
  const back = [...values.slice(0, 10), ...values.slice(12)];
  const { problems } = chronicleOf(recorded(values, back));
  const [problem] = problems;
  assert.equal(problem?.check, "revision went back");
  assert.match(problem.text, /^18 revisions from 12 on m2 .*: others showed the same 2 later$/);
});

// etcd 18667: one member rejects a txn that reads a compacted revision, and the others apply it.
test("chronicleOf: a member lacks a transaction that read an old revision → reported as a missing transaction", () => {
  const values = Array.from({ length: 30 }, (_, index) => String(index));
  const recorder = recorded(values, values.toSpliced(10, 1));
  const put = { kind: "put", key: "a", value: "10", lease: "0" } as const;
  recorder.call("c1", "m2", kv([put, range("a", "z", 3)]));
  const [problem] = chronicleOf(recorder).problems;
  assert.equal(problem?.check, "transaction lacking");
  assert.match(problem.text, /the same 1 later; m2 was asked for what is lacking/);
});
