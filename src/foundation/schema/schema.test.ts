import assert from "node:assert/strict";
import { test } from "node:test";
import { array, count, hexId, object, oneOf, parseAs } from "./index.ts";

const ROWS = array(object({ id: hexId, term: count.optional(), role: oneOf("voter", "learner") }));

test("parseAs: unknown fields are kept, also in nested objects", () => {
  const json = '[{"later":{"a":1},"id":"1f","role":"voter"}]';
  assert.equal(JSON.stringify(parseAs(ROWS, json)), json);
});

test("parseAs: invalid JSON, a missing field or a wrong value → undefined", () => {
  const row = { id: "1f", term: 0, role: "learner" };
  assert.deepEqual(parseAs(ROWS, JSON.stringify([row])), [row]);
  assert.equal(parseAs(ROWS, "[{"), undefined);
  const terms = [-1, 0.5, 2 ** 53, "1", null].map((term) => ({ term }));
  for (const change of [{ id: undefined }, { id: "0x1f" }, { role: "leader" }, ...terms]) {
    assert.equal(parseAs(ROWS, JSON.stringify([{ ...row, ...change }])), undefined);
  }
});
