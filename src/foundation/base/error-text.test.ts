import assert from "node:assert/strict";
import { test } from "node:test";
import { errorText, ignoring, toError, unlessCode } from "./error-text.ts";

test("error text: an Error gives its message, any other value its text", () => {
  assert.deepEqual([new RangeError("a"), "b", 3].map(errorText), ["a", "b", "3"]);
});

test("error text: toError keeps an Error and wraps any other value", () => {
  const error = new RangeError("a");
  assert.equal(toError(error), error);
  assert.equal(toError("b").message, "b");
});

test("ignoring, unlessCode: only errors with one of the codes become undefined", async () => {
  const fail = (): never => {
    throw Object.assign(new Error("gone"), { code: "ENOENT" });
  };
  assert.equal(unlessCode(["EIO", "ENOENT"], fail), undefined);
  assert.equal(
    unlessCode(["EIO"], () => 1),
    1,
  );
  assert.throws(() => unlessCode(["EIO"], fail), /gone/);
  await assert.rejects(Promise.reject(new Error("no code")).catch(ignoring("EIO")), /no code/);
});
