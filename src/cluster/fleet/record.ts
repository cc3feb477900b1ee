/**
 * The fleet record: what the operator asked for and what the leader has decided. It is replicated
 * through the Raft log as a whole, so the next leader continues where the last one stopped.
 */
import { recordedMode } from "#member";
import { type ClusterRef, isSameCluster, SUCCESSION_FIELDS } from "#recovery";
import { array, count, hexId, type Infer, object, oneOf, parseAs, string, unknown } from "#schema";

const EVENTS_MAX = 20;
const PREDECESSORS_MAX = 16;
/**
 * The maximum length of the record's `formerUrls`, which lists the peer URLs that members had
 * before each disaster recovery. URLs from the earliest recoveries are dropped first.
 */
const FORMER_URLS_MAX = 32;

/** Which host a member runs on. It is still known when the host is down. */
export type Placement = Infer<typeof PLACEMENT>;
const PLACEMENT = object({
  memberId: hexId,
  host: string,
  name: string,
  zone: string,
});

/** A standby, or a host whose member was removed. The record remains while the host is down. */
export type RecordedStandby = Infer<typeof RECORDED_STANDBY>;
const RECORDED_STANDBY = object({
  host: string,
  name: string,
  peerUrls: array(string),
  zone: string.optional(),
  /**
   * Set if this host ran a voter that was removed as dead. The value is "vacant" until another
   * voter replaces the dead voter, and "taken" afterward.
   */
  seat: string.optional(),
});

/** One run of a host's agent. A different `boot` id means that the agent has restarted. */
export type HostRun = Infer<typeof HOST_RUN>;
const HOST_RUN = object({
  host: string,
  name: string,
  boot: string,
  /** Distinguishes this host from another host with the same ID. */
  peerUrl: string.optional(),
});

/** The `boot` of a host that did not respond when a restart began. */
export const UNKNOWN_BOOT = "";

export type Restart = Infer<typeof RESTART>;
const RESTART = object({
  state: oneOf("running", "done", "stopped"),
  pending: array(HOST_RUN),
  current: HOST_RUN.optional(),
  reason: string.optional(),
});

export type FleetEvent = Infer<typeof FLEET_EVENT>;
const FLEET_EVENT = object({
  at: string,
  text: string,
});

export type FleetRecord = Infer<typeof FLEET_RECORD>;
export const FLEET_RECORD = object({
  /**
   * Incremented by every change. A leader adopts another member's record if that record is newer.
   */
  revision: count,
  incarnation: string,
  /** The number of voters wanted; 0 until the first leader has set it. */
  size: count,
  /**
   * The zones whose hosts may vote. An empty list allows every zone. The field is missing if voter
   * zones were never set.
   */
  voterZones: array(string).optional(),
  /**
   * The last log index at the time the voter zones were cleared. Read by voter-zones.ts in #apply.
   */
  voterZonesUntil: count.optional(),
  /** A `CompactionMode`. It is checked where it is read, since a later release may add modes. */
  compaction: unknown.optional(),
  placements: array(PLACEMENT),
  /** The known hosts without a member. */
  standbys: array(RECORDED_STANDBY).optional(),
  /** Ids of hosts that get no member. */
  drained: array(string),
  /**
   * The host invited to run the newest learner. The invitation is valid while the host still
   * reports this single-use `ticket`.
   */
  invited: object({ host: string, ticket: string }).optional(),
  /** The host whose learner failed last. Other standbys are tried first. */
  failedHost: string.optional(),
  restart: RESTART.optional(),
  ...SUCCESSION_FIELDS,
  events: array(FLEET_EVENT),
});

export function isRunOn(
  { host, peerUrl }: HostRun,
  { id, peerUrls }: { readonly id: string; readonly peerUrls: readonly string[] },
): boolean {
  return id === host && (peerUrl === undefined || peerUrls.includes(peerUrl));
}

/**
 * The cluster incarnations that this fleet replaces or was copied from, for recording in its
 * backups.
 */
export function relationsIn(
  row: string | undefined,
  own = "",
): { relation: "replaces" | "copies"; timeline: string }[] {
  const { predecessors, copiedFrom } = readRecord(row, own);
  const relation = copiedFrom === undefined ? "replaces" : "copies";
  return (copiedFrom === undefined ? predecessors : [copiedFrom]).map(({ id, incarnation }) => ({
    relation,
    timeline: incarnation ?? id,
  }));
}

export function hasVoterZones(record: FleetRecord | undefined): boolean {
  return (record?.voterZones ?? []).length > 0;
}

export function mayVoteIn(
  zone: string,
  { voterZones = [] }: Pick<FleetRecord, "voterZones">,
): boolean {
  return voterZones.length === 0 || voterZones.includes(zone);
}

/**
 * Whether leader priorities may transfer leadership to this member. False if that would work
 * against an operator's command, such as a drain or a rolling restart.
 */
export function mayGetLeadership(record: FleetRecord, id: string): boolean {
  const { restart, placements, drained } = record;
  if (restart?.state === "running") return false;
  return !placements.some(
    ({ memberId, host, zone }) =>
      memberId === id && (drained.includes(host) || !mayVoteIn(zone, record)),
  );
}

/**
 * Parses the stored fleet record. If the record belongs to another incarnation, as after a snapshot
 * restore, only its size, revision and compaction mode are kept.
 */
export function readRecord(row: string | undefined, incarnation: string): FleetRecord {
  const stored = row === undefined ? undefined : parseAs(FLEET_RECORD, row);
  if (stored?.incarnation === incarnation) return stored;
  const { revision = 0, size = 0 } = stored ?? {};
  const compaction = recordedMode(row);
  const kept = { revision, incarnation, size, ...(compaction && { compaction }) };
  return { ...kept, placements: [], drained: [], predecessors: [], events: [] };
}

/**
 * Returns the record's next revision, with `changes` and `event` added. An event that repeats the
 * previous event, as on a retry, is listed only once.
 */
export function amend(
  record: FleetRecord,
  changes: Partial<FleetRecord>,
  event: FleetEvent | undefined,
): FleetRecord {
  const isRepeat = record.events.at(-1)?.text === event?.text;
  const earlier = isRepeat ? record.events.slice(0, -1) : record.events;
  const events = event === undefined ? record.events : [...earlier, event].slice(-EVENTS_MAX);
  return { ...record, ...changes, revision: record.revision + 1, events };
}

interface Recovery {
  readonly incarnation: string;
  readonly at: string;
  readonly isCopy?: boolean | undefined;
  /** Set for a restore. `row` is the fleet record in the restored data. */
  readonly backup?: { readonly row: string | undefined } | undefined;
  /** Other clusters whose data the operator has discarded. */
  readonly replaces?: readonly ClusterRef[] | undefined;
  /** A peer URL of each member of the lost cluster. */
  readonly peerUrls?: readonly string[];
  /** The recovered member's ID in the lost cluster. */
  readonly memberId: string;
  /** The zones of the hosts that respond, the recovered one first. Empty without an agent. */
  readonly zones: readonly string[];
}

/**
 * Returns the voter zones to use after a disaster recovery. They are unchanged unless the recovered
 * host is outside them. In that case, the zones of all surviving hosts become the voter zones.
 */
export function voterZonesAfter(
  before: FleetRecord,
  { memberId, zones }: Pick<Recovery, "memberId" | "zones">,
): FleetRecord["voterZones"] {
  const own = zones[0] ?? before.placements.find((one) => one.memberId === memberId)?.zone;
  if (own === undefined || mayVoteIn(own, before)) return before.voterZones;
  return [...new Set([own, ...zones])].sort();
}

/**
 * The record fields that say whether a recovered cluster replaces the clusters in `chain`, or is a
 * copy. The last element of `chain` is the cluster whose data was recovered.
 */
export function settled(chain: readonly ClusterRef[], isCopy: boolean): Partial<FleetRecord> {
  const origin = isCopy
    ? {
        predecessors: [],
        copiedFrom: chain.at(-1),
        formerUrls: undefined,
        chosenOver: undefined,
        drained: [],
      }
    : { predecessors: [...chain] };
  return { ...origin, unsettled: undefined };
}

/**
 * The fleet record that disaster recovery writes, so that the hosts of `lost` join the new cluster.
 * With `isCopy`, `lost` still runs elsewhere, and its hosts must never join.
 */
export function recordAfterDisaster(
  row: string | undefined,
  lost: ClusterRef,
  recovery: Recovery,
): string {
  const before = readRecord(row, lost.incarnation ?? "");
  const chain = [...(before.unsettled ?? before.predecessors), lost].slice(-PREDECESSORS_MAX);
  const { isCopy, backup, peerUrls = [] } = recovery;
  const isFromBackup = backup !== undefined;
  const formerUrls = [...new Set([...peerUrls, ...(before.formerUrls ?? [])])];
  const changes = {
    incarnation: recovery.incarnation,
    voterZones: voterZonesAfter(before, recovery),
    placements: [],
    standbys: undefined,
    invited: undefined,
    restart: undefined,
    formerUrls: formerUrls.slice(0, FORMER_URLS_MAX),
    isFromBackup: isFromBackup || undefined,
    // The mode belongs to the data. The cluster that it replaces may be new, and have the default.
    ...(backup && { compaction: recordedMode(backup.row) }),
    ...(isCopy === undefined ? { predecessors: [], unsettled: chain } : settled(chain, isCopy)),
  };
  const how = isFromBackup ? "restored from a backup, in place of" : "recovered from the loss of";
  const origin = isCopy === true ? "created from a copy of" : how;
  const event = { at: recovery.at, text: `${origin} cluster ${lost.id}` };
  return JSON.stringify(replacing(amend(before, changes, event), recovery.replaces ?? []));
}

/**
 * Records that an operator chose this cluster over `clusters`. Their hosts join this cluster once
 * they see the record.
 */
export function replacing(record: FleetRecord, clusters: readonly ClusterRef[]): FleetRecord {
  if (clusters.length === 0) return record;
  const added = (list: readonly ClusterRef[] = []): ClusterRef[] => {
    const isNew = (one: ClusterRef): boolean => !list.some((other) => isSameCluster(one, other));
    return [...list, ...clusters.filter(isNew)].slice(-PREDECESSORS_MAX);
  };
  return {
    ...record,
    predecessors: added(record.predecessors),
    chosenOver: added(record.chosenOver),
  };
}
