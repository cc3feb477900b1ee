/**
 * Responses too large for one message, to watches that take them in fragments (WA-14).
 *
 * Each fragment is read from the history when the reader has room for it, so what waits for a slow
 * one is a position and not the response. Until the last fragment is out the stream gets nothing
 * else: clients put together what follows a fragment, whatever it is.
 */
import { type ChangeRef, join, refsOf } from "./events.ts";
import type { WatchedStore } from "./types.ts";
import type { FragmentedResponse } from "./watch.ts";

/** What a response holds beside its events, at most: header, ids and flags. */
export const OVERHEAD_BYTES = 64;
/** Changes read at once; a fragment ends with them at the latest. */
const SLICE_CHANGES = 1_024;

export class Fragments {
  readonly #store: WatchedStore;
  readonly #bytesMax: number;

  constructor(store: WatchedStore, bytesMax: number) {
    this.#store = store;
    this.#bytesMax = bytesMax;
  }

  /**
   * Sends what a slice of history has of `response` while there is room; returns how many changes
   * that were. Throws when the store does: then it can be called again.
   */
  send(response: FragmentedResponse): number {
    const { watch, revision } = response;
    const { stream } = watch;
    const slice = this.#store.changesWithin(response.main, response.sub, SLICE_CHANGES);
    const refs = slice === "compacted" ? [] : refsOf(slice);
    const first = refs[0];
    if (first === undefined || first.revision > revision) {
      // Compacted, or the store is another one now and has less than was to come.
      stream.cancelCompacted(watch);
      return 1;
    }
    let at = 0;
    while (at < refs.length && stream.hasRoom && stream.fragmented === response) {
      at = this.#sendNext(response, refs, at);
    }
    return refs.length;
  }

  /** One fragment of `refs` from `start` on; returns where the next one begins. */
  #sendNext(response: FragmentedResponse, refs: readonly ChangeRef[], start: number): number {
    const { id, group, stream } = response.watch;
    const pieces: Buffer[] = [];
    let bytes = OVERHEAD_BYTES;
    let at = start;
    for (; at < refs.length && pieces.length < response.eventsLeft; at += 1) {
      const ref = refs[at] as ChangeRef;
      if (!group.holds(ref.change.key) || !group.sees(ref)) continue;
      const piece = ref.encoded(this.#store, group.shape.hasPrevKv);
      if (pieces.length > 0 && bytes + piece.length >= this.#bytesMax) break;
      pieces.push(piece);
      bytes += piece.length;
    }
    const last = refs[at - 1] as ChangeRef;
    response.main = last.revision;
    response.sub = last.change.sub + 1;
    response.eventsLeft -= pieces.length;
    if (pieces.length === 0) return at;
    const isFragment = response.eventsLeft > 0;
    if (!isFragment) stream.fragmented = undefined;
    const hasRoom = stream.sink.events(id, response.revision, join(pieces), isFragment);
    if (!hasRoom) stream.hasRoom = false;
    return at;
  }
}
