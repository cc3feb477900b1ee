/**
 * A unary Range whose answer may be large. gRPC wants the length of a message before its first
 * byte, so a range that outgrows RANGE_BYTES_WHOLE is walked twice at one revision: once to add up
 * the sizes, once to send. Each walk goes in slices and lets the event loop run between them, so
 * neither memory nor anybody else's latency follows the size of the answer.
 */
import { hasRevisionFilter } from "../apply/index.ts";
import type { ServerStream } from "../grpc/index.ts";
import type { RangeCursor } from "../mvcc/index.ts";
import { type EtcdError, errors } from "../errors/index.ts";
import {
  type EncodedKeyValue,
  encodePairFrame,
  encodeRangeHead,
  encodeRangeResponse,
  encodeRangeTail,
  type RangeRequest,
  type RangeResponse,
  SortOrder,
  SortTarget,
  sizeFramedPair,
} from "../wire/index.ts";
import { attemptNext, failCall, headerOf, refuseCall, type RpcContext } from "./context.ts";
import { ListCursor } from "./list-cursor.ts";

/** An answer up to this size is built at once. */
const RANGE_BYTES_WHOLE = 512 * 1024;
/** Records gathered for a small answer before the loop turns: about 2 ms. */
const GATHER_RECORDS = 512;
/** One slice of a large answer: about 0.1 ms, so that a write in between hardly notices. */
const SLICE_RECORDS = 64;
const SLICE_BYTES = 16 * 1024;
/** Records whose sizes are added up in one turn. */
const SIZES_RECORDS = 64;

/** In the order of the keys, up or down, without filters: all others are gathered first. */
export function isStreamable(request: RangeRequest): boolean {
  return request.sortTarget === SortTarget.KEY && !hasRevisionFilter(request);
}

/** `gathered`: the answer to a request that is not streamable. */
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
  /** The store's revision when the read began: the answer's header. */
  readonly #headerRevision: number;
  /** At which the keys are read; pinned so that both walks see the same. */
  readonly #revision: number;
  /** Most records that are sent. */
  readonly #limit: number;
  #cursor: RangeCursor | undefined;
  /** Records gathered while the answer is still small. */
  #gathered: EncodedKeyValue[] = [];
  #isLarge = false;
  #kvBytes = 0;
  #records = 0;
  #count = 0;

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
    this.#gather();
  }

  #open(): RangeCursor | EtcdError {
    return this.#context.member.kv.openRange({
      key: this.#request.key,
      rangeEnd: this.#request.rangeEnd,
      revision: this.#revision,
      limit: this.#request.limit > 0 ? this.#request.limit : 0,
      countOnly: false,
      keysOnly: this.#request.keysOnly,
      keysOnlyWithLease: this.#context.keysOnlyWithLease,
      isDescending: this.#request.sortOrder === SortOrder.DESCEND,
    });
  }

  #close(): void {
    this.#cursor?.close();
    this.#cursor = undefined;
  }

  #later(step: () => void): void {
    this.#context.timers.soon(() => attemptNext(this.#context, this.#call, step));
  }

  /** What is not there any more ends the call. */
  #isGone(items: unknown): items is "compacted" {
    if (items !== "compacted") return false;
    this.#close();
    failCall(this.#call, errors.Compacted);
    return true;
  }

  /** First, as if the answer were small. */
  #gather(): void {
    if (this.#cursor === undefined) return;
    const wanted = Math.min(GATHER_RECORDS, this.#limit - this.#records);
    const kvs = wanted > 0 ? this.#cursor.next(wanted, RANGE_BYTES_WHOLE) : [];
    if (this.#isGone(kvs)) return;
    if (kvs.length === 0) return this.#measured();
    this.#records += kvs.length;
    for (const kv of kvs) {
      this.#kvBytes += sizeFramedPair(kv.length);
      this.#gathered.push(kv);
    }
    if (this.#records >= this.#limit) return this.#measured();
    if (this.#kvBytes <= RANGE_BYTES_WHOLE) return this.#later(() => this.#gather());
    this.#isLarge = true;
    this.#gathered = [];
    this.#later(() => this.#addSizes());
  }

  /** Then, the sizes of the rest. */
  #addSizes(): void {
    if (this.#cursor === undefined) return;
    const wanted = Math.min(SIZES_RECORDS, this.#limit - this.#records);
    const sizes = wanted > 0 ? this.#cursor.sizes(wanted) : [];
    if (this.#isGone(sizes)) return;
    if (sizes.length === 0) return this.#measured();
    this.#records += sizes.length;
    for (const bytes of sizes) this.#kvBytes += sizeFramedPair(bytes);
    this.#later(() => this.#addSizes());
  }

  #measured(): void {
    const cursor = this.#cursor;
    if (cursor === undefined) return;
    const isWhole = this.#records < this.#limit && this.#ready === undefined;
    const count = isWhole ? this.#records : cursor.count();
    if (this.#isGone(count)) return;
    this.#count = count;
    if (!this.#isLarge) return this.#respond(this.#gathered);
    const { writer, member } = this.#context;
    writer.reset();
    encodeRangeHead(writer, headerOf(member, this.#headerRevision));
    const head = writer.take();
    encodeRangeTail(writer, this.#hasMore(this.#records), this.#count);
    const tail = writer.take();
    this.#records = 0;
    cursor.restart();
    this.#call.onDrain = () => attemptNext(this.#context, this.#call, () => this.#sendSlices(tail));
    this.#call.beginMessage(head.length + this.#kvBytes + tail.length);
    this.#call.sendPiece(head);
    this.#sendSlices(tail);
  }

  #hasMore(records: number): boolean {
    return this.#ready?.more ?? records < this.#count;
  }

  #respond(kvs: EncodedKeyValue[]): void {
    const { writer, member } = this.#context;
    writer.reset();
    encodeRangeResponse(writer, headerOf(member, this.#headerRevision), {
      revision: this.#headerRevision,
      kvs,
      more: this.#hasMore(kvs.length),
      count: this.#count,
    });
    this.#call.respond(writer.view());
  }

  /** Last, the records themselves. */
  #sendSlices(tail: Buffer): void {
    if (this.#cursor === undefined) return;
    const { writer } = this.#context;
    const wanted = Math.min(SLICE_RECORDS, this.#limit - this.#records);
    const kvs = wanted > 0 ? this.#cursor.next(wanted, SLICE_BYTES) : [];
    if (this.#isGone(kvs)) return;
    this.#records += kvs.length;
    if (kvs.length === 0) {
      this.#close();
      this.#call.onDrain = undefined;
      this.#call.sendPiece(tail);
      return;
    }
    writer.reset();
    for (const kv of kvs) {
      encodePairFrame(writer, kv.length);
      writer.raw(kv);
    }
    // False: the peer or the socket is behind; `onDrain` goes on from here.
    if (!this.#call.sendPiece(writer.view())) return;
    this.#later(() => this.#sendSlices(tail));
  }
}
