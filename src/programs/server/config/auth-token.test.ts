import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAuthToken } from "./auth-token.ts";

test("--auth-token: simple, or jwt with options; an unknown option is a warning", () => {
  const warnings: string[] = [];
  const parse = (value: string) => parseAuthToken(value, (text) => warnings.push(text));
  assert.equal(parse("simple"), undefined);
  assert.deepEqual(parse("jwt,pub-key=p,sign-method=RS512,ttl=10m,color=red"), {
    method: "RS512",
    privateKeyFile: "",
    publicKeyFile: "p",
    ttlMs: 600_000,
  });
  assert.deepEqual(warnings, ["--auth-token: ignoring the unknown option color"]);
});

test("--auth-token: a bad value → an error that names it", () => {
  for (const [value, message] of [
    ["oauth", /unknown token type "oauth"/],
    ["jwt", /sign-method "" is not one of HS256/],
    ["jwt,sign-method=none", /sign-method "none"/],
    ["jwt,sign-method", /is not NAME=VALUE/],
    ["jwt,ttl=1m,ttl=2m", /ttl is given twice/],
    ["jwt,sign-method=HS256,ttl=soon", /ttl "soon" is not a duration/],
  ] as const) {
    assert.throws(() => parseAuthToken(value, () => undefined), message);
  }
});
