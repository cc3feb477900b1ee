/**
 * Responds to a nearly full disk with the NOSPACE alarm, and to a leader's slow disk with a
 * leadership transfer.
 */
import { DiskSpace, type EventLog, type RepairEvent } from "#integrity";
import { NONE } from "#raft";
import type { Disk, DiskSpaceFound, Timers } from "#io";
import type { AlarmRaiser } from "../cluster/alarm-raiser.ts";
import type { RaftStatus } from "../replication/raft-status.ts";

/**
 * A leader transfers leadership if its WAL lags behind the commit index and makes no progress for
 * this many election timeouts.
 */
const BEHIND_ELECTION_TIMEOUTS = 1;
/**
 * A leader also transfers leadership if requests have waited for its disk for this many election
 * timeouts, even though the other members' disks may be just as slow.
 */
const BLOCKING_ELECTION_TIMEOUTS = 2;
/** Delay before a leadership transfer is retried, if the same disk write is still pending. */
const RETRY_ELECTION_TIMEOUTS = 2;
/**
 * Minimum time between leadership transfers. If the members share one slow disk, they would
 * otherwise keep passing leadership around.
 */
const TRANSFER_INTERVAL_MS = 60_000;
/**
 * How long to keep clearing NOSPACE after disk space has recovered, counting only time with a
 * leader. Clearing it once is not enough: a proposal to raise the alarm may have timed out and
 * still be committed later.
 */
const LATE_ALARM_MS = 10_000;
const WITHIN_LIMITS = ", and the store is within its quota and the memory limit";

export interface DiskMonitorOptions {
  readonly disk: Pick<Disk, "space">;
  readonly paths: readonly string[];
  readonly timers: Timers;
  readonly raft: Pick<RaftStatus, "committed" | "heldSinceMs" | "isLeader" | "leader" | "ownMatch">;
  readonly alarms: Pick<AlarmRaiser, "hasNoSpace" | "needsOperator" | "diskLow" | "diskRecovered">;
  /** Whether the store is within its quota and memory. If not, NOSPACE must not be cleared. */
  readonly hasQuota: () => boolean;
  /** Whether a quorum remains if this member can accept no more writes. */
  readonly isDispensable: () => boolean;
  /**
   * Whether this member is a replica. Replicas do not raise NOSPACE, since etcd's tools treat any
   * alarm as a fault of every member.
   */
  readonly replicas: { readonly includesSelf: boolean };
  readonly tryTransferLeadership: () => Promise<void>;
  /** Whether there is no other voter to transfer leadership to. */
  readonly isAlone: () => boolean;
  readonly electionTimeoutMs: number;
  readonly eventLog: Pick<EventLog, "note"> & {
    readonly rows: readonly Pick<RepairEvent, "kind">[];
  };
}

export class DiskMonitor {
  readonly #options: DiskMonitorOptions;
  readonly #space: DiskSpace;
  #isLow: boolean;
  /** Whether the last check found enough free space. */
  #hasSpace = false;
  /** Whether the NOSPACE alarm is being cleared. */
  #isClearing = false;
  /** Since when the NOSPACE alarm has been absent while there was a leader. */
  #goneSinceMs: number | undefined;
  #transferredAtMs = Number.NEGATIVE_INFINITY;
  #nowMs = 0;
  /** The local durable index at the last tick, and since when it has been stalled there. */
  #durable = { index: 0, sinceMs: 0 };

  constructor(options: DiskMonitorOptions) {
    this.#options = options;
    const { disk, paths, timers, eventLog } = options;
    const last = eventLog.rows.findLast(
      ({ kind }) => kind === "space" || kind === "space recovered",
    );
    this.#isLow = last?.kind === "space";
    this.#space = new DiskSpace({
      disk,
      paths,
      timers,
      // Assume that space was low before the restart: a full disk may have left no record of it.
      wasLow: true,
      onLow: (path, freeBytes, reserveBytes) => this.#onLowSpace(path, freeBytes, reserveBytes),
      onRecovered: () => this.#onSpaceRecovered(),
    });
  }

  get isLow(): boolean {
    return this.#isLow;
  }

  /** Whether the disk is nearly full, and free space there is all that NOSPACE needs to clear. */
  get isOnlyCause(): boolean {
    const { alarms, hasQuota } = this.#options;
    return this.#isLow && !alarms.needsOperator && hasQuota();
  }

  /** Called several times a second. */
  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#isClearing) this.#clear(nowMs);
    this.#watchLeader(nowMs);
  }

  #clear(nowMs: number): void {
    const { alarms, raft } = this.#options;
    // Restart the wait if there is no leader: a proposal to raise the alarm could stay uncommitted
    // until a leader is elected.
    if (!alarms.diskRecovered() || raft.leader === NONE) {
      this.#goneSinceMs = undefined;
      return;
    }
    this.#goneSinceMs ??= nowMs;
    this.#isClearing = nowMs - this.#goneSinceMs < LATE_ALARM_MS;
  }

  #watchLeader(nowMs: number): void {
    const { electionTimeoutMs, eventLog, isAlone } = this.#options;
    const behindMs = nowMs - this.#behindSinceMs(nowMs);
    const heldMs = Math.max(behindMs, nowMs - this.#blockingSinceMs(nowMs));
    const isSlow =
      behindMs >= BEHIND_ELECTION_TIMEOUTS * electionTimeoutMs ||
      heldMs >= BLOCKING_ELECTION_TIMEOUTS * electionTimeoutMs;
    if (!isSlow || isAlone()) return;
    const triedMs = nowMs - this.#transferredAtMs;
    if (triedMs < behindMs && triedMs >= RETRY_ELECTION_TIMEOUTS * electionTimeoutMs) {
      return this.#transferLeadership();
    }
    if (!this.#mayTransfer) return;
    const { committed, ownMatch } = this.#options.raft;
    eventLog.note({
      kind: "slow disk",
      found: `a disk write on the leader has been pending for ${heldMs} ms`,
      why:
        ownMatch < committed
          ? `followers have written up to index ${committed}, this member up to ${ownMatch}`
          : "client requests are waiting for the WAL or the store",
      done: "transferring leadership",
    });
    this.#transferLeadership();
  }

  get #mayTransfer(): boolean {
    return this.#nowMs - this.#transferredAtMs >= TRANSFER_INTERVAL_MS;
  }

  #transferLeadership(): void {
    this.#transferredAtMs = this.#nowMs;
    void this.#options.tryTransferLeadership();
  }

  /** Since when this leader's WAL has been stalled behind the commit index; else `nowMs`. */
  #behindSinceMs(nowMs: number): number {
    const { isLeader, committed, ownMatch } = this.#options.raft;
    if (!isLeader || ownMatch !== this.#durable.index || ownMatch >= committed) {
      this.#durable = { index: ownMatch, sinceMs: nowMs };
    }
    return this.#durable.sinceMs;
  }

  /** Since when client requests have been blocked on this leader's disk; else `nowMs`. */
  #blockingSinceMs(nowMs: number): number {
    const { isLeader, heldSinceMs } = this.#options.raft;
    return isLeader && heldSinceMs !== undefined ? heldSinceMs : nowMs;
  }

  /** The disk space at `path` as of the last check; undefined if it failed or has not run yet. */
  spaceAt(path: string): DiskSpaceFound | undefined {
    return this.#space.found.get(path);
  }

  close(): void {
    this.#space.close();
  }

  #onLowSpace(path: string, freeBytes: number, reserveBytes: number): void {
    const { alarms, eventLog, raft, isDispensable, hasQuota, replicas } = this.#options;
    const isMemberScoped = isDispensable() && hasQuota();
    const raised = isMemberScoped
      ? "the NOSPACE alarm is raised for this member only; a quorum of the others has space"
      : "the NOSPACE alarm is raised: writes that need space are rejected";
    this.#hasSpace = false;
    this.#isClearing = false;
    if (!this.#isLow) {
      this.#isLow = true;
      eventLog.note({
        kind: "space",
        found: `${freeBytes} bytes are free on the disk of ${path}`,
        why: `${reserveBytes} bytes are reserved for deletes, compactions and leases`,
        done: replicas.includesSelf
          ? "no alarm is raised for a replica; free some space, because this replica " +
            "stops if its disk fills up"
          : raised,
      });
    }
    if (!replicas.includesSelf) alarms.diskLow(isMemberScoped);
    // Transfer leadership now. The member exits if its disk fills up, which would force an election
    // if it were still the leader.
    if (isMemberScoped && raft.isLeader && this.#mayTransfer) this.#transferLeadership();
  }

  /**
   * Clears a stale NOSPACE alarm, which was proposed before a restart but committed only after the
   * first disk check had found enough space.
   */
  oldAlarm(): void {
    const { alarms, hasQuota } = this.#options;
    if (this.#hasSpace && alarms.hasNoSpace) this.#startClearing(hasQuota());
  }

  #startClearing(isOurs: boolean): void {
    this.#isClearing = isOurs;
    this.#goneSinceMs = undefined;
  }

  #onSpaceRecovered(): void {
    const { hasQuota, eventLog, alarms } = this.#options;
    this.#hasSpace = true;
    if (!this.#isLow && (!alarms.hasNoSpace || alarms.needsOperator)) return;
    const wasLow = this.#isLow;
    this.#isLow = false;
    const isOurs = hasQuota() && !alarms.needsOperator;
    this.#startClearing(isOurs);
    eventLog.note({
      kind: "space recovered",
      found: wasLow ? "the disk has free space again" : "NOSPACE was raised before this start",
      why: `free space is at least 1.5 times the reserve${isOurs ? WITHIN_LIMITS : ""}`,
      done: isOurs
        ? "the NOSPACE alarm is cleared"
        : "the NOSPACE alarm stays: the quota or the memory limit is reached, or it was raised " +
          "by hand",
    });
  }
}
