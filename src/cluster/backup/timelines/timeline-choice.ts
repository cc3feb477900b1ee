/**
 * Chooses the timeline that a member writes its backups to. A cluster incarnation has several
 * numbered timelines if copies of its data have forked, as after cloning a machine. Does no I/O.
 */
import { assert } from "#base";
import type { Entropy } from "#io";

/**
 * If two copies of a cluster pick the same new timeline, each skips up to this many numbers, at
 * random.
 */
const SKIP_MAX = 97;

/** How the files of a timeline compare with the member's log. */
export type Match =
  /** An archived entry is also in the log, and none differs. */
  | "same"
  /** The files end within the retained log, but none of their entries can be compared with it. */
  | "plausible"
  /** The files end before the retained log, and the member's lineage has all their writes. */
  | "held"
  /** The files end before the retained log, and the lineages cannot be compared. */
  | "unknown"
  | "forked";

export interface FoundTimeline {
  readonly number: number;
  readonly match: Match;
  /** The highest log index in its files. A timeline without files does not count as found. */
  readonly lastIndex: number;
  /** Whether it has files in the directory of this member's ID. */
  readonly hasOwnFiles: boolean;
}

/** Which timeline of its incarnation a member writes to. */
export type Choice =
  | { readonly state: "unchosen" }
  /** The member writes to timeline `number`. After a fork, it must switch before writing again. */
  | { readonly state: "using" | "forked"; readonly number: number; readonly hasMoved: boolean };

/** The timeline to use after comparing the log with every timeline in the location. */
export function choose(
  before: Choice,
  found: readonly FoundTimeline[],
  entropy: Entropy,
): Choice & { readonly state: "using" } {
  if (before.state === "unchosen") {
    return { state: "using", number: timelineAtStart(found), hasMoved: false };
  }
  const hasForked =
    before.state === "forked" ||
    found.some(({ number, match }) => number === before.number && match === "forked");
  const skip = before.hasMoved ? entropy.bytes(2).readUInt16BE() % SKIP_MAX : 0;
  const number = timelineAfter(found, { number: before.number, hasForked }, skip);
  const hasMoved = number > before.number;
  assert(number >= before.number, "a member must not go back to an earlier timeline", number);
  assert(hasMoved || !hasForked, "a member must leave a timeline that has forked", number);
  return { state: "using", number, hasMoved: hasMoved || before.hasMoved };
}

/**
 * Chooses the timeline number at startup: an existing timeline that the member's log continues, or
 * else a new one.
 */
export function timelineAtStart(found: readonly FoundTimeline[]): number {
  const proven = newest(found, "same") ?? newest(found, "plausible");
  if (proven !== undefined) return proven;
  // A forked timeline shows that a copy of the cluster exists, and a timeline that cannot be
  // compared may then belong to the copy. In that case, accept only timelines whose writes this
  // member is known to have.
  const hasCopy = found.some(({ match }) => match === "forked");
  const possible = found.filter(({ match }) => !hasCopy || match === "held");
  return possible.sort((a, b) => b.lastIndex - a.lastIndex)[0]?.number ?? highest(found) + 1;
}

/**
 * The next timeline for a member that is using `current`. The member follows peers that have
 * switched, so that one log is not split over two timelines. If `current` has forked, it skips
 * `skip` unused numbers, so that two copies do not keep picking the same new directory.
 */
export function timelineAfter(
  found: readonly FoundTimeline[],
  current: { readonly number: number; readonly hasForked: boolean },
  skip = 0,
): number {
  // This member has never written to a later timeline. If one has files under this member's ID, a
  // clone wrote them, so do not join it.
  const later = found.filter(({ number, hasOwnFiles }) => number > current.number && !hasOwnFiles);
  const followed = newest(later, "same");
  if (followed !== undefined) return followed;
  if (!current.hasForked) return current.number;
  return newest(later, "plausible") ?? Math.max(highest(found), current.number) + 1 + skip;
}

function newest(found: readonly FoundTimeline[], wanted: Match): number | undefined {
  const matching = found.filter(({ match }) => match === wanted);
  return matching.length === 0 ? undefined : highest(matching);
}

function highest(found: readonly FoundTimeline[]): number {
  return Math.max(0, ...found.map(({ number }) => number));
}
