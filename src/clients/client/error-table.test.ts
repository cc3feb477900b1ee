import assert from "node:assert/strict";
import { test } from "node:test";
import { responseTooLarge, tooManyBytes } from "#apply";
import { Code, errors } from "#errors";
import { UNREAD_DROPPED } from "#io";
import { ClientError, shareAcrossCopies } from "./error.ts";
import { meaningOf, receivedError } from "./error-table.ts";
import { CompactedError } from "./watch.ts";

function meaning(code: Code, text: string, isPastDeadline = false): string {
  const error = receivedError(code, text, { endpoint: "http://a:1", isPastDeadline });
  const { effect, remedy } = meaningOf(error, true);
  return `${error.code} ${effect} ${remedy}`;
}

test("meaningOf: errors as etcd 3.4 to 3.7 and Holdfast send them → effect and remedy", () => {
  const rows: [Code, string, string][] = [
    [Code.UNAVAILABLE, errors.NotSupportedForLearner.message, "14 none failover"],
    [Code.FAILED_PRECONDITION, errors.NotSupportedForLearner.message, "9 none failover"],
    [Code.UNKNOWN, errors.TooManyRequests.message, "2 none later"],
    [Code.UNKNOWN, "auth: revision in header is old", "2 none refresh"],
    [Code.UNKNOWN, "raft proposal dropped", "2 none failover"],
    [Code.UNKNOWN, errors.TimeoutLeaderTransfer.message, "2 possible failover"],
    [Code.UNKNOWN, "context deadline exceeded", "4 possible failover"],
    [Code.UNKNOWN, "context canceled", "14 possible failover"],
    [Code.UNKNOWN, "etcdserver: request cancelled", "14 possible failover"],
    [Code.CANCELLED, errors.Canceled.message, "14 possible failover"],
    [Code.UNAVAILABLE, errors.NoLeader.message, "14 possible failover"],
    [Code.UNAVAILABLE, UNREAD_DROPPED, "14 possible failover"],
    [Code.RESOURCE_EXHAUSTED, responseTooLarge("", "refused").message, "8 none stop"],
    [
      Code.RESOURCE_EXHAUSTED,
      responseTooLarge(tooManyBytes(2, 1), "done").message,
      "8 possible stop",
    ],
    [Code.RESOURCE_EXHAUSTED, errors.NoSpace.message, "8 possible report"],
    [
      Code.RESOURCE_EXHAUSTED,
      "holdfast: the response has more than 9 key-value pairs",
      "8 possible report",
    ],
    [Code.INVALID_ARGUMENT, errors.AuthFailed.message, "3 none stop"],
    [Code.PERMISSION_DENIED, errors.PermissionDenied.message, "7 none stop"],
  ];
  for (const [code, text, expected] of rows) assert.equal(meaning(code, text), expected, text);
});

test("receivedError: etcd resets a stream → a timeout past the deadline, and an outage before", () => {
  const text = "stream terminated by RST_STREAM with error code 8";
  assert.equal(meaning(Code.CANCELLED, text, true), "4 possible failover");
  assert.equal(meaning(Code.CANCELLED, text, false), "14 possible failover");
});

test("meaningOf: a token is refused, and the client has no password → final", () => {
  for (const { code, message } of [
    errors.InvalidAuthToken,
    errors.UserEmpty,
    errors.AuthOldRevision,
  ]) {
    assert.equal(meaningOf(new ClientError(code, message), false).remedy, "stop");
    assert.notEqual(meaningOf(new ClientError(code, message), true).remedy, "stop");
  }
});

test("shareAcrossCopies: instanceof accepts another copy's class, and no other", () => {
  class Copy extends Error {}
  class Subclass extends ClientError {}
  shareAcrossCopies(Copy, "ClientError");
  assert.ok(new Copy() instanceof ClientError && new CompactedError(1) instanceof Copy);
  assert.ok(new Subclass(Code.OK, "") instanceof Subclass);
  assert.ok(
    !(new Copy() instanceof CompactedError) && !(new CompactedError(1) instanceof Subclass),
  );
});
