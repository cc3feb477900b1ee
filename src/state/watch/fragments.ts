/**
 * Splits large responses for watches that accept fragments (WA-14).
 *
 * Each fragment is read from history only when the stream can take it, so for a slow client the
 * server keeps only a read position instead of the whole response. Nothing else is sent on the
 * stream until the last fragment, because clients merge whatever follows a fragment into it.
 */
import { type ChangeRef, join, refsOf } from "./events.ts";
import type { WatchedStore } from "./types.ts";
import type { FragmentedResponse } from "./watch.ts";

/** Maximum size of a response without its events: header, IDs and flags. */
export const OVERHEAD_BYTES = 64;
/** Changes read from history at a time. A fragment never spans two such reads. */
export const FRAGMENT_SLICE_CHANGES = 1_024;

export class Fragments {
  readonly #store: WatchedStore;
  readonly #bytesMax: number;

  constructor(store: WatchedStore, bytesMax: number) {
    this.#store = store;
    this.#bytesMax = bytesMax;
  }

  /**
   * Sends fragments from one slice of history until the sink is full. Returns the number of changes
   * read. Propagates store errors, after which it can be called again.
   */
  send(response: FragmentedResponse): number {
    const { watch, revision } = response;
    const { stream } = watch;
    const slice = this.#store.changesWithin(response.main, response.sub, FRAGMENT_SLICE_CHANGES);
    const refs = slice === "compacted" ? [] : refsOf(slice);
    const first = refs[0];
    if (first === undefined || first.revision > revision) {
      // The remaining changes were compacted, or the store was replaced by one that lacks them.
      stream.cancelCompacted(watch);
      return 1;
    }
    let at = 0;
    while (at < refs.length && stream.hasCapacity && stream.fragmented === response) {
      at = this.#sendNext(response, refs, at);
    }
    return refs.length;
  }

  /**
   * Sends one fragment, beginning at `refs[start]`. Returns the position of the first unsent
   * change.
   */
  #sendNext(response: FragmentedResponse, refs: readonly ChangeRef[], start: number): number {
    const { id, group, stream } = response.watch;
    const encodedEvents: Buffer[] = [];
    let bytes = OVERHEAD_BYTES;
    let at = start;
    for (; at < refs.length && encodedEvents.length < response.eventsLeft; at += 1) {
      const ref = refs[at] as ChangeRef;
      if (!group.holds(ref.change.key) || !group.sees(ref)) continue;
      const encoded = ref.encoded(this.#store, group.shape.hasPrevKv);
      if (encodedEvents.length > 0 && bytes + encoded.length >= this.#bytesMax) break;
      encodedEvents.push(encoded);
      bytes += encoded.length;
    }
    const last = refs[at - 1] as ChangeRef;
    response.main = last.revision;
    response.sub = last.change.sub + 1;
    response.eventsLeft -= encodedEvents.length;
    if (encodedEvents.length === 0) return at;
    const isFragment = response.eventsLeft > 0;
    if (!isFragment) stream.fragmented = undefined;
    const hasCapacity = stream.sink.events(id, response.revision, join(encodedEvents), isFragment);
    if (!hasCapacity) stream.hasCapacity = false;
    return at;
  }
}
