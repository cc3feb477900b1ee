import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "./code.ts";
import { EtcdError } from "./error.ts";
import { codeName, statusText } from "./status-text.ts";
import { errors } from "./table.ts";

test("errors: each ID equals its key in the table, and messages are unique", () => {
  const texts = new Set<string>();
  for (const [name, row] of Object.entries(errors)) {
    assert.ok(row instanceof EtcdError);
    assert.equal(row.id, name);
    texts.add(row.message);
  }
  assert.equal(texts.size, Object.keys(errors).length);
});

test("errors: where etcd declares a gRPC code but sends Unknown, the declared code is used (FR-31, DV-03)", () => {
  assert.equal(errors.TooManyRequests.code, Code.RESOURCE_EXHAUSTED);
  assert.equal(errors.MemberNotEnoughStarted.code, Code.FAILED_PRECONDITION);
});

test("errors: an error that etcd gives no gRPC code is Unknown, with etcd's text (FR-32)", () => {
  assert.equal(errors.NotPrimaryLessor.code, Code.UNKNOWN);
  assert.equal(errors.NotPrimaryLessor.message, "not a primary lessor");
  assert.equal(errors.TimeoutLeaderTransfer.code, Code.UNKNOWN);
  assert.equal(errors.NoPasswordUser.code, Code.UNKNOWN);
});

test("errors: a status is printed as grpc-go prints it (WA-07)", () => {
  assert.equal(
    statusText(errors.PermissionDenied),
    "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
  );
  assert.equal(codeName(Code.CANCELLED), "Canceled");
  assert.equal(codeName(Code.UNAUTHENTICATED), "Unauthenticated");
});

test("errors: a table entry has etcd's message and no stack trace", () => {
  assert.equal(errors.Compacted.stack?.includes("\n    at "), false);
  assert.equal(errors.Compacted.message, "etcdserver: mvcc: required revision has been compacted");
});
