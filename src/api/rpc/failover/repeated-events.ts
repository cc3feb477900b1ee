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
/** Streams resume at least this far apart, so that the cost of one is known before the next. */
const RESUME_GAP_MS = 100;

export class RepeatedEvents {
  #recent = new Set<string>();
  #older = new Set<string>();
  #sinceMs = Number.NEGATIVE_INFINITY;
  #bytes = 0;
  /** The highest revision of the events that have crossed, and of those that are forgotten. */
  readonly #revisions = { recent: 0, older: 0, forgotten: 0 };
  /** When the repeats so far would have crossed, had they kept to the limit. */
  #paidMs = 0;
  /** The streams that wait to resume, oldest first, and when each has last asked. */
  readonly #waiting = new Map<object, number>();

  /** Counts a response's events. Returns false if it repeats some, and that exceeds the limit. */
  admits(events: WatchResponse["events"], nowMs: number): boolean {
    if (nowMs - this.#sinceMs >= 1_000) [this.#sinceMs, this.#bytes] = [nowMs, 0];
    let bytes = 0;
    for (const { kv, prevKv } of events) {
      const { modRevision } = decodeKeyValue(kv);
      const name = `${modRevision} ${crc32c(0, kv)}`;
      const revisions = this.#revisions;
      revisions.recent = Math.max(revisions.recent, modRevision);
      if (modRevision < revisions.forgotten || this.#recent.has(name) || this.#older.has(name)) {
        bytes += kv.length + (prevKv?.length ?? 0);
      } else if (this.#recent.add(name).size >= EVENTS_KEPT) {
        [this.#older, this.#recent] = [this.#recent, new Set()];
        [revisions.forgotten, revisions.older] = [revisions.older, revisions.recent];
      }
    }
    if (bytes === 0) return true;
    bytes += RESPONSE_BYTES;
    this.#bytes += bytes;
    this.#paidMs = Math.max(this.#paidMs, nowMs) + (1_000 * bytes) / REPEATED_BYTES_PER_SECOND_MAX;
    return this.#bytes <= REPEATED_BYTES_PER_SECOND_MAX;
  }

  /**
   * Whether a stream that was not admitted may be forwarded again. Such streams take turns, and
   * keep their place by asking at least once a second.
   */
  resumes(stream: object, nowMs: number): boolean {
    this.#waiting.set(stream, nowMs);
    for (const [first, askedMs] of this.#waiting) {
      if (nowMs - askedMs <= 1_000) break;
      this.#waiting.delete(first);
    }
    if (nowMs < this.#paidMs || this.#waiting.keys().next().value !== stream) return false;
    this.#waiting.delete(stream);
    this.#paidMs = nowMs + RESUME_GAP_MS;
    return true;
  }

  /** Call this when the member serves again. */
  forgetStreams(): void {
    if (this.#waiting.size > 0) this.#waiting.clear();
  }
}
