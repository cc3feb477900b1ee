/**
 * Records the costs of one call in two load tables: in the row of its client and in the row of its
 * key prefix. Both tables therefore have the same totals. A stream caches its two rows, and looks
 * them up again once a second.
 */
import { type Key, NAME_LENGTH_MAX, prefixLength } from "#base";
import { Code } from "#errors";
import type { CallMeter, PeerInfo } from "#io";
import { type ClientLoad, escaped, keyText } from "./client-load.ts";
import type { LoadCounters } from "./table.ts";

/**
 * The row names for requests without a key, and for ranges over all keys. They cannot collide with
 * a real prefix.
 */
const NO_KEY = "(no key)";
const ALL_KEYS = "(all keys)";
const LOGGED_KEY_BYTES_MAX = 256;

export interface MeteredCall {
  /** The name of the called method, which is logged if the request is slow. */
  readonly path: string;
  readonly peer: Pick<PeerInfo, "address">;
  /** The client's name. It is read when the first cost is recorded, after authentication. */
  readonly identity: string;
  /** When the call arrived, on the monotonic clock. Defaults to when the meter is created. */
  readonly startMs?: number;
}

export class Meter implements CallMeter {
  readonly #load: ClientLoad;
  readonly #call: MeteredCall;
  /**
   * When the call arrived. Undefined for an untimed call, which is meant to stay open like a watch.
   */
  #startMs: number | undefined;
  #client: LoadCounters | undefined = undefined;
  #prefix: LoadCounters | undefined = undefined;
  /** The row of each open watch's key prefix, by watch ID. */
  #watches: Map<number | bigint, LoadCounters> | undefined = undefined;
  /** Whether a request has arrived but is not counted yet, because its keys are still unknown. */
  #isPending = false;
  #isEnded = false;
  #key = "";
  #rangeEnd = "";
  #bytesIn = 0;
  #bytesOut = 0;
  #waitMs = 0;

  constructor(load: ClientLoad, call: MeteredCall, isTimed: boolean) {
    this.#load = load;
    this.#call = call;
    this.#startMs = isTimed ? (call.startMs ?? load.clock.monotonicMs()) : undefined;
  }

  /** Records the arrival of a unary request, or of the next request on a stream. */
  received(bytes: number): void {
    this.keys("", "");
    this.#isPending = true;
    this.#bytesIn = bytes;
  }

  keys(key: Key, rangeEnd: Key): void {
    if (!this.#isPending) return;
    this.#isPending = false;
    this.#key = key;
    this.#rangeEnd = rangeEnd;
    const client = this.#clientRow();
    const prefix = this.#rowOfKeys(key, rangeEnd);
    this.#prefix = prefix;
    client.requests += 1;
    prefix.requests += 1;
    client.bytesIn += this.#bytesIn;
    prefix.bytesIn += this.#bytesIn;
    if (key === "" && rangeEnd === "") return;
    client.keyRequests += 1;
    prefix.keyRequests += 1;
  }

  waited(ms: number): void {
    this.#waitMs += ms;
  }

  sent(bytes: number): void {
    this.keys("", "");
    this.#bytesOut += bytes;
    this.#clientRow().bytesOut += bytes;
    this.#prefixRow().bytesOut += bytes;
  }

  watchOpened(id: number | bigint, key: Key, rangeEnd: Key): void {
    if (this.#isEnded) return;
    const { clients, prefixes } = this.#load;
    const prefix = this.#rowOfKeys(key, rangeEnd);
    this.#startMs = undefined;
    this.#watches ??= new Map();
    this.#watches.set(id, prefix);
    clients.addWatches(this.#clientRow().name, 1);
    prefixes.addWatches(prefix.name, 1);
  }

  watchClosed(id: number | bigint): void {
    const prefix = this.#watches?.get(id);
    if (prefix === undefined) return;
    this.#watches?.delete(id);
    this.#load.clients.addWatches(this.#clientRow().name, -1);
    this.#load.prefixes.addWatches(prefix.name, -1);
  }

  events(id: number | bigint, count: number): void {
    const known = this.#watches?.get(id);
    if (known === undefined) return;
    this.keys("", "");
    this.#prefix = known;
    const prefix = this.#prefixRow();
    if (prefix !== known) this.#watches?.set(id, prefix);
    prefix.events += count;
    this.#clientRow().events += count;
  }

  ended(code: number, nowMs = this.#load.clock.monotonicMs()): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.keys("", "");
    if (this.#watches !== undefined) for (const id of this.#watches.keys()) this.watchClosed(id);
    if (this.#startMs === undefined) return this.#charge(isFailure(code, false), 0);
    const tookMs = nowMs - this.#startMs;
    this.#charge(isFailure(code, true), tookMs);
    if (tookMs > this.#load.slowMs) this.#warn(nowMs, tookMs, code);
  }

  #charge(hasFailed: boolean, tookMs: number): void {
    const client = this.#clientRow();
    const prefix = this.#prefixRow();
    client.timeMs += tookMs;
    prefix.timeMs += tookMs;
    // Cap the queueing time at the call's duration. It can be larger, because an untimed stream has
    // a duration of 0, and because several steps of one call can be queued at once.
    const waitMs = Math.min(this.#waitMs, tookMs);
    client.waitMs += waitMs;
    prefix.waitMs += waitMs;
    if (!hasFailed) return;
    client.failed += 1;
    prefix.failed += 1;
  }

  #warn(nowMs: number, tookMs: number, code: number): void {
    const logged = (key: Key): string =>
      keyText(key.slice(0, LOGGED_KEY_BYTES_MAX)) +
      (key.length > LOGGED_KEY_BYTES_MAX ? "..." : "");
    this.#load.warnSlow(nowMs, () => ({
      "time spent": `${tookMs.toFixed(3)}ms`,
      "time waited": `${this.#waitMs.toFixed(3)}ms`,
      "expected-duration": `${this.#load.slowMs}ms`,
      user: escaped(this.#clientRow().name),
      remote: this.#call.peer.address,
      "response type": this.#call.path,
      ...(this.#key !== "" && { key: logged(this.#key) }),
      ...(this.#rangeEnd !== "" && { "range-end": logged(this.#rangeEnd) }),
      "request size": this.#bytesIn,
      "response size": this.#bytesOut,
      "grpc-code": code,
    }));
  }

  #rowOfKeys(key: Key, rangeEnd: Key): LoadCounters {
    const { prefixes } = this.#load;
    if (rangeEnd === "\0" && (key === "\0" || key === "")) return prefixes.rowOf(ALL_KEYS);
    return key === "" ? prefixes.rowOf(NO_KEY) : prefixes.rowOf(key, prefixLength(key));
  }

  #clientRow(): LoadCounters {
    const row = this.#client;
    if (row !== undefined && !row.isClosed) return row;
    const name = row?.name ?? this.#call.identity;
    this.#client = this.#load.clients.rowOf(name, Math.min(name.length, NAME_LENGTH_MAX));
    return this.#client;
  }

  #prefixRow(): LoadCounters {
    const row = this.#prefix;
    if (row !== undefined && !row.isClosed) return row;
    this.#prefix = this.#load.prefixes.rowOf(row?.name ?? NO_KEY);
    return this.#prefix;
  }
}

/**
 * Whether the status counts as a failure. Canceling an untimed call is not a failure, because that
 * is how a client ends a watch or stops waiting for a lock.
 */
function isFailure(code: number, isTimed: boolean): boolean {
  return code !== Code.OK && (isTimed || code !== Code.CANCELLED);
}
