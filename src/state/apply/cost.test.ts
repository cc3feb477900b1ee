import assert from "node:assert/strict";
import { test } from "node:test";
import { costOfOperation, costOfPut, costOfTxn, deletesMany } from "./cost.ts";
import {
  deleteOp,
  putOf,
  putOp,
  putRequest,
  rangeOp,
  txnOf,
  txnRequest,
} from "../../../test/support/fixtures/apply.ts";

test("costOfPut: a put costs 256 bytes plus its key and value (QU-03)", () => {
  assert.equal(costOfPut(putRequest("abc", "12345")), 264);
  assert.equal(costOfOperation(putOf("abc", "12345")), 264);
});

test("costOfTxn: a transaction costs its more expensive branch, nested ones included (QU-03)", () => {
  const nested = { kind: "txn", txn: txnRequest({ failure: [putOp("k", "v")] }) } as const;
  const txn = {
    success: [putOp("a", ""), deleteOp("x"), rangeOp("y")],
    failure: [putOp("b", "1"), nested],
  };
  assert.equal(costOfTxn(txnRequest(txn)), 258 + 258);
  assert.equal(costOfOperation(txnOf({ success: [deleteOp("a"), rangeOp("b")] })), 0);
});

test("costOfOperation: a lease grant costs 64 bytes, and a revoke or compaction nothing (QU-03)", () => {
  const grant = { kind: "leaseGrant", leaseGrant: { id: 1n, ttlSeconds: 5 } } as const;
  assert.equal(costOfOperation(grant), 64);
  assert.equal(costOfOperation({ kind: "leaseRevoke", leaseRevoke: { id: 1n } }), 0);
  const compaction = { revision: 5, physical: true };
  assert.equal(costOfOperation({ kind: "compaction", compaction }), 0);
});

test("deletesMany: is true for range deletes and lease revocations", () => {
  const range = {
    kind: "deleteRange",
    deleteRange: { key: "a", rangeEnd: "b", prevKv: false },
  } as const;
  const nested = { kind: "txn", txn: txnRequest({ failure: [range] }) } as const;
  for (const operation of [
    range,
    nested,
    txnOf({ success: [putOp("k", "v"), nested] }),
    { kind: "leaseRevoke", leaseRevoke: { id: 1n } } as const,
  ]) {
    assert.equal(deletesMany(operation), true);
  }
  for (const operation of [
    putOf("k", "v"),
    { kind: "deleteRange", deleteRange: { ...range.deleteRange, rangeEnd: "" } } as const,
    txnOf({ success: [putOp("k", "v"), rangeOp("y"), deleteOp("x")] }),
  ]) {
    assert.equal(deletesMany(operation), false);
  }
});
