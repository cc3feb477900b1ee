/**
 * Collects the records of one response: the results of ranges, and the prev_kv of writes.
 *
 * While the operations run, records are only located and measured. They are read at the end, and
 * only if the whole response is within its limits, so an oversized response is never built. Nothing
 * here changes the state: a write takes effect whether or not its response can be sent.
 */
import { type Key, type Sliced, waitFor, type WorkBudget } from "#base";
import { Code, EtcdError } from "#errors";
import { LoadedRecord, type RangeQuery, type RecordRef, withoutValue } from "#mvcc";
import { type EncodedKeyValue, type RangeRequest, type RangeResponse, sizeFramedPair } from "#wire";
import { type PagedView, RangePages, RecordsAhead, unitsToRead } from "./range-pages.ts";
import { pointQuery } from "./range.ts";
import {
  creationOrderOf,
  dropsValues,
  hasMore,
  needsSelection,
  queryOf,
  Selection,
} from "./selection.ts";

export interface ResponseSettings {
  readonly bytesMax: number;
  /** The most records in a response. Limited because each record is an object on the V8 heap. */
  readonly recordsMax: number;
}

interface Unread {
  /** The records to read, last first, so that each can be popped and freed as it is read. */
  readonly refs: RecordRef[];
  readonly take: (kv: EncodedKeyValue) => void;
}

export class ResponseRecords {
  /** Set once the response exceeds a size limit; no further records are looked up then. */
  tooLarge: EtcdError | undefined;
  readonly #settings: ResponseSettings;
  readonly #budget: WorkBudget;
  #unread: Unread[] = [];
  #bytes = 0;
  #records = 0;

  constructor(settings: ResponseSettings, budget: WorkBudget) {
    this.#settings = settings;
    this.#budget = budget;
  }

  /** Locates the current record of `key`, if any. `read` later passes the record to `take`. */
  point(view: PagedView, key: Key, take: (kv: EncodedKeyValue) => void): void {
    const refs = view.locate(pointQuery(key));
    if (refs.every((ref) => this.#admits(ref))) this.#unread.push({ refs, take });
  }

  /** The response to a validated request. `kvs` is filled later, by `read`. */
  *range(view: PagedView, request: RangeRequest): Sliced<RangeResponse> {
    const response: RangeResponse = { revision: view.revision, kvs: [], more: false, count: 0 };
    if (this.tooLarge !== undefined) return response;
    const query = queryOf(request, view.revision);
    yield* waitFor(view.prefetching.prepareCount(query));
    response.count = view.count(query);
    // Counting a range at a past revision can be slow. Charge it all of the remaining work budget,
    // which forces a yield to the event loop.
    const isPast = request.revision > 0 && request.rangeEnd !== "";
    if (this.#budget.spend(isPast ? this.#budget.left : 1)) yield;
    if (request.countOnly || response.count === 0) return response;
    const order = creationOrderOf(request);
    const first = order && view.firstCreated(query, order);
    if (first !== undefined && this.#budget.spend(first.visited)) yield;
    if (first !== undefined && first.key === undefined) return response;
    const narrowed = first?.key === undefined ? query : { ...query, key: first.key, rangeEnd: "" };
    const refs = yield* this.#select(view, narrowed, request, response);
    response.more ||= first?.more === true;
    this.#unread.push({ refs, take: (kv) => void response.kvs.push(kv) });
    return response;
  }

  /** Reads all located records, unless the response is over a limit. */
  *read(): Sliced<void> {
    if (this.tooLarge !== undefined) return;
    for (const { refs, take } of this.#unread) {
      for (let ref = refs.pop(); ref !== undefined; ref = refs.pop()) {
        const kv = ref.read();
        take(kv);
        if (this.#budget.spend(unitsToRead(kv))) yield;
      }
    }
  }

  /** Selects the records for the response, in reverse order. Sets `response.more`. */
  *#select(
    view: PagedView,
    query: RangeQuery,
    request: RangeRequest,
    response: RangeResponse,
  ): Sliced<RecordRef[]> {
    const selection = needsSelection(request) ? new Selection<RecordRef>(request) : undefined;
    const refs: RecordRef[] = [];
    const pages = new RangePages(view, query);
    walk: while (!pages.isAtEnd) {
      const page = pages.next();
      if (pages.isCut) yield;
      const ahead = new RecordsAhead(view.prefetching, page);
      for (let at = 0; at < page.length; at += 1) {
        const wait = ahead.reach(at);
        if (wait !== undefined) yield wait;
        let ref = page[at] as RecordRef;
        if (selection === undefined) {
          if (this.#budget.spend(1)) yield;
          refs.push(ref);
        } else {
          let dropped: RecordRef | undefined;
          if (selection.isByCreate && ref.createRevision !== undefined) {
            if (this.#budget.spend(1)) yield;
            dropped = selection.addByCreate(ref.createRevision, ref);
          } else {
            const kv = ref.read();
            if (this.#budget.spend(unitsToRead(kv))) yield;
            if (dropsValues(request)) ref = new LoadedRecord(ref.key, withoutValue(kv));
            dropped = selection.add(kv, ref);
          }
          if (selection.isComplete) break walk;
          if (dropped === ref) continue;
          if (dropped !== undefined) this.#count(dropped, -1);
        }
        if (!this.#admits(ref)) return [];
      }
    }
    response.more = selection?.more ?? hasMore(request, response.count);
    return selection === undefined ? refs.reverse() : yield* selection.lastFirst(this.#budget);
  }

  #count(ref: RecordRef, sign: 1 | -1): void {
    this.#bytes += sign * sizeFramedPair(ref.sizeBytes());
    this.#records += sign;
  }

  /**
   * Adds the record to the response's size. Returns whether the response is still within its
   * limits.
   */
  #admits(ref: RecordRef): boolean {
    if (this.tooLarge !== undefined) return false;
    this.#count(ref, 1);
    const { bytesMax, recordsMax } = this.#settings;
    if (this.#bytes <= bytesMax && this.#records <= recordsMax) return true;
    const text =
      this.#bytes > bytesMax
        ? `grpc: trying to send message larger than max (${this.#bytes} vs. ${bytesMax})`
        : `holdfast: the response has more than ${recordsMax} key-value pairs, too many for this ` +
          "member's heap; any writes of the request were done; ask for fewer keys at a time";
    /**
     * The response is too large to send, or to build in the member's heap. Any writes in the
     * request took effect. Ask for fewer keys at a time. See [Limits](docs/limits.md).
     */
    this.tooLarge = new EtcdError("ResponseTooLarge", Code.RESOURCE_EXHAUSTED, text);
    this.#unread = [];
    return false;
  }
}
