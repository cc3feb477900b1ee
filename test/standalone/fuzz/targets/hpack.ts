/** Header blocks of one connection, each after a byte with its length. */
import assert from "node:assert/strict";
import { literalBlock } from "#fakes";
import { ConnectionError } from "../../../../src/protocol/http2/error-code.ts";
import { HpackDecoder } from "../../../../src/protocol/http2/hpack-decoder.ts";
import { refused, withChoice } from "../target.ts";

export const SOURCES = ["hpack-decoder.ts", "huffman.ts", "header-block.ts"].map(
  (file) => `src/protocol/http2/${file}`,
);

export function seeds(): Buffer[] {
  const blocks = [
    literalBlock(":method", "POST", ":path", "/a", "grpc-timeout", "1S"),
    Buffer.from("828684418cf1e3c2e5f23a6ba0ab90f4ff", "hex"),
    Buffer.from("3fe101be", "hex"),
  ];
  return [Buffer.concat(blocks.map((block) => withChoice(block.length, block)))];
}

export function fuzz(input: Buffer): boolean {
  const decoder = new HpackDecoder(2_000);
  try {
    for (let at = 0; at < input.length; at += 1 + input[at]!) {
      const { fields } = decoder.decode(input, at + 1, Math.min(input.length, at + 1 + input[at]!));
      assert.ok(fields.reduce((sum, { value }) => sum + value.length, 0) <= 2_000);
      assert.ok(decoder.tableBytes >= 0 && decoder.tableBytes <= 4_096);
    }
    return true;
  } catch (error) {
    return refused(error, ConnectionError);
  }
}
