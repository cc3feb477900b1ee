import assert from "node:assert/strict";
import { test } from "node:test";
import { RequestFields } from "./request.ts";
import { putKey } from "./writes.ts";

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
