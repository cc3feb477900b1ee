import assert from "node:assert/strict";
import { test } from "node:test";
import { checkMove } from "./clones.ts";

function rowAt(id: bigint, host: string, isLearner = false) {
  return { id, name: host, peerUrls: [`http://${host}:2380`], clientUrls: [], isLearner };
}

const known = { clusterId: 9n, id: 1n, members: [rowAt(1n, "old"), rowAt(2n, "other")] };
const updated = { ...known, members: [rowAt(1n, "new"), rowAt(2n, "other")] };
const MOVED = {
  ...{ known, peerUrls: ["http://new:2380"], clusters: [] as (typeof known)[] },
  ...{ isStillThere: false, isAgent: false, isForced: false },
};

const CASES: [string, Partial<typeof MOVED>, ReturnType<typeof checkMove>][] = [
  ["no peer responds", {}, "refused"],
  ["a peer lists the old URL", { clusters: [known] }, "refused"],
  ["another cluster lists the new URL", { clusters: [{ ...updated, clusterId: 8n }] }, "refused"],
  ["a peer lists the new URL", { clusters: [updated] }, "confirmed"],
  ["its own list has the new URL", { known: updated }, "confirmed"],
  ["the old URL still leads here", { isStillThere: true }, "confirmed"],
  ["--force-new-cluster", { isForced: true }, "unconfirmed"],
  [
    "it is the only voter",
    { known: { ...known, members: [rowAt(1n, "old"), rowAt(2n, "other", true)] } },
    "unconfirmed",
  ],
  ["one agent has moved", { isAgent: true, clusters: [known] }, "confirmed"],
  ["all agents have moved", { isAgent: true }, "unconfirmed"],
];

for (const [name, facts, wanted] of CASES) {
  test(`checkMove: ${name} → ${wanted}`, () => {
    assert.equal(checkMove({ ...MOVED, ...facts }), wanted);
  });
}
