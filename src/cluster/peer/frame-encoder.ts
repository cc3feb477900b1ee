/**
 * Encodes Raft messages as frames for etcd's two types of peer stream, msgapp and message. The
 * frames are written into a reused buffer (PE-31 to PE-33).
 */
import { ATTACHED_BYTES_MIN, type Attachments, type ByteWriter } from "#base";
import {
  emptyRaftMessage,
  encodeEntry,
  encodeEntryHead,
  encodeRaftMessage,
  type Entry,
  type Message,
  MessageType,
  sizeEntry,
} from "#wire";
import { FRAME_BYTES_MAX } from "./limits.ts";

export type StreamKind = "msgapp" | "message";

export const FRAME_LINK_HEARTBEAT = 0;
export const FRAME_APPEND = 1;
export const FRAME_MESSAGE = 2;

/** Generous estimate of the encoded size of a message or entry, excluding its payload. */
const OVERHEAD_BYTES = 64;

export interface FrameEncoder {
  /** With `attachments`, the data of a large entry may go there instead of being copied. */
  encode(writer: ByteWriter, message: Message, attachments?: Attachments): void;
  encodeLinkHeartbeat(writer: ByteWriter): void;
}

export function frameEncoder(kind: StreamKind): FrameEncoder {
  return kind === "msgapp" ? new AppendEncoder() : MESSAGE_ENCODER;
}

const LINK_HEARTBEAT: Message = { ...emptyRaftMessage(), type: MessageType.HEARTBEAT };

const MESSAGE_ENCODER: FrameEncoder = {
  encode: encodeSized,
  encodeLinkHeartbeat: (writer) => encodeSized(writer, LINK_HEARTBEAT),
};

/**
 * Encodes a msgappv2 stream. An append that directly continues the previous one is sent in a
 * compact form, with only its entries and commit index (PE-32).
 */
class AppendEncoder implements FrameEncoder {
  #term = 0;
  #index = 0;

  encode(writer: ByteWriter, message: Message, attachments?: Attachments): void {
    if (this.#isContinuation(message)) {
      this.#encodeAppend(writer, message, attachments);
      return;
    }
    writer.byte(FRAME_MESSAGE);
    encodeSized(writer, message);
    this.#term = message.term;
    this.#index = message.entries.at(-1)?.index ?? message.index;
  }

  encodeLinkHeartbeat(writer: ByteWriter): void {
    writer.byte(FRAME_LINK_HEARTBEAT);
  }

  #isContinuation(message: Message): boolean {
    return (
      message.index === this.#index &&
      message.logTerm === this.#term &&
      message.term === this.#term &&
      message.type === MessageType.APP &&
      // A compact msgappv2 frame cannot carry the message's context field.
      message.context.length === 0
    );
  }

  #encodeAppend(writer: ByteWriter, message: Message, attachments: Attachments | undefined): void {
    const { entries } = message;
    writer.ensure(estimateSize(entries, attachments && ATTACHED_BYTES_MIN));
    writer.byte(FRAME_APPEND);
    length64(writer, entries.length);
    for (let at = 0; at < entries.length; at += 1) {
      const entry = entries[at] as Entry;
      length64(writer, sizeEntry(entry));
      if (attachments === undefined || entry.data.length < ATTACHED_BYTES_MIN) {
        encodeEntry(writer, entry);
      } else {
        encodeEntryHead(writer, entry);
        attachments.add(writer.length, entry.data);
      }
    }
    length64(writer, message.commit);
    this.#index += entries.length;
  }
}

function encodeSized(writer: ByteWriter, message: Message): void {
  writer.ensure(estimateSize(message.entries));
  const start = writer.length;
  length64(writer, 0);
  encodeRaftMessage(writer, message);
  const size = writer.length - start - 8;
  writer.buffer.writeUInt32BE(size, start + 4);
}

/** Leaves out the data of entries from `attachedBytesMin` on. */
function estimateSize(entries: readonly Entry[], attachedBytesMin = FRAME_BYTES_MAX): number {
  let size = 2 * OVERHEAD_BYTES;
  for (let at = 0; at < entries.length; at += 1) {
    const { length } = (entries[at] as Entry).data;
    size += OVERHEAD_BYTES + (length < attachedBytesMin ? length : 0);
  }
  return size;
}

const TWO_32 = 0x1_0000_0000;

function length64(writer: ByteWriter, value: number): void {
  writer.fixed32Be(Math.floor(value / TWO_32));
  writer.fixed32Be(value >>> 0);
}
