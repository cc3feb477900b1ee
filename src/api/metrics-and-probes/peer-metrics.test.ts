import assert from "node:assert/strict";
import { test } from "node:test";
import { peerMetrics } from "./peer-metrics.ts";

test("peer metrics: a member without peers → etcd_network_known_peers lists itself", () => {
  const known = peerMetrics(0xabn, () => []).find(
    ({ name }) => name === "etcd_network_known_peers",
  );
  assert.ok(known !== undefined && "samples" in known);
  assert.deepEqual(known.samples(), [{ labels: { Local: "ab", Remote: "ab" }, value: 1 }]);
});
