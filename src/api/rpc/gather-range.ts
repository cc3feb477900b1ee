/**
 * Serves sorted or filtered ranges, which need their whole result before the first record is sent.
 * They are read at one revision, in slices that yield to the event loop, keeping only the records
 * that the response will hold. The results equal those of apply's `executeRange`.
 */
import { hasRevisionFilter, isWanted, Ranking, withoutValue } from "#apply";
import type { Wait } from "#base";
import { type EtcdError, errors } from "#errors";
import type { ServerStream } from "#grpc";
import type { RangeCursor } from "#mvcc";
import {
  type EncodedKeyValue,
  type RangeRequest,
  type RangeResponse,
  SortOrder,
  SortTarget,
} from "#wire";
import {
  attemptAfter,
  attemptLater,
  failCall,
  refuseCall,
  refuseIfShort,
  type RpcContext,
} from "./context.ts";

/** Records read before yielding: about 0.5 ms, so that such ranges do not starve other calls. */
const SLICE_RECORDS = 128;
const SLICE_BYTES = 256 * 1024;

export function gatherRange(
  context: RpcContext,
  call: ServerStream,
  request: RangeRequest,
  done: (response: RangeResponse) => void,
): void {
  if (call.isOver) return;
  const gathering = openGathering(context, request, context.member.currentRevision);
  if ("code" in gathering) return refuseCall(context, call, gathering);
  call.atEnd(() => gathering.close());
  const step = (): void => {
    if (call.isOver) return;
    if (attemptAfter(context, call, gathering.prepare(), step)) return;
    const state = gathering.step();
    if (state === "compacted") return failCall(call, errors.Compacted);
    if (!call.canSend(gathering.keptBytes)) return;
    if (state === "done") return done(gathering.response);
    if (gathering.keptBytes > SLICE_BYTES && refuseIfShort(context, call)) return;
    attemptLater(context, call, step);
  };
  step();
}

function openGathering(
  context: RpcContext,
  request: RangeRequest,
  currentRevision: number,
): Gathering | EtcdError {
  const { member } = context;
  const revision = request.revision > 0 ? request.revision : currentRevision;
  const isByKey = request.sortTarget === SortTarget.KEY;
  // With sort order NONE and a non-key sort target, etcd sorts only the first `limit` + 1 records.
  const readsAll = hasRevisionFilter(request) || (!isByKey && request.sortOrder !== SortOrder.NONE);
  const cursor = member.kv.openRange({
    key: request.key,
    rangeEnd: request.rangeEnd,
    revision,
    limit: readsAll || request.limit <= 0 ? 0 : request.limit + 1,
    countOnly: request.countOnly,
    keysOnly: request.keysOnly && request.sortTarget !== SortTarget.VALUE,
    isDescending: isByKey && request.sortOrder === SortOrder.DESCEND,
  });
  if ("code" in cursor) return cursor;
  return new Gathering(request, cursor, currentRevision);
}

class Gathering {
  readonly response: RangeResponse;
  /** The size of the records kept for the response. */
  keptBytes = 0;
  readonly #request: RangeRequest;
  readonly #cursor: RangeCursor;
  readonly #limit: number;
  readonly #isFiltered: boolean;
  /** Undefined when the cursor already yields records in response order. */
  readonly #ranking: Ranking<EncodedKeyValue> | undefined;
  #isCounted = false;
  #isRead = false;
  #found = 0;

  constructor(request: RangeRequest, cursor: RangeCursor, currentRevision: number) {
    this.#request = request;
    this.#cursor = cursor;
    this.response = { revision: currentRevision, kvs: [], more: false, count: 0 };
    this.#limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
    this.#isFiltered = hasRevisionFilter(request);
    const { sortTarget, sortOrder } = request;
    if (sortTarget === SortTarget.KEY) return;
    this.#ranking = new Ranking(sortTarget, sortOrder === SortOrder.DESCEND, this.#limit);
  }

  prepare(): Wait {
    return this.#isRead ? undefined : this.#cursor.prepare();
  }

  /** Does the next bounded step of counting, reading or sorting the range. */
  step(): "more" | "done" | "compacted" {
    if (this.#isRead) return this.#sort();
    if (!this.#isCounted) {
      const count = this.#cursor.count();
      if (count === "compacted") return count;
      this.response.count = count;
      this.#isCounted = true;
    }
    const kvs = this.#cursor.next(SLICE_RECORDS, SLICE_BYTES);
    if (kvs === "compacted") return "compacted";
    for (const kv of kvs) this.#add(kv);
    this.#isRead = this.#cursor.isAtEnd || (this.#ranking === undefined && this.response.more);
    return this.#isRead ? this.#sort() : "more";
  }

  close(): void {
    this.#cursor.close();
  }

  #add(kv: EncodedKeyValue): void {
    if (this.#isFiltered && !isWanted(kv, this.#request)) return;
    this.#found += 1;
    this.response.more = this.#found > this.#limit;
    if (this.#ranking !== undefined) {
      this.keptBytes += kv.length - (this.#ranking.add(kv, kv)?.length ?? 0);
    } else if (!this.response.more) {
      this.keptBytes += kv.length;
      this.response.kvs.push(kv);
    }
  }

  #sort(): "more" | "done" {
    this.close();
    if (this.#ranking === undefined) return "done";
    const { kvs } = this.response;
    const isValueLeftOut = this.#request.keysOnly && this.#request.sortTarget === SortTarget.VALUE;
    for (let left = SLICE_RECORDS; left > 0; left -= 1) {
      const kv = this.#ranking.takeLast();
      if (kv === undefined) {
        kvs.reverse();
        return "done";
      }
      kvs.push(isValueLeftOut ? withoutValue(kv) : kv);
    }
    return "more";
  }
}
