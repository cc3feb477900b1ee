import assert from "node:assert/strict";
import { test } from "node:test";
import { closing } from "./closing.ts";

test("closing: closes after the work, whether that succeeds or fails", async () => {
  const steps: string[] = [];
  const resource = { close: async () => void steps.push("closed") };
  const work = async (): Promise<number> => {
    await Promise.resolve();
    return steps.push("used");
  };
  assert.equal(await closing(Promise.resolve(resource), work), 1);
  await assert.rejects(
    closing(resource, () => Promise.reject(new Error("failed"))),
    /failed/,
  );
  assert.deepEqual(steps, ["used", "closed", "closed"]);
});
