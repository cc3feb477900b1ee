import assert from "node:assert/strict";
import { test } from "node:test";
import { EMPTY_QUOTA, type RaftOperation } from "#wire";
import { openFixture } from "../../../test/support/fixtures/apply.ts";

function quotaOf(action: "set" | "delete"): RaftOperation {
  return { kind: "quota", action, quota: { ...EMPTY_QUOTA, prefix: "a/", keysMax: 2 } };
}

test("feature record: a feature is listed from the entry that begins its use until that use has ended", async () => {
  const fixture = await openFixture();
  const record = (): unknown => JSON.parse(fixture.machine.stored.features.text ?? "null");
  const members = { a: { version: "0.4.0", features: ["quota"] } };
  const unused = JSON.stringify({ members, inUse: [] });
  const attributes = { name: "m", clientUrls: [] };
  const sendUnused = () =>
    fixture.apply({ kind: "memberAttributesSet", memberId: 1n, attributes, features: unused });
  fixture.grant(7n);
  assert.equal(record(), null);
  fixture.done("quota", quotaOf("set"));
  assert.deepEqual(record(), { members: {}, inUse: ["quota"], isAmended: true });
  // The leader proposed this record before it had applied the quota.
  sendUnused();
  assert.deepEqual(record(), { members, inUse: ["quota"], isAmended: true });
  fixture.done("quota", quotaOf("delete"));
  assert.deepEqual(record(), { members, inUse: [], isAmended: true });
  sendUnused();
  assert.deepEqual(record(), { members, inUse: [] });
  for (const voterZones of [["east"], []]) {
    const fleet = JSON.stringify({ voterZones });
    fixture.apply({ kind: "memberAttributesSet", memberId: 1n, attributes, fleet });
    const inUse = voterZones.map(() => "voterZones");
    assert.deepEqual(record(), { members, inUse, isAmended: true });
  }
});
