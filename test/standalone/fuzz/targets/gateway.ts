/** A JSON body for the method that the first byte chooses. It must survive a round trip. */
import assert from "node:assert/strict";
import { METHOD_SCHEMAS } from "#wire";
import { InvalidJson, JsonReader } from "../../../../src/api/gateway/json-reader.ts";
import { jsonToProto } from "../../../../src/api/gateway/json-to-proto.ts";
import { ProtoToJson } from "../../../../src/api/gateway/proto-to-json.ts";
import { type MessageType, methodTypes } from "../../../../src/api/gateway/schema.ts";
import { chunksOf, refused, withChoice } from "../target.ts";

export const SOURCES = ["json-reader.ts", "json-to-proto.ts", "proto-to-json.ts"].map(
  (file) => `src/api/gateway/${file}`,
);

const METHODS = Object.keys(METHOD_SCHEMAS);
const range = { key: "YQ==", range_end: "Yg==", limit: 5, sortOrder: "DESCEND", keys_only: true };
const put = { key: "YQ==", value: "-_8", lease: "9223372036854775807", prev_kv: true };
const compare = [{ key: "YQ==", target: "MOD", result: "LESS", mod_revision: "1e2" }];
const nested = { compare, success: [{ request_delete_range: { key: "YQ==" } }] };
export const REQUESTS: readonly (readonly [string, object])[] = [
  ["/etcdserverpb.KV/Range", range],
  ["/etcdserverpb.KV/Put", put],
  [
    "/etcdserverpb.KV/Txn",
    {
      compare,
      success: [{ request_put: put }, { requestTxn: nested }],
      failure: [{ request_range: range }],
    },
  ],
  ["/etcdserverpb.Watch/Watch", { create_request: { key: "YQ==", filters: ["NOPUT", 1] } }],
  ["/etcdserverpb.Lease/LeaseGrant", { TTL: 5, ID: null }],
  ["/etcdserverpb.Cluster/MemberAdd", { peerURLs: ["http://a:1"], isLearner: true }],
  ["/etcdserverpb.Auth/UserAdd", { name: "é\n", password: "p", options: { no_password: false } }],
];

export function seeds(): Buffer[] {
  return REQUESTS.map(([method, json]) =>
    withChoice(METHODS.indexOf(method), Buffer.from(JSON.stringify(json))),
  );
}

function jsonOf(type: MessageType, bytes: Buffer, chunkBytes: number): string {
  const transcoder = new ProtoToJson(type, bytes.length);
  const chunks = bytes.length === 0 ? [bytes] : [...chunksOf(bytes, chunkBytes)];
  const text = chunks.map((chunk) => transcoder.push(chunk)).join("");
  assert.ok(transcoder.isComplete);
  return text;
}

export function fuzz(input: Buffer): boolean {
  const type = methodTypes(METHODS[(input[0] ?? 0) % METHODS.length]!).request;
  const reader = new JsonReader(input.subarray(1));
  const messages: Buffer[] = [];
  try {
    for (let json = reader.next(); json !== undefined; json = reader.next()) {
      messages.push(jsonToProto(type, json));
    }
  } catch (error) {
    return refused(error, InvalidJson);
  }
  for (const bytes of messages) {
    const text = jsonOf(type, bytes, bytes.length);
    assert.equal(jsonOf(type, jsonToProto(type, JSON.parse(text) as object), 7), text);
  }
  return true;
}
