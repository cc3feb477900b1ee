import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../system/clock.ts";
import { FileCheck } from "./file-check.ts";

test("FileCheck: a look that hangs is a failure until it ends, and no second one starts", async (t) => {
  let nowMs = 0;
  t.mock.method(systemClock, "monotonicMs", () => nowMs);
  const looks: PromiseWithResolvers<string | undefined>[] = [];
  const check = new FileCheck("/mnt/key", () => {
    looks.push(Promise.withResolvers());
    return looks.at(-1)!.promise;
  });
  const first = check.run();
  assert.equal(check.failure, undefined);
  nowMs = 11_000;
  assert.equal(check.run(), first);
  assert.match(check.failure ?? "", /^the file system of \/mnt\/key does not respond/);
  looks[0]!.resolve("it is gone");
  await first;
  assert.equal(check.failure, "it is gone");
  const second = check.run();
  looks[1]!.resolve(undefined);
  await second;
  assert.equal(check.failure, undefined);
});
