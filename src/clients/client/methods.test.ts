import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeMessage, MemberListResponseSchema } from "#wire";
import { METHODS } from "./methods.ts";

test("METHODS: a header outside the key-value service → has leaderId only if the server sent it", () => {
  const headerOf = (leaderId: bigint) => {
    const header = { clusterId: 1n, memberId: 2n, raftTerm: 3n, leaderId };
    const bytes = Buffer.from(encodeMessage(MemberListResponseSchema, { header }));
    return METHODS.memberList.decode(bytes).header;
  };
  const older = { clusterId: 1n, memberId: 2n, revision: 0, raftTerm: 3 };
  assert.deepEqual(headerOf(0n), older);
  assert.deepEqual(headerOf(7n), { ...older, leaderId: 7n });
});
