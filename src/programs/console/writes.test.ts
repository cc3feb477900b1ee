import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientError } from "#client";
import { errors } from "#errors";
import { HEADER, keyValue, stubClient } from "../../../test/support/fixtures/stub-client.ts";
import { RequestFields } from "./request.ts";
import { putKey, revertKey } from "./writes.ts";

/** Checks a put of "mine" over revision 2. `later` has the values since; none means deleted. */
function check(...later: string[]): Promise<void> {
  const versions = (later.length === 0 ? [] : ["seen", ...later]).map((value, at) => {
    return { value: Buffer.from(value), createRevision: 2, modRevision: 2 + at };
  });
  const kv = {
    commit: async () => ({ succeeded: false }),
    get: async (_, { revision = Number.POSITIVE_INFINITY } = {}) => ({
      kvs: versions.filter(({ modRevision }) => modRevision <= revision).slice(-1),
    }),
  };
  const request = { key: "a", value: "mine", modRevision: 2, attempt: "check" };
  return putKey({ kv }, new RequestFields(JSON.stringify(request)));
}

test("putKey: a lost response, and the history shows the next version → done or a conflict", async () => {
  await check("mine", "theirs");
  await assert.rejects(check("theirs", "mine"), { kind: "conflict", message: /current state/ });
});

test("putKey: a lost response, and the key is deleted or often rewritten → may have been made", async () => {
  for (const later of [[], ["mine", ...Array(30).fill("theirs")]]) {
    await assert.rejects(check(...later), { kind: "conflict", message: /may have been made/ });
  }
});

test("revertKey: a lost response, and then its source is compacted → ends, with what is known", async () => {
  const revert = (attempt: string, modRevisionNow: number) => {
    const get = async (_, { revision = 0 } = {}) => {
      if (revision > 0) throw new ClientError(errors.Compacted.code, errors.Compacted.message);
      return { header: HEADER, kvs: [keyValue("a", "", modRevisionNow)], more: false, count: 1 };
    };
    const request = { key: "a", toRevision: 2, modRevision: 5, attempt };
    return revertKey(stubClient({ kv: { get } }), new RequestFields(JSON.stringify(request)));
  };
  await assert.rejects(revert("first", 5), { id: "Compacted" });
  await assert.rejects(revert("check", 5), { kind: "conflict", message: /has not changed/ });
  await assert.rejects(revert("again", 6), { kind: "conflict", message: /may have been made/ });
});
