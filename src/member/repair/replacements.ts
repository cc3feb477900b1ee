/**
 * The leader's part in bringing back a member that lost what it had promised: its old id is
 * removed, and a learner with the same peer URLs takes its place (decision 0029).
 *
 * The TIME_TRAVEL alarm of the old id stands from before the removal until the new member is what
 * the old one was, so that another leader goes on where this one was stopped.
 */
import { type EtcdError, errors } from "../../errors/index.ts";
import type { Logger, LostMember, PeerMember, PeerNetwork } from "../../io/index.ts";
import { AlarmAction, AlarmType, type RaftOperation } from "../../wire/index.ts";
import type { ApplyResponse } from "../../apply/index.ts";
import { formatId } from "../../datadir/index.ts";
import type { ClusterChanges } from "../cluster/cluster-changes.ts";
import type { Driver } from "../replication/driver.ts";
import type { LocalStore } from "../state/local-store.ts";
import { quorumOf } from "../cluster/reconfig-checks.ts";
import type { ClusterMember, MembershipChange, Waiter } from "../types.ts";

export interface ReplacementsOptions {
  readonly id: bigint;
  readonly local: () => LocalStore;
  readonly driver: Driver;
  readonly network: PeerNetwork;
  readonly changes: () => ClusterChanges;
  readonly learnersMax: number;
  /** How long ago a member took part in the consensus. */
  readonly silentMs: (id: bigint) => number;
  readonly electionTimeoutMs: number;
  /** Settles when this member has led until now, and has applied all that is committed. */
  readonly readIndex: (waiter: Waiter<void>) => void;
  readonly propose: (operation: RaftOperation, waiter: Waiter<ApplyResponse>) => void;
  readonly logger: Logger;
}

export class Replacements {
  readonly #options: ReplacementsOptions;
  /** One at a time. */
  #isBusy = false;

  constructor(options: ReplacementsOptions) {
    this.#options = options;
  }

  /** Answers all members, the new one first. May be asked again at any point of it. */
  async replace(lost: LostMember): Promise<readonly PeerMember[]> {
    if (!this.#options.driver.isLeader) throw errors.NotLeader;
    if (this.#isBusy) throw errors.TooManyRequests;
    this.#isBusy = true;
    try {
      return await this.#replace(lost);
    } finally {
      this.#isBusy = false;
    }
  }

  async #replace(lost: LostMember): Promise<readonly PeerMember[]> {
    const { local, changes, logger, readIndex } = this.#options;
    // Who led before may not know the asker yet, which would take itself for removed.
    await promised<void>(readIndex);
    const row = this.#members().find(({ id }) => id === lost.id);
    const isMarked = local()
      .alarmSet.list()
      .some(({ alarm, memberId }) => alarm === AlarmType.TIME_TRAVEL && memberId === lost.id);
    // Removed by an operator: it is not for us to bring it back.
    if (row === undefined && !isMarked) throw errors.MemberNotFound;
    if (row !== undefined) {
      this.#check(row);
      logger.warn("a member lost what it had promised; a learner takes its place", {
        "member-id": formatId(lost.id),
        "member-peer-urls": row.peerUrls,
      });
      const alarm = { memberId: lost.id, alarm: AlarmType.TIME_TRAVEL, isScoped: true };
      const action = AlarmAction.ACTIVATE;
      await promised<ApplyResponse>((waiter) =>
        this.#options.propose({ kind: "alarm", alarm: { action, ...alarm } }, waiter),
      );
      // What the leader before this one began may have been applied only now.
      if (this.#members().some(({ id }) => id === lost.id)) {
        await promised<MembershipChange>((waiter) => changes().removeLost(lost.id, waiter));
      }
    }
    return this.#add(row ?? lost);
  }

  /** It is removed only if the others can go on without it, and take the new one. */
  #check(row: ClusterMember): void {
    const { id: self, network, learnersMax, silentMs, electionTimeoutMs } = this.#options;
    // Who asks is a copy of its data then, started a second time: nothing was lost.
    if (silentMs(row.id) < electionTimeoutMs) {
      throw new Error(
        `member ${formatId(row.id)} runs elsewhere, and is well; stop this process, and remove the ` +
          "copy of its data",
      );
    }
    const voters = this.#members().filter(({ isLearner }) => !isLearner);
    const others = voters.filter(
      ({ id }) => id !== row.id && (id === self || network.connectedSinceMs(id) !== undefined),
    );
    if (others.length < quorumOf(voters.length)) throw errors.Unhealthy;
    const learners = this.#members().filter(({ id, isLearner }) => isLearner && id !== row.id);
    if (learners.length >= learnersMax) throw errors.TooManyLearners;
  }

  /** A learner, which becomes what the lost one was. */
  async #add({ peerUrls, isLearner }: LostMember): Promise<readonly PeerMember[]> {
    const isThere = (member: ClusterMember): boolean =>
      member.peerUrls.some((url) => peerUrls.includes(url));
    const present = this.#members().find(isThere);
    if (present !== undefined && present.name !== "") throw errors.PeerURLExist;
    if (present === undefined) {
      const { changes } = this.#options;
      await promised<MembershipChange>((waiter) => changes().add(peerUrls, true, waiter, true));
    }
    const added = this.#members().filter(isThere);
    const successors = added.map((member) => ({ ...member, staysLearner: isLearner }));
    return [...successors, ...this.#members().filter((member) => !isThere(member))];
  }

  #members(): readonly ClusterMember[] {
    return this.#options.local().machine.members();
  }
}

export function promised<T>(ask: (waiter: Waiter<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    ask({ done: resolve, refused: (error: EtcdError) => reject(error) });
  });
}
