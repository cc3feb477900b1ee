/**
 * Turns the records of a range into gRPC messages. The work is done in short slices, and only as
 * fast as the client reads. A large response therefore neither fills memory nor delays other
 * requests.
 */
import { hasMore } from "#apply";
import { assert, type ByteWriter, type Sliced } from "#base";
import { errors } from "#errors";
import type { ServerStream } from "#grpc";
import type { RangeCursor } from "#mvcc";
import {
  encodeRangeHead,
  encodeRangeStreamHead,
  encodeRangeTail,
  type RangeRequest,
  type ResponseHeader,
  sizeFramedPair,
  sizeRangeResponse,
} from "#wire";
import type { RpcContext } from "./context.ts";
import { HeldBuffers, RANGE_BUFFER_BYTES } from "./range-buffers.ts";
import type { Read } from "./turns.ts";

/** The most records encoded or measured in one slice: about a millisecond of work. */
const RECORDS_PER_SLICE = 512;
/**
 * The most bytes measured in one slice. LMDB must copy a record to report its size, which takes
 * about half as long as encoding it.
 */
const MEASURED_BYTES_PER_SLICE = 2 * RANGE_BUFFER_BYTES;
/**
 * The most that one response encodes ahead of sending. It is enough for a page of a Kubernetes list
 * request.
 */
const HELD_MAX: Amount = { records: Number.POSITIVE_INFINITY, bytes: 4 * 1024 * 1024 };
/** The maximum number of records in the first message of a RangeStream. */
const FIRST_MESSAGE_RECORDS = 10;

export interface OpenRange {
  readonly request: RangeRequest;
  readonly header: ResponseHeader;
  /** The cursor, already prepared to read its first batch. */
  readonly cursor: RangeCursor;
  /** The number of keys in the whole range, ignoring the request's limit and filters. */
  readonly count: number;
}

/** A number of records, and their size in the response. */
interface Amount {
  records: number;
  bytes: number;
}

/** Waits until the cursor's next batch can be read without a pause. */
export function* prepared(cursor: RangeCursor): Sliced<void> {
  for (let wait = cursor.prepare(); wait !== undefined; wait = cursor.prepare()) yield wait;
}

/**
 * Returns `outcome`, or throws Compacted if the cursor's revision was compacted during the read.
 */
export function uncompacted<T>(outcome: T | "compacted"): T {
  if (outcome === "compacted") throw errors.Compacted;
  return outcome;
}

/**
 * Sends the response of a unary Range. gRPC needs a message's length before its first byte, so the
 * first records are encoded and buffered. Any records that do not fit are read twice: once to add
 * up their size, and once to send them.
 */
export function* sendInOneMessage(context: RpcContext, call: ServerStream, open: OpenRange): Read {
  const { rangeBuffers, writer } = context;
  const { cursor, header, count } = open;
  const more = hasMore(open.request, count);
  const held = new HeldBuffers(rangeBuffers);
  try {
    encodeRangeHead(held.open(), header);
    let start = encodeSlice(cursor, held.open());
    if (cursor.isAtEnd) {
      encodeRangeTail(held.last, more, count);
      return call.respond(held.last.view());
    }
    if (!held.mayGrow) {
      // The buffer pool is exhausted, so discard the records encoded so far and read them again
      // when sending. Keeping even one buffer per range would be unbounded, because any number of
      // ranges can start at once.
      held.release();
      start = { records: 0, bytes: 0 };
      cursor.restart();
    } else yield* encodeAhead(cursor, held, start, HELD_MAX);
    const rest = yield* measureRest(cursor);
    call.beginMessage(sizeRangeResponse(header, start.bytes + rest.bytes, more, count));
    if (held.isEmpty) {
      writer.reset();
      encodeRangeHead(writer, header);
      call.sendChunk(writer.view());
    } else if (!(yield* sendHeld(call, held))) yield "drain";
    yield* sendRest(call, cursor, writer, rest.records);
    writer.reset();
    encodeRangeTail(writer, more, count);
    call.sendChunk(writer.view());
  } finally {
    held.release();
  }
}

/** Sends the messages of a RangeStream. Merged, they equal a unary Range's response (RS-04). */
export function* sendInManyMessages(
  context: RpcContext,
  call: ServerStream,
  open: OpenRange,
): Read {
  const { rangeBuffers, writer, requestBytesMax } = context;
  const { cursor, header, count } = open;
  const more = hasMore(open.request, count);
  const held = new HeldBuffers(rangeBuffers);
  const limit = { records: FIRST_MESSAGE_RECORDS, bytes: 2 * requestBytesMax };
  try {
    let left = count;
    let message = yield* encodeMessage(cursor, held, limit, left);
    while (message.records < left && !cursor.isAtEnd) {
      beginStreamMessage(call, writer, message.bytes);
      call.sendChunk(writer.view());
      yield (yield* sendHeld(call, held)) ? undefined : "drain";
      left -= message.records;
      limit.records = nextRecordsMax(limit, message, requestBytesMax);
      yield* prepared(cursor);
      message = yield* encodeMessage(cursor, held, limit, left);
    }
    // Only the last message has the header and the totals.
    beginStreamMessage(call, writer, sizeRangeResponse(header, message.bytes, more, count));
    encodeRangeHead(writer, header);
    encodeRangeTail(held.last, more, count);
    call.sendChunk(writer.view());
    yield* sendHeld(call, held);
    call.end();
  } finally {
    held.release();
  }
}

/**
 * Returns the record limit for a RangeStream's next message. The limit doubles after a small
 * message and halves after a large one (RS-03).
 */
function nextRecordsMax(limit: Amount, sent: Amount, requestBytesMax: number): number {
  if (sent.bytes > limit.bytes) return Math.max(1, Math.floor(limit.records / 2));
  const isSmall = sent.records === limit.records && sent.bytes < requestBytesMax / 2;
  return isSmall ? limit.records * 2 : limit.records;
}

/** Announces a message of a RangeStream, and leaves its first bytes in `writer`. */
function beginStreamMessage(call: ServerStream, writer: ByteWriter, responseBytes: number): void {
  writer.reset();
  encodeRangeStreamHead(writer, responseBytes);
  call.beginMessage(writer.length + responseBytes);
}

/**
 * Encodes the records of a RangeStream's next message into `held`, and returns their count and
 * size. `left` is the number of records that the stream has yet to send.
 */
function* encodeMessage(
  cursor: RangeCursor,
  held: HeldBuffers,
  limit: Amount,
  left: number,
): Sliced<Amount> {
  const message = encodeSlice(cursor, held.open(), limit.records);
  yield* encodeAhead(cursor, held, message, { ...limit, records: Math.min(limit.records, left) });
  return message;
}

/**
 * Encodes more records into `held`, and adds their count and size to `sum`. Stops when `sum`
 * reaches `limit`, or earlier if the buffer pool is exhausted.
 */
function* encodeAhead(
  cursor: RangeCursor,
  held: HeldBuffers,
  sum: Amount,
  limit: Amount,
): Sliced<void> {
  while (
    !cursor.isAtEnd &&
    sum.records < limit.records &&
    sum.bytes < limit.bytes &&
    held.mayGrow
  ) {
    yield;
    yield* prepared(cursor);
    const slice = encodeSlice(cursor, held.open(), limit.records - sum.records);
    sum.records += slice.records;
    sum.bytes += slice.bytes;
  }
}

/** Encodes the next records straight from the store's read buffer. */
function encodeSlice(
  cursor: RangeCursor,
  buffer: ByteWriter,
  recordsMax = RECORDS_PER_SLICE,
): Amount {
  const start = buffer.length;
  const wanted = Math.min(recordsMax, RECORDS_PER_SLICE);
  const space = Math.max(1, RANGE_BUFFER_BYTES - start);
  const records = uncompacted(cursor.encode(buffer, wanted, space));
  return { records, bytes: buffer.length - start };
}

/** Measures the count and size of the remaining records, and then rewinds the cursor to them. */
function* measureRest(cursor: RangeCursor): Sliced<Amount> {
  const rest = { records: 0, bytes: 0 };
  cursor.mark();
  while (!cursor.isAtEnd) {
    yield;
    yield* prepared(cursor);
    const sizes = uncompacted(cursor.sizes(RECORDS_PER_SLICE, MEASURED_BYTES_PER_SLICE));
    rest.records += sizes.length;
    for (const size of sizes) rest.bytes += sizeFramedPair(size);
  }
  cursor.restart();
  return rest;
}

/**
 * Sends the held buffers, one per slice, so that the connection need not copy them to a queue.
 * Returns false if the client's send buffer is full afterwards.
 */
function* sendHeld(call: ServerStream, held: HeldBuffers): Read<boolean> {
  let isOpen = held.sendFirst(call);
  while (!held.isEmpty) {
    yield isOpen ? undefined : "drain";
    isOpen = held.sendFirst(call);
  }
  return isOpen;
}

/** Encodes and sends the records that `measureRest` counted, without buffering ahead. */
function* sendRest(
  call: ServerStream,
  cursor: RangeCursor,
  writer: ByteWriter,
  count: number,
): Read {
  for (let left = count; left > 0;) {
    yield* prepared(cursor);
    writer.reset();
    const { records } = encodeSlice(cursor, writer, left);
    assert(records > 0, "both passes over a range must find the same records");
    left -= records;
    yield call.sendChunk(writer.view()) ? undefined : "drain";
  }
}
