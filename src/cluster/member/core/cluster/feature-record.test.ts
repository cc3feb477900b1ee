import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decideRelease,
  decideSupport,
  decodeFeatureRecord,
  encodeFeatureRecord,
} from "./feature-record.ts";

const OLD = { version: "0.1.0", features: [] };
const NEW = { version: "0.3.0", features: ["v2"] };

test("decideSupport: an up-to-date release announcement decides whether a member supports a feature; an older one must agree with the replicated record", () => {
  const rows = [
    ["upgraded just now", NEW, true, OLD, true, NEW],
    ["downgraded just now", OLD, true, NEW, false, OLD],
    ["down since before this process started", undefined, false, NEW, true, NEW],
    ["downgraded and down", undefined, false, OLD, false, OLD],
    ["downgraded and down, then an older record is applied", OLD, false, NEW, false, NEW],
    ["downgraded while cut off from this member", NEW, false, OLD, false, OLD],
    ["down, under a leader that writes no record", NEW, false, undefined, true, NEW],
    ["never seen", undefined, false, undefined, undefined, undefined],
  ] as const;
  for (const [name, announced, isCurrent, recorded, isSupported, release] of rows) {
    const facts = { announced, isCurrent, recorded };
    assert.equal(decideSupport(facts, "v2"), isSupported, name);
    assert.equal(decideRelease(facts), release, name);
  }
});

test("feature record: encoding and decoding keeps members whose release is known and leaves out the others", () => {
  const text = encodeFeatureRecord(
    [
      [0xan, NEW],
      [0xbn, undefined],
      [0xcn, OLD],
    ],
    ["v2"],
  );
  assert.deepEqual(decodeFeatureRecord(text), { members: { a: NEW, c: OLD }, inUse: ["v2"] });
});

test("feature record: fields of a later release, or of another type, are ignored", () => {
  const text = '{"members":{"a":{"version":"0.4.0","zone":1},"b":null},"inUse":["x",1],"more":1}';
  const members = { a: { version: "0.4.0", features: [] } };
  assert.deepEqual(decodeFeatureRecord(text), { members, inUse: ["x"] });
  assert.deepEqual(decodeFeatureRecord("null"), { members: {}, inUse: [] });
});
