/**
 * Queries peers that belong to another cluster incarnation, whose messages
 * integrity/incarnation-filter.ts drops. It also keeps a restored cluster apart from an empty one
 * until both have an incarnation ID.
 *
 * If this member holds data, the conflict is reported and an operator decides. If this member has
 * never stored anything, it bootstrapped a new cluster only because its real cluster was
 * unreachable. It then rejoins the real cluster as soon as it finds that cluster's leader, or a
 * restored member that is waiting for it to join.
 */
import { mayChangeData } from "#apply";
import { errorText, sharesUrl } from "#base";
import { asideLabel, formatId, requestOf, writeRejoin } from "#datadir";
import { knowsPartOf, parseLineage, permitWithoutData, writesLost } from "#lineage";
import type { ClusterOrigin, PeerCaller, PeerMember, PeerReport } from "#peer-api";
import {
  bestReport,
  clusterToRejoin,
  hasServed,
  holdsData,
  isOtherOrigin,
  isRelated,
  isRestoredAndAwaits,
  joinAs,
  rejoinNote,
  rowAt,
} from "#recovery";
import type { IncarnationSide } from "#runbook";
import type { IncarnationFilter } from "#integrity";
import { NONE } from "#raft";
import type { OwnWrites } from "../log/own-writes.ts";
import type { RaftStorage } from "../log/raft-storage.ts";
import { discover, type Discovery } from "../cluster/discovery.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { RaftStatus } from "../replication/raft-status.ts";
import type { MemberEnvironment } from "../common/environment.ts";

const QUERY_PERIOD_MS = 1_000;
/**
 * The monitor remembers the URLs of peers that call from other cluster incarnations, so that it can
 * query them. Above this many peers, the oldest is forgotten.
 */
const CALLERS_MAX = 32;
/**
 * To decide whether this member is empty, the monitor searches at most this many bytes of unapplied
 * entries for writes. A larger backlog is assumed to contain a write.
 */
const UNAPPLIED_BYTES_MAX = 1024 * 1024;

export interface IncarnationMonitorOptions extends MemberEnvironment {
  readonly name: string;
  readonly dataDirectory: string;
  readonly own: () => string | undefined;
  readonly origin: () => ClusterOrigin | undefined;
  readonly parent: () => string | undefined;
  /** Hash of this member's --initial-cluster-token. */
  readonly tokenId: string | undefined;
  /** Whether rollback-recovery.ts is already replacing this member. */
  readonly isBeingReplaced: () => boolean;
  readonly filter: IncarnationFilter;
  /** If undefined, peers cannot be queried, and conflicts are filtered without being reported. */
  readonly discovery: Discovery | undefined;
  readonly state: CurrentState<"machine" | "store">;
  readonly storage: Pick<RaftStorage, "entries" | "lastIndex">;
  readonly raft: Pick<RaftStatus, "applied" | "lastIndex" | "leader">;
  readonly writes: Pick<OwnWrites, "applied">;
  /** Asks the owner to close and reopen the member. */
  readonly onReplaced: () => void;
}

export interface IncarnationConflict {
  readonly ours: IncarnationSide;
  readonly theirs: IncarnationSide;
  /**
   * Whether clients should use another member. True if our cluster has no leader, or was
   * bootstrapped while a member of the other incarnation was down.
   */
  readonly isBlocking: boolean;
  /** The members of the other incarnation, according to its own member list. */
  readonly peers: readonly PeerMember[];
}

export class IncarnationMonitor {
  readonly #options: IncarnationMonitorOptions;
  readonly #callers = new Map<bigint, readonly string[]>();
  /** Members of other incarnations found by the last query. */
  #foreign: readonly PeerReport[] = [];
  #queryAtMs = Number.NEGATIVE_INFINITY;
  #isQuerying = false;
  #afterQuery: (() => void) | undefined;
  /** The ID of another cluster incarnation that lists, or will list, our URLs as a new member. */
  #relistedBy: string | undefined;
  /**
   * Whether a peer was refused since the last query because one of our two clusters was restored
   * from a backup and the other started empty.
   */
  #hasRefusedOrigin = false;
  #isLeaving = false;
  #isDone = false;

  constructor(options: IncarnationMonitorOptions) {
    this.#options = options;
  }

  /**
   * Whether this member is empty and about to rejoin its cluster, so that it must refuse writes.
   */
  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Whether a peer's HTTP request may be served. */
  admits(caller: PeerCaller): boolean {
    const { id, incarnation, peerUrls } = caller;
    const { filter, own } = this.#options;
    const isOtherOrigin = this.#isOtherOrigin(caller);
    this.#hasRefusedOrigin ||= isOtherOrigin;
    if (incarnation !== undefined && incarnation !== own()) {
      this.#callers.set(id, peerUrls);
      const [oldest = id] = this.#callers.keys();
      if (this.#callers.size > CALLERS_MAX) this.#callers.delete(oldest);
    }
    return filter.admits(id, incarnation) && !isOtherOrigin;
  }

  #isOtherOrigin(peer: Pick<PeerCaller, "incarnation" | "origin">): boolean {
    const { own, origin } = this.#options;
    return isOtherOrigin({ incarnation: own(), origin: origin() }, peer);
  }

  tick(nowMs: number): void {
    if (nowMs < this.#queryAtMs || this.#isQuerying || this.#isDone) return;
    const { filter, own, raft } = this.#options;
    // A joining member sees its leader's incarnation before applying it, which is no conflict.
    const isJoining = own() === undefined && raft.leader !== NONE;
    const meetsOrigin =
      this.#hasRefusedOrigin || this.#foreign.some((one) => this.#isOtherOrigin(one));
    const meetsIncarnation = filter.others.length > 0 || this.#relistedBy !== undefined;
    if (isJoining || !(meetsOrigin || meetsIncarnation)) {
      this.#foreign = [];
      return;
    }
    this.#queryAtMs = nowMs + QUERY_PERIOD_MS;
    this.#startQuery();
  }

  /**
   * Handles a peer's report that this member's ID was removed. Calls `removed`, unless the removal
   * was in another cluster incarnation, which lists this member's peer URLs under a newer ID.
   */
  checkRemoval(removed: () => void): void {
    const { own, filter } = this.#options;
    if (own() !== undefined && filter.others.length === 0) return removed();
    if (this.#isQuerying) this.#afterQuery = removed;
    else this.#startQuery(removed);
  }

  #startQuery(then?: () => void): void {
    const { logger } = this.#options;
    this.#isQuerying = true;
    this.#hasRefusedOrigin = false;
    this.#afterQuery = then;
    void this.#queryPeers()
      .catch((error: unknown) => logger.warn("cannot rejoin yet", { error: errorText(error) }))
      .finally(() => {
        this.#isQuerying = false;
        if (this.#relistedBy === undefined && !this.#isDone) this.#afterQuery?.();
      });
  }

  async #queryPeers(): Promise<void> {
    const { id: self, discovery, filter, own, state } = this.#options;
    if (discovery === undefined) return;
    const members = state.current.machine.members();
    const urls = [
      ...members.flatMap(({ peerUrls }) => peerUrls),
      ...filter.others.flatMap((id) => this.#callers.get(id) ?? []),
    ];
    const reports = await discover(discovery, urls);
    const isForeign = (one: PeerReport): boolean =>
      (one.incarnation ?? own()) !== own() || this.#isOtherOrigin(one);
    this.#foreign = reports.filter(isForeign);
    this.#relistedBy = this.#foreign.find((one) => {
      if (one.incarnation === undefined) return false;
      const row = rowAt(one, discovery.peerUrls);
      return row === undefined ? one.replacing.length > 0 : row.id !== self;
    })?.incarnation;
    const candidates = own() === undefined ? reports : this.#foreign;
    await this.#rejoinIfEmpty(candidates, discovery.peerUrls);
  }

  /** Whether this member has no data, and no write in its log that may have been acknowledged. */
  #isEmpty(): boolean {
    const { state, storage } = this.#options;
    const { applied, lastIndex } = this.#options.raft;
    if (state.current.machine.holdsData) return false;
    if (applied >= lastIndex) return true;
    if (lastIndex > storage.lastIndex()) return false;
    const entries = storage.entries(applied + 1, lastIndex + 1, UNAPPLIED_BYTES_MAX);
    if (typeof entries === "string" || entries.length < lastIndex - applied) return false;
    return !entries.some((entry) => {
      const operation = requestOf(entry)?.operation;
      return operation !== undefined && mayChangeData(operation);
    });
  }

  async #rejoinIfEmpty(reports: readonly PeerReport[], urls: readonly string[]): Promise<void> {
    const { id, clusterId, tokenId, own, origin, state, dataDirectory, disk, clock, logger } =
      this.#options;
    if (this.#isDone || this.#options.isBeingReplaced() || !this.#isEmpty()) return;
    const self = { id, clusterId, tokenId, incarnation: own(), origin: origin(), peerUrls: urls };
    const memberCount = state.current.machine.members().length;
    const report = clusterToRejoin({ ...self, memberCount }, reports);
    const row = report && rowAt(report, urls);
    if (report === undefined || row === undefined) return;
    const reason = own() === undefined ? "empty" : (`incarnation-${own()}` as const);
    const note = rejoinNote(joinAs(report, row), asideLabel(clock.wallMs(), reason));
    this.#isLeaving = true;
    // Ignore the lineage if there is no data: it also records requests that changed nothing, such
    // as deleting a missing key.
    const data = state.current.machine.holdsData ? this.#options.writes.applied : undefined;
    await writeRejoin(disk, dataDirectory, note, permitWithoutData(), data).catch(
      (error: unknown) => {
        this.#isLeaving = false;
        throw error;
      },
    );
    if (this.#isDone) return;
    this.#isDone = true;
    logger.warn("this member has no data and found its cluster running; rejoining it", {
      "local-member-id": formatId(id),
      incarnation: report.incarnation,
    });
    this.#options.onReplaced();
  }

  /**
   * Detects that this member was left behind in a newly bootstrapped cluster, while another cluster
   * lists it as a member. Returns the incarnation ID of that other cluster.
   *
   * This applies only if the member has no leader, no incarnation ID, and just the new cluster's
   * first writes. All other cases return undefined, and are reported as conflicts.
   */
  get strandedFrom(): string | undefined {
    const { own, origin, raft, state, isBeingReplaced } = this.#options;
    const incarnation = this.#relistedBy;
    if (incarnation === undefined || own() !== undefined || isBeingReplaced()) return undefined;
    if (raft.leader !== NONE || this.#isEmpty()) return undefined;
    if (!state.current.machine.holdsData) return incarnation;
    const theyHoldData = this.#foreign.some(
      (one) => one.incarnation === incarnation && holdsData(one),
    );
    return origin() === "empty" && theyHoldData ? incarnation : undefined;
  }

  /** The queried peers whose data belongs to another incarnation than this member's data. */
  #conflictingPeers(): PeerReport[] {
    const { own, state, raft } = this.#options;
    if (own() !== undefined) {
      // Compare the incarnation IDs again: since the peers were queried, this member may have
      // applied the same ID as they have.
      return this.#foreign.filter(
        (one) => one.incarnation !== own() && (one.incarnation !== undefined || holdsData(one)),
      );
    }
    if (!state.current.machine.holdsData || raft.leader !== NONE) return [];
    if (this.strandedFrom !== undefined) return [];
    // This member has no incarnation yet, and may be about to apply the same one as its peers.
    // Report only the peers that are known to belong to another cluster.
    return this.#foreign.filter(
      (one) =>
        one.incarnation !== undefined &&
        (this.#isOtherOrigin(one) || one.incarnation === this.#relistedBy),
    );
  }

  /**
   * One conflict for each other incarnation that responded to the last query. A side is said to
   * serve if it has a leader, so the caller must correct that for a side that is fenced.
   */
  conflicts(): IncarnationConflict[] {
    if (this.#foreign.length === 0) return [];
    const { id, name, own, origin, state, raft, discovery } = this.#options;
    const { store, machine } = state.current;
    const members = machine.members();
    const rowsOf = (reports: readonly PeerReport[]) => {
      const urls = reports.flatMap((one) => ownRow(one)?.peerUrls ?? []);
      return members.filter(({ peerUrls }) => sharesUrl(peerUrls, urls));
    };
    // A peer is unrelated if both clusters started empty and have different cluster tokens. The
    // exception is when the peer and this member are each in the other's member list.
    const isStranger = (one: PeerReport): boolean =>
      !isRelated(this.#options, one) &&
      one.origin === "empty" &&
      origin() === "empty" &&
      (rowsOf([one]).length === 0 || rowAt(one, discovery?.peerUrls ?? []) === undefined);
    const foreign = this.#conflictingPeers().filter((one) => !isStranger(one));
    const away = rowsOf(foreign);
    const here = members
      .filter((row) => row.id === id || (row.name !== "" && !away.includes(row)))
      .map((row) => (row.id === id ? { ...row, name } : row));
    const ours = {
      incarnation: own(),
      members: here.map((row) => row.name),
      keys: store.keyCount,
      revision: store.currentRevision,
      parent: this.#options.parent(),
      serves: raft.leader !== NONE,
    };
    // A peer competes with this cluster if it has the same cluster ID or token, or if it was
    // restored from a backup and is waiting for this member to join.
    const isRival = (one: PeerReport): boolean =>
      isRelated(this.#options, one) || isRestoredAndAwaits(one, discovery?.peerUrls ?? []);
    const groups = Map.groupBy(foreign, (report) => report.incarnation);
    return [...groups].map(([other, reports]) => ({
      ours: {
        ...ours,
        ...this.#writesOf("ours", reports),
      },
      theirs: {
        incarnation: other,
        members: [...new Set(reports.map((one) => ownRow(one)?.name || formatId(one.id)))],
        keys: bestReport(reports)?.data?.keys ?? 0,
        revision: bestReport(reports)?.data?.revision ?? 0,
        parent: bestReport(reports)?.parent,
        serves: reports.some(({ leader }) => leader !== NONE),
        ...this.#writesOf("theirs", reports),
      },
      peers: reports.flatMap((one) => ownRow(one) ?? []),
      isBlocking:
        raft.leader === NONE || rowsOf(reports.filter(isRival)).some((row) => !hasServed(row)),
    }));
  }

  /** The number of writes that only `side` has. Omitted if the two sides share no lineage. */
  #writesOf(
    side: "ours" | "theirs",
    reports: readonly PeerReport[],
  ): Pick<IncarnationSide, "writes"> {
    const own = this.#options.writes.applied;
    const lineage = parseLineage(bestReport(reports)?.lineage);
    if (lineage === undefined || !knowsPartOf(own, lineage)) return {};
    return { writes: side === "ours" ? writesLost(lineage, own) : writesLost(own, lineage) };
  }

  close(): void {
    this.#isDone = true;
  }
}

function ownRow({ id, members }: PeerReport): PeerMember | undefined {
  return members.find((row) => row.id === id);
}
