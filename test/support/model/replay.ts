/**
 * Every key's versions, in revision order. With the specification, it can answer any request as of
 * any revision, and the clients' responses are checked against that.
 */
import type { HistoryEvent, KvRequest, Pair, Response, Result } from "./history.ts";
import { type Effect, effectOf, isInRange, type Read } from "./specification.ts";

/** A key's state at one revision. `pair` is undefined if that revision deleted the key. */
interface Version {
  readonly revision: number;
  readonly pair: Pair | undefined;
}

export class Replay {
  /** All keys that have versions, in sorted order. */
  readonly #keys: string[] = [];
  readonly #versions = new Map<string, Version[]>();
  #revision = 1;

  /** The last revision that was appended. */
  get revision(): number {
    return this.#revision;
  }

  append(revision: number, events: readonly HistoryEvent[]): void {
    this.#revision = revision;
    for (const { type, pair } of events) {
      let versions = this.#versions.get(pair.key);
      if (versions === undefined) {
        this.#versions.set(pair.key, (versions = []));
        this.#keys.splice(this.#place(pair.key), 0, pair.key);
      }
      versions.push({ revision, pair: type === "put" ? pair : undefined });
    }
  }

  /** Undoes the newest revision. `events` must be the events that were appended for it. */
  retract(revision: number, events: readonly HistoryEvent[]): void {
    for (const { pair } of events) {
      const versions = this.#versions.get(pair.key);
      if (versions?.at(-1)?.revision === revision) versions.pop();
    }
    this.#revision = revision - 1;
  }

  get(key: string, revision = this.#revision): Pair | undefined {
    const versions = this.#versions.get(key);
    if (versions === undefined) return undefined;
    let lo = 0;
    let hi = versions.length;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      if ((versions[middle] as Version).revision <= revision) lo = middle + 1;
      else hi = middle;
    }
    return versions[lo - 1]?.pair;
  }

  range(key: string, rangeEnd: string, revision = this.#revision): Pair[] {
    if (rangeEnd === "") {
      const pair = this.get(key, revision);
      return pair === undefined ? [] : [pair];
    }
    const pairs: Pair[] = [];
    for (let at = this.#place(key); at < this.#keys.length; at += 1) {
      const next = this.#keys[at] as string;
      if (!isInRange(next, key, rangeEnd)) break;
      const pair = this.get(next, revision);
      if (pair !== undefined) pairs.push(pair);
    }
    return pairs;
  }

  /** The keys that are currently attached to each lease. */
  leased(): Map<string, Set<string>> {
    const leases = new Map<string, Set<string>>();
    for (const { key, lease } of this.range("", "\0")) {
      if (lease === "0") continue;
      const keys = leases.get(lease) ?? new Set();
      leases.set(lease, keys.add(key));
    }
    return leases;
  }

  #place(key: string): number {
    let lo = 0;
    let hi = this.#keys.length;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      if ((this.#keys[middle] as string) < key) lo = middle + 1;
      else hi = middle;
    }
    return lo;
  }

  /** The events and results of the request on the state at `revision`. Changes nothing. */
  execute(request: KvRequest, revision = this.#revision): Effect {
    const read: Read = (key, rangeEnd, at) => this.range(key, rangeEnd, at);
    return effectOf(request, read, revision);
  }
}

/** Describes how the two responses differ; undefined if they are equal. */
export function answersDiffer(
  told: Pick<Response, "isSuccess" | "results">,
  due: Omit<Effect, "events">,
): string | undefined {
  if (due.error !== undefined) return `it was answered, due was the error "${due.error}"`;
  if (told.isSuccess !== due.isSuccess) {
    return `its compares ${told.isSuccess ? "held" : "failed"}, but ought not to have`;
  }
  for (const [at, result] of due.results.entries()) {
    const got = told.results[at];
    if (got !== undefined && sameResult(got, result)) continue;
    return `it was told ${brief(got)}, due was ${brief(result)}`;
  }
  return told.results.length === due.results.length ? undefined : "it was told too many results";
}

function sameResult(a: Result, b: Result): boolean {
  switch (a.kind) {
    case "put":
      return b.kind === "put" && samePair(a.previous, b.previous);
    case "delete":
      return b.kind === "delete" && a.deleted === b.deleted && samePairs(a.previous, b.previous);
    case "range":
      if (b.kind !== "range" || (a.hasMore ?? false) !== (b.hasMore ?? false)) return false;
      return a.count === b.count && samePairs(a.pairs, b.pairs);
    case "txn":
      return b.kind === "txn" && answersDiffer(a, b) === undefined;
  }
}

function samePairs(a: readonly Pair[] = [], b: readonly Pair[] = []): boolean {
  return a.length === b.length && a.every((pair, at) => samePair(pair, b[at]));
}

export function sameEvents(a: readonly HistoryEvent[], b: readonly HistoryEvent[]): boolean {
  return a.length === b.length && a.every((event, at) => sameEvent(event, b[at]));
}

export function sameEvent(a: HistoryEvent, b: HistoryEvent | undefined): boolean {
  return b !== undefined && a.type === b.type && samePair(a.pair, b.pair);
}

export function samePair(a: Pair | undefined, b: Pair | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (
    a.key === b.key &&
    a.value === b.value &&
    a.createRevision === b.createRevision &&
    a.modRevision === b.modRevision &&
    a.version === b.version &&
    a.lease === b.lease
  );
}

function brief(result: Result | undefined): string {
  return result === undefined ? "nothing" : JSON.stringify(result).slice(0, 300);
}
