import assert from "node:assert/strict";
import { dirname } from "node:path";
import { test } from "node:test";
import { parentOf } from "./path.ts";

test("parentOf: agrees with node:path, also with trailing slashes", () => {
  for (const path of ["a", "a/", "/a", "/a/b//", "a/b/c"])
    assert.equal(parentOf(path), dirname(path));
});
