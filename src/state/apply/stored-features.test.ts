import assert from "node:assert/strict";
import { test } from "node:test";
import { CODECS } from "../../protocol/wire/operations.ts";
import { FEATURE_OF_KIND, FEATURE_ROWS, PEER_FEATURES } from "./stored-features.ts";

test("STORED_FEATURES: each kind of entry belongs to one feature", () => {
  const kinds = FEATURE_ROWS.flatMap(({ entries }) => (entries === "none" ? [] : entries.kinds));
  assert.deepEqual(kinds, [...FEATURE_OF_KIND.keys()]);
  const core = ["compaction", "clusterVersionSet", "memberAttributesSet", "downgradeInfoSet"];
  assert.deepEqual([...core, ...kinds].sort(), [...Object.keys(CODECS), "v2"].sort());
});

test("STORED_FEATURES: every kind of entry that the first release lacks is negotiated", () => {
  const unnegotiated = FEATURE_ROWS.filter(
    ({ entries, downgrade }) => entries !== "none" && downgrade === "compatible",
  );
  assert.deepEqual(
    unnegotiated.map(({ name }) => name),
    ["alarms", "leases"],
  );
});

test("PEER_FEATURES: keeps the names that earlier releases announce and look for", () => {
  assert.deepEqual(PEER_FEATURES.slice(0, 3), ["auth", "quota", "v2"]);
});
