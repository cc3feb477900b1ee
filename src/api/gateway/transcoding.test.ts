/** The transcoders against protobuf's own JSON mapping, for every message of every service. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type DescField,
  type DescMessage,
  equals,
  fromBinary,
  fromJson,
  type JsonValue,
  ScalarType,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import { randomRuns } from "../../../test/support/harness/long-suite.ts";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";
import { GATEWAY_SERVICES } from "../../../tools/generate/cold-schemas.ts";
import { Prng } from "#base";
import { InvalidJson, JsonReader } from "./json-reader.ts";
import { jsonToProto } from "./json-to-proto.ts";
import { ProtoToJson } from "./proto-to-json.ts";
import { methodTypes } from "./schema.ts";

const ROUNDS = randomRuns(40, 2_000);
const METHODS = GATEWAY_SERVICES.flatMap((service) =>
  service.methods.map((method) => ({ method, path: `/${service.typeName}/${method.name}` })),
);

function randomMessage(type: DescMessage, prng: Prng, depth = 0): JsonValue {
  const json: Record<string, JsonValue> = {};
  const chosen = type.oneofs.map(({ fields }) => prng.pick(fields));
  for (const field of type.fields) {
    const isSet = field.oneof === undefined ? prng.chance(0.6) : chosen.includes(field);
    if (!isSet || (field.message !== undefined && depth > 4)) continue;
    const one = (): JsonValue => randomValue(field, prng, depth);
    const name = prng.pick([field.name, field.jsonName]);
    json[name] =
      field.fieldKind === "list" ? Array.from({ length: prng.pick([0, 1, 3]) }, one) : one();
  }
  return json;
}

function randomValue(field: DescField, prng: Prng, depth: number): JsonValue {
  if (field.message !== undefined) return randomMessage(field.message, prng, depth + 1);
  if (field.enum !== undefined) return prng.pick([prng.pick(field.enum.values).name, 0, 77, -1]);
  switch (field.scalar) {
    case ScalarType.BOOL:
      return prng.chance(0.5);
    case ScalarType.STRING:
      return prng.pick(["", "a", 'q"\\', "\\", "é\n😀}"]);
    case ScalarType.BYTES:
      return prng
        .bytes(prng.pick([0, 1, 2, 3, 200]))
        .toString(prng.pick(["base64", "base64url"] as const));
    case ScalarType.UINT32:
      return prng.pick([0, 2 ** 32 - 1, "7"]);
    case ScalarType.UINT64:
      return prng.pick([0, 5, "18446744073709551615"]);
    default:
      return prng.pick([0, -5, "9223372036854775807", "-9223372036854775808"]);
  }
}

function encode(path: string, text: string | Buffer): Buffer {
  return jsonToProto(methodTypes(path).request, new JsonReader(Buffer.from(text)).next() ?? {});
}

test("gateway schema: every method has a path (GW-08)", () => {
  const { methods } = new RpcFixture().services;
  const unrouted = METHODS.filter(({ path }) => !methods.get(path)?.policy.gateway.length);
  assert.deepEqual(
    unrouted.map(({ path }) => path),
    ["/etcdserverpb.KV/RangeStream"],
  );
  for (const [path, { policy }] of methods) if (policy.gateway.length > 0) methodTypes(path);
});

test("gateway: random requests encode as protobuf's JSON mapping says (GW-10, GW-11)", () => {
  const prng = new Prng(1);
  for (const { method, path } of METHODS) {
    for (let round = 0; round < ROUNDS; round += 1) {
      const json = randomMessage(method.input, prng);
      const ours = fromBinary(method.input, encode(path, JSON.stringify(json)));
      assert.ok(equals(method.input, ours, fromJson(method.input, json)), JSON.stringify(json));
    }
  }
});

test("gateway: random responses, split into random chunks, match protobuf's JSON mapping", () => {
  const prng = new Prng(2);
  for (const { method, path } of METHODS) {
    for (let round = 0; round < ROUNDS; round += 1) {
      const message = fromJson(method.output, randomMessage(method.output, prng));
      const bytes = Buffer.from(toBinary(method.output, message));
      const encoder = new ProtoToJson(methodTypes(path).response, bytes.length);
      let text = "";
      for (let at = 0; !encoder.isComplete;) {
        text += encoder.push(bytes.subarray(at, (at += prng.pick([1, 2, 7, 1000]))));
      }
      assert.deepEqual(
        JSON.parse(text),
        toJson(method.output, message, { useProtoFieldName: true }),
      );
    }
  }
});

test("gateway: a 64-bit id sent as a JSON number keeps every digit", () => {
  const path = "/etcdserverpb.Lease/LeaseRevoke";
  assert.deepEqual(
    encode(path, '{"ID":7587848875341262341}'),
    encode(path, '{"ID":"7587848875341262341"}'),
  );
});

test("gateway: invalid input is rejected with a reason that never quotes the input", () => {
  const cases: [string | Buffer, RegExp][] = [
    ['{"key":"secret!"}', /bytes field key: expected a base64 string$/],
    ['{"key":secret}', /^invalid JSON: syntax error/],
    ['{"lease":9223372036854775808}', /int64 field lease/],
    ['{"lease":1e999}', /int64 field lease/],
    [`{"lease":${"9".repeat(1_000_000)}}`, /int64 field lease/],
    ['{"key":"YQ==', /unexpected EOF/],
    ["[]", /expected a JSON object/],
    [Buffer.from('{"x":"\xff"}', "latin1"), /not UTF-8/],
    [`{"x":${"[".repeat(1_000_000)}`, /nested more than 200 levels/],
    [`{"x":[${"0,".repeat(1_000_000)}0]}`, /more than 100000 values/],
  ];
  for (const [text, reason] of cases) {
    assert.throws(
      () => encode("/etcdserverpb.KV/Put", text),
      (error) =>
        error instanceof InvalidJson && reason.test(error.message) && !/secret/.test(error.message),
      String(reason),
    );
  }
});

test("gateway fuzz: mutated JSON is refused as invalid, or encodes to a valid message", () => {
  const prng = new Prng(3);
  const tokens = ['"', "\\", "{", "}", "[", "]", ",", ":", "null", "-", "1e400", "\\ud800", "\xff"];
  const counts = { accepted: 0, refused: 0 };
  for (let round = 0; round < ROUNDS * 200; round += 1) {
    const { method, path } = prng.pick(METHODS);
    const text = JSON.stringify(randomMessage(method.input, prng));
    const at = prng.uint32() % text.length;
    const mutated = text.slice(0, at) + prng.pick(tokens) + text.slice(at + prng.pick([0, 1, 4]));
    try {
      fromBinary(method.input, encode(path, Buffer.from(mutated, "latin1")));
      counts.accepted += 1;
    } catch (error) {
      assert.ok(error instanceof InvalidJson, `${mutated}: ${String(error)}`);
      counts.refused += 1;
    }
  }
  assert.ok(counts.accepted > ROUNDS && counts.refused > ROUNDS, JSON.stringify(counts));
});

test("json: a field named twice, in any spelling or depth → rejected; unknown ones may repeat", () => {
  const { request } = methodTypes("/etcdserverpb.KV/Txn");
  const convert = (text: string) =>
    jsonToProto(request, new JsonReader(Buffer.from(text)).next() ?? {});
  const deleting = (fields: string) =>
    `{"success":[{"request_delete_range":{"key":"YQ==",${fields}}}]}`;
  for (const fields of [
    '"range_end":"Yg==","rangeEnd":"AA=="',
    '"range_end":"Yg==","range_end":"AA=="',
    '"range_end":null, "range\\u005fend" : "AA=="',
  ]) {
    assert.throws(() => convert(deleting(fields)), /duplicate field "range_end"/);
  }
  const comments = '"//":"a \\"{\\": b","//":{"key":1},"prev_kv":true';
  assert.deepEqual(convert(deleting(comments)), convert(deleting('"prev_kv":true')));
  assert.throws(() => convert("\ufeff{}"), /byte order mark/);
});

test("gateway: a misspelled condition → refused, while other unknown fields are ignored", () => {
  const txn = (json: object) => encode("/etcdserverpb.KV/Txn", JSON.stringify(json));
  const compare = { key: "aw==", target: "MOD", result: "LESS", mod_revision: 5 };
  const success = [{ request_put: { key: "aw==" } }];
  for (const json of [
    { compares: [compare], success },
    { Compare: [{ Key: "aw==" }], success },
    { if: compare, success },
    { compare: [compare], sucess: success },
    { success: [{ request_txn: { compares: [compare], success } }] },
    { success: [{ request_put: { key: "aw==", compare: [compare] } }] },
    { success: [{ ...success[0], compare: [compare] }] },
    { compare: [{ key: "aw==", target: "MOD", modrevision: 5 }], success },
  ]) {
    assert.throws(() => txn(json), /unknown field that must not be ignored/, JSON.stringify(json));
  }
  assert.throws(() => txn({ compare: [{ ...compare, result: "LT" }] }), /one of EQUAL, GREATER/);
  assert.throws(() => txn({ compare: [{ ...compare, target: "MODIFY" }] }), /one of VERSION/);

  const wanted = txn({ compare: [compare], success });
  const extras = { timeout: 5, tags: [{ name: "a" }], trace: { request_id: "1" }, compares: [] };
  assert.deepEqual(txn({ compare: [{ ...compare, note: null }], success, ...extras }), wanted);
  assert.deepEqual(txn({ compare: [{ ...compare, target: "mod", result: "2" }], success }), wanted);
});

test("gateway: an unknown field that etcd ignores rightly, or refuses itself → is left to the member", () => {
  const txn = (json: object) => encode("/etcdserverpb.KV/Txn", JSON.stringify(json));
  const compare = { key: "aw==", target: "CREATE" };
  for (const zero of [{ createrevision: 0 }, { TargetUnion: { create_revision: "0" } }]) {
    assert.deepEqual(txn({ compare: [{ ...compare, ...zero }] }), txn({ compare: [compare] }));
  }
  const operation = { Request: { RequestPut: { key: "aw==" } } };
  assert.deepEqual(txn({ success: [operation] }), txn({ success: [{}] }));
  assert.deepEqual(txn({ compare: [{ Key: "aw==" }] }), txn({ compare: [{}] }));
});

test("gateway: a misspelled permission type → refused, instead of granting read", () => {
  const grant = (permType: string) =>
    encode("/etcdserverpb.Auth/RoleGrantPermission", JSON.stringify({ perm: { permType } }));
  assert.throws(() => grant("WRITE_ONLY"), /one of READ, WRITE, READWRITE/);
  assert.deepEqual(grant("write"), grant("WRITE"));
  const misnamed = '{"perm":{"perm_type":"READWRITE"}}';
  assert.throws(() => encode("/etcdserverpb.Auth/RoleGrantPermission", misnamed), /only permType/);
});
