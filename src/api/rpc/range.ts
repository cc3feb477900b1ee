/**
 * Serves KV.Range and KV.RangeStream. A request for one key or for a count is answered in one step.
 *
 * Any other range is read by a generator, which turns.ts runs in short slices. The generator opens
 * a cursor, sorts or filters the records if the request asks for that, and sends them (see
 * range-messages.ts).
 */
import {
  creationOrderOf,
  dropsValues,
  hasRevisionFilter,
  isShortRange,
  needsSelection,
  queryOf,
  Selection,
} from "#apply";
import { type Wait, WorkBudget } from "#base";
import { type EtcdError, errors } from "#errors";
import type { ServerStream } from "#grpc";
import { type RangeCursor, withoutValue } from "#mvcc";
import {
  decodeRangeRequest,
  type EncodedKeyValue,
  encodeRangeResponse,
  type RangeRequest,
  SortOrder,
  SortTarget,
  sizeFramedPair,
  sizeFramedPairs,
} from "#wire";
import { headerOf, type RpcContext, refuseCall } from "./context.ts";
import { failCall } from "./status.ts";
import {
  prepared,
  type Selected,
  sendInManyMessages,
  sendInOneMessage,
  sendSelected,
  uncompacted,
} from "./range-messages.ts";
import { READ_SLICE_BYTES, type Read, serveRead } from "./turns.ts";
import { checkRange } from "./validate.ts";

/**
 * How many records a sorted or filtered range processes before it lets other calls run. This takes
 * about 0.5 ms.
 */
const SELECTED_PER_SLICE = 128;
const GROWTH = { growthBytes: READ_SLICE_BYTES };

export function range(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const request = decodeRangeRequest(bytes);
  call.meter?.keys(request.key, request.rangeEnd);
  const refusal = checkRange(request);
  if (refusal !== undefined) return failCall(call, refusal);
  serveRead(context, call, request, isShortRange(request) ? readShort : readRange);
}

export function rangeStream(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const request = decodeRangeRequest(bytes);
  call.meter?.keys(request.key, request.rangeEnd);
  const refusal = checkRange(request) ?? checkStreamable(request);
  if (refusal !== undefined) return failCall(call, refusal);
  serveRead(context, call, request, () => readRange(context, call, request, true));
}

/**
 * Rejects the sort orders and filters that RangeStream does not support. As in etcd, a sort target
 * without a sort order is accepted.
 */
function checkStreamable(request: RangeRequest): EtcdError | undefined {
  const isByKey = request.sortTarget === SortTarget.KEY && request.sortOrder === SortOrder.ASCEND;
  if (request.sortOrder !== SortOrder.NONE && !isByKey) return errors.RangeStreamSort;
  return hasRevisionFilter(request) ? errors.RangeStreamFilter : undefined;
}

/**
 * Reads one key or a count. This is the hot path, so it creates a generator only if it must wait.
 */
function readShort(
  context: RpcContext,
  call: ServerStream,
  request: RangeRequest,
): Read | undefined {
  const wait = context.member.kv.prepareRange(request);
  if (wait !== undefined) return readShortAfter(context, call, request, wait);
  return void respondShort(context, call, request);
}

function* readShortAfter(
  context: RpcContext,
  call: ServerStream,
  request: RangeRequest,
  wait: Wait,
): Read {
  yield wait;
  // Authorize again: the read sees the newest revision, and permissions may have changed meanwhile.
  context.access.requireRange(call, request);
  respondShort(context, call, request);
}

function respondShort(context: RpcContext, call: ServerStream, request: RangeRequest): void {
  const { member, writer } = context;
  const response = member.kv.range(request);
  if ("code" in response) return refuseCall(context, call, response);
  if (!call.canSend(sizeFramedPairs(response.kvs))) return;
  writer.reset();
  encodeRangeResponse(writer, headerOf(member, response.revision), response);
  call.respond(writer.view());
}

function* readRange(
  context: RpcContext,
  call: ServerStream,
  request: RangeRequest,
  isStream = false,
): Read {
  const revision = context.member.currentRevision;
  const cursor = context.member.kv.openRange(queryOf(request, revision));
  if ("code" in cursor) return refuseCall(context, call, cursor);
  try {
    yield* prepared(cursor);
    const count = uncompacted(cursor.count());
    const open = { request, cursor, count, header: headerOf(context.member, revision) };
    if (needsSelection(request)) {
      const selected = yield* select(call, request, cursor);
      if (selected !== undefined) yield* sendSelected(context, call, open, selected, isStream);
    } else if (isStream) yield* sendInManyMessages(context, call, open);
    else yield* sendInOneMessage(context, call, open);
  } finally {
    cursor.close();
  }
}

/**
 * Reads a sorted or filtered range, keeping only the records that belong in the response. If they
 * exceed the response size limit, it fails the call and returns undefined.
 */
function* select(
  call: ServerStream,
  request: RangeRequest,
  cursor: RangeCursor,
): Read<Selected | undefined> {
  const selection = new Selection<EncodedKeyValue>(request);
  const order = creationOrderOf(request);
  const first = order && cursor.narrowToFirstCreated(order);
  if (first !== undefined) yield* prepared(cursor);
  let bytes = 0;
  const pause = () => (bytes > READ_SLICE_BYTES ? GROWTH : undefined);
  for (;;) {
    bytes += selectSlice(cursor, selection);
    if (!call.canSend(bytes)) return undefined;
    if (cursor.isAtEnd || selection.isComplete) break;
    yield pause();
    yield* prepared(cursor);
  }
  // Close the cursor now, so that it does not block compaction during sorting and sending.
  cursor.close();
  const budget = new WorkBudget(SELECTED_PER_SLICE);
  const sorting = selection.lastFirst(budget);
  let sorted = sorting.next();
  for (; sorted.done !== true; sorted = sorting.next()) yield pause();
  const lastFirst = sorted.value;
  if (dropsValues(request)) {
    bytes = 0;
    for (const [at, kv] of lastFirst.entries()) {
      lastFirst[at] = withoutValue(kv);
      bytes += sizeFramedPair(lastFirst[at].length);
      if (budget.spend(1)) yield;
    }
  }
  return { lastFirst, bytes, more: first?.more ?? selection.more };
}

/**
 * Reads the cursor's next batch of records into `selection`, which drops any that the response will
 * not include. Returns the change in the selection's encoded size, in bytes.
 */
function selectSlice(cursor: RangeCursor, selection: Selection<EncodedKeyValue>): number {
  let bytes = 0;
  for (const kv of uncompacted(cursor.next(SELECTED_PER_SLICE, READ_SLICE_BYTES))) {
    const dropped = selection.add(kv, kv);
    bytes += sizeFramedPair(kv.length) - (dropped ? sizeFramedPair(dropped.length) : 0);
  }
  return bytes;
}
