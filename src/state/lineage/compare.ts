/** Says whether a store, a host or a backup has another's writes. Pure. */
import { type Lineage, type LineageSpan, SPANS_MAX } from "./lineage.ts";

/**
 * "discarded": an operator was shown the missing writes, and gave them up. "unknown": etcd or a
 * release before 0.6.0 applied them, they are older than the lineage, or the data is unreadable.
 */
export type Coverage = "holds" | "discarded" | "lacks" | "unknown";

/** The furthest span of each name. */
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

/** What `holder` has of the writes of `other`. */
export function coverage(holder: Lineage | undefined, other: Lineage | undefined): Coverage {
  const mark = other?.spans.at(-1);
  if (mark === undefined) return other?.unnamedUpTo === 0 ? "holds" : "unknown";
  if (holder === undefined) return "unknown";
  if (reaches(holder.spans, mark)) return "holds";
  if (reaches(holder.waived, mark)) return "discarded";
  return mark.index > holder.unnamedUpTo || knowsPartOf(holder, other) ? "lacks" : "unknown";
}

/** Whether `holder` holds or has waived any span of `other`, as it does after a common past. */
export function knowsPartOf(holder: Lineage | undefined, other: Lineage | undefined): boolean {
  if (holder === undefined || other === undefined) return false;
  // A waiver says nothing about the history that was kept, whose spans `holder` may have dropped.
  const decisions = byName(other.spans);
  const known = byName([...holder.spans, ...holder.waived.filter(({ by }) => !decisions.has(by))]);
  return other.spans.some(({ name }) => known.has(name));
}

/** As `coverage`, across restores. Those renumber the log, so unnamed writes have any index. */
export function coverageOfBackup(
  holder: Lineage | undefined,
  backup: Lineage | undefined,
): Coverage {
  const found = coverage(holder, backup);
  const mayHold = holder?.unnamedUpTo !== 0 && !knowsPartOf(holder, backup);
  return found === "lacks" && mayHold ? "unknown" : found;
}

/** Whether `holder` is known not to have all writes of `other`, be they waived or not. */
export function isWithout(holder: Lineage | undefined, other: Lineage | undefined): boolean {
  const found = coverage(holder, other);
  return found === "lacks" || found === "discarded";
}

/** Each has writes that the other does not, so their logs must never be mixed. */
export function areForked(a: Lineage | undefined, b: Lineage | undefined): boolean {
  return isWithout(a, b) && isWithout(b, a);
}

/**
 * Whether an operator chose `winner` over `loser`, and has not answered that on the loser since.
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

/** The spans of `other` from the last one on that `holder` knows, unless it knows all of that. */
function spansBeyond(holder: Lineage, other: Lineage): LineageSpan[] {
  const known = byName([...holder.spans, ...holder.waived]);
  const shared = other.spans.findLastIndex(({ name }) => known.has(name));
  return other.spans
    .slice(Math.max(0, shared))
    .filter(({ name, index }) => index > (known.get(name)?.index ?? 0));
}

/** What `holder` must waive to cover `others`, and with them every host that lags behind those. */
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

/** How many writes of `other` `holder` neither holds nor has waived. */
export function countLacking(holder: Lineage, other: Lineage): number {
  const known = byName([...holder.spans, ...holder.waived]);
  return spansBeyond(holder, other).reduce(
    (sum, { name, writes }) => sum + writes - (known.get(name)?.writes ?? 0),
    0,
  );
}

/** A member's data: the writes that it knows to be committed, and those of its whole log. */
export interface StoredWrites {
  readonly committed: Lineage | undefined;
  readonly logged: Lineage | undefined;
}

export const UNKNOWN_STORED_WRITES: StoredWrites = { committed: undefined, logged: undefined };

/**
 * How `a` stands to `b` as the source of a recovery, which takes the whole log. "level": neither is
 * known to lack a committed write of the other.
 */
export function standing(
  a: StoredWrites,
  b: StoredWrites,
): "ahead" | "behind" | "forked" | "level" {
  const isAhead = coverage(b.logged, a.committed) === "lacks";
  if (coverage(a.logged, b.committed) === "lacks") return isAhead ? "forked" : "behind";
  return isAhead ? "ahead" : "level";
}
