import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeRecord, EMPTY_RECORD, rowOf, withFlag, withOverride } from "./record.ts";

const A = { id: "a", name: "m1" };
const IDS = ["a", "b"];
const SET = withOverride(withFlag(EMPTY_RECORD, A, 3, IDS) ?? EMPTY_RECORD, A, 7, IDS);

test("priority record: the default flag needs no row", () => {
  assert.equal(withFlag(EMPTY_RECORD, A, 1, IDS), undefined);
  assert.deepEqual(withFlag(SET, A, 1, IDS)?.rows, []);
});

test("priority record: an override lasts until it is reset or the flag changes", () => {
  assert.equal(withFlag(SET, A, 3, IDS), undefined);
  assert.deepEqual(withFlag(SET, A, 4, IDS)?.rows, [{ ...A, flag: 4, override: undefined }]);
  const reset = withOverride({ ...SET, heldTerm: 5 }, A, undefined, IDS);
  assert.deepEqual(reset, { rows: [{ ...A, flag: 3, override: undefined }], heldTerm: undefined });
});

test("priority record: a replacement inherits the override by name, but only from a removed member", () => {
  const next = { id: "c", name: "m1" };
  assert.deepEqual(withFlag(SET, next, 3, ["b", "c"])?.rows, [{ ...next, flag: 3, override: 7 }]);
  const twin = withFlag(SET, next, 3, ["a", "c"]) ?? EMPTY_RECORD;
  assert.deepEqual([rowOf(twin, "a").override, rowOf(twin, "c").override], [7, undefined]);
  assert.equal(withFlag(SET, { id: "c", name: "m9" }, 1, ["b", "c"]), undefined);
});

test("priority record: keeps the rows of the last 16 removed members", () => {
  let record = EMPTY_RECORD;
  for (let at = 1; at <= 40; at += 1) {
    record = withOverride(record, { id: `${at}`, name: `m${at}` }, 2, [`${at}`]);
  }
  assert.deepEqual([record.rows.length, record.rows[0]?.name], [17, "m24"]);
});

test("priority record: unknown fields survive a change, and an invalid record is refused", () => {
  const later = decodeRecord('{"rows":[],"later":true}') ?? EMPTY_RECORD;
  assert.match(JSON.stringify(withOverride(later, A, 0, IDS)), /"later":true/);
  for (const text of ["", "[]", '{"rows":[{"id":"a","name":"m1","flag":-1}]}']) {
    assert.equal(decodeRecord(text), undefined);
  }
});
