import assert from "node:assert/strict";
import { test } from "node:test";
import { editableText, excerptOf, formatsOf, render } from "./values.ts";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");

test("values: a value is offered only in the display formats that fit it", () => {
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

test("values: a value that an HTML text area would alter is not editable", () => {
  assert.equal(editableText(bytes("a\nb")), "a\nb");
  assert.equal(editableText(bytes("a\r\nb")), undefined);
  assert.equal(editableText(bytes("\xff")), undefined);
});

test("values: an excerpt is one short line, and never a secret", () => {
  assert.equal(excerptOf(bytes("a"), bytes("x\n".repeat(99))), `${"x ".repeat(60)}…`);
  assert.equal(excerptOf(bytes("a"), bytes(`${"x\n".repeat(99)}password=1`)), undefined);
});

test("values: YAML in the YAML view → exactly as stored", () => {
  const text =
    "# note\nrelease: 1.10\nmode: 0644\ncommit: 71e4520\nbase: &a {on: 'no'}\ncopy: *a\n";
  assert.equal(render(bytes(text), "yaml"), text);
});

test("values: JSON in the YAML view → numbers as written, strings stay strings", () => {
  const json = '{"a":[1.10,1e400,-0,null,true],"no":"on","s":"0644","t":"word","u":"a\\nb","v":{}}';
  const yaml =
    'a:\n  - 1.10\n  - 1e400\n  - -0\n  - null\n  - true\n"no": "on"\ns: "0644"\nt: word\nu: "a\\nb"\nv: {}\n';
  assert.equal(render(bytes(json), "yaml"), yaml);
  for (const odd of ['{"a":1,"a":2}', `${"[".repeat(9_000)}${"]".repeat(9_000)}`]) {
    assert.equal(render(bytes(odd), "yaml"), odd);
  }
});

test("values: a carriage return that would hide text → shown as an escape", () => {
  assert.deepEqual(formatsOf(bytes("deny\rallow")), ["text", "hex"]);
  assert.equal(render(bytes("deny\rallow"), "text"), "deny\\x0dallow");
  assert.match(render(bytes("a".repeat(9_000)), "hex"), /\n00002320 [ 61]+a{8}$/);
  assert.deepEqual(formatsOf(bytes("deny\r\nallow")), ["text", "hex"]);
});
