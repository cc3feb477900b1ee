import type { Key } from "#base";

/** Identifies a watch among those of one call. */
type WatchId = number | bigint;

/** Charges what one call costs to its client and to the prefix of its keys. */
export interface CallMeter {
  /** Names the keys of the current request. Only the first report of each request counts. */
  keys(key: Key, rangeEnd: Key): void;
  /** The call spent this long in the member's queue. */
  waited(ms: number): void;
  sent(bytes: number): void;
  /** The watch counts as open until `watchClosed` or `ended`. */
  watchOpened(id: WatchId, key: Key, rangeEnd: Key): void;
  watchClosed(id: WatchId): void;
  /** Call before sending the events, so that their bytes are charged to the watch's prefix. */
  events(id: WatchId, count: number): void;
  /** `code` is the gRPC status, 0 for success. `nowMs` saves reading the clock. Counts once. */
  ended(code: number, nowMs?: number): void;
}
