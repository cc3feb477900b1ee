/**
 * Serves KV.Range and KV.RangeStream. A request for one key or for a count is answered in one step.
 *
 * Any other range is read by a generator, which turns.ts runs in short slices. It streams the
 * records from a cursor (range-messages.ts), unless they must first be sorted or filtered
 * (whole-responses.ts).
 */
import { hasRevisionFilter, isShortRange, needsSelection, queryOf } from "#apply";
import { assert, type Wait } from "#base";
import { type EtcdError, errors } from "#errors";
import type { ServerStream } from "#grpc";
import {
  decodeRangeRequest,
  encodeRangeResponse,
  encodeRangeStreamHead,
  type RangeRequest,
  SortOrder,
  SortTarget,
  sizeFramedPairs,
  sizeRangeResponse,
} from "#wire";
import { headerOf, type RpcContext, refuseCall } from "./context.ts";
import { failCall } from "./status.ts";
import { prepared, sendInManyMessages, sendInOneMessage, uncompacted } from "./range-messages.ts";
import { READ_SLICE_BYTES, type Read, serveRead } from "./turns.ts";
import { checkRange } from "./validate.ts";
import { finished, respondWhole } from "./whole-responses.ts";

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
  if (needsSelection(request)) return yield* readSelection(context, call, request, isStream);
  const revision = context.member.currentRevision;
  const cursor = context.member.kv.openRange(queryOf(request, revision));
  if ("code" in cursor) return refuseCall(context, call, cursor);
  try {
    yield* prepared(cursor);
    const count = uncompacted(cursor.count());
    const open = { request, cursor, count, header: headerOf(context.member, revision) };
    if (isStream) yield* sendInManyMessages(context, call, open);
    else yield* sendInOneMessage(context, call, open);
  } finally {
    cursor.close();
  }
}

/** Serves a sorted or filtered range. As in etcd, even a RangeStream gets it in one message. */
function* readSelection(
  context: RpcContext,
  call: ServerStream,
  request: RangeRequest,
  isStream: boolean,
): Read {
  let heldBytes = 0;
  const started = context.member.kv.select(request, (bytes) => (heldBytes = bytes));
  const outcome = yield* finished(started, () => heldBytes > READ_SLICE_BYTES);
  if ("code" in outcome) return refuseCall(context, call, outcome);
  const [response] = outcome.responses;
  assert(response?.kind === "range", "a range must be answered with a range");
  const { kvs, more, count } = response.range;
  const header = headerOf(context.member, outcome.revision);
  const bytes = sizeRangeResponse(header, sizeFramedPairs(kvs), more, count);
  respondWhole(context, call, bytes, (writer, later) => {
    if (isStream) encodeRangeStreamHead(writer, bytes);
    encodeRangeResponse(writer, header, response.range, later);
  });
}
