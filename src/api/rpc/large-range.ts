/**
 * A unary Range whose response may be large. gRPC needs a message's length before its first byte.
 * The start of the response is therefore encoded and held, and if that is not all, the rest is
 * walked twice at one revision: once to add up its size, and once to send it. Every walk goes in
 * slices between which the event loop runs, so neither memory nor other requests' latency grows
 * with the response.
 */
import { hasRevisionFilter } from "#apply";
import { assert, type ByteWriter } from "#base";
import type { ServerStream } from "#grpc";
import type { RangeCursor } from "#mvcc";
import { type EtcdError, errors } from "#errors";
import {
  encodeRangeHead,
  encodeRangeTail,
  type RangeRequest,
  type RangeResponse,
  SortOrder,
  SortTarget,
  sizeFramedPair,
} from "#wire";
import {
  attemptAfter,
  attemptLater,
  failCall,
  headerOf,
  refuseCall,
  type RpcContext,
} from "./context.ts";
import { ListCursor } from "./list-cursor.ts";
import { RANGE_BUFFER_BYTES } from "./range-buffers.ts";

/** The most records read in one event-loop iteration: about a millisecond of work. */
const SLICE_RECORDS = 512;
/** Most bytes that one response buffers, enough for the pages that Kubernetes asks for. */
const HELD_BYTES_MAX = 4 * 1024 * 1024;

/** True for unfiltered ranges sorted by key. All others must be read whole before sending. */
export function isStreamable(request: RangeRequest): boolean {
  return request.sortTarget === SortTarget.KEY && !hasRevisionFilter(request);
}

/** `gathered`: the records already read by gather-range.ts, if the request is not streamable. */
export function serveLargeRange(
  context: RpcContext,
  call: ServerStream,
  request: RangeRequest,
  gathered?: RangeResponse,
): void {
  new LargeRange(context, call, request, gathered).start();
}

class LargeRange {
  readonly #context: RpcContext;
  readonly #call: ServerStream;
  readonly #request: RangeRequest;
  readonly #ready: RangeResponse | undefined;
  /** The store's revision when the read began, for the response header. */
  readonly #headerRevision: number;
  /** The revision to read at, fixed so that the sizing and sending passes see the same records. */
  readonly #revision: number;
  /** The maximum number of records to send. */
  readonly #limit: number;
  #cursor: RangeCursor | undefined;
  /** The start of the response, encoded. Each buffer is released when it is sent. */
  readonly #held: ByteWriter[] = [];
  /** The encoded header, if no buffer holds it. */
  #head: Buffer | undefined;
  /** The size of the response so far. */
  #bytes = 0;
  #records = 0;
  /** Records whose size was counted, but which are not encoded yet. */
  #recordsUnsent = 0;

  constructor(
    context: RpcContext,
    call: ServerStream,
    request: RangeRequest,
    ready: RangeResponse | undefined,
  ) {
    this.#context = context;
    this.#call = call;
    this.#request = request;
    this.#ready = ready;
    this.#headerRevision = ready?.revision ?? context.member.currentRevision;
    this.#revision = request.revision > 0 ? request.revision : this.#headerRevision;
    this.#limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
  }

  start(): void {
    const cursor = this.#ready === undefined ? this.#open() : new ListCursor(this.#ready);
    if ("code" in cursor) return refuseCall(this.#context, this.#call, cursor);
    this.#cursor = cursor;
    this.#call.atEnd(() => this.#close());
    this.#encodeSlice();
  }

  #open(): RangeCursor | EtcdError {
    return this.#context.member.kv.openRange({
      key: this.#request.key,
      rangeEnd: this.#request.rangeEnd,
      revision: this.#revision,
      limit: this.#request.limit > 0 ? this.#request.limit : 0,
      countOnly: false,
      keysOnly: this.#request.keysOnly,
      isDescending: this.#request.sortOrder === SortOrder.DESCEND,
    });
  }

  #close(): void {
    this.#cursor?.close();
    this.#cursor = undefined;
    this.#releaseHeld();
  }

  #releaseHeld(): void {
    for (const buffer of this.#held.splice(0)) this.#context.rangeBuffers.release(buffer);
  }

  #later(step: () => void): void {
    attemptLater(this.#context, this.#call, step);
  }

  /** Whether the cursor's next batch is not ready. If so, `step` runs once it is. */
  #mustWait(cursor: RangeCursor, step: () => void): boolean {
    return attemptAfter(this.#context, this.#call, cursor.prepare(), step);
  }

  /** Fails the call and returns true if the revision was compacted. */
  #failIfCompacted(items: unknown): items is "compacted" {
    if (items !== "compacted") return false;
    this.#close();
    failCall(this.#call, errors.Compacted);
    return true;
  }

  /** Encodes the next batch of records. If the first batch is the whole response, sends it. */
  #encodeSlice(): void {
    const cursor = this.#cursor;
    if (cursor === undefined || this.#mustWait(cursor, () => this.#encodeSlice())) return;
    const { member, rangeBuffers } = this.#context;
    const isFirst = this.#bytes === 0;
    const buffer = this.#openBuffer();
    const start = buffer.length;
    if (isFirst) encodeRangeHead(buffer, headerOf(member, this.#headerRevision));
    const headBytes = buffer.length - start;
    const freeBytes = Math.max(1, RANGE_BUFFER_BYTES - buffer.length);
    const records = cursor.encode(buffer, this.#wanted, freeBytes);
    if (this.#failIfCompacted(records)) return;
    this.#records += records;
    this.#bytes += buffer.length - start;
    const isLast = cursor.isAtEnd || this.#records >= this.#limit;
    if (isLast && isFirst) {
      if (this.#encodeTail(buffer, cursor)) this.#call.respond(buffer.view());
      return;
    }
    if (isLast) return this.#beginSending(cursor);
    const { isExhausted } = rangeBuffers;
    if (this.#bytes < HELD_BYTES_MAX && !isExhausted) return this.#later(() => this.#encodeSlice());
    if (isFirst && isExhausted) {
      // Any number of ranges can start at once, so these must not even keep their first slice.
      this.#head = Buffer.from(buffer.view().subarray(0, headBytes));
      this.#releaseHeld();
      this.#bytes = headBytes;
      this.#records = 0;
      cursor.restart();
    } else cursor.mark();
    this.#later(() => this.#measureSlice());
  }

  /** The response buffer to append records to: the last one, or a new one if that is full. */
  #openBuffer(): ByteWriter {
    const last = this.#held.at(-1);
    if (last !== undefined && last.length < RANGE_BUFFER_BYTES) return last;
    const buffer = this.#context.rangeBuffers.acquire();
    this.#held.push(buffer);
    return buffer;
  }

  get #wanted(): number {
    return Math.min(SLICE_RECORDS, this.#limit - this.#records);
  }

  #measureSlice(): void {
    const cursor = this.#cursor;
    if (cursor === undefined || this.#mustWait(cursor, () => this.#measureSlice())) return;
    const sizes = cursor.sizes(this.#wanted);
    if (this.#failIfCompacted(sizes)) return;
    if (sizes.length === 0) {
      cursor.restart();
      return this.#beginSending(cursor);
    }
    this.#records += sizes.length;
    this.#recordsUnsent += sizes.length;
    for (const bytes of sizes) this.#bytes += sizeFramedPair(bytes);
    this.#later(() => this.#measureSlice());
  }

  /** Encodes `more` and `count`. After a compaction, fails the call and returns false. */
  #encodeTail(writer: ByteWriter, cursor: RangeCursor): boolean {
    const isWhole = this.#records < this.#limit && this.#ready === undefined;
    const count = isWhole ? this.#records : cursor.count();
    if (this.#failIfCompacted(count)) return false;
    encodeRangeTail(writer, this.#ready?.more ?? this.#records < count, count);
    return true;
  }

  #beginSending(cursor: RangeCursor): void {
    const { writer } = this.#context;
    writer.reset();
    if (!this.#encodeTail(writer, cursor)) return;
    const tail = writer.take();
    this.#call.onDrain = () => this.#later(() => this.#send(tail));
    this.#call.beginMessage(this.#bytes + tail.length);
    if (this.#head !== undefined) this.#call.sendChunk(this.#head);
    this.#send(tail);
  }

  /**
   * Sends one response buffer per event-loop iteration, so that the connection need not copy it to
   * a queue. If the client reads too slowly, sending resumes from `onDrain`.
   */
  #send(tail: Buffer): void {
    const { writer, rangeBuffers } = this.#context;
    const buffer = this.#held.shift();
    if (buffer !== undefined) {
      const isOpen = this.#call.sendChunk(buffer.view());
      rangeBuffers.release(buffer);
      if (!isOpen) return;
      if (this.#held.length > 0) return this.#later(() => this.#send(tail));
    }
    if (this.#cursor === undefined) return;
    if (this.#recordsUnsent === 0) {
      this.#close();
      this.#call.onDrain = undefined;
      this.#call.sendChunk(tail);
      return;
    }
    if (this.#mustWait(this.#cursor, () => this.#send(tail))) return;
    writer.reset();
    const wanted = Math.min(SLICE_RECORDS, this.#recordsUnsent);
    const records = this.#cursor.encode(writer, wanted, RANGE_BUFFER_BYTES);
    if (this.#failIfCompacted(records)) return;
    assert(records > 0, "both passes over a range must find the same records");
    this.#recordsUnsent -= records;
    if (this.#call.sendChunk(writer.view())) this.#later(() => this.#send(tail));
  }
}
