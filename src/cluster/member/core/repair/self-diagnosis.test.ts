import assert from "node:assert/strict";
import { test } from "node:test";
import { SelfDiagnosis, type SelfDiagnosisOptions } from "./self-diagnosis.ts";

function problemAfter(refusals: string[]): string {
  const loss = { reason: "rolled-back", evidence: "E" };
  const options = {
    name: "a",
    state: { current: { machine: { incarnation: "1" }, store: { currentRevision: 5 } } },
    incarnations: { conflicts: () => [] },
    rollback: { state: { name: "requesting", loss }, blockage: "no-quorum", refusals },
    stateRepair: {},
  };
  const [fault] = new SelfDiagnosis(options as unknown as SelfDiagnosisOptions).faults();
  return fault?.problem ?? "";
}

test("SelfDiagnosis: a request to be replaced fails → the finding names each error once", () => {
  assert.match(problemAfter([]), /it reaches no leader that can replace it$/);
  assert.match(problemAfter(["bad certificate", "bad certificate"]), /it \(bad certificate\)$/);
});
