import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientError, type KeyValue } from "#client";
import { errors } from "#errors";
import { HEADER, keyValue, stubClient } from "../../../test/support/fixtures/stub-client.ts";
import { RequestFields } from "./request.ts";
import { makeUndo } from "./undo.ts";

/** Undoes a delete of two keys. A write restores `applied` of them, and fails with `id`. */
function undo(id: keyof typeof errors, applied = 0) {
  let restored: KeyValue[] = [];
  const deleted = [keyValue("a/1", "x"), keyValue("a/2", "x")];
  const header = { ...HEADER, revision: 2 };
  const get = async (_, { revision = 0 } = {}) => {
    const kvs = [restored, deleted, []][revision];
    return { header, kvs, more: false, count: kvs.length };
  };
  const commit = async () => {
    restored = deleted.slice(0, applied).map((kv) => ({ ...kv, modRevision: 3 }));
    throw new ClientError(errors[id].code, errors[id].message);
  };
  const request = { prefix: "a/", toRevision: 1, isOnlyDeleted: false, keepAfter: 2 };
  const fields = new RequestFields(JSON.stringify({ ...request, history: "1 " }));
  return makeUndo(stubClient({ kv: { get, commit } }), fields, new AbortController().signal);
}

test("makeUndo: the user may write none of the keys → refused", async () => {
  const message = /^Nothing was undone.* may not write/;
  await assert.rejects(undo("PermissionDenied"), { kind: "refused", message });
});

test("makeUndo: the store is full → refused with the count of keys undone, unless all are", async () => {
  await assert.rejects(undo("NoSpace"), { kind: "refused", message: /0 of 2.*store is full/ });
  await assert.rejects(undo("NoSpace", 1), { kind: "refused", message: /1 of 2/ });
  assert.equal((await undo("NoSpace", 2)).counts.create, 2);
});

test("makeUndo: a write times out → unknown", async () => {
  await assert.rejects(undo("Timeout"), { kind: "unknown" });
});
