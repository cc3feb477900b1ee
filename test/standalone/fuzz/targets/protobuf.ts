/** A message for the decoder that the first byte chooses. Encoding it again must not change it. */
import assert from "node:assert/strict";
import { type ByteWriter, MalformedError } from "#base";
import * as wire from "#wire";
import { jsonToProto } from "../../../../src/api/gateway/json-to-proto.ts";
import { methodTypes } from "../../../../src/api/gateway/schema.ts";
import { refused, withChoice } from "../target.ts";
import { REQUESTS } from "./gateway.ts";

export const SOURCES = ["src/protocol/wire/", "src/foundation/base/byte-reader.ts"];

type Decode = (bytes: Buffer) => unknown;
type Encode = (writer: ByteWriter, message: unknown) => void;
const exported: Record<string, unknown> = wire;
const names = Object.keys(wire).filter(
  (name) => /^decode|Schema$/.test(name) && !["decodeMessage", "decodeAuthRequest"].includes(name),
);
/** Requests and log entries are encoded again when they are proposed or forwarded. */
const ENCODED_AGAIN = /^decode(\w+Request|Entry|RaftMessage|ConfChange\w*)$/;

export function seeds(): Buffer[] {
  return REQUESTS.flatMap(([method, json]) => {
    const type = methodTypes(method).request;
    const bare = type.name.replace(/.*\./, "");
    const at = names.findIndex((name) => name === `decode${bare}` || name === `${bare}Schema`);
    return at < 0 ? [] : withChoice(at, jsonToProto(type, json));
  });
}

export function fuzz(input: Buffer): boolean {
  const name = names[(input[0] ?? 0) % names.length]!;
  const decode: Decode = name.endsWith("Schema")
    ? (bytes) => wire.decodeMessage(exported[name] as wire.Schema, bytes)
    : (exported[name] as Decode);
  let message: unknown;
  try {
    message = decode(input.subarray(1));
  } catch (error) {
    return refused(error, MalformedError);
  }
  const encode = exported[name.replace("decode", "encode")] as Encode | undefined;
  if (ENCODED_AGAIN.test(name) && encode !== undefined) {
    const again = decode(wire.marshal(encode, message));
    // An alarm's optional field is not encoded if it is false, which its absence means too.
    assert.deepEqual({ isScoped: false, ...again }, { isScoped: false, ...message }, name);
  }
  return true;
}
