/**
 * Membership and leadership on this member: serves clients' requests to change them, and reacts to
 * changes from Raft and the log. The other files in this folder are its components.
 */
import { formatId } from "#datadir";
import { type EtcdError, errors } from "#errors";
import type { Consistency } from "#integrity";
import type { PeerMember, PeerNetwork, PeerQuery } from "#peer-api";
import { REPLICAS_MAX } from "#quorum";
import { NONE } from "#raft";
import type { ConfState } from "#wire";
import type { ChangeObserver, MembershipEffect } from "../common/change-observer.ts";
import { ClusterChanges, type ClusterChangesOptions } from "./cluster-changes.ts";
import { ClusterVersionMonitor } from "./cluster-version.ts";
import { Departures } from "./departures.ts";
import type { Driver } from "../replication/driver.ts";
import type { LeaderForwarder } from "../replication/leader-forwarder.ts";
import { Leadership } from "./leadership.ts";
import type { Negotiation } from "./negotiation.ts";
import type { Replicas } from "./replicas.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { Proposer } from "../replication/proposer.ts";
import { removalBlockers, wrongRemovalOrder } from "./reconfig-checks.ts";
import { confirmRemoval, needsConfirmation } from "./removal-confirmation.ts";
import { LeadershipTransfers } from "./leadership-transfers.ts";
import type { MemberCluster, MembershipChange, Waiter } from "../common/types.ts";
import type { RaftStatus } from "../replication/raft-status.ts";
import type { ConfStates } from "../log/conf-states.ts";
import type { MemberEnvironment } from "../common/environment.ts";

export interface ClusterServiceOptions extends MemberEnvironment {
  readonly state: CurrentState<"alarmSet" | "checkpointer" | "machine">;
  readonly driver: ClusterChangesOptions["driver"] & Pick<Driver, "proposals" | "transferLeader">;
  readonly raft: RaftStatus;
  readonly network: PeerNetwork;
  readonly forwarder: LeaderForwarder;
  readonly confStates: ConfStates;
  readonly proposer: Pick<Proposer, "newRequestId" | "proposeAsLeader" | "setPaused">;
  /** Queries peers. If undefined, a removal does not wait until a quorum has applied it. */
  readonly queryPeers: PeerQuery | undefined;
  readonly consistency: Pick<Consistency, "areKnownToDiffer">;
  readonly negotiation: Pick<Negotiation, "hasEtcd">;
  readonly replicas: Pick<Replicas, "count">;
}

export class ClusterService implements MemberCluster {
  observer: ChangeObserver | undefined;
  /** Called once, when the cluster has removed this member. */
  onRemoved: (() => void) | undefined;
  /** Picks the preferred successor, if any, when this member must give up leadership. */
  leaderChoice: { successor(): bigint | undefined } | undefined;
  readonly changes: ClusterChanges;
  readonly departures: Departures;
  readonly leadership: Leadership;
  readonly versions: ClusterVersionMonitor;
  readonly #options: ClusterServiceOptions;
  readonly #transfers: LeadershipTransfers;
  #isRemoved = false;
  /**
   * Settles when the wait for a quorum to apply this member's own removal ends. The member's exit
   * and the response to the client both wait for it.
   */
  #ownConfirmation: Promise<boolean> | undefined;
  #isRemovalReported = false;
  #isStopped = false;
  /**
   * True while a new member replays log entries from before it was added. The peer URLs that it
   * received on joining are newer than the URLs in those entries.
   */
  #hasNewerUrls = false;

  constructor(options: ClusterServiceOptions) {
    this.#options = options;
    const { id, driver, raft, network, settings, state, proposer } = options;
    this.leadership = new Leadership({
      id,
      electionTimeoutMs: settings.electionTimeoutMs,
      connectedSinceMs: (other) => network.connectedSinceMs(other),
      voters: () => this.voters,
    });
    this.#transfers = new LeadershipTransfers(driver, settings.electionTimeoutMs);
    this.departures = new Departures({
      ...options,
      tryTransferLeadership: () => this.tryTransferLeadership(),
    });
    this.changes = new ClusterChanges({
      ...options,
      newRequestId: () => proposer.newRequestId(),
      leadership: this.leadership,
      isStrict: settings.strictReconfig,
      learnersMax: () => this.#learnersMax(),
      onEffect: (effect) => this.#changed(effect),
    });
    this.versions = new ClusterVersionMonitor({
      ...options,
      selfId: id,
      propose: (operation, waiter) => proposer.proposeAsLeader(operation, waiter),
      members: () => state.current.machine.members(),
      clusterVersion: () => state.current.machine.clusterVersion,
      downgrade: () => state.current.machine.downgrade,
      incarnation: () => state.current.machine.incarnation,
      isLeader: () => raft.isLeader,
    });
  }

  /**
   * The limit on learners. Replicas are exempt from --max-learners, unless the cluster has an etcd
   * member, which would count them.
   */
  #learnersMax(): number {
    const { settings, replicas, negotiation } = this.#options;
    return (
      settings.learnersMax + (negotiation.hasEtcd ? 0 : Math.min(replicas.count, REPLICAS_MAX))
    );
  }

  get voters(): readonly bigint[] {
    return this.#options.confStates.current.voters;
  }

  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  /** Whether a leadership transfer is pending. Also true at shutdown, to prevent a new transfer. */
  get isTransferring(): boolean {
    return this.#transfers.isPending || this.#isStopped;
  }

  /**
   * Connects to the members in the store's member table, and to `knownPeers`. A member that has
   * just joined connects only to `knownPeers`, because its table is out of date.
   */
  connect(knownPeers: readonly PeerMember[]): void {
    const { id, state, network } = this.#options;
    const stored = state.current.machine.members();
    const isSelf = (member: PeerMember): boolean => member.id === id;
    this.#hasNewerUrls = knownPeers.some(isSelf) && !stored.some(isSelf);
    for (const peer of this.#hasNewerUrls ? knownPeers : [...knownPeers, ...stored]) {
      if (peer.id !== id) network.add(peer.id, peer.peerUrls);
    }
  }

  /* Requests from clients */

  refusalToAdd(isLearner: boolean): EtcdError | undefined {
    return this.changes.refusalToAdd(isLearner);
  }

  refusalToRemove(id: bigint): EtcdError | undefined {
    // Under a CORRUPT alarm, `remove` has a more specific refusal.
    const { isCorrupt } = this.#options.state.current.alarmSet;
    return isCorrupt ? undefined : this.changes.refusalToRemove(id);
  }

  add(peerUrls: readonly string[], isLearner: boolean, waiter: Waiter<MembershipChange>): void {
    this.changes.add(peerUrls, isLearner, waiter);
  }

  update(id: bigint, peerUrls: readonly string[], waiter: Waiter<MembershipChange>): void {
    this.changes.update(id, peerUrls, waiter);
  }

  remove(id: bigint, waiter: Waiter<MembershipChange>): void {
    const { state, settings, forwarder, raft, network } = this.#options;
    const { alarmSet, machine } = state.current;
    const member = machine.members().find((row) => row.id === id);
    if (member === undefined || !settings.strictReconfig || !alarmSet.isCorrupt) {
      return this.#remove(id, waiter);
    }
    forwarder.ask<readonly PeerMember[]>(
      {
        here: (answer) => {
          if (raft.isLeader) answer.done(this.removalBlockers(id));
          return raft.isLeader;
        },
        there: (leader) => network.removalBlockers(leader, member),
      },
      {
        done: (blockers) =>
          blockers.length > 0
            ? waiter.refused(wrongRemovalOrder(blockers))
            : this.#remove(id, waiter),
        refused: (error) => waiter.refused(error),
      },
    );
  }

  /** On the leader: the members that must be removed before `id`. */
  removalBlockers(id: bigint): readonly PeerMember[] {
    const { state, raft, consistency } = this.#options;
    const areKnownToDiffer = (ids: readonly bigint[]) => consistency.areKnownToDiffer(ids);
    const isReplicating = (one: bigint): boolean => raft.progressOf(one)?.state === "replicate";
    const members = state.current.machine.members();
    return removalBlockers({ members, isReplicating, areKnownToDiffer }, id);
  }

  #remove(id: bigint, waiter: Waiter<MembershipChange>): void {
    const refusal = this.changes.refusalToRemove(id);
    if (refusal !== undefined) return waiter.refused(refusal);
    const wasVoter = this.voters.includes(id);
    const confirming: Waiter<MembershipChange> = {
      call: waiter.call,
      done: (change) => {
        const confirmation = wasVoter ? this.#confirmRemoval(id) : undefined;
        if (confirmation === undefined) return waiter.done(change);
        void confirmation.then((isConfirmed) =>
          isConfirmed ? waiter.done(change) : waiter.refused(errors.Timeout),
        );
      },
      refused: (error) => waiter.refused(error),
    };
    void this.departures.prepare(id).then(() => this.changes.remove(id, confirming));
  }

  /** Waits until a quorum has applied a removal. Returns undefined if no wait is needed. */
  #confirmRemoval(removed: bigint): Promise<boolean> | undefined {
    const { id, state, queryPeers, settings, clock, timers } = this.#options;
    const members = state.current.machine.members();
    const voters = members.filter((member) => !member.isLearner && member.id !== removed);
    if (queryPeers === undefined || !needsConfirmation(voters.length)) return undefined;
    const { electionTimeoutMs } = settings;
    const options = {
      id,
      queryPeers,
      electionTimeoutMs,
      clock,
      timers,
      isStopped: () => this.#isStopped,
    };
    if (removed !== id) return confirmRemoval(options, removed, voters);
    return (this.#ownConfirmation ??= confirmRemoval(options, removed, voters));
  }

  /** Promotes a learner. The caller's auth `token` is forwarded, since an etcd leader checks it. */
  promote(id: bigint, waiter: Waiter<MembershipChange>, token?: string): void {
    const { forwarder, raft, network } = this.#options;
    forwarder.ask(
      {
        here: (answer) => {
          if (!raft.isLeader) return false;
          this.changes.promote(id, answer);
          return true;
        },
        there: async (leader) => {
          const members = await network.promote(leader, id, token);
          return { member: members.find((member) => member.id === id), members };
        },
      },
      waiter,
    );
  }

  moveLeader(target: bigint, waiter: Waiter<void>): void {
    const { id, raft, logger, clock } = this.#options;
    if (this.#isStopped) return waiter.refused(errors.Stopped);
    if (!raft.isLeader) return waiter.refused(errors.NotLeader);
    if (!this.voters.includes(target)) return waiter.refused(errors.BadLeaderTransferee);
    if (target === id) return waiter.done();
    logger.info("leadership transfer starting", {
      "local-member-id": formatId(id),
      "transferee-member-id": formatId(target),
    });
    this.#transfers.start(target, clock.monotonicMs(), waiter);
  }

  /**
   * If this member leads, transfers leadership to the voter with the highest priority, or else to
   * the most up-to-date voter.
   */
  tryTransferLeadership(): Promise<void> {
    const target = this.#bestFollower();
    if (target === undefined) return Promise.resolve();
    return new Promise((resolve) => {
      this.moveLeader(target, { done: resolve, refused: () => resolve() });
    });
  }

  #bestFollower(): bigint | undefined {
    const { id: self, raft, network, state } = this.#options;
    if (!raft.isLeader) return undefined;
    const preferred = this.leaderChoice?.successor();
    if (preferred !== undefined) return preferred;
    const quarantined = state.current.alarmSet.scoped;
    const others = [...raft.progress].filter(
      ([id, { isLearner }]) =>
        id !== self &&
        !isLearner &&
        !quarantined.includes(id) &&
        network.connectedSinceMs(id) !== undefined,
    );
    // Prefer active followers, but fall back to all of them: right after CheckQuorum resets
    // `isRecentlyActive`, no follower is marked as active.
    const active = others.filter(([, { isRecentlyActive }]) => isRecentlyActive);
    const candidates = active.length > 0 ? active : others;
    return candidates.sort(([, a], [, b]) => b.match - a.match)[0]?.[0];
  }

  /* Changes from Raft and the log */

  /** Called when the leader or this member's role has changed. */
  leaderChanged(): void {
    const { id, raft, clock, logger } = this.#options;
    const before = this.leadership.leader;
    this.leadership.update(raft.leader, clock.monotonicMs());
    this.#transfers.leaderIs(raft.leader);
    if (raft.isLeader) this.versions.wake();
    if (before === raft.leader) return;
    const fields = {
      "local-member-id": formatId(id),
      "leader-member-id": formatId(raft.leader),
      "previous-leader-member-id": formatId(before),
      term: raft.term,
    };
    if (raft.leader === NONE) logger.warn("lost the leader", fields);
    else if (raft.isLeader) logger.info("became leader", fields);
    else logger.info("elected leader", fields);
  }

  #changed(effect: MembershipEffect): void {
    const { id: self, clusterId, network, logger } = this.#options;
    const id = effect.kind === "removed" ? effect.id : effect.member.id;
    const urls = effect.kind === "removed" ? [] : effect.member.peerUrls;
    logger.info(`${effect.kind} member`, {
      "cluster-id": formatId(clusterId),
      "local-member-id": formatId(self),
      "member-id": formatId(id),
      "member-peer-urls": urls,
    });
    this.observer?.membershipChanged(effect);
    if (id === self) this.#hasNewerUrls = false;
    // Do not dial outdated URLs from replayed entries. Another cluster may be running there, such
    // as the cluster that this one was copied from.
    const isNews = id !== self && !this.#hasNewerUrls;
    if (effect.kind === "added" && isNews) this.#prepareForMember(id, urls);
    else if (effect.kind === "updated" && isNews) network.update(id, urls);
    else if (effect.kind === "removed" && id !== self) network.remove(id);
    else if (effect.kind === "removed") this.#leave();
    this.versions.wake();
  }

  /**
   * Connects to a new member. It will likely need a snapshot, so the key index is checkpointed
   * while it starts.
   */
  #prepareForMember(id: bigint, peerUrls: readonly string[]): void {
    const { network, raft, state } = this.#options;
    network.add(id, peerUrls);
    if (raft.isLeader) void state.current.checkpointer.refresh();
  }

  /**
   * Leaves the cluster after this member has applied its own removal. It can leave at once if
   * another member leads, since that leader knows that the removal is committed. Otherwise the
   * other members may not know yet, and may still need this member's vote.
   */
  #leave(): void {
    const { id, raft, logger } = this.#options;
    if (raft.leader !== id && raft.leader !== NONE) return this.removed();
    logger.info(
      "removed from the cluster; waiting for a remaining member to confirm before exiting",
      {
        "local-member-id": formatId(id),
      },
    );
  }

  /**
   * Called when a peer reports this member's removal. The member first applies any waiting
   * membership change, so that the client that requested it gets a response.
   */
  removalReported(): void {
    this.#isRemovalReported = true;
    if (!this.#options.raft.isChangeWaiting) this.removed();
  }

  /** Marks this member as removed, and calls `onRemoved` after any needed confirmation. */
  removed(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    // This member keeps voting until its removal is confirmed, or the wait times out.
    const confirmation = this.#confirmRemoval(this.#options.id);
    if (confirmation === undefined) return this.onRemoved?.();
    void confirmation.then(() => this.#isStopped || this.onRemoved?.());
  }

  /** Updates the peer connections after a snapshot. `before` is the previous member list. */
  restored(confState: ConfState, before: readonly PeerMember[]): void {
    const { id: self, state, network } = this.#options;
    this.#options.confStates.restore(confState);
    this.#hasNewerUrls = false;
    const gone = new Set(before.map(({ id }) => id));
    for (const { id, peerUrls } of state.current.machine.members()) {
      if (gone.delete(id)) network.update(id, peerUrls);
      else if (id !== self) network.add(id, peerUrls);
    }
    gone.delete(self);
    for (const id of gone) network.remove(id);
    if (state.current.machine.isRemovedMember(self)) this.removed();
  }

  /* Timeouts and shutdown */

  /** Times out changes requested before `deadlineMs`, and overdue leadership transfers. */
  tick(nowMs: number, deadlineMs: number): void {
    if (this.#isRemovalReported) this.removalReported();
    this.changes.expire(deadlineMs);
    this.#transfers.tick(nowMs);
  }

  /** Fails all pending requests with `Stopped`. */
  stop(): void {
    this.versions.close();
    this.#isStopped = true;
    this.departures.stop();
    this.changes.stop(errors.Stopped);
    this.#transfers.refuseAll(errors.Stopped);
  }
}
