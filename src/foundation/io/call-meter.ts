import type { Key } from "#base";

/** Identifies a watch among those of one call. */
type WatchId = number | bigint;

/** Records the resources that one call uses, by client and by key prefix. */
export interface CallMeter {
  /** Records the key range of the current request. Further calls for that request are ignored. */
  keys(key: Key, rangeEnd: Key): void;
  /** Records the time that the call spent in the member's queue. */
  waited(ms: number): void;
  sent(bytes: number): void;
  /** Records a new watch, which counts as open until `watchClosed` or `ended` is called. */
  watchOpened(id: WatchId, key: Key, rangeEnd: Key): void;
  watchClosed(id: WatchId): void;
  /**
   * Counts a watch's events. Call it before sending them, so that their bytes are charged to the
   * watch's prefix.
   */
  events(id: WatchId, count: number): void;
  /**
   * Records the end of the call; repeated calls are ignored. `code` is the gRPC status, 0 for
   * success. Pass `nowMs` to save a clock read.
   */
  ended(code: number, nowMs?: number): void;
}
