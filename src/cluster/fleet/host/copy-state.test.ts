import assert from "node:assert/strict";
import { test } from "node:test";
import { type CopyEvent, type CopyState, heldBy, nextCopyState, proofOf } from "./copy-state.ts";

const SETTLED: CopyState = { kind: "settled", unconfirmed: [] };
const NOTHING: CopyEvent = { kind: "searched", original: undefined };
const CLUSTER: CopyEvent = { kind: "searched", original: { url: "b", isProof: false } };
const TWIN: CopyEvent = { kind: "searched", original: { url: "a", isProof: true } };

function started(copyOf?: string): CopyEvent {
  return { kind: "started", unconfirmed: ["a", "b"], copyOf };
}

function polled(urls: string, runsMember = false): CopyEvent {
  return { kind: "polled", unconfirmed: urls.split(""), runsMember };
}

/** The state's name, what holds the host, and the stored proof. */
function after(...events: CopyEvent[]): string {
  const state = events.reduce(nextCopyState, SETTLED);
  return [state.kind, heldBy(state) ?? "-", proofOf(state) ?? "-"].join(" ");
}

test("nextCopyState: no original is found → the host serves, and settles with its last URL", () => {
  assert.equal(after(started(), polled("b"), NOTHING), "moved - -");
  assert.equal(after(started(), polled("")), "settled - -");
});

test("nextCopyState: its cluster runs elsewhere → held until a search finds nothing", () => {
  assert.equal(after(started(), CLUSTER, polled("")), "suspected b -");
  assert.equal(after(started(), CLUSTER, polled("ab"), NOTHING), "moved - -");
});

test("nextCopyState: its member runs elsewhere → a copy until --join leads there", () => {
  assert.equal(after(started(), TWIN, polled("a")), "copy a a");
  assert.equal(after(started(), TWIN, polled("b")), "suspected a -");
  assert.equal(after(started(), TWIN, { kind: "entered" }), "moved - -");
});

test("nextCopyState: stored proof → counts only for a URL that is still unconfirmed", () => {
  assert.equal(after(started("a"), polled("ab")), "was-copy - a");
  assert.equal(after(started("a"), polled("ab"), TWIN), "copy a a");
  assert.equal(after(started("edited"), polled("ab"), NOTHING), "moved - -");
});

test("nextCopyState: a recovery → releases the host, and keeps proof until its member runs", () => {
  assert.equal(after(started(), CLUSTER, { kind: "recovered" }), "moved - -");
  assert.equal(after(started(), TWIN, { kind: "recovered" }), "was-copy - a");
  assert.equal(after(started(), TWIN, { kind: "recovered" }, polled("ab", true)), "moved - -");
});

test("nextCopyState: a search breaks an invariant → throws", () => {
  assert.throws(() => after(started(), TWIN, NOTHING), /undoes proof/);
  assert.throws(() => after(TWIN), /may contact its original/);
});
