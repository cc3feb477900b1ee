import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { requesterOf } from "#scheduler";
import { BoundedQueue } from "./bounded-queue.ts";

test("BoundedQueue: a login overtakes a flood of them, and the flood gets the refusal", async () => {
  const queue = new BoundedQueue(1, 4);
  const log: string[] = [];
  const run = (host: string, name: string) =>
    queue
      .run(async () => void log.push(name), requesterOf({ address: `${host}:1`, isTls: false }))
      .catch((error: unknown) => {
        assert.equal(error, errors.TooManyRequests);
        return name;
      });
  const runs = ["1", "2", "3", "4", "5"].map((name) => run("10.0.0.1", name));
  const refused = await Promise.all([...runs, run("10.0.0.2", "modest")]);
  assert.deepEqual(log, ["1", "2", "modest", "3", "4"]);
  assert.deepEqual(refused.filter(Boolean), ["5"]);
});
