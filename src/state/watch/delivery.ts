/**
 * Sends events to a watch's stream, and advances the watch's next revision past them.
 *
 * Usually the events fit into one response, whose encoded bytes are shared by all watches that
 * receive them. The remaining code splits large batches, and leaves out events that a watch has
 * already received.
 */
import { assert } from "#base";
import {
  type ChangeRef,
  type CollectedEvents,
  encodeAll,
  type EventList,
  type EventPart,
  listEvents,
  RESPONSE_BYTES_TARGET,
  type Whole,
} from "./events.ts";
import { OVERHEAD_BYTES } from "./fragments.ts";
import type { Watch } from "./watch.ts";
import type { WatchedStore } from "./types.ts";

export class Delivery {
  readonly #store: WatchedStore;
  /** A response with at least this many bytes of events is fragmented, if the watch allows it. */
  readonly fragmentedBytes: number;
  readonly responseBytesMax: number;
  eventsSent = 0;

  constructor(store: WatchedStore, fragmentBytesMax: number, responseBytesMax = Infinity) {
    this.responseBytesMax = responseBytesMax;
    this.#store = store;
    this.fragmentedBytes = Math.min(fragmentBytesMax - OVERHEAD_BYTES, RESPONSE_BYTES_TARGET);
  }

  /**
   * Sends the events of `list` that `watch` has not received, after which it has all events up to
   * `revision`. The stream must be open and not blocked. Returns false if the sink filled up first,
   * and propagates store errors; in both cases the watch's cursor marks where to resume.
   */
  send(watch: Watch, list: EventList, revision: number): boolean {
    let rest = list;
    if (watch.nextRevision > list.firstRevision) {
      const refs = list.refs.filter((ref) => ref.revision >= watch.nextRevision);
      if (refs.length === 0) {
        watch.nextRevision = Math.max(watch.nextRevision, revision + 1);
        return true;
      }
      rest = listEvents(refs, this.#store, list.hasPrevKv);
    }
    const { stream } = watch;
    const { parts } = rest;
    const last = parts.length - 1;
    for (let at = 0; at <= last; at += 1) {
      const part = parts[at] as EventPart;
      const partRevision = at === last ? revision : part.lastRevision;
      // Encode before moving the cursor, because the store may throw.
      const whole = this.#whole(watch, part, rest);
      if (whole === "too-large") stream.cancelTooLarge(watch, part.lastRevision);
      else this.#respond(watch, part.refs[0] as ChangeRef, part.refs.length, whole, partRevision);
      if (watch.isClosed) return true;
      if (stream.isBlocked) return at === last;
    }
    return true;
  }

  /** Sends `watch` its events from one large revision. The stream must be open and not blocked. */
  sendCollected(watch: Watch, { first, count, whole }: CollectedEvents): void {
    if (whole === "too-large") watch.stream.cancelTooLarge(watch, first.revision);
    else this.#respond(watch, first, count, whole, first.revision);
  }

  /**
   * Sends one response of `count` events, after which the watch has all events up to `revision`.
   */
  #respond(
    watch: Watch,
    first: ChangeRef,
    count: number,
    whole: Buffer | undefined,
    revision: number,
  ): void {
    const { stream } = watch;
    assert(first.revision >= watch.nextRevision, "watch: events must be sent once, in order");
    assert(stream.fragmented === undefined, "watch: events must not come between fragments");
    watch.wasActive = true;
    watch.resumeRevision = first.revision + 1;
    watch.isProgressDue = false;
    watch.nextRevision = revision + 1;
    if (stream.sentRevision < revision) stream.sentRevision = revision;
    this.eventsSent += count;
    if (whole === undefined) stream.beginFragments(watch, first, count, revision);
    else if (!stream.sink.events(watch.id, revision, whole, false)) stream.hasCapacity = false;
  }

  /** The events of `part` in one buffer; undefined when they are to go out in fragments. */
  #whole(watch: Watch, part: EventPart, list: EventList): Whole | undefined {
    const isLarge = part.refs.length > 1 && part.bytes >= this.fragmentedBytes;
    if (isLarge && watch.isFragmenting) return undefined;
    return (part.encoded ??= encodeAll(
      part.refs,
      this.#store,
      list.hasPrevKv,
      this.responseBytesMax,
    ));
  }
}
