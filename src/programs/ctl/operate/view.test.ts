import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterReaderOf } from "../../../../test/support/fixtures/health-cluster.ts";
import { viewOf } from "./view.ts";

test("viewOf: the client URL serves no /metrics → the facts come from the health report", async () => {
  const more = { process: { startSeconds: 77, release: "9.9.9" }, leaderPriority: 5 };
  const reader = clusterReaderOf([{ id: 1n, name: "a", more }]);
  const get = (url: string) =>
    url.includes("/health/") ? reader.get(url) : Promise.reject(new Error("EOF"));
  const { leader } = await viewOf({ ...reader, get });
  assert.deepEqual([leader?.startSeconds, leader?.release, leader?.priority], [77, "9.9.9", 5]);
});
