/** A peer's stream of messages or of appends. The first byte chooses which, and the chunks. */
import assert from "node:assert/strict";
import { ByteWriter, MalformedError } from "#base";
import { decodePeerNote, type Message, MessageType } from "#wire";
import { FrameDecoder } from "../../../../src/cluster/peer/frame-decoder.ts";
import { frameEncoder, type StreamKind } from "../../../../src/cluster/peer/frame-encoder.ts";
import { entryOf, messageOf } from "../../../support/fixtures/peer.ts";
import { chunksOf, refused, withChoice } from "../target.ts";

export const SOURCES = [
  "src/cluster/peer/frame-decoder.ts",
  "src/protocol/wire/raft.ts",
  "src/protocol/wire/peer-note.ts",
];

const KINDS = ["message", "msgapp"] as const;
const ENDS = { from: 1n, to: 2n };

function encode(kind: StreamKind, messages: readonly Message[]): Buffer {
  const [writer, encoder] = [new ByteWriter(), frameEncoder(kind)];
  for (const message of messages) encoder.encode(writer, message);
  return writer.take();
}

function decode(kind: StreamKind, chunks: Iterable<Buffer>): Message[] {
  const messages: Message[] = [];
  const decoder = new FrameDecoder({ kind, ...ENDS, onMessage: (one) => void messages.push(one) });
  for (const chunk of chunks) decoder.push(chunk);
  return messages;
}

export function seeds(): Buffer[] {
  const append = (index: number) => {
    const entries = [entryOf(index + 1, 2, "value")];
    return messageOf({ ...ENDS, type: MessageType.APP, term: 2, logTerm: 2, index, entries });
  };
  const heartbeat = messageOf({ ...ENDS, type: MessageType.HEARTBEAT, context: Buffer.alloc(40) });
  return [
    withChoice(0, encode("message", [append(4), heartbeat])),
    withChoice(1, encode("msgapp", [append(4), append(5)])),
  ];
}

export function fuzz(input: Buffer): boolean {
  const choice = input[0] ?? 0;
  const kind = KINDS[choice % 2]!;
  let messages: Message[];
  try {
    messages = decode(kind, chunksOf(input.subarray(1), 1 + choice ** 2));
  } catch (error) {
    return refused(error, MalformedError);
  }
  for (const { context } of messages) if (context !== undefined) decodePeerNote(context);
  assert.deepEqual(decode(kind, [input.subarray(1)]), messages, "the chunks make a difference");
  return true;
}
