import assert from "node:assert/strict";
import { test } from "node:test";
import { colours, plain } from "./paint.ts";
import { prettyRange, prettyValue } from "./pretty.ts";

test("get -w pretty: indents JSON and keeps large numbers exact (CT-01)", () => {
  assert.equal(
    prettyValue(Buffer.from('{"a":[1,{}],"n":12345678901234567890,"s":"x: {y}"}'), plain),
    '{\n  "a": [\n    1,\n    {}\n  ],\n  "n": 12345678901234567890,\n  "s": "x: {y}"\n}',
  );
  assert.match(prettyValue(Buffer.from('{"a":1}'), colours), /\u001b\[36m"a"\u001b\[39m: /);
});

test("get -w pretty: decodes protobuf fields, strings and nested messages (CT-01)", () => {
  const message = Buffer.from([8, 150, 1, 18, 4, 8, 1, 16, 2, 26, 2, 104, 105, 37, 1, 0, 0, 0]);
  assert.equal(
    prettyValue(message, plain),
    '1: 150\n2 {\n  1: 1\n  2: 2\n}\n3: "hi"\n4: 0x00000001',
  );
});

test("get -w pretty: shows other bytes as a hex dump of limited size (CT-01)", () => {
  assert.equal(
    prettyValue(Buffer.from([0xff, 0, 0x41]), plain),
    `00000000  ff 00 41 ${" ".repeat(39)} ..A`,
  );
  assert.match(prettyValue(Buffer.alloc(5000, 0xff), plain), /\.\.\. and 904 bytes more$/);
});

test("get -w pretty: does not print terminal control sequences (CT-01)", () => {
  const evil = Buffer.from("\u001b]0;title\u0007");
  const kv = {
    key: evil,
    value: evil,
    createRevision: 2,
    modRevision: 3,
    version: 2,
    lease: 0x7bn,
  };
  const header = { clusterId: 1n, memberId: 1n, revision: 3, raftTerm: 1 };
  const response = { header, kvs: [kv], more: false, count: 1 };
  assert.doesNotMatch(prettyRange(response, false, true), /bytes/);
  const text = prettyRange(response, false);
  assert.equal(text.includes("\u001b"), false);
  assert.match(text, /^"\\x1b\]0;title\\a" {2}created at 2, modified at 3, version 2, lease 7b/);
});
