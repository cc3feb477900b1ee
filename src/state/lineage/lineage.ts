/**
 * Defines a lineage: the record of which writes a store holds
 * (docs/internals/integrity.md#timelines).
 *
 * A lineage is a list of spans. A span is a run of writes that one leader committed in one term.
 * Its name is derived from its first write, so two stores with a span of the same name have the
 * same writes up to the lower of their two indexes. A member on a copied or rolled-back disk must
 * elect a leader before it can write, so it begins a new span even if it does not know that it has
 * forked.
 *
 * Invariant: `spans` are the store's last writes, in order and without a gap.
 */
import { xxh32 } from "#base";
import { array, count, hexId, type Infer, object, parseAs } from "#schema";

/** The most spans in each of a lineage's two lists, held and discarded. The oldest are dropped. */
export const SPANS_MAX = 1_024;

const SPAN_FIELDS = {
  name: hexId,
  /** The log index of the last write. */
  index: count,
  /** The number of writes in the span. 0 if the span records an operator's decision. */
  writes: count,
};

export type LineageSpan = Infer<typeof SPAN>;
export const SPAN = object(SPAN_FIELDS);
export const SPANS = array(SPAN);

export type Lineage = Infer<typeof LINEAGE>;
export const LINEAGE = object({
  /** Oldest first. The last span, called the mark, identifies the store's newest write. */
  spans: SPANS,
  /**
   * Writes on another side of a fork that an operator chose to discard. `by` is the name of the
   * span that records the operator's decision.
   */
  waived: array(object({ ...SPAN_FIELDS, by: hexId })),
  /** Up to this log index, the store may hold writes that are in no span. */
  unnamedUpTo: count,
  /**
   * An upper bound on the store's revision, for messages and revision bumps. `coverage` ignores it.
   */
  revision: count,
});

export const EMPTY_LINEAGE: Lineage = { spans: [], waived: [], unnamedUpTo: 0, revision: 1 };

/** Parses a lineage from JSON. Returns undefined if `json` is undefined or invalid. */
export function parseLineage(json: string | undefined): Lineage | undefined {
  return json === undefined ? undefined : parseAs(LINEAGE, json);
}

export function spanName(seed: string): string {
  const bytes = Buffer.from(seed);
  return [1, 2].map((lane) => (xxh32(lane, bytes) >>> 0).toString(16).padStart(8, "0")).join("");
}

/**
 * Shortens a lineage to its last `limit` held spans and last `limit` discarded spans. The result no
 * longer tells whether older writes are held.
 */
export function abridged(lineage: Lineage, limit: number): Lineage {
  const { spans, waived, unnamedUpTo } = lineage;
  // Find the index up to which spans are dropped. A restore renumbers the log, so an older span can
  // have a higher index than a newer one; hence the minimum below.
  const dropped = spans.length > limit ? spans.slice(-limit - 1).map(({ index }) => index) : [0];
  // A span can be held up to some index and discarded beyond it. Drop both records together, or the
  // held writes would appear to be discarded.
  const names = new Set(waived.length > 0 ? spans.slice(0, -limit).map(({ name }) => name) : []);
  return {
    ...lineage,
    spans: spans.slice(-limit),
    waived: waived.filter(({ name }) => !names.has(name)).slice(-limit),
    unnamedUpTo: Math.max(unnamedUpTo, Math.min(...dropped)),
  };
}

export interface Decision {
  /**
   * The seed for the name of the decision's span. It must be equal on all members that record this
   * decision, and different for any other decision.
   */
  readonly seed: string;
  /** The decision's log index. */
  readonly index: number;
  readonly waived: readonly LineageSpan[];
}

/**
 * Records a recovery, a restore or a choice between two timelines. The decision becomes a span of
 * its own. Otherwise, if operators chose both sides of a fork, each side would discard its data in
 * favor of the other.
 */
export function withDecision(lineage: Lineage, { seed, index, waived }: Decision): Lineage {
  const by = spanName(seed);
  const renewed = new Set(waived.map(({ name }) => name));
  return abridged(
    {
      ...lineage,
      spans: [...lineage.spans, { name: by, index, writes: 0 }],
      waived: [
        ...lineage.waived.filter(({ name }) => !renewed.has(name)),
        ...waived.map((span) => ({ ...span, by })),
      ],
      // Do not lower this to 0 for a restore at index 1: 0 means that every write is in a span.
      unnamedUpTo: Math.min(lineage.unnamedUpTo, Math.max(1, index - 1)),
    },
    SPANS_MAX,
  );
}
