import assert from "node:assert/strict";
import { test } from "node:test";
import { SelfDiagnosis, type SelfDiagnosisOptions } from "./self-diagnosis.ts";

function problemAfter(refusals: string[], more: object = {}): string {
  const loss = { reason: "rolled-back", evidence: "E" };
  const options = {
    name: "a",
    state: { current: { machine: { incarnation: "1" }, store: { currentRevision: 5 } } },
    incarnations: { conflicts: () => [] },
    rollback: { state: { name: "requesting", loss }, blockage: "no-quorum", refusals },
    stateRepair: {},
    ...more,
  };
  const [fault] = new SelfDiagnosis(options as unknown as SelfDiagnosisOptions).faults();
  return fault?.problem ?? "";
}

test("SelfDiagnosis: a request to be replaced fails → the finding names each error once", () => {
  assert.match(problemAfter([]), /it reaches no leader that can replace it$/);
  assert.match(problemAfter(["bad certificate", "bad certificate"]), /it \(bad certificate\)$/);
});

test("SelfDiagnosis: two incarnations have leaders → a fenced one is not said to serve", () => {
  const side = (name: string) => ({ incarnation: name, members: [name], serves: true });
  const peerUrls = ["http://b:2380"];
  const conflict = { ours: side("a"), theirs: side("b"), peers: [{ peerUrls }] };
  const problemWith = (fenceReason: string | undefined, isFenced: boolean): string =>
    problemAfter([], {
      incarnations: { conflicts: () => [conflict] },
      fenceReason: () => fenceReason,
      hosts: () => [{ peerUrls, member: { isFenced } }],
    });
  assert.match(problemWith(undefined, false), /both serve clients$/);
  assert.match(problemWith(undefined, true), /served only by a$/);
  assert.match(problemWith("b serves", false), /served only by b$/);
});
