/** Remembers the peers that hold writes which this member lacks, and reports them. */
import { replacedIds } from "#alarm";
import { formatId } from "#datadir";
import type { Clock } from "#io";
import { abridged, coverage, LINEAGE, type Lineage, parseLineage } from "#lineage";
import type { PeerCaller } from "#peer-api";
import { type Hosts, metForkFinding } from "#recovery";
import type { Finding, Place } from "#runbook";
import { object, parseAs } from "#schema";
import type { MemberSettings } from "../common/settings.ts";
import type { OwnWrites } from "../log/own-writes.ts";
import type { RaftStatus } from "../replication/raft-status.ts";
import type { CurrentState } from "../store/state-ref.ts";

/**
 * A forked peer stays in the health findings until it has been silent for this many election
 * timeouts.
 */
const SILENT_TIMEOUTS = 5;
/** Limit on remembered peers. Peers beyond the limit are not reported. */
const PEERS_MAX = 32;
/** Limit on the spans of each lineage in a request's HTTP header. */
const REQUEST_SPANS_MAX = 4;
const WITH_LOGGED = object({ logged: LINEAGE });

/**
 * What a member tells the peers that it calls: the lineage of its applied writes, with that of its
 * whole log in a further field if the two differ.
 */
export function callerWritesText(writes: Pick<OwnWrites, "applied" | "recent">): string {
  const applied = abridged(writes.applied, REQUEST_SPANS_MAX);
  const logged = abridged(writes.recent().logged, REQUEST_SPANS_MAX);
  return JSON.stringify(coverage(applied, logged) === "holds" ? applied : { ...applied, logged });
}

type State = CurrentState<"alarmSet" | "machine">["current"];

export interface ForkMonitorOptions {
  readonly name: string;
  readonly place?: Place | undefined;
  readonly state: {
    readonly current: {
      readonly alarmSet: Pick<State["alarmSet"], "list">;
      readonly machine: Pick<State["machine"], "isRemovedMember" | "members" | "wasForcedOut">;
    };
  };
  readonly writes: Pick<OwnWrites, "applied">;
  readonly raft: Pick<RaftStatus, "isLeader">;
  readonly settings: Pick<MemberSettings, "electionTimeoutMs">;
  readonly clock: Clock;
}

interface Peer {
  readonly name: string;
  readonly lineage: Lineage;
  readonly isForked: boolean;
  readonly atMs: number;
}

export class ForkMonitor {
  readonly #options: ForkMonitorOptions;
  readonly #peers = new Map<bigint, Peer>();

  constructor(options: ForkMonitorOptions) {
    this.#options = options;
  }

  /** Records that member `id` is on another timeline, with the writes in `lineage`. */
  met(id: bigint, lineage: Lineage): void {
    const row = this.#options.state.current.machine.members().find((one) => one.id === id);
    this.#remember(id, { name: row?.name || formatId(id), lineage, isForked: true });
  }

  /**
   * Whether a peer's request may be served. Returns false for a removed member that has writes
   * which this member lacks. The removal is not part of that peer's timeline, and the peer would
   * exit if it learned of it.
   *
   * A quorum that removes a member has every committed write, so the rest of that member's log does
   * not count. After a forced removal it does: the member may not know that it was acknowledged.
   */
  admits({ id, peerUrls, lineage: json }: PeerCaller): boolean {
    const { machine, alarmSet } = this.#options.state.current;
    if (!machine.isRemovedMember(id)) return true;
    const whole = machine.wasForcedOut(id) ? parseAs(WITH_LOGGED, json ?? "") : undefined;
    const lineage = whole?.logged ?? parseLineage(json);
    if (lineage === undefined || !this.#lacks(lineage)) return true;
    const hasAskedForIt = replacedIds(alarmSet.list()).includes(id);
    if (hasAskedForIt) return true;
    const name = `the removed member at ${peerUrls[0] ?? formatId(id)}`;
    this.#remember(id, { name, lineage, isForked: false });
    return false;
  }

  #lacks(lineage: Lineage): boolean {
    return coverage(this.#options.writes.applied, lineage) === "lacks";
  }

  #remember(id: bigint, peer: Omit<Peer, "atMs">): void {
    if (!this.#peers.has(id) && this.#peers.size >= PEERS_MAX) return;
    this.#peers.set(id, { ...peer, atMs: this.#options.clock.monotonicMs() });
  }

  /**
   * The `history-fork` finding, if any. In a fleet the agents report forks instead, because they
   * also see hosts whose member is not running.
   */
  finding(hosts?: () => Hosts): Finding | undefined {
    const { name, place, writes, raft, settings, clock } = this.#options;
    if (this.#peers.size === 0 || place?.isFleet === true) return undefined;
    const sinceMs = clock.monotonicMs() - SILENT_TIMEOUTS * settings.electionTimeoutMs;
    for (const [id, { atMs, lineage }] of this.#peers)
      if (atMs < sinceMs || !this.#lacks(lineage)) this.#peers.delete(id);
    // Only the leader reports removed members. A follower may lack their writes merely because it
    // lags.
    const peers = [...this.#peers.values()].filter(({ isForked }) => isForked || raft.isLeader);
    if (peers.length === 0) return undefined;
    return metForkFinding({ name, lineage: writes.applied }, peers, hosts?.(), place);
  }
}
