/**
 * A backup location can hold several timelines, for example from before and after a restore. This
 * file decides which one supersedes the others, and so may be restored without asking the operator.
 * Does no I/O.
 */
import { coverage, coverageOfBackup, knowsPartOf, type Lineage } from "#lineage";
import { readTimelineName } from "../format/directory-names.ts";
import type { Marker } from "../location/marker-files.ts";
import { type FileFacts, inferAmbiguity } from "./old-backups.ts";

/** The newest state in the backups of one Raft log. */
export interface BackupTimeline {
  /** Its directories are named `<name>-<member>`. */
  readonly name: string;
  readonly incarnation: string;
  /** Undefined if the newest file has no lineage file. */
  readonly lineage: Lineage | undefined;
  readonly revision: number;
  readonly markers?: readonly Marker[];
  readonly lacksSnapshot?: boolean;
  /** Used only where lineages cannot be compared. */
  readonly files?: FileFacts;
}

/** Why one timeline does not succeed another, from the most distant relation to the closest. */
export const AMBIGUITY_REASONS = {
  unrelated: "unrelated cluster incarnations, as after a cluster lost its data and started empty",
  overlap:
    "cluster incarnations whose revisions overlap, as after a restore without --bump-revision",
  forked:
    "cluster incarnations of which none has all writes, as after a restore of an older snapshot",
  beside: "cluster incarnations that ran at the same time, as after a rehearsal of a restore",
  sameIncarnation:
    "forked timelines of one cluster, as after a machine was cloned or a data directory was " +
    "put back from a copy",
};
export type Ambiguity = keyof typeof AMBIGUITY_REASONS;
const BY_DISTANCE = Object.keys(AMBIGUITY_REASONS) as Ambiguity[];

/** Why `successor` may not be restored in place of `other`. Undefined if it may. */
export function ambiguityBetween(
  successor: BackupTimeline,
  other: BackupTimeline,
): Ambiguity | undefined {
  const found = coverageOfBackup(successor.lineage, other.lineage);
  // Two timelines of one incarnation are ambiguous unless an operator discarded `other`. Comparing
  // writes is not enough, since a clone has all the writes of an idle original.
  if (successor.incarnation === other.incarnation)
    return found === "discarded" ? undefined : "sameIncarnation";
  if (found === "discarded" && wasChosenLater(successor.lineage, other.lineage)) return undefined;
  if (hasMarker(successor, "copies", other)) return "beside";
  const ranBeside =
    hasMarker(other, "beside", successor) && !hasMarker(successor, "replaces", other);
  if (found === "unknown") return inferAmbiguity(successor, other, ranBeside);
  if (ranBeside) return "beside";
  if (found !== "lacks") return undefined;
  return knowsPartOf(successor.lineage, other.lineage) ? "forked" : "unrelated";
}

function hasMarker(
  one: BackupTimeline,
  wanted: Marker["relation"],
  about: BackupTimeline,
): boolean {
  return (one.markers ?? []).some(
    ({ relation, timeline }) =>
      relation === wanted && readTimelineName(timeline).incarnation === about.incarnation,
  );
}

/**
 * Whether the writes of `other` were discarded by a separate, later decision, and not by the
 * restore that began `successor`. That restore alone proves nothing, since it may have been a test.
 */
function wasChosenLater(successor: Lineage | undefined, other: Lineage | undefined): boolean {
  if (successor === undefined || other === undefined) return false;
  const shared = new Set(other.spans.map(({ name }) => name));
  const lastShared = successor.spans.findLastIndex(({ name }) => shared.has(name));
  const discardRecord = successor.waived.find(({ name }) => name === other.spans.at(-1)?.name);
  return lastShared >= 0 && discardRecord?.by !== successor.spans[lastShared + 1]?.name;
}

/** The timelines among `others` that `successor` may not be restored in place of. */
export function uncoveredBy<T extends BackupTimeline>(
  successor: BackupTimeline,
  others: readonly T[],
): T[] {
  const covered = new Set(others.filter((one) => ambiguityBetween(successor, one) === undefined));
  // A timeline records only its recent ancestors, so follow intermediate timelines to older ones.
  const distant = others.filter(
    (one) =>
      ambiguityBetween(successor, one) === "unrelated" &&
      coverageOfBackup(successor.lineage, one.lineage) === "unknown",
  );
  for (const between of covered) {
    for (const one of distant) if (ambiguityBetween(between, one) === undefined) covered.add(one);
  }
  return others.filter((one) => !covered.has(one));
}

/**
 * Omits incarnations without a snapshot: a cluster that was lost before its first snapshot must
 * still be restorable from earlier backups.
 */
export function restorableOf<T extends BackupTimeline>(all: readonly T[]): readonly T[] {
  const whole = new Set(all.filter((one) => !one.lacksSnapshot).map((one) => one.incarnation));
  return whole.size === 0 ? all : all.filter(({ incarnation }) => whole.has(incarnation));
}

/** The timeline that succeeds all others, or why an operator must choose. */
export function chooseTimeline<T extends BackupTimeline>(
  all: readonly T[],
): { chosen: T; ambiguity?: undefined } | { chosen?: undefined; ambiguity: Ambiguity } {
  const timelines = restorableOf(all);
  const rivalsOf = (one: T): T[] =>
    uncoveredBy(
      one,
      timelines.filter((other) => other !== one),
    );
  const successors = timelines.filter((one) => rivalsOf(one).length === 0);
  // Several successors normally have the same writes. But if a restore was repeated to undo later
  // writes, skip the timeline whose writes were discarded.
  const isDiscarded = (one: T): boolean =>
    successors.some((other) => coverage(other.lineage, one.lineage) === "discarded");
  const chosen = successors
    .sort((a, b) => a.name.localeCompare(b.name))
    .find((one) => !isDiscarded(one));
  if (chosen !== undefined) return { chosen };
  const rank = (a: T, b: T): number => BY_DISTANCE.indexOf(ambiguityBetween(a, b) ?? "forked");
  const ranks = timelines.flatMap((one) =>
    rivalsOf(one)
      .filter((other) => rivalsOf(other).includes(one))
      .map((other) => Math.max(rank(one, other), rank(other, one))),
  );
  return { ambiguity: BY_DISTANCE[Math.min(...ranks)] ?? "forked" };
}
