/**
 * Collects the records of one response: the results of ranges, and the prev_kv of writes.
 *
 * While the operations run, records are only located. At the end they are measured, and read only
 * if the whole response is within its limits, so an oversized response is never built. Nothing
 * here changes the state: a committed write takes effect whether or not its response can be sent,
 * so response-check.ts measures the response before the write is proposed.
 */
import { type Key, type Sliced, waitFor, type WorkBudget } from "#base";
import { Code, EtcdError } from "#errors";
import { type Prefetching, type RangeQuery, type RecordRef, withoutValue } from "#mvcc";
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
  /** Up to this many records are read without being measured, which would look each up twice. */
  readonly unmeasuredRecordsMax: number;
  /** Called with about how much memory the selected or read records take so far. */
  readonly onHeld?: ((bytes: number) => void) | undefined;
}

/** About the memory of a record that is located but not read. */
const REF_BYTES = 100;

interface Unread {
  readonly store: Prefetching;
  readonly refs: RecordRef[];
  readonly dropsValues?: boolean;
  readonly take: (kv: EncodedKeyValue) => void;
}

/** The error for a response that is over a limit. `problem` says which one. */
export function responseTooLarge(problem: string, writes: "done" | "refused" | "none"): EtcdError {
  const text = {
    done: `${problem}; the writes of the request were done`,
    refused: `holdfast: nothing was written, because the response would be too large: ${problem}`,
    none: problem,
  }[writes];
  // For a read, gRPC's own text stays as etcd sends it.
  const advice =
    writes === "none" && text.startsWith("grpc:") ? "" : "; ask for fewer keys at a time";
  /**
   * The response is too large to send, or to build in the member's memory. For a write, the message
   * says whether it took effect. Ask for fewer keys at a time. See [Limits](docs/limits.md).
   */
  return new EtcdError("ResponseTooLarge", Code.RESOURCE_EXHAUSTED, text + advice);
}

export function tooManyBytes(bytes: number, bytesMax: number): string {
  return `grpc: trying to send message larger than max (${bytes} vs. ${bytesMax})`;
}

export class ResponseRecords {
  /** The size limit that the response exceeds, if any; no further records are looked up then. */
  excess: string | undefined;
  readonly #settings: ResponseSettings;
  readonly #budget: WorkBudget;
  #unread: Unread[] = [];
  #records = 0;

  constructor(settings: ResponseSettings, budget: WorkBudget) {
    this.#settings = settings;
    this.#budget = budget;
  }

  /** Locates the current record of `key`, if any. `read` later passes the record to `take`. */
  point(view: PagedView, key: Key, take: (kv: EncodedKeyValue) => void): void {
    const refs = view.locate(pointQuery(key));
    this.#add({ store: view.prefetching, refs, take });
  }

  /**
   * The response to a validated request. `kvs` is filled later, by `read`, without the keys for
   * which `omits` holds.
   */
  *range(
    view: PagedView,
    request: RangeRequest,
    omits?: (key: Key) => boolean,
  ): Sliced<RangeResponse> {
    const response: RangeResponse = { revision: view.revision, kvs: [], more: false, count: 0 };
    if (this.excess !== undefined) return response;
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
    const refs = yield* this.#select(view, narrowed, request, response, omits);
    response.more ||= first?.more === true;
    const take = (kv: EncodedKeyValue): void => void response.kvs.push(kv);
    this.#add({ store: view.prefetching, refs, dropsValues: dropsValues(request), take });
    return response;
  }

  /** Reads all located records, unless the response is over a limit. */
  *read(): Sliced<void> {
    if (this.#records > this.#settings.unmeasuredRecordsMax) yield* this.measure();
    yield* this.#pass(true);
  }

  /** Sets `excess` if the located records are too large. */
  measure(): Sliced<void> {
    return this.#pass(false);
  }

  /** Measures or reads each record, until they exceed the size of a response. */
  *#pass(isRead: boolean): Sliced<void> {
    const { bytesMax } = this.#settings;
    let bytes = 0;
    for (const { store, refs, dropsValues: isKeyOnly, take } of this.#unread) {
      const ahead = new RecordsAhead(store, refs);
      for (let at = 0; at < refs.length; at += 1) {
        const wait = ahead.reach(at);
        if (wait !== undefined) yield wait;
        const ref = refs[at] as RecordRef;
        const stored = isRead || isKeyOnly === true ? ref.read() : undefined;
        const kv = stored !== undefined && isKeyOnly === true ? withoutValue(stored) : stored;
        bytes += sizeFramedPair(kv?.length ?? ref.sizeBytes());
        if (bytes > bytesMax) return this.#refuse(tooManyBytes(bytes, bytesMax));
        if (isRead) take(kv as EncodedKeyValue);
        if (isRead) this.#settings.onHeld?.(bytes + refs.length * REF_BYTES);
        if (this.#budget.spend(stored === undefined ? 1 : unitsToRead(stored))) yield;
      }
    }
  }

  /** Selects the records for the response. Sets `response.more`. */
  *#select(
    view: PagedView,
    query: RangeQuery,
    request: RangeRequest,
    response: RangeResponse,
    omits: ((key: Key) => boolean) | undefined,
  ): Sliced<RecordRef[]> {
    const selection = needsSelection(request) ? new Selection(request) : undefined;
    const refs: RecordRef[] = [];
    for (const pages = new RangePages(view, query); !pages.isAtEnd;) {
      const found = pages.next();
      const page = omits === undefined ? found : found.filter(({ key }) => !omits(key));
      if (selection === undefined) refs.push(...page);
      else yield* this.#selectFrom(page, selection, view.prefetching);
      if (
        this.#budget.spend(selection === undefined ? found.length : found.length - page.length) ||
        pages.isCut
      )
        yield;
      if (!this.#admits(selection?.size ?? refs.length)) return [];
      if (selection?.isComplete === true) break;
    }
    response.more = selection?.more ?? hasMore(request, response.count);
    return selection === undefined ? refs : yield* selection.finish(this.#budget);
  }

  *#selectFrom(page: RecordRef[], selection: Selection, store: Prefetching): Sliced<void> {
    if (store.isCold) yield* waitFor(store.prefetch(page.filter((ref) => selection.reads(ref))));
    for (let at = 0; at < page.length && !selection.isComplete; at += 1) {
      if (this.#budget.spend(selection.add(page[at] as RecordRef))) yield;
      if (selection.needsTrim) yield* selection.trim(this.#budget);
      // Until it is trimmed, a selection may hold twice the values of its response.
      const { heldBytes, size } = selection;
      const { bytesMax, onHeld } = this.#settings;
      onHeld?.(heldBytes + size * REF_BYTES);
      if (heldBytes > 2 * bytesMax) {
        return this.#refuse(
          `holdfast: the values to sort take more than ${bytesMax} bytes, too much for this ` +
            "member's memory",
        );
      }
    }
  }

  #add(unread: Unread): void {
    if (!this.#admits(unread.refs.length)) return;
    this.#records += unread.refs.length;
    this.#unread.push(unread);
  }

  /** Whether the response stays within its limits with this many more records. */
  #admits(records: number): boolean {
    const { recordsMax } = this.#settings;
    if (this.excess === undefined && this.#records + records > recordsMax) {
      this.#refuse(
        `holdfast: the response has more than ${recordsMax} key-value pairs, too many for this ` +
          "member's heap",
      );
    }
    return this.excess === undefined;
  }

  #refuse(excess: string): void {
    this.excess = excess;
    this.#unread = [];
  }
}
