import assert from "node:assert/strict";
import { test } from "node:test";
import { areForked, coverage } from "./compare.ts";
import { SPANS_MAX } from "./lineage.ts";
import { LineageRecorder } from "./recorder.ts";

const PUT = { kind: "put" };
const PUBLISH = { kind: "memberAttributesSet" };

/** A store that applies entries. `sequence` is the first request ID that it uses. */
function store(sequence = 0, rows = new Map(), applied = { index: 0, term: 0 }) {
  const backend = {
    applied,
    get: (_table, key) => rows.get(String(key)),
    put: (_table, key, value) => rows.set(String(key), value).size,
  };
  const recorder = LineageRecorder.open(backend);
  return {
    recorder,
    apply(term, ...operations) {
      for (const operation of operations) {
        const index = backend.applied.index + 1;
        const header = { memberPrefix: 1, sequence: sequence + index };
        recorder.record(index, term, { header, operation });
        backend.applied = { index, term };
      }
      return recorder.current;
    },
    /** Opens a copy, on which an earlier release has applied `skipped` more entries. */
    reopen(first = sequence, skipped = 0) {
      recorder.save(backend);
      const { index, term } = backend.applied;
      return store(first, new Map(rows), { index: index + skipped, term });
    },
  };
}

test("LineageRecorder: copies put the same write at the same term and index → they are forked", () => {
  const original = store();
  original.apply(2, PUT);
  const copy = original.reopen(1_000);
  assert.equal(areForked(original.apply(3, PUT), copy.apply(3, PUT)), true);
});

test("LineageRecorder: a restart within a span continues it", () => {
  const member = store();
  member.apply(2, PUT, PUBLISH, PUT);
  assert.deepEqual(member.reopen().apply(2, PUT), member.apply(2, PUT));
});

test("LineageRecorder: a client revokes a lease → a write", () => {
  const member = store();
  assert.equal(coverage(member.apply(2, PUT), member.apply(2, { kind: "leaseRevoke" })), "lacks");
});

test("LineageRecorder: what a cluster does by itself is no write", () => {
  const member = store();
  const before = member.apply(2, PUT);
  const after = member.apply(
    3,
    { kind: "leaseRevoke", isExpiry: true },
    ...["leaseCheckpoint", "compaction", "alarm"].map((kind) => ({ kind })),
    { ...PUBLISH, fleet: "{}" },
    { kind: "v2", request: { method: "SYNC" } },
    { kind: "quota", action: "count" },
    { kind: "auth", auth: { type: "authenticate" } },
  );
  assert.equal(coverage(before, after), "holds");
  assert.equal(
    coverage(after, member.apply(3, { kind: "auth", auth: { type: "userAdd" } })),
    "lacks",
  );
});

test("LineageRecorder: an earlier release applied entries → unknown until the member has published itself", () => {
  const peer = store();
  peer.apply(2, PUT);
  const upgraded = peer.reopen(0, 1);
  peer.apply(2, PUT);
  const [ours, theirs] = [upgraded.apply(2, PUT), peer.apply(2, PUT)];
  assert.deepEqual([coverage(ours, theirs), coverage(theirs, ours)], ["unknown", "unknown"]);
  const [a, b] = [upgraded, peer].map((member) => member.apply(2, PUBLISH, PUT));
  assert.deepEqual([coverage(a, b), coverage(b, a)], ["holds", "holds"]);
});

test("LineageRecorder: a member is away for more terms than the lineage has → no fork", () => {
  const member = store();
  const away = member.apply(2, PUT);
  for (let term = 3; term < SPANS_MAX + 10; term += 1) member.apply(term, PUT);
  assert.ok(member.recorder.current.spans.length <= SPANS_MAX + 1);
  assert.equal(coverage(member.recorder.current, away), "unknown");
});

test("LineageRecorder: a discard record is replicated, and counts as a write", () => {
  const [kept, other] = [store(), store(1_000).apply(2, PUT)];
  const before = kept.apply(2, PUT);
  kept.apply(2, { ...PUBLISH, fleet: "{}", waived: JSON.stringify(other.spans) });
  const after = kept.reopen().recorder.current;
  assert.deepEqual([coverage(after, other), coverage(before, after)], ["discarded", "lacks"]);
});

test("LineageRecorder: a downgrade and an upgrade → the discard records stay, and a lagging peer is no fork", () => {
  const kept = store();
  kept.apply(2, PUT);
  const other = kept.reopen().apply(2, PUT);
  const peer = kept.apply(3, { ...PUBLISH, fleet: "{}", waived: JSON.stringify(other.spans) }, PUT);
  const upgraded = kept.reopen(0, 1).apply(3, PUT, PUBLISH, PUT);
  assert.deepEqual([coverage(upgraded, other), coverage(upgraded, peer)], ["discarded", "unknown"]);
});
