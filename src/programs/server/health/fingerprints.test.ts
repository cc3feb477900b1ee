import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveConfig } from "../config/server-config.ts";
import { fingerprintsOf } from "./fingerprints.ts";

function differences(a: Record<string, string>, b: Record<string, string>): string[] {
  const [left, right] = [a, b].map((flags) => {
    const { config } = resolveConfig(new Map(Object.entries(flags)));
    const files = {
      secret: undefined,
      clientTls: undefined,
      peerTls: undefined,
      signer: undefined,
    };
    return fingerprintsOf({ config, isAgent: false, retention: config.retention, ...files });
  });
  return Object.keys(left).filter((name) => left[name] !== right[name]);
}

test("fingerprints: a host's own flags, or another spelling of the same effect → no difference", () => {
  const own = { name: "m1", zone: "a", "audit-log": "/a.log", "backup-location": "/mnt/a" };
  const other = { name: "m2", zone: "b", "audit-log": "/b.log", "backup-location": "/mnt/b" };
  assert.deepEqual(differences(own, other), []);
  assert.deepEqual(
    differences({ "auto-compaction-retention": "1" }, { "auto-compaction-retention": "60m" }),
    [],
  );
  assert.deepEqual(differences({ cors: "a,b" }, { cors: "b,a" }), []);
});

test("fingerprints: a value, a missing flag or another bucket → that setting differs", () => {
  assert.deepEqual(differences({ "max-txn-ops": "5" }, {}), ["--max-txn-ops"]);
  assert.deepEqual(differences({ "audit-log": "/a.log" }, {}), ["--audit-log"]);
  assert.deepEqual(differences({ "auto-compaction-retention": "1" }, {}), [
    "--auto-compaction-retention",
  ]);
  assert.ok(
    differences({ "auto-compaction-mode": "space" }, {}).includes("--auto-compaction-mode"),
  );
  const buckets = ["s3://one/prod", "s3://two/prod"].map((url) => ({ "backup-location": url }));
  assert.deepEqual(differences(buckets[0], buckets[1]), ["--backup-location"]);
});
