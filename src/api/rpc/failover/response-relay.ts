/**
 * Passes the responses of a forwarded call to its client as they arrive, so that a large response
 * is never held in memory whole. Each header gets the ID of the member that the client dialed.
 */
import { ByteReader, ByteWriter } from "#base";
import { MESSAGE_PREFIX_BYTES, type ServerCall } from "#grpc";
import { decodeHeaderOf, encodeHeaderField } from "#wire";

/** A response's header is its first field, and ends within this many bytes. */
const HEAD_BYTES = 64;
const FIRST_FIELD_TAG = 10;
/** Each message of this method wraps a RangeResponse. Only the last message has a header. */
const RANGE_STREAM = "/etcdserverpb.KV/RangeStream";
const EMPTY: Buffer = Buffer.alloc(0);

type Target = Pick<ServerCall, "beginMessage" | "path" | "sendChunk">;

export class ResponseRelay {
  readonly #call: Target;
  readonly #memberId: bigint;
  readonly #onRevision: (revision: number) => void;
  /** The first bytes of a message, until there are enough to read its header. */
  #head = EMPTY;
  /** How many bytes of the current message have not been relayed yet. */
  #bytesLeft = 0;

  /** `onRevision` is called with each response's revision, before the client gets the response. */
  constructor(call: Target, memberId: bigint, onRevision: (revision: number) => void) {
    this.#call = call;
    this.#memberId = memberId;
    this.#onRevision = onRevision;
  }

  /** Relays a chunk of gRPC-framed bytes. Returns false if the client's send buffer is full. */
  push(chunk: Buffer): boolean {
    let rest = this.#head.length === 0 ? chunk : Buffer.concat([this.#head, chunk]);
    let hasCapacity = true;
    while (rest.length > 0) {
      let taken = Math.min(this.#bytesLeft, rest.length);
      if (taken > 0) {
        this.#bytesLeft -= taken;
        hasCapacity = this.#call.sendChunk(rest.subarray(0, taken));
      } else {
        if (rest.length < MESSAGE_PREFIX_BYTES) break;
        const length = rest.readUInt32BE(1);
        taken = MESSAGE_PREFIX_BYTES + Math.min(length, HEAD_BYTES);
        if (rest.length < taken) break;
        const head = this.#withOwnHeader(rest.subarray(MESSAGE_PREFIX_BYTES, taken));
        this.#bytesLeft = MESSAGE_PREFIX_BYTES + length - taken;
        this.#call.beginMessage(head.length + this.#bytesLeft);
        hasCapacity = this.#call.sendChunk(head);
      }
      rest = rest.subarray(taken);
    }
    this.#head = rest.length === 0 ? EMPTY : rest;
    return hasCapacity;
  }

  #withOwnHeader(head: Buffer): Buffer {
    const reader = new ByteReader(head);
    const isWrapped = this.#call.path === RANGE_STREAM && reader.tag() === FIRST_FIELD_TAG;
    const wrappedBytes = isWrapped ? reader.uint() : 0;
    const start = reader.pos;
    if (head[start] !== FIRST_FIELD_TAG) return head;
    reader.skip(reader.tag());
    const header = decodeHeaderOf(head.subarray(start, reader.pos));
    this.#onRevision(header.revision);
    const field = new ByteWriter(HEAD_BYTES);
    encodeHeaderField(field, { ...header, memberId: this.#memberId });
    const writer = new ByteWriter(2 * HEAD_BYTES);
    if (isWrapped) {
      writer.byte(FIRST_FIELD_TAG);
      writer.uint(wrappedBytes + field.length - (reader.pos - start));
    }
    writer.raw(field.view());
    writer.raw(head.subarray(reader.pos));
    return writer.view();
  }
}
