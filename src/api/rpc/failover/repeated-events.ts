/**
 * Limits how much of the peer link goes to events that have already crossed it for another watch.
 * Replication sends each event once, so a link that carries it may not carry one copy per watch.
 */
import { crc32c } from "#base";
import { decodeKeyValue, type WatchResponse } from "#wire";

/** Enough for a few watches of the same busy key. */
const REPEATED_BYTES_PER_SECOND_MAX = 256 * 1024;
/** What a response takes beside its events: its header, and the framing of gRPC. */
const RESPONSE_BYTES = 48;
/** At least this many of the latest events are recognized. */
const EVENTS_KEPT = 4_096;

export class RepeatedEvents {
  #recent = new Set<string>();
  #older = new Set<string>();
  #sinceMs = Number.NEGATIVE_INFINITY;
  #bytes = 0;

  /** Counts a response's events. Returns false if it repeats some, and that exceeds the limit. */
  admits(events: WatchResponse["events"], nowMs: number): boolean {
    if (nowMs - this.#sinceMs >= 1_000) [this.#sinceMs, this.#bytes] = [nowMs, 0];
    let bytes = 0;
    for (const { kv, prevKv } of events) {
      const { modRevision } = decodeKeyValue(kv);
      const name = `${modRevision} ${crc32c(0, kv)}`;
      if (this.#recent.has(name) || this.#older.has(name)) {
        bytes += kv.length + (prevKv?.length ?? 0);
      } else if (this.#recent.add(name).size >= EVENTS_KEPT) {
        [this.#older, this.#recent] = [this.#recent, new Set()];
      }
    }
    if (bytes === 0) return true;
    this.#bytes += bytes + RESPONSE_BYTES;
    return this.#bytes <= REPEATED_BYTES_PER_SECOND_MAX;
  }
}
