import assert from "node:assert/strict";
import { test } from "node:test";
import { STATE_NAMES } from "../../src/health/runbook/states.ts";
import { faultsOf } from "./proofs.ts";

const all = new Set<string>(STATE_NAMES);
const allBut = (code: string) => all.difference(new Set([code]));
const longOnly = ["slow-disk"] as const;

test("proofs: any one code is missing → the full tier or the long suite fails, and names it", () => {
  assert.deepEqual(faultsOf(new Set(["slow-disk"]), true, longOnly), []);
  for (const code of all) {
    const faults = faultsOf(allBut(code), code === "slow-disk", longOnly).join();
    assert.match(faults, new RegExp(`no test [^;]* ${code};`));
  }
});

test("proofs: the full tier → exactly the codes that are not left to the long suite", () => {
  assert.deepEqual(faultsOf(allBut("slow-disk"), false, longOnly), []);
  assert.match(faultsOf(allBut("slow-disk"), false, []).join(), /^no test .* slow-disk;/);
  assert.match(faultsOf(all, false, longOnly).join(), /slow-disk is proved without the long suite/);
});
