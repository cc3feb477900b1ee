import assert from "node:assert/strict";
import { test } from "node:test";
import { referencePages } from "./main.ts";
import { read } from "./source.ts";

test("reference: the generated pages match the code", async () => {
  for (const [path, text] of await referencePages()) {
    assert.ok(read(path) === text, `${path} is out of date; run \`npm run reference\``);
  }
});
