/** A part of what `npm run explore` covers. LONG_SUITE=1 searches deeper. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { IS_LONG } from "../../support/harness/long-suite.ts";
import { explore } from "./explorer.ts";
import { SCOPES } from "./scopes.ts";

/** Search depth by scope: [default suite, long suite]. */
const DEPTHS: Readonly<Record<string, readonly [number, number]>> = {
  votes: [7, 10],
  logs: [20, 1_000],
  joint: [9, 13],
  writes: [9, 13],
  mixed: [6, 8],
  reads: [13, 1_000],
  "reads-repeated": [7, 11],
  "reads-crashes": [12, 1_000],
  "reads-changes": [8, 13],
  "reads-five": [1_000, 1_000],
  "reads-removed-leader": [1_000, 1_000],
  "reads-removed-reader": [1_000, 1_000],
};

for (const { name, options } of SCOPES) {
  const [slice, long] = DEPTHS[name] ?? [5, 5];
  const depthMax = IS_LONG ? long : slice;
  test(`explore ${name}: all states up to depth ${depthMax} → Raft's safety properties hold in each`, (t) => {
    const limits = { depthMax, statesMax: 5_000_000, secondsMax: Infinity };
    const { states, depth, isComplete, breach, answeredReads } = explore({ ...options, ...limits });
    t.diagnostic(`${states} states${isComplete ? ", all there are" : ` up to depth ${depth}`}`);
    assert.equal(breach, undefined);
    assert.ok(isComplete || depth === depthMax, `too many states at depth ${depth}`);
    // A partition leaves few states, and no quorum that could confirm a read.
    const isPartitioned = options.partition !== undefined;
    assert.ok(states > (isPartitioned ? 100 : 1_000));
    assert.equal(answeredReads > 0, options.readsMax > 0 && !isPartitioned);
  });
}
