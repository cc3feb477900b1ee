/**
 * Responds to a nearly full disk with the NOSPACE alarm, and to a leader's slow disk with a
 * leadership transfer.
 */
import { diskReserveOf, DiskSpace, type EventLog, type RepairEvent } from "#integrity";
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
 * Puts stop for the whole cluster only when the member could not go on otherwise. It needs `bytes`
 * for the WAL, `storeShare` of the store for the pages that a compaction copies, and a multiple of
 * what was put in the last second or two, since each byte goes to the WAL and to the store.
 */
const LAST_SPACE = { bytes: 8 * 1024 * 1024, storeShare: 0.1, putFactor: 6 };
const PUTS_SAMPLE_MS = 1_000;
/** Puts resume at this multiple of the space at which they stopped. */
const RESUME_FACTOR = 1.5;

export interface DiskMonitorOptions {
  readonly disk: Pick<Disk, "space">;
  readonly paths: readonly string[];
  readonly timers: Timers;
  readonly raft: Pick<RaftStatus, "committed" | "heldSinceMs" | "isLeader" | "leader" | "ownMatch">;
  readonly alarms: Pick<AlarmRaiser, "diskLow">;
  /** Whether the store is within its quota and memory. If not, NOSPACE must stop all puts. */
  readonly hasQuota: () => boolean;
  /** The size of the store, and of all that was put into it since it was opened. */
  readonly sizes: () => { readonly storeBytes: number; readonly putBytes: number };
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
  #hasSpace = false;
  /** While puts are stopped for the disk, the free space at which they resume. */
  #resumeBytes: number | undefined;
  /** The store's `putBytes` at the last two samples. */
  #puts = { older: 0, newer: 0, atMs: Number.NEGATIVE_INFINITY };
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

  /** Whether the disks have been measured, and have enough space to clear such a NOSPACE alarm. */
  hasSpace(isScoped: boolean): boolean {
    if (this.#hasSpace || isScoped) return this.#hasSpace;
    const isMeasured = this.#options.paths.every((path) => this.spaceAt(path) !== undefined);
    return isMeasured && this.#resumeBytes === undefined && !this.#isBelow(RESUME_FACTOR);
  }

  /** Called several times a second. */
  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (nowMs - this.#puts.atMs >= PUTS_SAMPLE_MS) {
      const { putBytes } = this.#options.sizes();
      this.#puts = { older: this.#puts.newer, newer: putBytes, atMs: nowMs };
    }
    // A burst of puts must not have to wait for the next check of the disk.
    if (this.#isLow && this.#resumeBytes === undefined && this.#isBelow(1)) this.#raise();
    const resumeBytes = this.#resumeBytes ?? 0;
    if (this.#disks.every(({ freeBytes }) => freeBytes >= resumeBytes))
      this.#resumeBytes = undefined;
    this.#watchLeader(nowMs);
  }

  get #disks(): DiskSpaceFound[] {
    return this.#options.paths.flatMap((path) => this.spaceAt(path) ?? []);
  }

  #lastSpaceOf({ totalBytes }: DiskSpaceFound): number {
    const { storeBytes, putBytes } = this.#options.sizes();
    const { bytes, storeShare, putFactor } = LAST_SPACE;
    const recentBytes = Math.max(0, putBytes - this.#puts.older);
    const neededBytes = bytes + storeShare * storeBytes + putFactor * recentBytes;
    return Math.min(neededBytes, diskReserveOf(totalBytes));
  }

  #isBelow(factor: number): boolean {
    return this.#disks.some((disk) => disk.freeBytes < factor * this.#lastSpaceOf(disk));
  }

  get #isScoped(): boolean {
    return this.#options.isDispensable() && this.#options.hasQuota();
  }

  /** Raises NOSPACE for this member alone if that is possible, and otherwise only if it must. */
  #raise(): void {
    const { alarms, replicas } = this.#options;
    for (const disk of this.#disks) {
      const lastBytes = this.#lastSpaceOf(disk);
      if (disk.freeBytes < lastBytes) this.#resumeBytes ??= RESUME_FACTOR * lastBytes;
    }
    const isScoped = this.#isScoped;
    if (!isScoped && this.#resumeBytes === undefined) return;
    if (!replicas.includesSelf) alarms.diskLow(isScoped);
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
    const { eventLog, raft, replicas } = this.#options;
    const isMemberScoped = this.#isScoped;
    const raised = isMemberScoped
      ? "the NOSPACE alarm is raised for this member only; a quorum of the others has space"
      : "the NOSPACE alarm will refuse puts just before the disk is full";
    this.#hasSpace = false;
    if (!this.#isLow) {
      this.#isLow = true;
      eventLog.note({
        kind: "space",
        found: `${freeBytes} bytes are free on the disk of ${path}`,
        why: `that is less than the reserve of ${reserveBytes} bytes`,
        done: replicas.includesSelf
          ? "no alarm is raised for a replica; free some space, because this replica " +
            "stops if its disk fills up"
          : raised,
      });
    }
    this.#raise();
    // Transfer leadership now. The member exits if its disk fills up, which would force an election
    // if it were still the leader.
    if (isMemberScoped && raft.isLeader && this.#mayTransfer) this.#transferLeadership();
  }

  #onSpaceRecovered(): void {
    this.#hasSpace = true;
    if (!this.#isLow) return;
    this.#isLow = false;
    this.#options.eventLog.note({
      kind: "space recovered",
      found: "the disk has free space again",
      why: "free space is at least 1.5 times the reserve",
      done: "the NOSPACE alarm is cleared, unless it has another cause",
    });
  }
}
