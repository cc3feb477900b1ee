import assert from "node:assert/strict";
import { test } from "node:test";
import { withResolvers } from "./with-resolvers.ts";

test("withResolvers: resolve and reject each settle their own promise", async () => {
  const [resolved, rejected] = [withResolvers<number>(), withResolvers<number>()];
  resolved.resolve(1);
  rejected.reject(new Error("failed"));
  await assert.rejects(rejected.promise, /failed/);
  assert.equal(await resolved.promise, 1);
});
