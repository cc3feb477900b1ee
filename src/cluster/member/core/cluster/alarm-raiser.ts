/** Raises and clears alarms through the log, with one proposal in flight for each alarm. */
import { type AlarmSet, isSuccessor } from "#alarm";
import type { Backend } from "#backend";
import type { LogFields, Logger } from "#io";
import { AlarmAction, type AlarmMember, type AlarmRequest, AlarmType } from "#wire";
import type { Proposer } from "../replication/proposer.ts";

export interface AlarmRaiserOptions {
  readonly id: bigint;
  readonly state: {
    readonly current: {
      readonly alarmSet: Pick<AlarmSet, "isCapped" | "list">;
      readonly backend: Pick<Backend, "overlayBytes" | "sizeBytes">;
      readonly compactionWorker: { readonly isFreeingSpace: boolean };
      readonly quota: { readonly limitBytes: number };
    };
  };
  readonly proposer: Pick<Proposer, "propose">;
  readonly logger: Logger;
}

export class AlarmRaiser {
  readonly #options: AlarmRaiserOptions;
  /** Alarms with a proposal in flight, keyed by type and member. */
  readonly #raising = new Set<string>();
  /**
   * Whether NOSPACE was last raised for the quota or by hand, rather than for a full disk. Only an
   * operator may disarm such an alarm, as in etcd.
   */
  #needsOperator = false;
  /** Whether a proposal to raise NOSPACE for a full disk failed, but may still be committed. */
  #mayRaiseLate = false;

  constructor(options: AlarmRaiserOptions) {
    this.#options = options;
  }

  /** Raises NOSPACE because the store is over its quota, unless a compaction is running. */
  noSpace(): void {
    const { backend, compactionWorker, quota } = this.#options.state.current;
    // A slow member must not raise the alarm again after an operator has compacted and disarmed.
    if (compactionWorker.isFreeingSpace) return;
    this.#usedUp("the space quota is used up", {
      "quota-size-bytes": quota.limitBytes,
      "in-use-bytes": backend.sizeBytes().inUse + backend.overlayBytes,
    });
  }

  /** Raises NOSPACE because the key index, leases and v2 keys have used up their memory budget. */
  noMemory(budgetBytes: number, stateBytes: number): void {
    this.#usedUp("keys, revisions and leases have used up their share of the memory limit", {
      "state-limit-bytes": budgetBytes,
      "state-bytes": stateBytes,
    });
  }

  #usedUp(cause: string, fields: LogFields): void {
    const { id, state, logger } = this.#options;
    if (this.#isRaising(AlarmType.NOSPACE, id) || state.current.alarmSet.isCapped) return;
    logger.warn(`${cause}; raising the NOSPACE alarm`, fields);
    this.#needsOperator = true;
    this.#raise({ memberId: id, alarm: AlarmType.NOSPACE });
  }

  /**
   * Raises NOSPACE because the disk is nearly full. `isScoped` limits the alarm to this member, for
   * when the other members can continue without it. May be called repeatedly.
   */
  diskLow(isScoped: boolean): void {
    const { id } = this.#options;
    const known = this.#noSpaceRow;
    if (this.#isRaising(AlarmType.NOSPACE, id)) return;
    if (known !== undefined && (this.#needsOperator || (known.isScoped ?? false) === isScoped))
      return;
    this.#needsOperator = false;
    const alarm = { memberId: id, alarm: AlarmType.NOSPACE };
    const raise = (): void => this.#raise({ ...alarm, isScoped });
    // Clear any cluster-wide NOSPACE first, even one that is not applied here yet: etcd members do
    // not see the member-scoped alarm that replaces it.
    if (isScoped) this.#propose(AlarmAction.DEACTIVATE, alarm, raise);
    else raise();
  }

  /**
   * Tracks whether this member's NOSPACE alarm was raised by hand. Called for each applied alarm
   * entry, except those that this member proposed before a restart.
   */
  applied({ action, alarm, memberId }: AlarmRequest): void {
    const isOwn = alarm === AlarmType.NOSPACE && memberId === this.#options.id;
    if (!isOwn || this.#isRaising(alarm, memberId)) return;
    if (action === AlarmAction.DEACTIVATE) this.#needsOperator = false;
    if (action === AlarmAction.ACTIVATE && !this.#mayRaiseLate) this.#needsOperator = true;
  }

  /** Whether this member has a NOSPACE alarm that only an operator can clear. */
  get needsOperator(): boolean {
    return this.#needsOperator && this.hasNoSpace;
  }

  /** Whether this member's NOSPACE alarm is active. */
  get hasNoSpace(): boolean {
    return this.#noSpaceRow !== undefined;
  }

  get #noSpaceRow(): AlarmMember | undefined {
    const { id, state } = this.#options;
    const isOwn = (row: AlarmMember) => row.memberId === id && row.alarm === AlarmType.NOSPACE;
    return state.current.alarmSet.list().find(isOwn);
  }

  /**
   * Proposes to clear the NOSPACE alarm that was raised for a full disk. Call it until it returns
   * true, which means that the alarm is gone or that only an operator may clear it.
   */
  diskRecovered(): boolean {
    const { id } = this.#options;
    if (this.#needsOperator) return true;
    // Do not report the alarm as cleared while a proposal in flight could still activate it.
    if (this.#isRaising(AlarmType.NOSPACE, id)) return false;
    if (!this.hasNoSpace) return true;
    this.#clearNoSpace(id);
    return false;
  }

  #clearNoSpace(id: bigint): void {
    this.#propose(AlarmAction.DEACTIVATE, { memberId: id, alarm: AlarmType.NOSPACE });
  }

  /** Clears the alarms that `removed` members left behind. The leader calls it regularly. */
  clearRemoved(removed: ReadonlySet<bigint>): void {
    for (const { memberId, alarm } of this.#options.state.current.alarmSet.list()) {
      // TIME_TRAVEL marks a replacement. The new member clears it, unless it was removed too.
      const isLeft =
        alarm === AlarmType.TIME_TRAVEL
          ? [...removed].some((id) => isSuccessor(id, memberId))
          : removed.has(memberId);
      if (!isLeft || this.#isRaising(alarm, memberId)) continue;
      this.#propose(AlarmAction.DEACTIVATE, { memberId, alarm });
    }
  }

  /** Raises CORRUPT because this member's store is corrupt and no peer can replace it. */
  damaged(error: Error): void {
    const { id, logger } = this.#options;
    if (this.#isRaising(AlarmType.CORRUPT, id) || this.#hasCorrupt(id)) return;
    logger.error("the store is damaged; raising the CORRUPT alarm", { error: error.message });
    this.#raise({ memberId: id, alarm: AlarmType.CORRUPT });
  }

  /**
   * Raises CORRUPT for a diverged member. If no state digest has a majority, `memberId` is 0n,
   * which raises the alarm for the whole cluster.
   */
  corrupt(memberId: bigint): void {
    if (this.#isRaising(AlarmType.CORRUPT, memberId) || this.#hasCorrupt(memberId)) return;
    this.#raise({ memberId, alarm: AlarmType.CORRUPT, isScoped: memberId !== 0n });
  }

  /**
   * Raises CORRUPT even if the alarm appears to be active. A quarantined member applies no entries,
   * so it would not know that the alarm was disarmed.
   */
  repeat(memberId: bigint): void {
    if (this.#isRaising(AlarmType.CORRUPT, memberId)) return;
    this.#raise({ memberId, alarm: AlarmType.CORRUPT, isScoped: true });
  }

  /**
   * Clears the cluster-wide CORRUPT alarm. Called when all voters have the same state digest again.
   */
  allAgree(): void {
    if (this.#isRaising(AlarmType.CORRUPT, 0n)) return;
    this.#options.logger.info("all voters have the same state digest; clearing the CORRUPT alarm");
    this.#propose(AlarmAction.DEACTIVATE, { memberId: 0n, alarm: AlarmType.CORRUPT });
  }

  /** This member's store was repaired: clears its CORRUPT alarm. */
  healed(): void {
    const { id } = this.#options;
    if (this.#isRaising(AlarmType.CORRUPT, id) || !this.#hasCorrupt(id)) return;
    this.#propose(AlarmAction.DEACTIVATE, { memberId: id, alarm: AlarmType.CORRUPT });
  }

  #hasCorrupt(id: bigint): boolean {
    const alarms = this.#options.state.current.alarmSet.list();
    return alarms.some((row) => row.memberId === id && row.alarm === AlarmType.CORRUPT);
  }

  #isRaising(type: number, id: bigint): boolean {
    return this.#raising.has(`${type} ${id}`);
  }

  #raise(alarm: AlarmMember): void {
    this.#propose(AlarmAction.ACTIVATE, alarm);
  }

  #propose(action: number, alarm: AlarmMember, onApplied?: () => void): void {
    const key = `${alarm.alarm} ${alarm.memberId}`;
    this.#raising.add(key);
    const settled = () => void this.#raising.delete(key);
    const done = (): void => {
      settled();
      onApplied?.();
    };
    const isOfDisk = alarm.alarm === AlarmType.NOSPACE && !this.#needsOperator;
    const refused = (): void => {
      this.#mayRaiseLate ||= isOfDisk && action === AlarmAction.ACTIVATE;
      settled();
    };
    const waiter = { done, refused };
    this.#options.proposer.propose({ kind: "alarm", alarm: { action, ...alarm } }, waiter);
  }
}
