/**
 * Finds the key prefixes that take the most space, for the finding about NOSPACE. It reads the
 * whole store at the pace of maintenance: once for an alarm, and again after each compaction.
 */
import { type Backend, scanInSlices } from "#backend";
import { errorText, type Key, prefixLength } from "#base";
import type { Logger } from "#io";
import type { MaintenancePacer } from "#scheduler";
import { decodeKeyValue } from "#wire";
import type { CurrentState } from "../../core/store/state-ref.ts";

const SHOWN = 3;
/** The most prefixes that are counted. Beyond it, the smaller half is dropped. */
const PREFIXES_MAX = 4_096;
const SLICE_BYTES = 256 * 1024;

export interface PrefixSize {
  readonly prefix: Key;
  readonly bytes: number;
}

export interface PrefixSizesOptions {
  readonly state: CurrentState<"backend" | "store">;
  readonly maintenancePacer: MaintenancePacer;
  readonly logger: Logger;
}

interface Count {
  readonly backend: Backend;
  readonly compactRevision: number;
  largest?: readonly PrefixSize[];
}

export class PrefixSizes {
  readonly #options: PrefixSizesOptions;
  /** The latest count. One that is replaced stops. */
  #count: Count | undefined;

  constructor(options: PrefixSizesOptions) {
    this.#options = options;
  }

  /** Undefined until they have been counted. */
  get largest(): readonly PrefixSize[] | undefined {
    return this.#count?.largest;
  }

  /** Called several times a second. */
  tick(isWanted: boolean): void {
    const { state, logger } = this.#options;
    const { backend, store } = state.current;
    const { compactRevision } = store;
    if (!isWanted || store.isCompacting) return this.close();
    if (this.#count?.backend === backend && this.#count.compactRevision === compactRevision) return;
    const count = (this.#count = { backend, compactRevision });
    this.#run(count).catch((error: unknown) => {
      if (this.#count !== count) return;
      logger.warn("cannot find the largest key prefixes", { error: errorText(error) });
    });
  }

  close(): void {
    this.#count = undefined;
  }

  async #run(count: Count): Promise<void> {
    const task = this.#options.maintenancePacer.begin();
    const pause = () => task.rest({ bytes: SLICE_BYTES });
    const scan = { pause, prefetcher: count.backend, sliceBytes: SLICE_BYTES };
    let sizes = new Map<Key, number>();
    for await (const rows of scanInSlices(count.backend, "key", scan)) {
      if (this.#count !== count) return;
      for (const { value } of rows) {
        const { key } = decodeKeyValue(value);
        const prefix = key.slice(0, prefixLength(key));
        sizes.set(prefix, (sizes.get(prefix) ?? 0) + value.length);
      }
      if (sizes.size > PREFIXES_MAX) sizes = new Map(largestOf(sizes, PREFIXES_MAX / 2));
    }
    count.largest = largestOf(sizes, SHOWN).map(([prefix, bytes]) => ({ prefix, bytes }));
  }
}

function largestOf(sizes: ReadonlyMap<Key, number>, count: number): [Key, number][] {
  return [...sizes].sort(([, a], [, b]) => b - a).slice(0, count);
}
