import assert from "node:assert/strict";
import { test } from "node:test";
import { CliError } from "#cli";
import { parseCompare } from "./compare.ts";
import { parseOperation } from "./operation.ts";
import { argify, byteString, unquote } from "./words.ts";

function refusal(act: () => unknown): { message: string; exitCode: number } {
  try {
    act();
  } catch (error) {
    assert.ok(error instanceof CliError);
    return { message: error.message, exitCode: error.exitCode };
  }
  throw new Error("accepted");
}

test("argify: splits words and handles quotes and escapes as etcdctl does (CT-04)", () => {
  assert.deepEqual(argify(`put  k 'it is' "a\\x41\\u00e9 b"`), [
    "put",
    "k",
    "it is",
    byteString("aAé b"),
  ]);
  assert.equal(unquote('"\\377\\n\\""'), '\xff\n"');
  assert.deepEqual([`"\\q"`, `"\\400"`, `"\\ud800"`].map(unquote), [
    undefined,
    undefined,
    undefined,
  ]);
  assert.deepEqual(
    refusal(() => argify('get "\\q"')),
    { message: "invalid syntax", exitCode: 3 },
  );
});

test("parseCompare: parses targets, relations and operands (CT-04)", () => {
  const { operand, relation, key } = parseCompare('lease("k\\xff") != "1f"');
  assert.deepEqual([operand, relation], [{ kind: "lease", value: 31n }, "!="]);
  assert.deepEqual(key, Buffer.from("k\xff", "latin1"));
  const value = parseCompare('val("k") = "a\\x00"').operand;
  assert.deepEqual(value, { kind: "value", value: Buffer.from("a\0") });
  assert.equal(parseCompare('c("k") < "3"').operand.kind, "createRevision");
});

test("parseCompare: rejects bad input with etcdctl's messages and exit code 3 (CT-04)", () => {
  const says = (line: string): string => {
    const { message, exitCode } = refusal(() => parseCompare(line));
    assert.equal(exitCode, 3);
    return message;
  };
  assert.equal(says("x"), "malformed comparison: x");
  assert.equal(says('mod(a) > "0"'), 'malformed comparison: mod(a) > "0"; got mod("")  ""');
  assert.equal(says('mod("a") > 0'), 'malformed comparison: mod("a") > 0; got mod("a") > ""');
  assert.equal(says('x("a") > "0"'), 'malformed comparison: x("a") > "0" (unknown target x)');
  assert.equal(says('mod("a") > "x"'), 'invalid txn compare request: mod("a") > "x"');
  assert.match(says('mod("a") >= "1"'), /unknown relation >=, want one of = != > </);
});

test("parseOperation: accepts the flags of get, put and del, and rejects others (CT-04)", () => {
  const explained: string[] = [];
  const parse = (line: string) => parseOperation(line, (why) => explained.push(why));
  assert.equal(parse("get a --prefix").kind, "get");
  assert.equal(parse("put a b --lease=1f").kind, "put");
  assert.equal(parse("del a b").kind, "delete");
  assert.equal(refusal(() => parse("get a --foo")).message, "invalid txn request: get a --foo");
  assert.deepEqual(explained, ["unknown flag: --foo"]);
  assert.equal(refusal(() => parse("get")).message, "invalid txn compare request: get");
  assert.equal(refusal(() => parse("put a")).exitCode, 128);
});

test("txn: a line of which etcdctl would drop a part → refused, with exit code 3", () => {
  for (const line of [
    'put a {"size": 1}',
    "get a b c",
    'put a "b',
    "put a 'b",
    'get "a"b',
    "put a 'it''s'",
  ]) {
    const { message, exitCode } = refusal(() => parseOperation(line, assert.fail));
    assert.ok(message.includes(line), message);
    assert.equal(exitCode, 3);
  }
  assert.match(
    refusal(() => parseCompare('val("k") = "1" and ver("k") = "9"')).message,
    /one comparison a line/,
  );
  assert.deepEqual(argify(`put it's {"a":"b"} ""`), ["put", "it's", '{"a":"b"}', ""]);
});
