/** Raises and clears alarms through the log, with one proposal in flight for each alarm. */
import type { Logger } from "../../io/index.ts";
import { AlarmAction, type AlarmMember, type AlarmRequest, AlarmType } from "../../wire/index.ts";
import type { Proposer } from "../replication/proposer.ts";
import type { CurrentState } from "./state-ref.ts";

export interface AlarmRaiserOptions {
  readonly id: bigint;
  readonly state: CurrentState<"alarmSet">;
  readonly proposer: Pick<Proposer, "propose">;
  readonly logger: Logger;
}

export class AlarmRaiser {
  readonly #options: AlarmRaiserOptions;
  /** On their way: type and member. */
  readonly #raising = new Set<string>();
  /** NOSPACE was last raised for the quota or by hand: an operator disarms it, as in etcd. */
  #needsOperator = false;
  /** A proposal of the disk's NOSPACE failed, and may still be committed. */
  #mayRaiseLate = false;

  constructor(options: AlarmRaiserOptions) {
    this.#options = options;
  }

  noSpace(quotaBytes: number, inUseBytes: number): void {
    const { id, state } = this.#options;
    if (this.#isRaising(AlarmType.NOSPACE, id) || state.current.alarmSet.isCapped) return;
    this.#options.logger.warn("the space quota is used up; raising the NOSPACE alarm", {
      "quota-size-bytes": quotaBytes,
      "in-use-bytes": inUseBytes,
    });
    this.#needsOperator = true;
    this.#raise({ memberId: id, alarm: AlarmType.NOSPACE });
  }

  /**
   * The disk is nearly full. While the others can go on without this member, the alarm concerns it
   * alone. May be called again.
   */
  noRoom(isScoped: boolean): void {
    const { id } = this.#options;
    const known = this.#noSpaceRow;
    if (this.#isRaising(AlarmType.NOSPACE, id)) return;
    if (known !== undefined && (this.#needsOperator || (known.isScoped ?? false) === isScoped))
      return;
    this.#needsOperator = false;
    const alarm = { memberId: id, alarm: AlarmType.NOSPACE };
    const raise = (): void => this.#raise({ ...alarm, isScoped });
    // etcd members do not see a scoped alarm, so it would not end a cluster-wide one for them.
    // One may be in the log even if it is not applied here yet.
    if (isScoped) this.#propose(AlarmAction.DEACTIVATE, alarm, raise);
    else raise();
  }

  /** An alarm entry was applied that this member did not propose before its restart. */
  applied({ action, alarm, memberId }: AlarmRequest): void {
    const isOwn = alarm === AlarmType.NOSPACE && memberId === this.#options.id;
    if (!isOwn || this.#isRaising(alarm, memberId)) return;
    if (action === AlarmAction.DEACTIVATE) this.#needsOperator = false;
    if (action === AlarmAction.ACTIVATE && !this.#mayRaiseLate) this.#needsOperator = true;
  }

  /** NOSPACE stands for this member, and free disk space does not clear it. */
  get needsOperator(): boolean {
    return this.#needsOperator && this.hasNoSpace;
  }

  /** NOSPACE stands for this member. */
  get hasNoSpace(): boolean {
    return this.#noSpaceRow !== undefined;
  }

  get #noSpaceRow(): AlarmMember | undefined {
    const { id, state } = this.#options;
    const isOwn = (row: AlarmMember) => row.memberId === id && row.alarm === AlarmType.NOSPACE;
    return state.current.alarmSet.list().find(isOwn);
  }

  /** There is room again. True when the disk's alarm is gone; else to be called again. */
  roomBack(): boolean {
    const { id } = this.#options;
    if (this.#needsOperator) return true;
    // One that is on its way would come after it was found gone.
    if (this.#isRaising(AlarmType.NOSPACE, id)) return false;
    if (!this.hasNoSpace) return true;
    this.#clearNoSpace(id);
    return false;
  }

  #clearNoSpace(id: bigint): void {
    this.#propose(AlarmAction.DEACTIVATE, { memberId: id, alarm: AlarmType.NOSPACE });
  }

  /** Who was removed takes back none of its alarms. To be called by the leader, again and again. */
  clearRemoved(isRemoved: (id: bigint) => boolean): void {
    for (const { memberId, alarm } of this.#options.state.current.alarmSet.list()) {
      // The third kind is of a removed member by its nature: its successor clears it.
      const isOfDisk = alarm === AlarmType.NOSPACE || alarm === AlarmType.CORRUPT;
      if (!isOfDisk || !isRemoved(memberId) || this.#isRaising(alarm, memberId)) continue;
      this.#propose(AlarmAction.DEACTIVATE, { memberId, alarm });
    }
  }

  /** What this member has is damaged, and nobody else has it. */
  damaged(error: Error): void {
    const { id, logger } = this.#options;
    if (this.#isRaising(AlarmType.CORRUPT, id) || this.#hasCorrupt(id)) return;
    logger.error("the store is damaged; raising the CORRUPT alarm", { error: error.message });
    this.#raise({ memberId: id, alarm: AlarmType.CORRUPT });
  }

  /** A member's state differs from that of the majority; 0n = nobody can tell whose is right. */
  corrupt(memberId: bigint): void {
    if (this.#isRaising(AlarmType.CORRUPT, memberId) || this.#hasCorrupt(memberId)) return;
    this.#raise({ memberId, alarm: AlarmType.CORRUPT, isScoped: memberId !== 0n });
  }

  /** Again, since the alarm that is in this member's table may be gone elsewhere. */
  repeat(memberId: bigint): void {
    if (this.#isRaising(AlarmType.CORRUPT, memberId)) return;
    this.#raise({ memberId, alarm: AlarmType.CORRUPT, isScoped: true });
  }

  /** All voters have the same state again: clears the CORRUPT alarm for all members. */
  allAgree(): void {
    if (this.#isRaising(AlarmType.CORRUPT, 0n)) return;
    this.#options.logger.info("all voters have the same state digest; clearing the CORRUPT alarm");
    this.#propose(AlarmAction.DEACTIVATE, { memberId: 0n, alarm: AlarmType.CORRUPT });
  }

  /** This member has a sound state again. */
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
