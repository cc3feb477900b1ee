/**
 * Repairs this member when its store is corrupt or its state differs from the majority's
 * (integrity/ detects both). It stops serving and applying, receives the leader's store, and then
 * clears its alarm.
 *
 *   healthy -> quarantined (its CORRUPT alarm is set) -> repaired (new store, applying again)
 *           -> healthy (alarm cleared)
 *
 * Its WAL and votes remain valid throughout, so it keeps taking part in Raft.
 */
import { errorText } from "../../base/index.ts";
import {
  Consistency,
  type DivergenceRange,
  type EventLog,
  type StateChain,
  writeDivergence,
} from "../../integrity/index.ts";
import type { AppliedPoint } from "../../backend/index.ts";
import { formatId } from "../../datadir/index.ts";
import type { Disk, Logger, Timers } from "../../io/index.ts";
import { AlarmType } from "../../wire/index.ts";
import type { AlarmRaiser } from "../state/alarm-raiser.ts";
import type { AppliedLog } from "../log/applied-log.ts";
import type { ClusterService } from "../cluster/cluster-service.ts";
import type { Driver } from "../replication/driver.ts";
import { ATTEST_WAIT_MS, QUARANTINE_REPEAT_MS, RESYNC_WAIT_MS } from "../limits.ts";
import type { CurrentState } from "../state/state-ref.ts";

const POLL_MS = 20;
/** So often within a day another store helps; after that what is wrong is not the data. */
export const REPAIRS_PER_DAY_MAX = 3;
const DAY_MS = 24 * 3_600_000;
/** Of what is written down about states that differ. */
const DIVERGENCE_ENTRIES_MAX = 1_000;
const DIVERGENCE_BYTES_MAX = 4 * 1024 * 1024;

export interface StateRepairOptions {
  readonly id: bigint;
  readonly state: CurrentState;
  readonly driver: Driver;
  readonly cluster: Pick<ClusterService, "changes" | "voters">;
  readonly alarms: Pick<AlarmRaiser, "allAgree" | "corrupt" | "healed" | "repeat">;
  /** A store is being put in the place of this one. */
  readonly isInstalling: () => boolean;
  /** Sends this member's store to another one. */
  readonly resync: (id: bigint) => void;
  /** What is wrong with this member's store from the start. */
  readonly damage: Error | undefined;
  readonly timers: Timers;
  readonly eventLog: EventLog;
  readonly disk: Disk;
  /** For files about states that differ. */
  readonly directory: string;
  readonly appliedLog: AppliedLog;
  readonly logger: Logger;
}

export class StateRepair {
  readonly consistency: Consistency;
  readonly #options: StateRepairOptions;
  #damage: Error | undefined;
  #wasQuarantined = false;
  #repeatAtMs: number | undefined;

  constructor(options: StateRepairOptions) {
    this.#options = options;
    this.#damage = options.damage;
    const { id, state, driver, cluster, alarms, resync, eventLog } = options;
    this.consistency = new Consistency({
      id,
      chain: (): StateChain => state.current.chain,
      doubts: () => state.current.doubts,
      isLeader: () => driver.isLeader,
      members: () => membersOf(cluster),
      quarantined: () => state.current.alarmSet.scoped,
      needsStore: (other) => driver.progressOf(other)?.state === "snapshot",
      raise: (member) => alarms.corrupt(member),
      isAllStopped: () =>
        state.current.alarmSet.isCorrupt &&
        state.current.alarmSet
          .list()
          .some((row) => row.memberId === 0n && row.alarm === AlarmType.CORRUPT),
      resume: () => alarms.allAgree(),
      handOver: (to) => this.#handOver(to),
      resync,
      note: (event) => eventLog.note(event),
      diverged: (member, range) => void this.#writeDivergence(member, range),
    });
  }

  /** Clients are refused: what this member would answer may be wrong. */
  get isQuarantined(): boolean {
    return this.consistency.isSuspect || this.#isInTrouble;
  }

  /** It would take another member's store now. */
  get wantsStore(): boolean {
    return this.isApplyHeld && !this.hasGivenUp;
  }

  /** Its store was replaced again and again: the machine is at fault, and a person is wanted. */
  get hasGivenUp(): boolean {
    return this.#options.eventLog.recent("replaced", DAY_MS) >= REPAIRS_PER_DAY_MAX;
  }

  /** Nothing is applied to a state that is going to be replaced. */
  get isApplyHeld(): boolean {
    return this.#isInTrouble && !this.#isHealed && !this.#options.isInstalling();
  }

  /** A record of this member's store is not what was written, or is gone. */
  damaged(error: Error): void {
    if (this.#damage !== undefined) return;
    this.#damage = error;
    this.#options.state.current.isReplacementStore = false;
    this.#options.eventLog.note({
      kind: "damage",
      found: error.message,
      why: "the store is corrupt",
      done: "requesting a peer's store",
    });
  }

  /** It has another store since it was quarantined. */
  get #isHealed(): boolean {
    return this.#options.state.current.isReplacementStore;
  }

  get #isInTrouble(): boolean {
    return this.#damage !== undefined || this.#isDivergent;
  }

  get #isDivergent(): boolean {
    const { scoped } = this.#options.state.current.alarmSet;
    return scoped.length > 0 && scoped.includes(this.#options.id);
  }

  tick(nowMs: number): void {
    this.consistency.tick(nowMs);
    const isInTrouble = this.#isInTrouble;
    if (isInTrouble !== this.#wasQuarantined) this.#changed(isInTrouble, nowMs);
    if (!isInTrouble) {
      // A store that came long ago, as to any follower that is far behind, heals nothing of now.
      this.#options.state.current.isReplacementStore = false;
      return;
    }
    const { driver, alarms, id, cluster } = this.#options;
    if (this.#isHealed) return alarms.healed();
    if (driver.isLeader) this.#handOver(cluster.voters.filter((other) => other !== id));
    // The alarm may have been disarmed where this member cannot see it, since it applies nothing.
    if (this.#repeatAtMs === undefined || nowMs < this.#repeatAtMs) return;
    this.#repeatAtMs = nowMs + QUARANTINE_REPEAT_MS;
    alarms.repeat(id);
  }

  #changed(isInTrouble: boolean, nowMs: number): void {
    const { eventLog, driver } = this.#options;
    const found = `applied up to index ${driver.applied}`;
    this.#wasQuarantined = isInTrouble;
    // Damage is known here alone so far.
    const delayMs = this.#isDivergent ? QUARANTINE_REPEAT_MS : 0;
    this.#repeatAtMs = isInTrouble ? nowMs + delayMs : undefined;
    if (isInTrouble) {
      const why = this.#isDivergent
        ? "its state differs from the majority's"
        : "its store is corrupt or missing";
      eventLog.note({
        kind: "quarantined",
        found,
        why,
        done: "quarantined: serving no clients until a peer's store is installed; still voting",
      });
      if (this.hasGivenUp) this.#tellHardware();
      return;
    }
    eventLog.note({
      kind: "healed",
      found,
      why: "a peer's store is installed and the alarm is cleared",
      done: "repair complete; serving clients again",
    });
    // Entries may have come that were held.
    driver.storeCaughtUp();
  }

  #tellHardware(): void {
    this.#options.eventLog.note({
      kind: "hardware",
      found: `its store was replaced ${REPAIRS_PER_DAY_MAX} times within a day`,
      why: "repeated corruption points to faulty memory, disk or controller",
      done:
        "staying in quarantine; move this member to another machine: " +
        `holdfast ctl member replace ${formatId(this.#options.id)}`,
    });
  }

  #handOver(to: readonly bigint[]): void {
    const { driver, state } = this.#options;
    const { scoped } = state.current.alarmSet;
    const { progress } = driver;
    const matchOf = (id: bigint): number => progress.get(id)?.match ?? 0;
    const sound = to.filter((id) => !scoped.includes(id));
    // One that lags would need a store, which nobody takes from this member.
    const furthest = Math.max(...sound.map(matchOf));
    const candidates = sound.filter((id) => matchOf(id) === furthest);
    // Another one in each term: the first may have lost its store as well, and hand back.
    const target = candidates[driver.term % candidates.length];
    if (target !== undefined) driver.transferLeader(target);
  }

  /** Never rejects: it is for who looks into it later. */
  async #writeDivergence(member: bigint, { after, upTo }: DivergenceRange): Promise<void> {
    const { id, state, disk, directory, appliedLog, logger } = this.#options;
    const effects = state.current.effects.of(after, upTo);
    try {
      const lo = Math.max(after + 1, upTo - DIVERGENCE_ENTRIES_MAX + 1);
      const log = appliedLog;
      const read = await log.read(lo, upTo + 1, DIVERGENCE_BYTES_MAX, log.term(lo - 1) ?? 0);
      const entries = read === "released" ? [] : read;
      const ids = { member: formatId(member), writer: formatId(id) };
      const path = await writeDivergence(disk, directory, {
        ...ids,
        after,
        upTo,
        entries,
        effects,
      });
      logger.info("wrote a divergence report", { path });
    } catch (error) {
      const text = errorText(error);
      logger.warn("cannot write the divergence report", { error: text });
    }
  }

  /**
   * Settles when others attest what this member had at `index`, or nobody contradicts it; rejects
   * when somebody does. Who is given a wrong state would be the next to attest it. While the alarm
   * of all stands somebody has another state: then nobody else may be left to ask.
   */
  async attested(index: number, to: bigint): Promise<void> {
    const { consistency } = this;
    if (await this.#within(ATTEST_WAIT_MS, () => consistency.isAttested(index, to))) return;
    const { isCorrupt } = this.#options.state.current.alarmSet;
    if (!consistency.isDoubted && (!isCorrupt || consistency.isUncontested(index, to))) return;
    throw new Error(`peers report a different state digest at index ${index}`);
  }

  /** Settles when the log here reaches `point`, so that a store of it can be gone on from. */
  async reaches({ index }: AppliedPoint): Promise<void> {
    const { driver } = this.#options;
    const isThere = (): boolean => Math.min(driver.committed, driver.durableIndex) >= index;
    if (await this.#within(RESYNC_WAIT_MS, isThere)) return;
    throw new Error(
      `the received store is at index ${index}, but the log only at ${driver.committed}`,
    );
  }

  /** Whether `isSo` became true in that time. */
  #within(waitMs: number, isSo: () => boolean): Promise<boolean> {
    const { timers } = this.#options;
    return new Promise((resolve) => {
      let waitedMs = 0;
      const look = (): void => {
        if (isSo()) return resolve(true);
        waitedMs += POLL_MS;
        if (waitedMs >= waitMs) return resolve(false);
        timers.after(POLL_MS, look);
      };
      look();
    });
  }

  /** Another store took the place of this member's. */
  storeReplaced(): void {
    const staysOut = this.#isInTrouble && this.hasGivenUp;
    if (this.#isInTrouble) {
      this.#options.eventLog.note({
        kind: "replaced",
        found: `the new store is at index ${this.#options.state.current.backend.applied.index}`,
        why: "the old store was corrupt, missing or divergent",
        done: "installed a peer's store; the old one is kept as store.damaged-*",
      });
    }
    this.consistency.storeReplaced();
    // That its log goes on again is all that a new store is for on a machine that is at fault.
    if (!staysOut) {
      this.#damage = undefined;
      this.#options.state.current.isReplacementStore = true;
    }
    this.#options.driver.storeCaughtUp();
  }
}

function membersOf({ changes }: StateRepairOptions["cluster"]): { id: bigint; isVoter: boolean }[] {
  const { voters, learners } = changes.confState;
  return [
    ...voters.map((id) => ({ id, isVoter: true })),
    ...learners.map((id) => ({ id, isVoter: false })),
  ];
}
