/**
 * Putting events into a sink: the one place that moves a watch's cursor.
 *
 * The common case is one response of shared bytes; the rest is for large batches, and for watches
 * whose cursor lies inside the batch.
 */
import {
  type ChangeRef,
  type CollectedEvents,
  encodeAll,
  type EventList,
  type EventPart,
  listEvents,
  RESPONSE_BYTES_TARGET,
} from "./events.ts";
import { OVERHEAD_BYTES } from "./fragments.ts";
import type { Watch } from "./watch.ts";
import type { WatchedStore } from "./types.ts";

export class Delivery {
  readonly #store: WatchedStore;
  /** From this size on, events go out in fragments to a watch that accepts them. */
  readonly fragmentedBytes: number;
  eventsSent = 0;

  constructor(store: WatchedStore, fragmentBytesMax: number) {
    this.#store = store;
    this.fragmentedBytes = Math.min(fragmentBytesMax - OVERHEAD_BYTES, RESPONSE_BYTES_TARGET);
  }

  /**
   * Sends the events of `list` that `watch` has not got; then everything up to `revision` is sent.
   * False when the sink filled up before that: the cursor says where to go on. The stream is open
   * and not blocked when this is called. Throws when the store does: then the cursor says it too.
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
      // Before the cursor moves: the store may throw.
      const whole = this.#whole(watch, part, rest);
      this.#respond(watch, part.refs[0] as ChangeRef, part.refs.length, whole, partRevision);
      if (watch.isClosed) return true;
      if (stream.isBlocked) return at === last;
    }
    return true;
  }

  /** Sends what `watch` sees of a large revision, under the same conditions as `send`. */
  sendCollected(watch: Watch, { first, count, whole }: CollectedEvents): void {
    this.#respond(watch, first, count, whole, first.revision);
  }

  /** One response of `count` events, after which all up to `revision` is sent. */
  #respond(
    watch: Watch,
    first: ChangeRef,
    count: number,
    whole: Buffer | undefined,
    revision: number,
  ): void {
    const { stream } = watch;
    watch.wasActive = true;
    watch.isProgressDue = false;
    watch.nextRevision = revision + 1;
    if (stream.sentRevision < revision) stream.sentRevision = revision;
    this.eventsSent += count;
    if (whole === undefined) stream.beginFragments(watch, first, count, revision);
    else if (!stream.sink.events(watch.id, revision, whole, false)) stream.hasRoom = false;
  }

  /** The events of `part` in one piece; undefined when they are to go out in fragments. */
  #whole(watch: Watch, part: EventPart, list: EventList): Buffer | undefined {
    const isLarge = part.refs.length > 1 && part.bytes >= this.fragmentedBytes;
    if (isLarge && watch.isFragmenting) return undefined;
    return (part.encoded ??= encodeAll(part.refs, this.#store, list.hasPrevKv));
  }
}
