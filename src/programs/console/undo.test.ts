import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientError } from "#client";
import { errors } from "#errors";
import { HEADER, keyValue, stubClient } from "../../../test/support/fixtures/stub-client.ts";
import { RequestFields } from "./request.ts";
import { makeUndo } from "./undo.ts";

/** Undoes revision 2, which deleted two keys. Every write fails with the error `id`. */
function undo(id: keyof typeof errors) {
  const deleted = [keyValue("a/1", "x"), keyValue("a/2", "x")];
  const header = { ...HEADER, revision: 2 };
  const get = async (_, { revision = 0 } = {}) => {
    const kvs = revision === 1 ? deleted : [];
    return { header, kvs, more: false, count: kvs.length };
  };
  const commit = async () => {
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
