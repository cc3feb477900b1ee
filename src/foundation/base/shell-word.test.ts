import assert from "node:assert/strict";
import { test } from "node:test";
import { shellWord } from "./shell-word.ts";

test("shellWord: quotes only what a shell would split or expand", () => {
  const words = ["/a/b-1", "", "a b", "$HOME/*", "it's"];
  assert.deepEqual(words.map(shellWord), ["/a/b-1", "''", "'a b'", "'$HOME/*'", "'it'\\''s'"]);
});
