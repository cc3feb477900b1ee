/**
 * The fleet record: what the operator asked for and what the leader has decided. It is replicated
 * through the Raft log as a whole, so the next leader continues where the last one stopped.
 */
import { count, hexId, list, object, oneOf, optional, parseAs, text } from "./shape.ts";

const EVENTS_MAX = 20;
const PREDECESSORS_MAX = 16;

export interface ClusterRef {
  readonly id: string;
  readonly incarnation?: string | undefined;
}

/** Which host a member runs on. It is still known when the host is down. */
export interface Placement {
  readonly memberId: string;
  readonly host: string;
  readonly name: string;
  readonly zone: string;
}

/** One run of a host's agent. It has restarted when it reports another `boot`. */
export interface HostRun {
  readonly host: string;
  readonly name: string;
  readonly boot: string;
  /** Set if another host has the same id. */
  readonly peerUrl?: string | undefined;
}

export interface Restart {
  readonly state: "running" | "done" | "stopped";
  readonly pending: readonly HostRun[];
  readonly current?: HostRun | undefined;
  readonly reason?: string | undefined;
}

export interface FleetEvent {
  readonly at: string;
  readonly text: string;
}

export interface FleetRecord {
  /** Grows with every change. A leader that finds a higher one on another member takes that. */
  readonly revision: number;
  readonly incarnation: string;
  /** The number of voters wanted; 0 until the first leader has set it. */
  readonly size: number;
  readonly placements: readonly Placement[];
  /** Ids of hosts that get no member. */
  readonly drained: readonly string[];
  /** The host that may start the newest learner, if it still holds this ticket. */
  readonly invited?: { readonly host: string; readonly ticket: string } | undefined;
  /** The host whose learner failed last. Other standbys are tried first. */
  readonly failedHost?: string | undefined;
  readonly restart?: Restart | undefined;
  /** The clusters that `holdfast disaster` replaced with this one. Their hosts join it. */
  readonly predecessors: readonly ClusterRef[];
  readonly events: readonly FleetEvent[];
}

export const CLUSTER_REF = object<ClusterRef>({ id: hexId, incarnation: optional(text) });
const HOST_RUN = object<HostRun>({ host: text, name: text, boot: text, peerUrl: optional(text) });

export const FLEET_RECORD = object<FleetRecord>({
  revision: count,
  incarnation: text,
  size: count,
  placements: list(object<Placement>({ memberId: hexId, host: text, name: text, zone: text })),
  drained: list(text),
  invited: optional(object<{ host: string; ticket: string }>({ host: text, ticket: text })),
  failedHost: optional(text),
  restart: optional(
    object<Restart>({
      state: oneOf("running", "done", "stopped"),
      pending: list(HOST_RUN),
      current: optional(HOST_RUN),
      reason: optional(text),
    }),
  ),
  predecessors: list(CLUSTER_REF),
  events: list(object<FleetEvent>({ at: text, text })),
});

export function isRunOn(
  { host, peerUrl }: HostRun,
  { id, peerUrls }: { readonly id: string; readonly peerUrls: readonly string[] },
): boolean {
  return id === host && (peerUrl === undefined || peerUrls.includes(peerUrl));
}

/** An unknown incarnation matches any: a member learns it only with its first entries. */
export function isSameCluster(a: ClusterRef | undefined, b: ClusterRef | undefined): boolean {
  if (a === undefined || a.id !== b?.id) return false;
  const isKnown = a.incarnation !== undefined && b.incarnation !== undefined;
  return !isKnown || a.incarnation === b.incarnation;
}

/**
 * The record in a store's row. A restored snapshot carries the record of another incarnation; of
 * that only the size still applies.
 */
export function readRecord(row: string | undefined, incarnation: string): FleetRecord {
  const stored = row === undefined ? undefined : parseAs(FLEET_RECORD, row);
  if (stored?.incarnation === incarnation) return stored;
  const { revision = 0, size = 0 } = stored ?? {};
  return { revision, incarnation, size, placements: [], drained: [], predecessors: [], events: [] };
}

/** The next revision. An event that repeats the last one, as a retry does, is listed once. */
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

/** The row that a disaster recovery writes. It lets hosts of `lost` join the new cluster. */
export function recordAfterDisaster(
  row: string | undefined,
  lost: ClusterRef,
  recovery: { readonly incarnation: string; readonly at: string },
): string {
  const before = readRecord(row, lost.incarnation ?? "");
  const changes = {
    incarnation: recovery.incarnation,
    placements: [],
    drained: [],
    invited: undefined,
    restart: undefined,
    predecessors: [...before.predecessors, lost].slice(-PREDECESSORS_MAX),
  };
  const event = { at: recovery.at, text: `recovered from the loss of cluster ${lost.id}` };
  return JSON.stringify(amend(before, changes, event));
}
