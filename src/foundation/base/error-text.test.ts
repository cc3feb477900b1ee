import assert from "node:assert/strict";
import { test } from "node:test";
import { errorText, toError } from "./error-text.ts";

test("error text: an Error gives its message, any other value its text", () => {
  assert.deepEqual([new RangeError("a"), "b", 3].map(errorText), ["a", "b", "3"]);
});

test("error text: toError keeps an Error and wraps any other value", () => {
  const error = new RangeError("a");
  assert.equal(toError(error), error);
  assert.equal(toError("b").message, "b");
});
