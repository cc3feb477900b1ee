/** Raises and clears alarms through the log, with one proposal in flight for each alarm. */
import { type AlarmSet, isSuccessor, MANUAL_NOSPACE_KEY } from "#alarm";
import type { Backend } from "#backend";
import type { LogFields, Logger } from "#io";
import {
  AlarmAction,
  type AlarmMember,
  type AlarmRequest,
  AlarmType,
  type RaftRequestHeader,
} from "#wire";
import type { Proposer } from "../replication/proposer.ts";

export interface AlarmRaiserOptions {
  readonly id: bigint;
  readonly state: {
    readonly current: {
      readonly alarmSet: Pick<AlarmSet, "isCapped" | "list">;
      readonly backend: Pick<Backend, "delete" | "get" | "put">;
      readonly compactionWorker: { readonly isFreeingSpace: boolean };
      readonly quota: { readonly limitBytes: number; readonly usedBytes: number };
    };
  };
  readonly proposer: Pick<Proposer, "propose">;
  readonly logger: Logger;
}

export class AlarmRaiser {
  readonly #options: AlarmRaiserOptions;
  /** Alarms with a proposal in flight, keyed by type and member. */
  readonly #raising = new Set<string>();
  #manual = new Set<bigint>();
  /**
   * If this member last raised NOSPACE for the quota or the key index, the cost of the write that
   * did not fit. Undefined if it was for the disk. After a restart, the cause is unknown.
   */
  refusedBytes: number | undefined = 0;

  constructor(options: AlarmRaiserOptions) {
    this.#options = options;
    this.#loadManual();
  }

  /** Raises NOSPACE because a write does not fit the quota, unless a compaction is running. */
  noSpace(costBytes = 0): void {
    const { compactionWorker, quota } = this.#options.state.current;
    // A slow member must not raise the alarm again after a compaction has cleared it.
    if (compactionWorker.isFreeingSpace) return;
    this.#usedUp("the space quota is used up", costBytes, {
      "quota-size-bytes": quota.limitBytes,
      "in-use-bytes": quota.usedBytes,
    });
  }

  /** Raises NOSPACE because the key index, leases and v2 keys have used up their memory budget. */
  noMemory(budgetBytes: number, stateBytes: number): void {
    this.#usedUp("keys, revisions and leases have used up their share of the memory limit", 0, {
      "state-limit-bytes": budgetBytes,
      "state-bytes": stateBytes,
    });
  }

  #usedUp(cause: string, costBytes: number, fields: LogFields): void {
    const { id, state, logger } = this.#options;
    if (this.#isRaising(AlarmType.NOSPACE, id) || state.current.alarmSet.isCapped) return;
    logger.warn(`${cause}; raising the NOSPACE alarm`, fields);
    this.refusedBytes = costBytes;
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
    if (known !== undefined && (this.isManual(id) || (known.isScoped ?? false) === isScoped))
      return;
    this.refusedBytes = undefined;
    const alarm = { memberId: id, alarm: AlarmType.NOSPACE };
    const raise = (): void => this.#raise({ ...alarm, isScoped });
    // Clear any cluster-wide NOSPACE first, even one that is not applied here yet: etcd members do
    // not see the member-scoped alarm that replaces it.
    if (isScoped) this.#propose(AlarmAction.DEACTIVATE, alarm, raise);
    else raise();
  }

  /**
   * Records who raised NOSPACE. A member raises it only for itself, so an entry from another member
   * comes from an operator, even if that member's release does not mark it.
   */
  applied(request: AlarmRequest, { memberPrefix }: Pick<RaftRequestHeader, "memberPrefix">): void {
    const { action, alarm, memberId, isManual = false } = request;
    if (alarm !== AlarmType.NOSPACE || action === AlarmAction.GET) return;
    if (action === AlarmAction.DEACTIVATE) this.#manual.delete(memberId);
    else if (isManual || memberPrefix !== Number(memberId & 0xffffn)) this.#manual.add(memberId);
    this.#saveManual();
  }

  /** Only a native snapshot says who raised its alarms, so what this member knows is kept too. */
  storeReplaced(): void {
    this.#loadManual();
  }

  /** Drops the marks of alarms that have ended, which a snapshot or a downgrade can leave. */
  #loadManual(): void {
    const { alarmSet, backend } = this.#options.state.current;
    const saved = backend.get("local", MANUAL_NOSPACE_KEY)?.toString();
    const raised = alarmSet.list().filter(({ alarm }) => alarm === AlarmType.NOSPACE);
    this.#manual = this.#manual
      .union(new Set(saved?.split(" ").map(BigInt)))
      .intersection(new Set(raised.map(({ memberId }) => memberId)));
    if ([...this.#manual].join(" ") !== (saved ?? "")) this.#saveManual();
  }

  #saveManual(): void {
    const { backend } = this.#options.state.current;
    if (this.#manual.size === 0) backend.delete("local", MANUAL_NOSPACE_KEY);
    else backend.put("local", MANUAL_NOSPACE_KEY, Buffer.from([...this.#manual].join(" ")));
  }

  /** Whether an operator raised NOSPACE for this ID. Only an operator may then clear it. */
  isManual(memberId: bigint): boolean {
    return memberId === 0n || this.#manual.has(memberId);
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

  /** Proposes to clear a member's NOSPACE alarm, unless a proposal for it is in flight. */
  clearNoSpace(memberId: bigint, why: string): void {
    if (this.#isRaising(AlarmType.NOSPACE, memberId)) return;
    const fields = { "member-id": memberId.toString(16) };
    this.#options.logger.info(`${why}; clearing the NOSPACE alarm`, fields);
    this.#propose(AlarmAction.DEACTIVATE, { memberId, alarm: AlarmType.NOSPACE });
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
    const waiter = { done, refused: settled };
    this.#options.proposer.propose({ kind: "alarm", alarm: { action, ...alarm } }, waiter);
  }
}
