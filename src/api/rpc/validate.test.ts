import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import {
  AlarmAction,
  AlarmType,
  type Compare,
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
  type RequestOp,
  type TxnRequest,
} from "#wire";
import { checkAlarm, checkDeleteRange, checkPut, checkRange, checkTxn } from "./validate.ts";

const range = (key: string): RequestOp => ({
  kind: "range",
  range: { ...emptyRangeRequest(), key },
});
const put = (key: string): RequestOp => ({ kind: "put", put: { ...emptyPutRequest(), key } });
const del = (key: string, rangeEnd = ""): RequestOp => ({
  kind: "deleteRange",
  deleteRange: { ...emptyDeleteRangeRequest(), key, rangeEnd },
});
const branch = (success: RequestOp[], failure: RequestOp[] = []): TxnRequest => ({
  compare: [],
  success,
  failure,
});
const nested = (success: RequestOp[], failure: RequestOp[] = []): RequestOp => ({
  kind: "txn",
  txn: branch(success, failure),
});
const check = (success: RequestOp[], failure: RequestOp[] = []) =>
  checkTxn(branch(success, failure), 128);

test("validate: an empty key is refused in a range, put or delete (KV-01, PU-01, DL-01)", () => {
  assert.equal(checkRange(emptyRangeRequest()), errors.EmptyKey);
  assert.equal(checkPut(emptyPutRequest()), errors.EmptyKey);
  assert.equal(checkDeleteRange(emptyDeleteRangeRequest()), errors.EmptyKey);
  assert.equal(checkRange({ ...emptyRangeRequest(), key: "\0" }), undefined);
});

test("validate: a sort order or target that does not exist is refused (KV-04)", () => {
  const request = { ...emptyRangeRequest(), key: "k" };
  assert.equal(checkRange({ ...request, sortOrder: 3 }), errors.InvalidSortOption);
  assert.equal(checkRange({ ...request, sortTarget: 5 }), errors.InvalidSortOption);
  assert.equal(checkRange({ ...request, sortTarget: -1 }), errors.InvalidSortOption);
  assert.equal(checkRange({ ...request, sortOrder: 2, sortTarget: 4 }), undefined);
});

test("checkPut: a value with ignore_value, or a lease with ignore_lease, is refused (PU-04, PU-05)", () => {
  const request = { ...emptyPutRequest(), key: "k" };
  const withValue = { ...request, ignoreValue: true, value: Buffer.from("v") };
  assert.equal(checkPut(withValue), errors.ValueProvided);
  assert.equal(checkPut({ ...request, ignoreLease: true, lease: 1n }), errors.LeaseProvided);
  assert.equal(checkPut({ ...request, ignoreValue: true, ignoreLease: true }), undefined);
});

test("checkTxn: --max-txn-ops limits each list, and a nested transaction gets what its parent left unused (TX-02, FR-09)", () => {
  const many = (count: number) => Array.from({ length: count }, (_, at) => put(`k${at}`));
  assert.equal(check(many(128)), undefined);
  assert.equal(check(many(129)), errors.TooManyOps);
  assert.equal(check([], many(129)), errors.TooManyOps);
  assert.equal(check([nested(many(127))]), undefined);
  assert.equal(check([nested(many(128))]), errors.TooManyOps);
  const compare: Compare = { result: 0, target: 0, key: "k", rangeEnd: "", operand: undefined };
  const compares = { ...branch([]), compare: Array.from({ length: 129 }, () => compare) };
  assert.equal(checkTxn(compares, 128), errors.TooManyOps);
});

test("checkTxn: each operation is validated like a standalone request (TX-03)", () => {
  assert.equal(check([range("")]), errors.EmptyKey);
  assert.equal(check([], [del("")]), errors.EmptyKey);
  assert.equal(check([{ kind: "none" }]), errors.KeyNotFound);
  assert.equal(check([nested([nested([put("")])])]), errors.EmptyKey);
  const compare: Compare = { result: 0, target: 0, key: "", rangeEnd: "", operand: undefined };
  assert.equal(checkTxn({ ...branch([]), compare: [compare] }, 128), errors.EmptyKey);
});

test("checkTxn: a key that one branch writes twice is refused (TX-04)", () => {
  assert.equal(check([put("a"), put("a")]), errors.DuplicateKey);
  assert.equal(check([put("b"), del("a", "c")]), errors.DuplicateKey);
  assert.equal(check([del("a"), put("a")]), errors.DuplicateKey);
  assert.equal(check([del("a", "c"), del("b", "d"), put("d")]), undefined);
  assert.equal(check([put("a")], [put("a")]), undefined, "the branches exclude each other");
});

test("checkTxn: nested branches may overlap each other, but not the operations around them (TX-04)", () => {
  assert.equal(check([nested([put("a")], [put("a")])]), undefined);
  assert.equal(check([nested([put("a")]), put("a")]), errors.DuplicateKey);
  assert.equal(check([nested([put("a")]), nested([put("a")])]), errors.DuplicateKey);
  assert.equal(check([nested([del("a", "z")]), put("m")]), errors.DuplicateKey);
  assert.equal(check([del("a", "z"), nested([nested([], [put("m")])])]), errors.DuplicateKey);
});

test("checkTxn: nested transactions put and delete one key → refused in both orders (TX-04)", () => {
  assert.equal(check([nested([del("a")]), nested([put("a")])]), errors.DuplicateKey);
  assert.equal(check([nested([put("a")]), nested([], [del("a")])]), errors.DuplicateKey);
  assert.equal(check([nested([put("a")], [del("a")])]), undefined);
});

test("checkTxn: a put within an open-ended delete → refused only if it keeps what was deleted (TX-04)", () => {
  const keeping = (key: string, field: "ignoreValue" | "ignoreLease"): RequestOp => ({
    kind: "put",
    put: { ...emptyPutRequest(), key, [field]: true },
  });
  const clear = del("b", "\0");
  assert.equal(check([clear, put("b")]), undefined);
  assert.equal(check([clear, keeping("b", "ignoreValue")]), errors.DuplicateKey);
  assert.equal(
    check([nested([], [clear]), nested([keeping("c", "ignoreLease")])]),
    errors.DuplicateKey,
  );
  assert.equal(check([clear, keeping("a", "ignoreValue")]), undefined);
  assert.equal(check([keeping("b", "ignoreValue"), clear]), undefined);
  assert.equal(check([nested([clear], [keeping("b", "ignoreValue")])]), undefined);
});

test("checkTxn: an unknown operator or target, or an operand of another kind → refused (TX-08, DV-12)", () => {
  const comparing = (fields: Partial<Compare>) => {
    const compare = { result: 0, target: 0, key: "k", rangeEnd: "", operand: undefined, ...fields };
    return checkTxn({ ...branch([]), compare: [compare] }, 128);
  };
  for (const fields of [{ result: 4 }, { result: -1 }, { target: 5 }, { target: -1 }]) {
    assert.equal(comparing(fields), errors.InvalidCompare);
  }
  assert.equal(comparing({ operand: { kind: "modRevision", value: 7 } }), errors.InvalidCompare);
  assert.equal(comparing({ operand: { kind: "createRevision", value: 0 } }), undefined);
  const text = (value: string) =>
    comparing({ operand: { kind: "value", value: Buffer.from(value) } });
  assert.deepEqual(["0", "", "10", "x"].map(text), [
    undefined,
    undefined,
    errors.InvalidCompare,
    errors.InvalidCompare,
  ]);
  assert.equal(comparing({ target: 2, operand: { kind: "modRevision", value: 7 } }), undefined);
});

test("checkTxn: a put within many overlapping deletes is refused (TX-04)", () => {
  const deletes = Array.from({ length: 100 }, (_, at) => del(`k${at}`, `k${at + 2}`));
  assert.equal(check([...deletes, put("k50")]), errors.DuplicateKey);
  assert.equal(check([...deletes, put("j")]), undefined);
});

test("checkAlarm: an unknown action or type is refused (MA-01, DV-01)", () => {
  const memberId = 1n;
  assert.equal(checkAlarm({ action: 99, memberId, alarm: 1 }), errors.InvalidAlarm);
  assert.equal(checkAlarm({ action: 1, memberId, alarm: 3 }), errors.InvalidAlarm);
  assert.equal(checkAlarm({ action: -1, memberId, alarm: 1 }), errors.InvalidAlarm);
  assert.equal(checkAlarm({ action: 2, memberId, alarm: 2 }), undefined);
});

// Regression: `health` recommends `etcdctl alarm disarm` if a rolled-back member never returns, but
// that was refused, so the alarm stayed forever.
test("checkAlarm: clients may list and disarm TIME_TRAVEL, but not raise it (MA-01)", () => {
  const of = { memberId: 1n, alarm: AlarmType.TIME_TRAVEL };
  assert.equal(checkAlarm({ ...of, action: AlarmAction.GET }), undefined);
  assert.equal(checkAlarm({ ...of, action: AlarmAction.DEACTIVATE }), undefined);
  assert.equal(checkAlarm({ ...of, action: AlarmAction.ACTIVATE }), errors.InvalidAlarm);
});
