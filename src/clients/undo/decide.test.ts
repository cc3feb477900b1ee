import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "./decide.ts";
import type { Pair, Rules } from "./types.ts";

interface Case extends Partial<Rules> {
  readonly key?: string;
  readonly earlier?: Pair;
  readonly now?: Pair;
  /** The mod revision at revision 20. By default the key has not been written since. */
  readonly kept?: number | "compacted";
  readonly isLeaseGone?: boolean;
}

function pair(value: string, modRevision: number, lease = 0n): Pair {
  return { key: "k", value: Buffer.from(value), lease, modRevision };
}

function decided({ key = "k", earlier, now, kept, isLeaseGone = false, ...rules }: Case): string {
  const keptModRevision = kept === "compacted" ? undefined : (kept ?? now?.modRevision ?? 0);
  const step = decide(
    { key, earlier, now, keptModRevision },
    { keepAfter: 20, isOnlyDeleted: false, leased: "skip", ...rules },
    isLeaseGone,
  );
  if (step === undefined) return "nothing";
  if (step.action === "skip") return step.reason;
  return `${step.action} "${step.value.toString()}" lease ${step.lease} if ${step.modRevision}`;
}

const earlier = pair("old", 5);
const leased = pair("old", 5, 7n);

test("decide: a key that differs is changed back, guarded by its mod revision", () => {
  assert.equal(decided({ earlier }), 'create "old" lease 0 if 0');
  assert.equal(decided({ earlier, now: pair("new", 20) }), 'change "old" lease 0 if 20');
  assert.equal(decided({ now: pair("new", 15) }), 'delete "" lease 0 if 15');
  assert.equal(decided({ earlier, now: pair("old", 15) }), "nothing");
  assert.equal(decided({ earlier, isOnlyDeleted: true }), 'create "old" lease 0 if 0');
  assert.equal(decided({ earlier, now: pair("new", 15), isOnlyDeleted: true }), "nothing");
  assert.equal(decided({ now: pair("new", 15), isOnlyDeleted: true }), "nothing");
});

test("decide: a later put or delete is kept, and reported only if the key needed an undo", () => {
  assert.equal(decided({ earlier, kept: 15, now: pair("new", 21) }), "written-later");
  assert.equal(decided({ earlier, kept: 15 }), "written-later");
  const recreated = { earlier, kept: 0, now: pair("new", 21), isOnlyDeleted: true };
  assert.equal(decided(recreated), "written-later");
  assert.equal(decided({ earlier, kept: 5, now: pair("new", 21) }), "nothing");
  assert.equal(decided({ earlier, kept: 5 }), "nothing");
  assert.equal(decided({ kept: 0, now: pair("new", 21) }), "nothing");
  assert.equal(decided({ earlier, kept: "compacted", now: pair("new", 21) }), "written-later");
  assert.equal(decided({ earlier, kept: "compacted" }), 'create "old" lease 0 if 0');
});

test("decide: leased keys follow the policy, and lose their lease only with `all`", () => {
  const lock = pair("", 15, 9n);
  assert.equal(decided({ earlier: leased }), "leased");
  assert.equal(decided({ now: lock }), "leased");
  assert.equal(decided({ earlier: leased, now: leased }), "nothing");
  assert.equal(decided({ now: lock, leased: "live" }), 'delete "" lease 0 if 15');
  for (const policy of ["live", "all"] as const) {
    assert.equal(decided({ earlier: leased, leased: policy }), 'create "old" lease 7 if 0');
  }
  const gone = { earlier: leased, isLeaseGone: true };
  assert.equal(decided({ ...gone, leased: "live" }), "lease-gone");
  assert.equal(decided({ ...gone, leased: "all" }), 'create "old" lease 0 if 0');
  assert.equal(decided({ ...gone, leased: "all", now: pair("old", 15) }), "nothing");
});

test("decide: the compactor's key and the guards' records never go back", () => {
  for (const key of ["compact_rev_key", "/holdfast/guard/barrier", "/holdfast/guard/guards/1"]) {
    assert.equal(decided({ key, earlier, now: pair("new", 15), leased: "all" }), "protected");
  }
});
