import assert from "node:assert/strict";
import { test } from "node:test";
import {
  correctedVersion,
  lacksOptionalAlarms,
  lacksPriorities,
  limitsTxnDepth,
} from "./old-releases.ts";

test("old releases: each difference holds for 0.1 and 0.2, and etcd only lacks priorities", () => {
  const versions = ["", "0.1.0", "0.2.0", "0.3.0", "0.10.0", "1.2.0"];
  const where = (differs: typeof limitsTxnDepth) =>
    versions.filter((version) => differs({ version, features: [] }));
  assert.deepEqual(where(limitsTxnDepth), ["0.1.0", "0.2.0"]);
  assert.deepEqual(where(lacksOptionalAlarms), ["0.1.0", "0.2.0"]);
  assert.deepEqual(where(lacksPriorities), ["", "0.1.0", "0.2.0"]);
});

test("correctedVersion: a peer that reports 0.1.0 and announces features → 0.2.0", () => {
  assert.equal(correctedVersion({ version: "0.1.0", features: ["v2"] }), "0.2.0");
  assert.equal(correctedVersion({ version: "0.1.0", features: [] }), "0.1.0");
  assert.equal(correctedVersion({ version: "0.3.0", features: ["v2"] }), "0.3.0");
});
