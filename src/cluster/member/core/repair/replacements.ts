/**
 * The leader's side of replacing a member that lost acknowledged state: the old ID is removed, and
 * a learner with the same peer URLs is added.
 *
 * A TIME_TRAVEL alarm on the old ID marks the replacement as in progress, so that the next leader
 * can continue it. The alarm is raised before the removal. The new member clears it once it has the
 * old member's role; if it is removed before that, the leader does (alarm-raiser.ts).
 */
import { sharesUrl } from "#base";
import { type AlarmSet, isSuccessor, replacedIds } from "#alarm";
import { errors } from "#errors";
import type { IncarnationFilter } from "#integrity";
import type { Logger } from "#io";
import { type LostMember, type PeerMember, type PeerNetwork, RUNS_ELSEWHERE } from "#peer-api";
import { quorumSize } from "#quorum";
import { AlarmAction, AlarmType } from "#wire";
import type { ApplyResponse, Machine } from "#apply";
import { formatId } from "#datadir";
import type { ClusterChanges } from "../cluster/cluster-changes.ts";
import type { Proposer } from "../replication/proposer.ts";
import type { ReadBarrier } from "../replication/read-barrier.ts";
import type { MemberSettings } from "../common/settings.ts";
import { promised } from "../common/waiter.ts";
import { NONE } from "#raft";
import type { ClusterMember, MembershipChange } from "../common/types.ts";
import type { RaftStatus } from "../replication/raft-status.ts";

export interface ReplacementsOptions {
  readonly id: bigint;
  readonly state: {
    readonly current: {
      readonly alarmSet: Pick<AlarmSet, "list">;
      readonly machine: Pick<Machine, "members">;
    };
  };
  readonly raft: Pick<RaftStatus, "isLeader" | "leader">;
  readonly network: Pick<PeerNetwork, "connectedSinceMs" | "replace">;
  readonly changes: Pick<ClusterChanges, "add" | "removeLost">;
  /** `silentMs` is the time since a member last took part in Raft. */
  readonly detector: { silentMs(id: bigint): number };
  readonly filter: Pick<IncarnationFilter, "of">;
  readonly incarnation: () => string | undefined;
  readonly barrier: Pick<ReadBarrier, "readIndex">;
  readonly proposer: Pick<Proposer, "propose">;
  readonly settings: Pick<MemberSettings, "electionTimeoutMs">;
  readonly logger: Logger;
}

export class Replacements {
  readonly #options: ReplacementsOptions;
  /** Whether a replacement is running. Only one may run at a time. */
  #isBusy = false;

  constructor(options: ReplacementsOptions) {
    this.#options = options;
  }

  /**
   * Replaces the member, or forwards the request to the leader. A rolled-back member may not know
   * the leader, which may have joined after the time that the member's disk was rolled back to.
   */
  replaceOrForward(lost: LostMember, from: bigint): Promise<readonly PeerMember[]> {
    const { raft, network, filter, incarnation } = this.#options;
    // The requester would discard its data, so refuse if the data belongs to another incarnation.
    const theirs = filter.of(from);
    if (theirs !== undefined && theirs !== incarnation()) return Promise.reject(errors.NotLeader);
    const { leader, isLeader } = raft;
    const isForwarded = from === lost.id && !isLeader && leader !== NONE && leader !== lost.id;
    const forwarded = isForwarded ? network.replace?.(leader, lost) : undefined;
    return forwarded ?? this.replace(lost);
  }

  /**
   * Replaces `lost` with a new learner. Resolves to the member list, with the new learner first.
   * Safe to retry after a failure at any step.
   */
  async replace(lost: LostMember): Promise<readonly PeerMember[]> {
    if (!this.#options.raft.isLeader) throw errors.NotLeader;
    if (this.#isBusy) throw errors.TooManyRequests;
    this.#isBusy = true;
    try {
      return await this.#replace(lost);
    } finally {
      this.#isBusy = false;
    }
  }

  async #replace(lost: LostMember): Promise<readonly PeerMember[]> {
    const { changes, logger, barrier } = this.#options;
    // Catch up with a linearizable read first. A stale member list may lack the requester, and the
    // resulting error would make the requester conclude that it was removed.
    await promised<void>((waiter) => barrier.readIndex(waiter));
    const row = this.#members().find(({ id }) => id === lost.id);
    // An operator removed the requester, so it must not be added back.
    if (row === undefined && !this.#hasBegun(lost.id)) throw errors.MemberNotFound;
    if (row !== undefined) {
      this.#check(row);
      // Refuse a voter that believes it is a learner, so that it first records its real role. Once
      // the requester is removed, the next leader may have no other way to learn that role.
      if (lost.staysLearner === true && !row.isLearner) throw errors.MemberNotLearner;
      logger.warn("replacing a member that lost acknowledged state with a learner", {
        "member-id": formatId(lost.id),
        "member-peer-urls": row.peerUrls,
      });
      await this.#mark(lost.id);
      // A removal proposed by the previous leader may have been applied in the meantime.
      if (this.#members().some(({ id }) => id === lost.id)) {
        await promised<MembershipChange>((waiter) => changes.removeLost(lost.id, waiter));
      }
    }
    return this.#add(row ?? lost);
  }

  /**
   * Throws unless the member to replace is inactive in Raft and a quorum is connected without it.
   */
  #check(row: ClusterMember): void {
    const { id: self, network, detector, settings } = this.#options;
    const { electionTimeoutMs } = settings;
    // The member is still active in Raft, so the request comes from a duplicate process.
    if (detector.silentMs(row.id) < electionTimeoutMs) throw RUNS_ELSEWHERE;
    const voters = this.#members().filter(({ isLearner }) => !isLearner);
    const others = voters.filter(
      ({ id }) => id !== row.id && (id === self || network.connectedSinceMs(id) !== undefined),
    );
    if (others.length < quorumSize(voters.length)) throw errors.Unhealthy;
  }

  /**
   * Adds the lost member's replacement as a learner. It is promoted later if the lost member was a
   * voter.
   */
  async #add({ id, peerUrls, isLearner }: LostMember): Promise<readonly PeerMember[]> {
    const isThere = (member: ClusterMember): boolean => sharesUrl(member.peerUrls, peerUrls);
    const present = this.#members().find(isThere);
    if (present !== undefined && present.name !== "") throw errors.PeerURLExist;
    if (present === undefined) {
      const { changes } = this.#options;
      await promised<MembershipChange>((waiter) => changes.add(peerUrls, true, waiter, true, id));
    }
    const added = this.#members().filter(isThere);
    const successors = added.map((member) => ({ ...member, staysLearner: isLearner }));
    return [...successors, ...this.#members().filter((member) => !isThere(member))];
  }

  /** A store that was converted from etcd lacks the alarm, but may list the new member. */
  #hasBegun(id: bigint): boolean {
    if (this.#members().some((row) => row.name === "" && isSuccessor(row.id, id))) return true;
    return replacedIds(this.#options.state.current.alarmSet.list()).includes(id);
  }

  async #mark(memberId: bigint): Promise<void> {
    const { proposer } = this.#options;
    const action = AlarmAction.ACTIVATE;
    const alarm = { action, memberId, alarm: AlarmType.TIME_TRAVEL, isScoped: true };
    await promised<ApplyResponse>((waiter) => proposer.propose({ kind: "alarm", alarm }, waiter));
  }

  #members(): readonly ClusterMember[] {
    return this.#options.state.current.machine.members();
  }
}
