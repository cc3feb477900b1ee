import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { V2Code, V2Failure } from "#v2store";
import { parseBasicAuth } from "#auth";
import { randomRuns } from "../../../test/support/harness/long-suite.ts";
import { parseKeyRequest } from "./key-request.ts";
import { failureResponse } from "./render.ts";

const ROUNDS = randomRuns(10_000, 500_000);
const headers = { "content-type": "application/x-www-form-urlencoded" };

function parse(target: string, body: string) {
  return parseKeyRequest(
    { method: "PUT", target, headers, body: Buffer.from(body, "latin1") },
    1_000,
  );
}

test("v2 fuzz: any path and form yield a normalized key, or an error that is valid JSON", () => {
  const prng = new Prng(1);
  const tokens =
    '/ / . .. a % %2 %2f %2e %00 %ff \xff + & & = = ? ; " \\ ttl= value= dir= prevIndex= true 1 99999999999999999999'.split(
      " ",
    );
  const text = (): string =>
    Array.from({ length: prng.pick([0, 1, 3, 8]) }, () => prng.pick(tokens)).join("");
  let accepted = 0;
  for (let round = 0; round < ROUNDS; round += 1) {
    const result = parse(`/v2/keys/${text()}`, text());
    if (result instanceof V2Failure) {
      assert.equal(JSON.parse(failureResponse(result, "1").body.toString()).errorCode, result.code);
      continue;
    }
    accepted += 1;
    assert.match(result.key, /^\/$|^(?:\/(?!\.\.?(?:\/|$))[^/]+)+$/);
    assert.ok(Number.isSafeInteger(result.expiresAtMs));
  }
  assert.ok(accepted > ROUNDS / 10 && accepted < ROUNDS * 0.9, `${accepted} accepted`);
});

test("v2 fuzz: any bytes survive form encoding, and any password survives basic auth", () => {
  const prng = new Prng(2);
  for (let round = 0; round < ROUNDS / 10; round += 1) {
    const bytes = prng.bytes(round % 40);
    const result = parse(
      "/v2/keys/k?value=other",
      `value=${bytes.toString("hex").replace(/../g, "%$&")}`,
    );
    assert.equal("value" in result && result.value, bytes.toString("latin1"));
    const password = bytes.toString("latin1");
    assert.deepEqual(parseBasicAuth(`Basic ${Buffer.from(`u:${password}`).toString("base64")}`), [
      "u",
      password,
    ]);
    assert.equal(parseBasicAuth(`Basic ${password}!`), undefined);
  }
});

test("v2: oversized forms, deep keys and huge TTLs are refused", () => {
  const codeOf = (target: string, body: string) => (parse(target, body) as V2Failure).code;
  assert.equal(codeOf("/v2/keys/k", "&".repeat(4_000_000)), V2Code.INVALID_FORM);
  assert.equal(codeOf(`/v2/keys${"/a".repeat(129)}`, ""), V2Code.INVALID_FIELD);
  assert.equal(codeOf("/v2/keys/k", "ttl=18446744073709551615"), V2Code.TTL_NOT_A_NUMBER);
  assert.equal(
    codeOf("/v2/keys/k", `prevIndex=${"9".repeat(4_000_000)}`),
    V2Code.INDEX_NOT_A_NUMBER,
  );
});
