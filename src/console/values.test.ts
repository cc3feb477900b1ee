import assert from "node:assert/strict";
import { test } from "node:test";
import { editableText, formatsOf, isSecret, render } from "./values.ts";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");

test("values: each gets the formats that fit it", () => {
  assert.deepEqual(formatsOf(bytes('{"a":1}')), ["json", "yaml", "text", "hex"]);
  assert.deepEqual(formatsOf(bytes("a: 1\n")), ["text", "yaml", "hex"]);
  assert.deepEqual(formatsOf(bytes("hello")), ["text", "hex"]);
  assert.deepEqual(formatsOf(bytes("\x08\x01")), ["protobuf", "hex"]);
  assert.deepEqual(formatsOf(bytes("\xff")), ["hex"]);
});

test("values: large integers keep their digits", () => {
  const value = bytes('{"id":9007199254740993}');
  assert.equal(render(value, "yaml"), "id: 9007199254740993\n");
  assert.match(render(value, "json"), /9007199254740993/);
});

test("values: what a text area would change cannot be edited", () => {
  assert.equal(editableText(bytes("a\nb")), "a\nb");
  assert.equal(editableText(bytes("a\r\nb")), undefined);
  assert.equal(editableText(bytes("\xff")), undefined);
});

test("values: secrets are recognized by key or by content", () => {
  assert.ok(isSecret(bytes("/registry/secrets/default/db"), bytes("")));
  for (const value of ['{"password": "x"}', "API_KEY=x", "postgres://ann:x@db/shop"]) {
    assert.ok(isSecret(bytes("config"), bytes(value)), value);
  }
  assert.ok(!isSecret(bytes("config"), bytes('{"url":"http://db:5432/shop"}')));
});
