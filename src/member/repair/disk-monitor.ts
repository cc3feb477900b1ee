/**
 * Responds to a nearly full disk with the NOSPACE alarm, and to a leader's slow disk with a
 * leadership transfer.
 */
import { DiskSpace, type EventLog } from "../../integrity/index.ts";
import { NONE } from "../../raft/index.ts";
import type { Disk, Timers } from "../../io/index.ts";
import type { AlarmRaiser } from "../state/alarm-raiser.ts";
import type { Driver } from "../replication/driver.ts";

/** A leader whose own disk holds the cluster up for this many election timeouts hands over. */
const SLOW_ELECTION_TIMEOUTS = 2;
/** Not again before this: the others' disks may be the same one. */
const HAND_OVER_REST_MS = 60_000;
/** An alarm whose raising was given up may still come: it is looked for so long, under a leader. */
const LATE_ALARM_MS = 10_000;

export interface DiskMonitorOptions {
  readonly disk: Disk;
  readonly paths: readonly string[];
  readonly timers: Timers;
  readonly driver: Pick<Driver, "committed" | "heldSinceMs" | "isLeader" | "leader" | "ownMatch">;
  readonly alarms: Pick<AlarmRaiser, "hasNoSpace" | "needsOperator" | "noRoom" | "roomBack">;
  /** Whether the quota leaves room; else the alarm is not this one's to clear. */
  readonly hasQuota: () => boolean;
  /** Enough others go on when this member can take no more writes. */
  readonly isDispensable: () => boolean;
  readonly stepAside: () => Promise<void>;
  /** There is nobody to hand over to. */
  readonly isAlone: () => boolean;
  readonly electionTimeoutMs: number;
  readonly eventLog: EventLog;
}

export class DiskMonitor {
  readonly #options: DiskMonitorOptions;
  readonly #space: DiskSpace;
  #isLow: boolean;
  /** As the last look at the disk found it. */
  #hasRoom = false;
  /** The alarm is to go. */
  #isClearing = false;
  /** Since when it is gone. */
  #goneSinceMs: number | undefined;
  #handedOverAtMs = Number.NEGATIVE_INFINITY;
  #nowMs = 0;
  /** What was durable here when it was looked at last, and since when it is that. */
  #durable = { index: 0, sinceMs: 0 };

  constructor(options: DiskMonitorOptions) {
    this.#options = options;
    const { disk, paths, timers, eventLog } = options;
    const last = eventLog.rows.findLast(({ kind }) => kind === "space" || kind === "room");
    this.#isLow = last?.kind === "space";
    this.#space = new DiskSpace({
      disk,
      paths,
      timers,
      // On a full disk the journal may not have taken it.
      wasLow: true,
      onLow: (path, freeBytes, reserveBytes) => this.#low(path, freeBytes, reserveBytes),
      onBack: () => this.#back(),
    });
  }

  /** Several times a second. */
  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#isClearing) this.#clear(nowMs);
    this.#watchLeader(nowMs);
  }

  #clear(nowMs: number): void {
    const { alarms, driver } = this.#options;
    // While nobody leads, what is on its way stays there.
    if (!alarms.roomBack() || driver.leader === NONE) {
      this.#goneSinceMs = undefined;
      return;
    }
    this.#goneSinceMs ??= nowMs;
    this.#isClearing = nowMs - this.#goneSinceMs < LATE_ALARM_MS;
  }

  #watchLeader(nowMs: number): void {
    const { electionTimeoutMs, eventLog, isAlone } = this.#options;
    const sinceMs = Math.min(this.#behindSinceMs(nowMs), this.#holdsUpSinceMs(nowMs));
    const heldMs = nowMs - sinceMs;
    if (heldMs < SLOW_ELECTION_TIMEOUTS * electionTimeoutMs || isAlone()) return;
    if (!this.#isHandOverDue) return;
    const { committed, ownMatch } = this.#options.driver;
    eventLog.note({
      kind: "slow disk",
      found: `a disk write on the leader has been pending for ${heldMs} ms`,
      why:
        ownMatch < committed
          ? `followers have written up to index ${committed}, this member up to ${ownMatch}`
          : "client requests are waiting for the WAL or the store",
      done: "transferring leadership",
    });
    this.#handOver();
  }

  get #isHandOverDue(): boolean {
    return this.#nowMs - this.#handedOverAtMs >= HAND_OVER_REST_MS;
  }

  #handOver(): void {
    this.#handedOverAtMs = this.#nowMs;
    void this.#options.stepAside();
  }

  /** A majority without this member has more than this one has written. */
  #behindSinceMs(nowMs: number): number {
    const { isLeader, committed, ownMatch } = this.#options.driver;
    if (!isLeader || ownMatch !== this.#durable.index || ownMatch >= committed) {
      this.#durable = { index: ownMatch, sinceMs: nowMs };
    }
    return this.#durable.sinceMs;
  }

  /** Nobody else can go on without what this member has to write first. */
  #holdsUpSinceMs(nowMs: number): number {
    const { isLeader, heldSinceMs } = this.#options.driver;
    return isLeader && heldSinceMs !== undefined ? heldSinceMs : nowMs;
  }

  close(): void {
    this.#space.close();
  }

  #low(path: string, freeBytes: number, reserveBytes: number): void {
    const { alarms, eventLog, driver, isDispensable, hasQuota } = this.#options;
    const isOfOne = isDispensable() && hasQuota();
    this.#hasRoom = false;
    this.#isClearing = false;
    if (!this.#isLow) {
      this.#isLow = true;
      eventLog.note({
        kind: "space",
        found: `${freeBytes} bytes are free on the disk of ${path}`,
        why: `${reserveBytes} bytes are reserved for deletes, compactions and leases`,
        done: isOfOne
          ? "the NOSPACE alarm is raised for this member only; a quorum of the others has space"
          : "the NOSPACE alarm is raised: writes that need space are rejected",
      });
    }
    alarms.noRoom(isOfOne);
    // It ends when nothing is left, and the others should not have to elect a leader then.
    if (isOfOne && driver.isLeader && this.#isHandOverDue) this.#handOver();
  }

  /** What was raised before a restart may be committed when the disk has long been looked at. */
  oldAlarm(): void {
    const { alarms, hasQuota } = this.#options;
    if (this.#hasRoom && alarms.hasNoSpace) this.#startClearing(hasQuota());
  }

  #startClearing(isOurs: boolean): void {
    this.#isClearing = isOurs;
    this.#goneSinceMs = undefined;
  }

  #back(): void {
    const { hasQuota, eventLog, alarms } = this.#options;
    this.#hasRoom = true;
    if (!this.#isLow && (!alarms.hasNoSpace || alarms.needsOperator)) return;
    this.#isLow = false;
    const isOurs = hasQuota() && !alarms.needsOperator;
    this.#startClearing(isOurs);
    eventLog.note({
      kind: "room",
      found: "the disk has free space again",
      why: "free space is at least 1.5 times the reserve",
      done: isOurs
        ? "the NOSPACE alarm is cleared"
        : "the NOSPACE alarm stays: the quota is used up, or it was raised by hand",
    });
  }
}
