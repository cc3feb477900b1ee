import assert from "node:assert/strict";
import { test } from "node:test";
import { styled } from "./styled.ts";

test("styled: applies styles although stdout is no terminal, and adds nothing without one", () => {
  assert.equal(styled("a", "bold", "red"), "\x1b[1m\x1b[31ma\x1b[39m\x1b[22m");
  assert.equal(styled("a"), "a");
});
