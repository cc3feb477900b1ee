/**
 * The recorded history that the checkers examine: every client call, every watch response, and the
 * changes that the members applied. The format is the same for simulated clusters and real
 * processes.
 *
 * A `position` orders all calls and responses of a run, as a single observer saw them.
 */

/** A key's state as a client sees it. */
export interface Pair {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** The lease ID; "0" if the key has no lease. */
  readonly lease: string;
}

/**
 * The API's enums, in the order of their numbers. Where a request has a number in place of a name,
 * it sends that number, which the schema does not have.
 */
export const OPERATORS: Enum<"equal" | "greater" | "less" | "notEqual">[] = [
  "equal",
  "greater",
  "less",
  "notEqual",
];
export const TARGETS: Enum<Exclude<keyof Pair, "key">>[] = [
  "version",
  "createRevision",
  "modRevision",
  "value",
  "lease",
];
export const SORT_ORDERS: Enum<"none" | "ascend" | "descend">[] = ["none", "ascend", "descend"];
export const SORT_TARGETS: Enum<Exclude<keyof Pair, "lease">>[] = [
  "key",
  "version",
  "createRevision",
  "modRevision",
  "value",
];
type Enum<Name> = Name | number;

/** The number that is sent for an enum's value. */
export function numberOf<Name>(names: Enum<Name>[], value: Enum<Name> = 0): number {
  return typeof value === "number" ? value : names.indexOf(value);
}

export interface Put {
  readonly kind: "put";
  readonly key: string;
  readonly value: string;
  readonly lease: string;
  readonly wantsPrevious?: boolean;
  readonly keepsValue?: boolean;
  readonly keepsLease?: boolean;
}

export interface Delete {
  readonly kind: "delete";
  readonly key: string;
  readonly rangeEnd: string;
  readonly wantsPrevious?: boolean;
}

export interface Range {
  readonly kind: "range";
  readonly key: string;
  readonly rangeEnd: string;
  /** The revision to read; 0 for the newest. */
  readonly revision: number;
  readonly limit: number;
  readonly sortOrder?: (typeof SORT_ORDERS)[number];
  readonly sortTarget?: (typeof SORT_TARGETS)[number];
  readonly isSerializable?: boolean;
  readonly isKeysOnly?: boolean;
  readonly isCountOnly?: boolean;
  readonly modRevisions?: readonly [min: number, max: number];
  readonly createRevisions?: readonly [min: number, max: number];
}

export interface Transaction {
  readonly compares: readonly Compare[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
}

export type Operation = Put | Delete | Range | ({ readonly kind: "txn" } & Transaction);

export interface Compare {
  readonly key: string;
  readonly rangeEnd?: string;
  readonly target: (typeof TARGETS)[number];
  readonly operator?: (typeof OPERATORS)[number];
  /** The field in which `value` is sent, if that is not the target's. */
  readonly operand?: (typeof TARGETS)[number];
  /** A string for a value or a lease ID. */
  readonly value: number | string;
}

export type Request =
  | (Transaction & {
      /** Sent as a plain Put, DeleteRange or Range if it is one operation, else as a Txn. */
      readonly kind: "kv";
      /** The response may be stale. All its ranges are sent as serializable. */
      readonly isSerializable: boolean;
    })
  | { readonly kind: "grant"; readonly lease: string; readonly ttlSeconds: number }
  | { readonly kind: "revoke"; readonly lease: string }
  | { readonly kind: "keepAlive"; readonly lease: string }
  | { readonly kind: "compact"; readonly revision: number }
  /** NOSPACE, which refuses writes while it is raised. */
  | { readonly kind: "alarm"; readonly isRaised: boolean }
  | { readonly kind: "defragment" };

export type KvRequest = Extract<Request, { kind: "kv" }>;

export function kv(success: readonly Operation[]): Extract<Request, { kind: "kv" }> {
  return { kind: "kv", compares: [], success, failure: [], isSerializable: false };
}

/** The request's operation, if it is sent as a plain Put, DeleteRange or Range. */
export function plainOf({
  compares,
  success,
  failure,
}: KvRequest): Put | Delete | Range | undefined {
  const [first] = success;
  const isPlain = compares.length === 0 && success.length === 1 && failure.length === 0;
  return isPlain && first?.kind !== "txn" ? first : undefined;
}

export function range(key: string, rangeEnd = "", revision = 0, limit = 0): Operation {
  return { kind: "range", key, rangeEnd, revision, limit };
}

export type Result =
  | { readonly kind: "put"; readonly previous: Pair | undefined }
  | { readonly kind: "delete"; readonly deleted: number; readonly previous?: readonly Pair[] }
  | {
      readonly kind: "range";
      readonly pairs: readonly Pair[];
      readonly count: number;
      readonly hasMore?: boolean;
    }
  | { readonly kind: "txn"; readonly isSuccess: boolean; readonly results: readonly Result[] };

/** The operations that ran according to a response, in order, each with its result. */
export function performed(
  { success, failure }: Transaction,
  { isSuccess, results }: Pick<Response, "isSuccess" | "results">,
): [Put | Delete | Range, Result | undefined][] {
  return (isSuccess ? success : failure).flatMap((operation, at) => {
    const result = results[at];
    if (operation.kind !== "txn") return [[operation, result]];
    return result?.kind === "txn" ? performed(operation, result) : [];
  });
}

export interface Response {
  /** The header's revision. */
  readonly revision: number;
  readonly isSuccess: boolean;
  readonly results: readonly Result[];
  /** For a grant or a renewal; 0 if the lease does not exist. */
  readonly ttlSeconds: number;
}

export type Outcome =
  | { readonly kind: "ok"; readonly response: Response }
  /** The error proves that the request had no effect. */
  | { readonly kind: "refused"; readonly error: string }
  /** The request may have taken effect, or may still do so. */
  | { readonly kind: "unknown"; readonly error: string };

export interface Call {
  readonly id: number;
  readonly client: string;
  readonly member: string;
  readonly request: Request;
  readonly calledAt: number;
  readonly calledMs: number;
  /** Infinity while the call is in flight. The checkers treat that as an unknown outcome. */
  returnedAt: number;
  returnedMs: number;
  outcome: Outcome;
}

/** A change of one key. For a deletion, `pair` has only the key and the revision. */
export interface HistoryEvent {
  readonly type: "put" | "delete";
  readonly pair: Pair;
  /** The event's prev_kv; undefined if none was sent. */
  readonly previous?: Pair | undefined;
}

export interface WatchResponse {
  /** The header's revision. */
  readonly revision: number;
  readonly events: readonly HistoryEvent[];
  readonly isProgress: boolean;
  /** The response is a fragment: more events of the same revision follow. */
  readonly isFragment: boolean;
  /** The watch is over. */
  readonly isCanceled: boolean;
  /** The compaction revision, if a compaction canceled the watch; else 0. */
  readonly compactRevision: number;
  readonly at: number;
  readonly atMs: number;
}

export interface WatchRequest {
  readonly key: string;
  readonly rangeEnd: string;
  /** 0 starts the watch after the current revision. */
  readonly startRevision: number;
  readonly wantsPrevious: boolean;
  readonly wantsProgress: boolean;
  readonly filter: "none" | "noPut" | "noDelete";
}

/** One watch, from its creation on one member to its end. */
export interface WatchRecord {
  readonly client: string;
  readonly member: string;
  readonly request: WatchRequest;
  readonly openedAt: number;
  /** The header revision of the `created` response; undefined if that never arrived. */
  createdRevision: number | undefined;
  readonly responses: WatchResponse[];
  /** The watch was still open at the end of the run, and had had time to receive all events. */
  isOpenAtEnd: boolean;
}

export interface RunRecord {
  readonly calls: readonly Call[];
  readonly watches: readonly WatchRecord[];
  /**
   * The changes of each revision, in transaction order, as members applied them or watches reported
   * them. A revision is missing if it was compacted before anyone saw it.
   */
  readonly chronicle: ReadonlyMap<number, readonly HistoryEvent[]>;
  /** The cluster's revision at the end of the run. */
  readonly endRevision: number;
  /** Unrecorded clients change other keys. In `chronicle`, their revisions have no events. */
  readonly hasOtherWriters?: boolean;
}

/** A violation that a checker found. */
export interface Problem {
  /** The guarantee that is broken: "linearizable", "watch reliable", ... */
  readonly check: string;
  readonly text: string;
}

/** Records the calls and watches of all clients. */
export class Recorder {
  readonly calls: Call[] = [];
  readonly watches: WatchRecord[] = [];
  readonly #nowMs: () => number;
  #position = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  #next(): number {
    this.#position += 1;
    return this.#position;
  }

  call(client: string, member: string, request: Request): Call {
    const call: Call = {
      id: this.calls.length,
      client,
      member,
      request,
      calledAt: this.#next(),
      calledMs: this.#nowMs(),
      returnedAt: Number.POSITIVE_INFINITY,
      returnedMs: Number.POSITIVE_INFINITY,
      outcome: { kind: "unknown", error: "no answer yet" },
    };
    this.calls.push(call);
    return call;
  }

  /** An unknown outcome stays open: it may take effect at any later time. */
  returned(call: Call, outcome: Outcome): void {
    call.outcome = outcome;
    if (outcome.kind === "unknown") return;
    call.returnedAt = this.#next();
    call.returnedMs = this.#nowMs();
  }

  watch(client: string, member: string, request: WatchRequest): WatchRecord {
    const watch: WatchRecord = {
      client,
      member,
      request,
      openedAt: this.#next(),
      createdRevision: undefined,
      responses: [],
      isOpenAtEnd: false,
    };
    this.watches.push(watch);
    return watch;
  }

  responded(watch: WatchRecord, response: Omit<WatchResponse, "at" | "atMs">): void {
    watch.responses.push({ ...response, at: this.#next(), atMs: this.#nowMs() });
  }
}
