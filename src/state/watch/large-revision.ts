/**
 * Collects the watch events of a revision that has too many changes to read in one step, such as a
 * large delete.
 *
 * One pass reads the revision in batches, and encodes the events for all watches that wait for it.
 * Nothing is sent until the pass ends, because a response must hold whole revisions.
 */
import type { DiskWaits } from "./disk-waits.ts";
import { ChangeRef, type CollectedEvents, join } from "./events.ts";
import type { GroupIndex } from "./group-index.ts";
import type { WatchedStore } from "./types.ts";
import type { Watch, WatchGroup } from "./watch.ts";

/** Changes read at once. */
const SLICE_CHANGES = 512;
/**
 * Limit on the bytes of encoded events. Above it, the watch group with the most bytes is dropped
 * from this pass over the revision, and served by a later pass.
 */
export const COLLECTED_BYTES_MAX = 64 * 1024 * 1024;

interface Collector {
  /** Set if any watch of the group does not accept fragments. */
  needsWhole: boolean;
  first: ChangeRef | undefined;
  count: number;
  /** Total size of `chunks` and `encodedEvents`. */
  bytes: number;
  /** The events encoded so far; undefined once it is clear that they are not sent whole. */
  chunks: Buffer[] | undefined;
  /** Events of the current slice. */
  encodedEvents: Buffer[];
}

export interface LargeRevisionOptions {
  readonly store: WatchedStore;
  readonly index: GroupIndex;
  readonly revision: number;
  /** Watches that wait for the revision. The first is never postponed to a later pass. */
  readonly watches: readonly Watch[];
  /** A response with at least this many bytes of events is fragmented, if the watch allows it. */
  readonly fragmentedBytes: number;
  /** More bytes of events than this are never collected for one response. */
  readonly responseBytesMax: number;
  /** A limit on the bytes of encoded events, used if it is lower than COLLECTED_BYTES_MAX. */
  readonly budgetBytes?: number | undefined;
}

export class LargeRevision {
  isRead = false;
  readonly #options: LargeRevisionOptions;
  readonly #collectors = new Map<WatchGroup, Collector>();
  readonly #bytesMax: number;
  #sub = 0;
  #bytes = 0;

  constructor(options: LargeRevisionOptions) {
    this.#options = options;
    this.#bytesMax = Math.min(options.budgetBytes ?? COLLECTED_BYTES_MAX, COLLECTED_BYTES_MAX);
    for (const { group, isFragmenting } of options.watches) {
      const collector = this.#collectors.get(group) ?? newCollector();
      collector.needsWhole ||= !isFragmenting;
      this.#collectors.set(group, collector);
    }
  }

  /** Prefetches the next slice. Returns whether `read` must wait for it. */
  prefetch(waits: DiskWaits): boolean {
    return waits.forHistory(this.#options.revision, this.#sub, SLICE_CHANGES);
  }

  /**
   * Reads the next batch of the revision's changes, and returns the work done. If the store throws,
   * the caller must discard this object and start the revision again.
   */
  read(): number | "compacted" {
    const { store, index, revision } = this.#options;
    const slice = store.changesWithin(revision, this.#sub, SLICE_CHANGES);
    if (slice === "compacted") return slice;
    const changes = slice[0]?.revision === revision ? slice[0].changes : [];
    const touched = new Set<Collector>();
    let work = 1 + changes.length;
    for (const change of changes) {
      const ref = new ChangeRef(change, revision);
      index.visit(change.key, (group) => {
        const collector = this.#collectors.get(group);
        if (collector === undefined || !group.sees(ref)) return;
        this.#add(collector, ref, group.shape.hasPrevKv);
        touched.add(collector);
        work += 1;
      });
      this.#sub = change.sub + 1;
    }
    for (const collector of touched) this.#endSlice(collector);
    while (this.#bytes > this.#bytesMax && this.#postponeLargest());
    this.isRead = changes.length === 0;
    return work;
  }

  /** Whether this pass over the revision collects the events that `watch` needs. */
  covers(watch: Watch): boolean {
    const collector = this.#collectors.get(watch.group);
    return (
      collector !== undefined &&
      (collector.needsWhole || collector.chunks !== undefined || watch.isFragmenting)
    );
  }

  /**
   * Returns the revision's events for `watch`, or undefined if no change matches it. Call only once
   * `isRead` is set, and only if `covers(watch)` is true.
   */
  eventsOf(watch: Watch): CollectedEvents | undefined {
    const collector = this.#collectors.get(watch.group) as Collector;
    const { first, count, chunks } = collector;
    if (first === undefined) return undefined;
    if (chunks === undefined && !watch.isFragmenting) return { first, count, whole: "too-large" };
    if (chunks === undefined || (watch.isFragmenting && this.#isFragmented(collector))) {
      return { first, count, whole: undefined };
    }
    const whole = join(chunks);
    collector.chunks = [whole];
    return { first, count, whole };
  }

  #add(collector: Collector, ref: ChangeRef, hasPrevKv: boolean): void {
    collector.first ??= ref;
    collector.count += 1;
    if (collector.chunks === undefined) return;
    const encoded = ref.encoded(this.#options.store, hasPrevKv);
    collector.encodedEvents.push(encoded);
    collector.bytes += encoded.length;
    this.#bytes += encoded.length;
    const isTooLarge = collector.bytes > this.#options.responseBytesMax;
    if (collector.needsWhole ? !isTooLarge : !this.#isFragmented(collector)) return;
    // Drop the encoded events. They go out in fragments, which are reread from history as the
    // client can take them. A watch that takes no fragments is canceled.
    this.#bytes -= collector.bytes;
    collector.bytes = 0;
    collector.chunks = undefined;
  }

  #isFragmented({ count, bytes }: Collector): boolean {
    return count > 1 && bytes >= this.#options.fragmentedBytes;
  }

  #endSlice(collector: Collector): void {
    collector.chunks?.push(join(collector.encodedEvents));
    collector.encodedEvents = [];
  }

  /**
   * Frees memory by dropping the events of the watch group that has collected the most bytes. The
   * revision is read again for that group later. Returns false if no group can be dropped.
   */
  #postponeLargest(): boolean {
    const kept = this.#options.watches[0]?.group;
    let largest: WatchGroup | undefined;
    let largestBytes = 0;
    for (const [group, { bytes }] of this.#collectors) {
      // Postponing watches with few events would free little and cost rereading the revision.
      if (group === kept || bytes <= largestBytes || bytes < this.#fairShareBytes()) continue;
      largest = group;
      largestBytes = bytes;
    }
    if (largest === undefined) return false;
    this.#collectors.delete(largest);
    this.#bytes -= largestBytes;
    return true;
  }

  #fairShareBytes(): number {
    return this.#bytesMax / this.#collectors.size;
  }
}

function newCollector(): Collector {
  return { needsWhole: false, first: undefined, count: 0, bytes: 0, chunks: [], encodedEvents: [] };
}
