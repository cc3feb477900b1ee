/**
 * Tells whether one store, host or backup has all the writes of another, by comparing their
 * lineages. A lineage lists the writes that a store holds as spans, which are runs of writes by one
 * leader (lineage.ts). No I/O.
 */
import { type Lineage, type LineageSpan, SPANS_MAX } from "./lineage.ts";

/**
 * Whether one lineage has the writes of another. "discarded": writes are missing, but an operator
 * was shown them and chose to discard them. "unknown": the writes cannot be compared, because they
 * were applied without a lineage (as by etcd), they predate the oldest span, or the data is
 * unreadable.
 */
export type Coverage = "holds" | "discarded" | "lacks" | "unknown";

/**
 * Indexes spans by name. Of several with the same name, keeps the one with the highest log index.
 */
function byName(spans: readonly LineageSpan[]): Map<string, LineageSpan> {
  const found = new Map<string, LineageSpan>();
  for (const span of spans) {
    if (span.index > (found.get(span.name)?.index ?? 0)) found.set(span.name, span);
  }
  return found;
}

function reaches(spans: readonly LineageSpan[], { name, index }: LineageSpan): boolean {
  return spans.some((span) => span.name === name && span.index >= index);
}

/**
 * Whether `holder` has all writes of `other`. It is enough to check the last span (run of writes)
 * of `other`, because a store that has a write also has all writes before it.
 */
export function coverage(holder: Lineage | undefined, other: Lineage | undefined): Coverage {
  const mark = other?.spans.at(-1);
  if (mark === undefined) return other?.unnamedUpTo === 0 ? "holds" : "unknown";
  if (holder === undefined) return "unknown";
  if (reaches(holder.spans, mark)) return "holds";
  if (reaches(holder.waived, mark)) return "discarded";
  return mark.index > holder.unnamedUpTo || knowsPartOf(holder, other) ? "lacks" : "unknown";
}

/** Whether `holder` holds or has discarded any span of `other`, which shows a common past. */
export function knowsPartOf(holder: Lineage | undefined, other: Lineage | undefined): boolean {
  if (holder === undefined || other === undefined) return false;
  // `holder` may list spans as discarded because of an operator's decision that `other` contains
  // too. Ignore those spans. They describe the discarded side of that fork, and say nothing about
  // the side that was kept, whose oldest spans `holder` may no longer list.
  const decisions = byName(other.spans);
  const known = byName([...holder.spans, ...holder.waived.filter(({ by }) => !decisions.has(by))]);
  return other.spans.some(({ name }) => known.has(name));
}

/**
 * Like `coverage`, for a backup that may predate a restore. Returns "unknown" instead of "lacks" if
 * the lineages share no span and `holder` has writes that are in no span. Those writes may include
 * the backup's, and log indexes cannot rule that out, because a restore renumbers the log.
 */
export function coverageOfBackup(
  holder: Lineage | undefined,
  backup: Lineage | undefined,
): Coverage {
  const found = coverage(holder, backup);
  const mayHold = holder?.unnamedUpTo !== 0 && !knowsPartOf(holder, backup);
  return found === "lacks" && mayHold ? "unknown" : found;
}

/** Whether `holder` is known to lack writes of `other`, even if they were discarded on purpose. */
export function isWithout(holder: Lineage | undefined, other: Lineage | undefined): boolean {
  const found = coverage(holder, other);
  return found === "lacks" || found === "discarded";
}

/** Whether each side has writes that the other lacks. If so, their logs must never be mixed. */
export function areForked(a: Lineage | undefined, b: Lineage | undefined): boolean {
  return isWithout(a, b) && isWithout(b, a);
}

/**
 * Whether an operator chose `winner` over `loser`, in a decision that `loser` has neither recorded
 * nor overridden with a later decision.
 */
export function overrules(winner: Lineage | undefined, loser: Lineage | undefined): boolean {
  if (winner === undefined || loser === undefined || !isWithout(winner, loser)) return false;
  const held = byName(loser.spans);
  const known = byName([...loser.spans, ...loser.waived]);
  return winner.waived.some(({ name, by }) => {
    const span = held.get(name);
    return span !== undefined && !reaches(winner.spans, span) && !known.has(by);
  });
}

/**
 * Returns the spans of `other` that contain writes unknown to `holder`. The search starts at the
 * last span that both lineages share.
 */
function spansBeyond(holder: Lineage, other: Lineage): LineageSpan[] {
  const known = byName([...holder.spans, ...holder.waived]);
  const shared = other.spans.findLastIndex(({ name }) => known.has(name));
  return other.spans
    .slice(Math.max(0, shared))
    .filter(({ name, index }) => index > (known.get(name)?.index ?? 0));
}

/**
 * Returns the spans that `holder` must record as discarded, so that every write of `others` is
 * either held or discarded. This also covers any host that merely lags behind one of `others`.
 */
export function spansToDiscard(holder: Lineage, others: readonly Lineage[]): LineageSpan[] {
  const known = byName([...holder.spans, ...holder.waived]);
  const all = [
    ...others.flatMap(({ waived }) => waived),
    ...others.flatMap((other) => spansBeyond(holder, other)),
  ];
  return [...byName(all).values()]
    .filter(({ name, index }) => index > (known.get(name)?.index ?? 0))
    .map(({ name, index, writes }) => ({ name, index, writes }))
    .slice(-SPANS_MAX);
}

/** Counts the writes in `other` that `holder` neither holds nor has discarded. */
export function countLacking(holder: Lineage, other: Lineage): number {
  const known = byName([...holder.spans, ...holder.waived]);
  return spansBeyond(holder, other).reduce(
    (sum, { name, writes }) => sum + writes - (known.get(name)?.writes ?? 0),
    0,
  );
}

/**
 * How many writes of `other` are lost if `kept` replaces it. Undefined if they cannot be counted.
 * Writes that `kept` records as discarded count too: a restore records those that it has only seen
 * in backups, while their hosts still have them.
 */
export function writesLost(
  kept: Lineage | undefined,
  other: Lineage | undefined,
): number | undefined {
  const held = kept && { ...kept, waived: [] };
  const found = coverage(held, other);
  if (found === "holds") return 0;
  if (found === "unknown" || held === undefined || other === undefined) return undefined;
  // Without a common span, writes that are in no span may be lost too, or be held after all.
  const isCounted = knowsPartOf(held, other) || held.unnamedUpTo + other.unnamedUpTo === 0;
  return isCounted ? countLacking(held, other) : undefined;
}

/** A member's data: the writes that it knows to be committed, and those of its whole log. */
export interface StoredWrites {
  readonly committed: Lineage | undefined;
  readonly logged: Lineage | undefined;
}

export const UNKNOWN_STORED_WRITES: StoredWrites = { committed: undefined, logged: undefined };

/**
 * Compares `a` with `b` as the source for a recovery, which keeps the source's whole log. "level"
 * means that neither is known to lack a committed write of the other.
 */
export function standing(
  a: StoredWrites,
  b: StoredWrites,
): "ahead" | "behind" | "forked" | "level" {
  const isAhead = coverage(b.logged, a.committed) === "lacks";
  if (coverage(a.logged, b.committed) === "lacks") return isAhead ? "forked" : "behind";
  return isAhead ? "ahead" : "level";
}
