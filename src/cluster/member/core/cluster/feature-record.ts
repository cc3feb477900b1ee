/**
 * The replicated record of which release each member runs and which features the cluster uses,
 * and the rules that read it. It is stored as JSON; later releases may add fields.
 */
import { stringsOf } from "#base";
import { formatId } from "#datadir";
import type { PeerRelease } from "#peer-api";

export interface FeatureRecord {
  /** Each member's release, by hex ID. Omits members that have never connected to a leader. */
  readonly members: Readonly<Record<string, PeerRelease>>;
  /** Features that the cluster's state depends on. */
  readonly inUse: readonly string[];
}

type Releases = readonly (readonly [id: bigint, release: PeerRelease | undefined])[];

/** What one member knows about another's release. */
export interface ReleaseFacts {
  /** The release that the member announced on its latest Raft stream to this process. */
  readonly announced: PeerRelease | undefined;
  /**
   * Whether `announced` is up to date: the member is connected, or its row in the feature record
   * has not changed since the announcement.
   */
  readonly isCurrent: boolean;
  readonly recorded: PeerRelease | undefined;
}

/**
 * Whether a member can apply the log entries of `feature`. Undefined if nothing is known about the
 * member. If the release that the member announced is up to date, it decides. Otherwise both the
 * announcement and the replicated feature record must list the feature, where they exist. Either
 * may be stale, and wrongly assuming support would make the member diverge.
 */
export function decideSupport(facts: ReleaseFacts, feature: string): boolean | undefined {
  const { announced, isCurrent, recorded } = facts;
  const sources = isCurrent && announced !== undefined ? [announced] : [announced, recorded];
  const known = sources.filter((release) => release !== undefined);
  if (known.length === 0) return undefined;
  return known.every(({ features }) => features.includes(feature));
}

/** The best estimate of the release that a member runs, which is also what a leader records. */
export function decideRelease(facts: ReleaseFacts): PeerRelease | undefined {
  const { announced, isCurrent, recorded } = facts;
  return isCurrent ? (announced ?? recorded) : (recorded ?? announced);
}

export function isSameRelease(a: PeerRelease | undefined, b: PeerRelease | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  const isSamePlace = a.zone === b.zone && a.isReplica === b.isReplica;
  return a.version === b.version && isSamePlace && isSameList(a.features, b.features);
}

/** Whether `record` holds these releases and features, and no others. */
export function isRecorded(
  record: FeatureRecord,
  members: Releases,
  inUse: readonly string[],
): boolean {
  const known = members.filter(([, release]) => release !== undefined);
  return (
    isSameList(record.inUse, inUse) &&
    known.length === Object.keys(record.members).length &&
    known.every(([id, release]) => isSameRelease(release, record.members[formatId(id)]))
  );
}

function isSameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, at) => item === b[at]);
}

export function encodeFeatureRecord(members: Releases, inUse: readonly string[]): string {
  const rows = members.map(([id, release]) => [formatId(id), release] as const);
  return JSON.stringify({ members: Object.fromEntries(rows), inUse });
}

/**
 * Parses the feature record. Ignores fields of an unexpected type, which the leader later
 * overwrites. Throws on invalid JSON.
 */
export function decodeFeatureRecord(text: string): FeatureRecord {
  const { members, inUse } = Object(JSON.parse(text)) as Record<string, unknown>;
  const rows = Object.entries(Object(members) as object).flatMap(([id, row]) => {
    const { version, features, zone, isReplica } = Object(row) as Record<string, unknown>;
    if (typeof version !== "string") return [];
    const place = {
      ...(typeof zone === "string" && { zone }),
      ...(isReplica === true && ({ isReplica } as const)),
    };
    return [[id, { version, features: stringsOf(features), ...place }] as const];
  });
  return { members: Object.fromEntries(rows), inUse: stringsOf(inUse) };
}
