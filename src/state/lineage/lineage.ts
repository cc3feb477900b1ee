/**
 * The record of which writes a store holds (docs/internals/integrity.md#timelines).
 *
 * A span is a run of writes that one leader committed in one term. Its name comes from its first
 * write, so two stores with a span of that name have the same history up to the lower of their two
 * indexes. A copied or rolled-back disk must elect a leader before it can write, and so begins a
 * span of its own without knowing that it has forked.
 *
 * Invariant: `spans` are the store's last writes, in order and without a gap.
 */
import { xxh32 } from "#base";
import { array, count, hexId, type Infer, object, parseAs } from "#schema";

/** Most spans that a lineage holds, and most that it has waived. The oldest are dropped. */
export const SPANS_MAX = 1_024;

const SPAN_FIELDS = {
  name: hexId,
  /** The log index of the last write. */
  index: count,
  /** The number of writes up to there. 0 for an operator's decision. */
  writes: count,
};

export type LineageSpan = Infer<typeof SPAN>;
export const SPAN = object(SPAN_FIELDS);
export const SPANS = array(SPAN);

export type Lineage = Infer<typeof LINEAGE>;
export const LINEAGE = object({
  /** Oldest first. The last is the store's mark. */
  spans: SPANS,
  /** Writes of other histories that an operator gave up. `by` names the span of that decision. */
  waived: array(object({ ...SPAN_FIELDS, by: hexId })),
  /** Up to this log index, the store may hold writes that are in no span. */
  unnamedUpTo: count,
  /** At least the store's revision. It is for messages and revision bumps, and never compared. */
  revision: count,
});

export const EMPTY_LINEAGE: Lineage = { spans: [], waived: [], unnamedUpTo: 0, revision: 1 };

/** Undefined if there is no text, or if it is not the JSON of a lineage. */
export function parseLineage(json: string | undefined): Lineage | undefined {
  return json === undefined ? undefined : parseAs(LINEAGE, json);
}

export function spanName(seed: string): string {
  const bytes = Buffer.from(seed);
  return [1, 2].map((lane) => (xxh32(lane, bytes) >>> 0).toString(16).padStart(8, "0")).join("");
}

/** Keeps the last `limit` spans and waivers. It is then unknown whether older writes are held. */
export function abridged(lineage: Lineage, limit: number): Lineage {
  const { spans, waived, unnamedUpTo } = lineage;
  // A restore numbers the log from the start, so the higher indexes before it do not count.
  const dropped = spans.length > limit ? spans.slice(-limit - 1).map(({ index }) => index) : [0];
  // A span can be held up to one index and waived beyond. Half of that would hide what is held.
  const names = new Set(waived.length > 0 ? spans.slice(0, -limit).map(({ name }) => name) : []);
  return {
    ...lineage,
    spans: spans.slice(-limit),
    waived: waived.filter(({ name }) => !names.has(name)).slice(-limit),
    unnamedUpTo: Math.max(unnamedUpTo, Math.min(...dropped)),
  };
}

export interface Decision {
  /** Equal on all members that record this decision, and different for any other decision. */
  readonly seed: string;
  /** Its place in the log. */
  readonly index: number;
  readonly waived: readonly LineageSpan[];
}

/**
 * Records a recovery, a restore or a choice between two histories. The decision is a span itself.
 * Otherwise two sides that were each chosen would each give up their data for the other.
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
      // A restore can be at index 1, and 0 would say that every write is named.
      unnamedUpTo: Math.min(lineage.unnamedUpTo, Math.max(1, index - 1)),
    },
    SPANS_MAX,
  );
}
