import assert from "node:assert/strict";
import { test } from "node:test";
import { parseBasicAuth } from "./basic-auth.ts";

const basic = (pair: string): string => `basic ${Buffer.from(pair).toString("base64")}`;

test("basic auth: the first colon ends the name; a token or an overlong header → no credentials", () => {
  assert.deepEqual(parseBasicAuth(basic("zoë:a:b")), ["zoë", "a:b"]);
  for (const header of [basic("ann"), basic(`ann:${"x".repeat(4_000)}`), "Bearer a.b.c"]) {
    assert.equal(parseBasicAuth(header), undefined);
  }
});
