/**
 * The last steps of a member that has rejoined under a new id: it gets its former role back, clears
 * the TIME_TRAVEL alarm of its old id, and removes the file that tracks the rejoin.
 */
import type { ApplyResponse } from "#apply";
import { formatId, type Rejoin, removeRejoin } from "#datadir";
import { EtcdError } from "#errors";
import type { EventLog } from "#integrity";
import type { Disk } from "#io";
import { NONE } from "#raft";
import { AlarmAction, AlarmType } from "#wire";
import type { ClusterService } from "../cluster/cluster-service.ts";
import type { Proposer } from "../replication/proposer.ts";
import type { MemberSettings } from "../common/settings.ts";
import type { MembershipChange } from "../common/types.ts";
import { promised } from "../common/waiter.ts";
import type { ConfStates } from "../log/conf-states.ts";

export interface RejoinCompletionOptions {
  readonly id: bigint;
  readonly rejoin: Rejoin | undefined;
  readonly settings: Pick<MemberSettings, "isReplica">;
  readonly dataDirectory: string;
  readonly cluster: Pick<ClusterService, "promote"> & {
    readonly leadership: { readonly leader: bigint };
  };
  readonly confStates: ConfStates;
  readonly proposer: Pick<Proposer, "propose">;
  readonly disk: Disk;
  readonly eventLog: Pick<EventLog, "note">;
}

export class RejoinCompletion {
  readonly #options: RejoinCompletionOptions;
  #rejoin: Rejoin | undefined;

  constructor(options: RejoinCompletionOptions) {
    this.#options = options;
    this.#rejoin = options.rejoin;
  }

  /** Whether this member has rejoined in place of a voter and has not been promoted yet. */
  get awaitsPromotion(): boolean {
    const { id, confStates } = this.#options;
    const row = this.#rejoin?.members.find((member) => member.id === id);
    return (
      row?.isLearner === true && !this.#staysLearner && !confStates.current.voters.includes(id)
    );
  }

  get #staysLearner(): boolean {
    const { id, settings } = this.#options;
    const row = this.#rejoin?.members.find((member) => member.id === id);
    return row?.staysLearner === true || settings.isReplica === true;
  }

  /** Runs the next step of the rejoin, if there is one that can run now. Calls must not overlap. */
  async step(): Promise<void> {
    const { id, cluster, confStates, disk, dataDirectory, eventLog } = this.#options;
    const rejoin = this.#rejoin;
    if (rejoin === undefined || cluster.leadership.leader === NONE) return;
    const { learners, voters } = confStates.current;
    const isLearner = learners.includes(id);
    if (isLearner && !this.#staysLearner) return this.#promote();
    if (!isLearner && !voters.includes(id)) return;
    await this.#clearAlarm(rejoin.oldId);
    await removeRejoin(disk, dataDirectory);
    this.#rejoin = undefined;
    eventLog.note({
      kind: "rejoined",
      found: `member ${formatId(rejoin.oldId)} has rejoined the cluster under a new ID`,
      why:
        "a member needs a new ID if its data was lost, was rolled back or belonged to another " +
        "cluster, or if it was removed and added again",
      done:
        `rejoined as ${isLearner ? "learner" : "voter"} ${formatId(id)}; any old data is in ` +
        "member.quarantine-*",
    });
  }

  async #promote(): Promise<void> {
    const { id, cluster } = this.#options;
    try {
      await promised<MembershipChange>((waiter) => cluster.promote(id, waiter));
    } catch (error) {
      // The leader refuses the promotion until this member has caught up.
      if (!(error instanceof EtcdError)) throw error;
    }
  }

  /** Proposes even if this member's store lacks the alarm, as it does if it came from etcd. */
  async #clearAlarm(memberId: bigint): Promise<void> {
    const { proposer } = this.#options;
    const alarm = { action: AlarmAction.DEACTIVATE, memberId, alarm: AlarmType.TIME_TRAVEL };
    await promised<ApplyResponse>((waiter) => proposer.propose({ kind: "alarm", alarm }, waiter));
  }
}
