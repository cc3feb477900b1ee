/** The Leadership service on one member. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeMessage, PrioritySetRequestSchema } from "#wire";
import { LEADERSHIP } from "../../../src/api/rpc/leadership.ts";
import { DENIED, NO_USER } from "../../support/harness/auth.ts";
import { GuardedStore } from "./guarded-store.ts";

test("leadership methods: only root may call them, and the audit log describes the changes", async () => {
  const store = await GuardedStore.open();
  const { member } = store.service;
  const bytes = encodeMessage(PrioritySetRequestSchema, { ID: member.id, priority: 7 });
  const requests = ["PrioritySet", "PriorityList", "LeaderRelease"].map((name) => {
    return { path: `/holdfastpb.Leadership/${name}`, bytes };
  });
  for (const sent of requests) {
    assert.equal((await store.send(sent, undefined)).status, NO_USER);
    assert.equal((await store.send(sent, store.ann)).status, DENIED);
  }
  assert.equal(member.priorities.list()[0]?.priority, 1);
  for (const sent of requests) assert.equal((await store.send(sent, store.root)).status, "OK");
  assert.equal(member.priorities.list()[0]?.priority, 7);
  const { PrioritySet, LeaderRelease } = LEADERSHIP.methods;
  assert.deepEqual([PrioritySet?.audit.when, LeaderRelease?.audit.when], ["always", "always"]);
  assert.equal(PrioritySet?.audit.fields?.(bytes)?.["priority"], 7);
});
