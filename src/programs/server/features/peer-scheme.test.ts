import assert from "node:assert/strict";
import { test } from "node:test";
import { differsInSchemeOnly } from "./peer-scheme.ts";

test("differsInSchemeOnly: true only if the addresses are the same and a scheme is not", () => {
  assert.ok(differsInSchemeOnly(["http://a:1", "http://b:1"], ["https://b:1", "https://a:1"]));
  assert.ok(!differsInSchemeOnly(["http://a:1"], ["http://a:1"]));
  assert.ok(!differsInSchemeOnly(["http://a:1"], ["https://a:2"]));
});
