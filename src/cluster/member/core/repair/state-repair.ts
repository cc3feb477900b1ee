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
import { errorText, parentOf } from "#base";
import {
  Consistency,
  type DivergenceRange,
  type EventLog,
  isDamage,
  type StateChain,
  writeDivergence,
} from "#integrity";
import type { AppliedPoint } from "#backend";
import { formatId } from "#datadir";
import type { Disk, Logger, Timers } from "#io";
import { AlarmType } from "#wire";
import type { MatchIndexes } from "../cluster/cluster-changes.ts";
import type { AlarmRaiser } from "../cluster/alarm-raiser.ts";
import type { AppliedLog } from "../log/applied-log.ts";
import type { Lifecycle } from "../common/lifecycle.ts";
import type { Driver } from "../replication/driver.ts";
import {
  DIGEST_WAIT_HEARTBEATS,
  DIGEST_WAIT_MS_MIN,
  QUARANTINE_REPEAT_MS,
  RESYNC_WAIT_MS,
} from "../common/limits.ts";
import type { MemberSettings } from "../common/settings.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { RaftStatus } from "../replication/raft-status.ts";
import type { Distance } from "../replication/round-trips.ts";
import type { ConfStates } from "../log/conf-states.ts";

const POLL_MS = 20;
/** After this many store replacements in a day, the hardware is presumed faulty. */
export const REPAIRS_PER_DAY_MAX = 3;
const DAY_MS = 24 * 3_600_000;
/** Limits on the entries in a divergence report. */
const DIVERGENCE_ENTRIES_MAX = 1_000;
const DIVERGENCE_BYTES_MAX = 4 * 1024 * 1024;

export interface StateRepairOptions {
  readonly id: bigint;
  readonly state: CurrentState;
  readonly driver: Pick<Driver, "transferLeader">;
  readonly raft: MatchIndexes &
    Pick<RaftStatus, "applied" | "committed" | "durableIndex" | "isLeader" | "progressOf" | "term">;
  readonly distance: Pick<Distance, "roundTrips">;
  readonly lifecycle: Pick<Lifecycle, "fail">;
  readonly settings: Pick<MemberSettings, "heartbeatMs">;
  readonly confStates: ConfStates;
  readonly alarms: Pick<AlarmRaiser, "allAgree" | "corrupt" | "damaged" | "healed" | "repeat">;
  /** Corruption that was found in the store at startup. */
  readonly damage: Error | undefined;
  readonly timers: Timers;
  readonly eventLog: Pick<EventLog, "note" | "recent">;
  readonly disk: Disk;
  /** Divergence reports are written beside the store. */
  readonly paths: { readonly store: string };
  readonly appliedLog: Pick<AppliedLog, "read">;
  readonly logger: Logger;
}

export class StateRepair {
  /** Called on the leader to send its store to the quarantined member `id`. */
  onResync: ((id: bigint) => void) | undefined;
  /** Called when `needsStore` may have become false, so that applying entries can resume. */
  onResumed: (() => void) | undefined;
  readonly consistency: Consistency;
  readonly #options: StateRepairOptions;
  #damage: Error | undefined;
  /**
   * The index up to which a store that is rebuilt from the WAL replays the log. Until the replay
   * reaches it, this member's CORRUPT alarm is ignored, since a later entry may clear the alarm.
   */
  #rebuiltAtIndex: number;
  #wasQuarantined = false;
  #repeatAtMs: number | undefined;

  constructor(options: StateRepairOptions) {
    this.#options = options;
    this.#damage = options.damage;
    const { id, state, raft, confStates, alarms, eventLog } = options;
    const isRebuilding = state.current.machine.appliedIndex === 0 && options.damage === undefined;
    if (isRebuilding && raft.committed > 0) state.current.rebuiltAtIndex = raft.committed;
    this.#rebuiltAtIndex = state.current.rebuiltAtIndex;
    this.consistency = new Consistency({
      id,
      chain: (): StateChain => state.current.chain,
      unresolvedMismatches: () => state.current.unresolvedMismatches,
      isLeader: () => raft.isLeader,
      undecidedMsMax: () => this.#digestWaitMs(),
      members: () => confStates.members(),
      quarantined: () => state.current.alarmSet.scoped,
      needsStore: (other) => raft.progressOf(other)?.state === "snapshot",
      raise: (member) => alarms.corrupt(member),
      isAllStopped: () =>
        state.current.alarmSet.isCorrupt &&
        state.current.alarmSet
          .list()
          .some((row) => row.memberId === 0n && row.alarm === AlarmType.CORRUPT),
      resume: () => alarms.allAgree(),
      transferLeadership: (to) => this.#transferLeadership(to),
      resync: (other) => this.onResync?.(other),
      note: (event) => eventLog.note(event),
      diverged: (member, range) => void this.#writeDivergence(member, range),
    });
  }

  /** Whether client requests are rejected, because this member's responses could be wrong. */
  get isQuarantined(): boolean {
    return this.consistency.isSuspect || this.#isFaulty;
  }

  /**
   * Whether the store is corrupt. Unlike a divergence, corruption is detected before any client
   * gets a wrong response.
   */
  get isCorrupt(): boolean {
    return this.#damage !== undefined;
  }

  /** Whether this member is waiting for a peer's store. */
  get wantsStore(): boolean {
    return this.needsStore && !this.hasGivenUp;
  }

  /**
   * Whether repairs have stopped because the store was replaced too often in a day. The hardware is
   * then suspect, and an operator must act.
   */
  get hasGivenUp(): boolean {
    return this.#options.eventLog.recent("replaced", DAY_MS) >= REPAIRS_PER_DAY_MAX;
  }

  /**
   * Whether the store must be replaced. No entries are applied to such a store, except while a
   * snapshot is being installed.
   */
  get needsStore(): boolean {
    return this.#isFaulty && !this.#isRepaired;
  }

  /** Whether the cluster has no voter other than this member. */
  get isAlone(): boolean {
    return this.#options.confStates.current.voters.every((id) => id === this.#options.id);
  }

  /**
   * Handles corruption found in the store. Starts a repair from a peer if possible, and otherwise
   * raises the CORRUPT alarm.
   */
  report(error: Error): void {
    if (!this.tryRepair(error)) this.#options.alarms.damaged(error);
  }

  /** Repairs a corrupt store from a peer, or else stops the member. */
  repairOrFail(error: Error): void {
    if (!this.tryRepair(error)) this.#options.lifecycle.fail(error);
  }

  /**
   * Starts a repair and returns true if `error` is store corruption and the cluster has another
   * voter to copy the store from.
   */
  tryRepair(error: Error): boolean {
    if (!isDamage(error) || this.isAlone) return false;
    this.damaged(error);
    return true;
  }

  /** Reports a corrupt or missing record in this member's store. */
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

  /** Whether the store has been replaced since the quarantine began. */
  get #isRepaired(): boolean {
    return this.#options.state.current.isReplacementStore;
  }

  get #isFaulty(): boolean {
    return this.#damage !== undefined || this.#isDivergent;
  }

  get #isDivergent(): boolean {
    const { alarmSet, machine } = this.#options.state.current;
    if (alarmSet.scoped.length === 0 || machine.appliedIndex < this.#rebuiltAtIndex) return false;
    return alarmSet.scoped.includes(this.#options.id);
  }

  tick(nowMs: number): void {
    this.consistency.tick(nowMs);
    const isFaulty = this.#isFaulty;
    if (isFaulty !== this.#wasQuarantined) this.#quarantineChanged(isFaulty, nowMs);
    if (!isFaulty) {
      // A snapshot received while healthy must not count as the repair of a later fault.
      this.#options.state.current.isReplacementStore = false;
      return;
    }
    const { raft, alarms, id, confStates } = this.#options;
    const { voters } = confStates.current;
    if (this.#isRepaired) return alarms.healed();
    if (raft.isLeader) this.#transferLeadership(voters.filter((other) => other !== id));
    // Keep raising the CORRUPT alarm. A quarantined member applies no entries, so it would not
    // notice if an operator disarmed the alarm.
    if (this.#repeatAtMs === undefined || nowMs < this.#repeatAtMs) return;
    this.#repeatAtMs = nowMs + QUARANTINE_REPEAT_MS;
    alarms.repeat(id);
  }

  #quarantineChanged(isFaulty: boolean, nowMs: number): void {
    const { eventLog, raft } = this.#options;
    const found = `this member has applied up to index ${raft.applied}`;
    this.#wasQuarantined = isFaulty;
    // Only this member knows of local corruption, so raise the alarm at once.
    const delayMs = this.#isDivergent ? QUARANTINE_REPEAT_MS : 0;
    this.#repeatAtMs = isFaulty ? nowMs + delayMs : undefined;
    if (isFaulty) {
      const why = this.#isDivergent
        ? "its state differs from the majority's"
        : "its store is corrupt or missing";
      eventLog.note({
        kind: "quarantined",
        found,
        why,
        done: "quarantined: forwarding calls until a peer's store is installed; still voting",
      });
      if (this.hasGivenUp) this.#reportFaultyHardware();
      return;
    }
    eventLog.note({
      kind: "healed",
      found,
      why: "a peer's store is installed and the alarm is cleared",
      done: "repair complete; serving clients again",
    });
    this.onResumed?.();
  }

  #reportFaultyHardware(): void {
    this.#options.eventLog.note({
      kind: "hardware",
      found: `its store was replaced ${REPAIRS_PER_DAY_MAX} times within a day`,
      why: "repeated corruption points to faulty memory, disk or controller",
      done:
        "staying in quarantine; move this member to another machine: " +
        `holdfast ctl member replace ${formatId(this.#options.id)}`,
    });
  }

  #transferLeadership(to: readonly bigint[]): void {
    const { driver, raft, state } = this.#options;
    const { scoped } = state.current.alarmSet;
    const { progress } = raft;
    const matchOf = (id: bigint): number => progress.get(id)?.match ?? 0;
    const sound = to.filter((id) => !scoped.includes(id));
    // Pick an up-to-date new leader: a lagging one could need a snapshot of this untrusted store.
    const furthest = Math.max(...sound.map(matchOf));
    const candidates = sound.filter((id) => matchOf(id) === furthest);
    // Vary the choice by term, so that a retry can pick another peer. A peer that has also lost its
    // store would just transfer leadership back.
    const target = candidates[raft.term % candidates.length];
    if (target !== undefined) driver.transferLeader(target);
  }

  /** Writes a divergence report. Never rejects, since the report is only a debugging aid. */
  async #writeDivergence(member: bigint, { after, upTo }: DivergenceRange): Promise<void> {
    const { id, state, disk, paths, appliedLog, logger } = this.#options;
    const effects = state.current.effects.of(after, upTo);
    try {
      const lo = Math.max(after + 1, upTo - DIVERGENCE_ENTRIES_MAX + 1);
      const read = await appliedLog.read(lo, upTo + 1, DIVERGENCE_BYTES_MAX);
      const entries = read === "released" ? [] : read;
      const ids = { member: formatId(member), writer: formatId(id) };
      const path = await writeDivergence(disk, parentOf(paths.store), {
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
   * Checks this member's state before its store is sent to `to`. Copying a wrong state to a second
   * member could give that state a majority.
   *
   * Resolves once a quorum confirms the digest at `index`. After a timeout, resolves if there is no
   * unresolved mismatch, and otherwise rejects. Under the cluster-wide CORRUPT alarm, it also
   * rejects if a remaining voter could contradict this state.
   */
  async attested(index: number, to: bigint): Promise<void> {
    const { consistency } = this;
    if (await this.#within(this.#digestWaitMs(), () => consistency.isAttested(index, to))) return;
    const { isCorrupt } = this.#options.state.current.alarmSet;
    if (!consistency.hasUnresolvedMismatch && (!isCorrupt || consistency.isUncontested(index, to)))
      return;
    throw new Error(`peers report a different state digest at index ${index}`);
  }

  /** How long to wait for followers' digests, which arrive in heartbeat responses. */
  #digestWaitMs(): number {
    const { settings, distance } = this.#options;
    const reportMs = settings.heartbeatMs + distance.roundTrips.farthestMs;
    return Math.max(DIGEST_WAIT_MS_MIN, DIGEST_WAIT_HEARTBEATS * reportMs);
  }

  /** Resolves once the log is committed and durable up to a received store's applied index. */
  async reaches({ index }: AppliedPoint): Promise<void> {
    const { raft } = this.#options;
    const isThere = (): boolean => Math.min(raft.committed, raft.durableIndex) >= index;
    if (await this.#within(RESYNC_WAIT_MS, isThere)) return;
    throw new Error(
      `the received store is at index ${index}, but the log only at ${raft.committed}`,
    );
  }

  /** Polls `condition`, and resolves to whether it became true within `waitMs`. */
  #within(waitMs: number, condition: () => boolean): Promise<boolean> {
    const { timers } = this.#options;
    return new Promise((resolve) => {
      let waitedMs = 0;
      const poll = (): void => {
        if (condition()) return resolve(true);
        waitedMs += POLL_MS;
        if (waitedMs >= waitMs) return resolve(false);
        timers.after(POLL_MS, poll);
      };
      poll();
    });
  }

  /** Called after this member's store was replaced. */
  storeReplaced(): void {
    const staysQuarantined = this.#isFaulty && this.hasGivenUp;
    if (this.#isFaulty) {
      this.#options.eventLog.note({
        kind: "replaced",
        found: `the new store is at index ${this.#options.state.current.backend.applied.index}`,
        why: "the old store was corrupt, missing or divergent",
        done: "installed a peer's store; the old one is kept as store.damaged-*",
      });
    }
    this.consistency.storeReplaced();
    this.#rebuiltAtIndex = 0;
    // On faulty hardware the member stays quarantined; the new store only lets it apply entries.
    if (!staysQuarantined) {
      this.#damage = undefined;
      this.#options.state.current.isReplacementStore = true;
    }
    this.onResumed?.();
  }
}
