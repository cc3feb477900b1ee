/**
 * KV.RangeStream: one range in many messages, each sent as it is read. Merging all
 * messages gives the answer that a unary Range would have given.
 */
import { hasRevisionFilter } from "#apply";
import { type EtcdError, errors } from "#errors";
import type { ServerStream } from "#grpc";
import type { RangeCursor } from "#mvcc";
import {
  decodeRangeRequest,
  type EncodedKeyValue,
  encodeRangeStreamResponse,
  type RangeRequest,
  type ResponseHeader,
  SortOrder,
  SortTarget,
  sizeFramedPair,
} from "#wire";
import {
  attemptAfter,
  attemptLater,
  failCall,
  headerOf,
  readInTurn,
  refuseCall,
  type RpcContext,
} from "./context.ts";
import { asUnaryRange } from "./sorted-range-stream.ts";
import { checkRange } from "./validate.ts";

/** Records in the first message. The count then doubles or halves with message size (RS-03). */
const FIRST_CHUNK_RECORDS = 10;
const SLICE_BYTES = 64 * 1024;

export function serveRangeStream(
  context: RpcContext,
  call: ServerStream,
  bytes: Buffer,
  serveRange: (context: RpcContext, call: ServerStream, bytes: Buffer) => void,
): void {
  const request = decodeRangeRequest(bytes);
  call.meter?.keys(request.key, request.rangeEnd);
  const refusal = checkRange(request) ?? checkStreamable(request);
  if (refusal !== undefined) return failCall(call, refusal);
  if (request.sortTarget !== SortTarget.KEY) return serveRange(context, asUnaryRange(call), bytes);
  // Construct it only after the ReadIndex round: the constructor takes the current revision.
  const start = (): void => {
    call.trace?.enter("read");
    context.access.requireRange(call, request);
    new RangeStream(context, call, request).start();
  };
  if (request.serializable) return start();
  readInTurn(context, call, start);
}

function checkStreamable(request: RangeRequest): EtcdError | undefined {
  const isByKey = request.sortTarget === SortTarget.KEY && request.sortOrder === SortOrder.ASCEND;
  if (request.sortOrder !== SortOrder.NONE && !isByKey) return errors.RangeStreamSort;
  return hasRevisionFilter(request) ? errors.RangeStreamFilter : undefined;
}

class RangeStream {
  readonly #context: RpcContext;
  readonly #call: ServerStream;
  readonly #request: RangeRequest;
  readonly #header: ResponseHeader;
  readonly #revision: number;
  readonly #limit: number;
  #cursor: RangeCursor | undefined;
  #chunkRecords = FIRST_CHUNK_RECORDS;
  /** The records of the next message, held back until it is known whether more will follow. */
  #chunk: EncodedKeyValue[] = [];
  #chunkBytes = 0;
  #sent = 0;
  /** Keys in the whole range at the pinned revision. */
  #count = 0;

  constructor(context: RpcContext, call: ServerStream, request: RangeRequest) {
    this.#context = context;
    this.#call = call;
    this.#request = request;
    this.#header = headerOf(context.member, context.member.currentRevision);
    this.#revision = request.revision > 0 ? request.revision : this.#header.revision;
    this.#limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
  }

  readonly #stepLater = (): void => attemptLater(this.#context, this.#call, () => this.#step());

  start(): void {
    const cursor = this.#context.member.kv.openRange({
      key: this.#request.key,
      rangeEnd: this.#request.rangeEnd,
      revision: this.#revision,
      limit: this.#request.limit > 0 ? this.#request.limit : 0,
      countOnly: this.#request.countOnly,
      keysOnly: this.#request.keysOnly,
    });
    if ("code" in cursor) return refuseCall(this.#context, this.#call, cursor);
    this.#cursor = cursor;
    this.#call.onDrain = this.#stepLater;
    this.#call.atEnd(() => this.#close());
    this.#step();
  }

  #close(): void {
    this.#cursor?.close();
    this.#cursor = undefined;
    this.#call.onDrain = undefined;
  }

  #step(): void {
    if (this.#cursor === undefined) return;
    if (attemptAfter(this.#context, this.#call, this.#cursor.prepare(), () => this.#step())) return;
    const count = this.#cursor.count();
    const left = this.#limit - this.#sent - this.#chunk.length;
    const wanted = Math.min(this.#chunkRecords - this.#chunk.length, left);
    const kvs = wanted > 0 ? this.#cursor.next(wanted, SLICE_BYTES) : [];
    if (kvs === "compacted" || count === "compacted") {
      this.#close();
      return failCall(this.#call, errors.Compacted);
    }
    this.#count = count;
    if (kvs.length === 0 && wanted > 0) return this.#sendLast(this.#chunk);
    for (const kv of kvs) {
      this.#chunkBytes += sizeFramedPair(kv.length);
      this.#chunk.push(kv);
    }
    if (this.#sent + this.#chunk.length >= Math.min(this.#limit, this.#count)) {
      return this.#sendLast(this.#chunk);
    }
    if (this.#isChunkFull() && !this.#sendChunk()) return;
    this.#stepLater();
  }

  #isChunkFull(): boolean {
    if (this.#chunk.length >= this.#chunkRecords) return true;
    return this.#chunkBytes >= 2 * this.#context.requestBytesMax;
  }

  #sendChunk(): boolean {
    const { writer, requestBytesMax } = this.#context;
    writer.reset();
    encodeRangeStreamResponse(writer, undefined, {
      revision: 0,
      kvs: this.#chunk,
      more: false,
      count: 0,
    });
    this.#sent += this.#chunk.length;
    if (this.#chunkBytes < requestBytesMax / 2) this.#chunkRecords *= 2;
    if (this.#chunkBytes > 2 * requestBytesMax) {
      this.#chunkRecords = Math.max(1, Math.floor(this.#chunkRecords / 2));
    }
    this.#chunk = [];
    this.#chunkBytes = 0;
    return this.#call.send(writer.view());
  }

  /** Only the last message has header, more and count (RS-04). */
  #sendLast(kvs: EncodedKeyValue[]): void {
    this.#close();
    this.#sent += kvs.length;
    const { writer } = this.#context;
    writer.reset();
    const more = !this.#request.countOnly && this.#sent < this.#count;
    encodeRangeStreamResponse(writer, this.#header, {
      revision: this.#header.revision,
      kvs,
      more,
      count: this.#count,
    });
    this.#call.send(writer.view());
    this.#call.end();
  }
}
