/**
 * Clears NOSPACE when its cause has gone. It acts on the alarms that are active, so it also covers
 * one that was committed late, or came with a snapshot or a restore.
 */
import type { AlarmSet } from "#alarm";
import type { PeerNetwork } from "#peer-api";
import { NONE } from "#raft";
import { type AlarmMember, AlarmType } from "#wire";
import type { AlarmRaiser } from "../cluster/alarm-raiser.ts";
import type { RaftStatus } from "../replication/raft-status.ts";

/**
 * Two things keep an alarm for the quota or the key index from flapping: their use must fall below
 * this share, including the write that was refused, and the alarm stays for at least HOLD_MS.
 */
const CLEARED_SHARE = 0.9;
const HOLD_MS = 5_000;
/**
 * The leader clears the alarm of a member that has been disconnected for this long, since that
 * member cannot. If it returns without space, it raises the alarm again.
 */
const ABSENT_MS = 30_000;

export interface SpaceAlarmClearerOptions {
  readonly id: bigint;
  readonly state: { readonly current: { readonly alarmSet: Pick<AlarmSet, "list"> } };
  readonly raft: Pick<RaftStatus, "isLeader" | "leader">;
  readonly network: Pick<PeerNetwork, "connectedSinceMs">;
  readonly alarms: Pick<AlarmRaiser, "clearNoSpace" | "isManual" | "refusedBytes">;
  readonly hasDiskSpace: (isScoped: boolean) => boolean;
  /** Whether a write stays within `share` of the quota and of the key index's memory. */
  readonly hasCapacity: (costBytes: number, share: number) => boolean;
}

export class SpaceAlarmClearer {
  readonly #options: SpaceAlarmClearerOptions;
  /** For each alarm that this member may clear, since when that has been so. */
  #sinceMs = new Map<bigint, number>();

  constructor(options: SpaceAlarmClearerOptions) {
    this.#options = options;
  }

  /** Whether the quota and the key index allow this member's own alarm to be cleared. */
  get hasCapacity(): boolean {
    const { alarms, hasCapacity } = this.#options;
    const { refusedBytes } = alarms;
    return refusedBytes === undefined
      ? hasCapacity(0, 1)
      : hasCapacity(refusedBytes, CLEARED_SHARE);
  }

  /** Called several times a second. */
  tick(nowMs: number): void {
    const { id, raft, alarms, hasDiskSpace, hasCapacity } = this.#options;
    const clearable = this.#clearable();
    if (clearable.length === 0) return this.#sinceMs.clear();
    const before = this.#sinceMs;
    this.#sinceMs = new Map();
    for (const { memberId, isScoped = false } of clearable) {
      const sinceMs = before.get(memberId) ?? nowMs;
      this.#sinceMs.set(memberId, sinceMs);
      if (raft.leader === NONE || !hasDiskSpace(isScoped)) continue;
      if (memberId === id) {
        const isHeld = alarms.refusedBytes !== undefined && nowMs - sinceMs < HOLD_MS;
        if (!isHeld && this.hasCapacity) alarms.clearNoSpace(id, "there is space again");
      } else if (nowMs - sinceMs >= ABSENT_MS && hasCapacity(0, CLEARED_SHARE)) {
        alarms.clearNoSpace(memberId, "the leader has space, and the member is not connected");
      }
    }
  }

  #clearable(): AlarmMember[] {
    const { id, state, raft, network, alarms } = this.#options;
    return state.current.alarmSet.list().filter(({ alarm, memberId, isScoped = false }) => {
      if (alarm !== AlarmType.NOSPACE || alarms.isManual(memberId)) return false;
      if (memberId === id) return true;
      const isAbsent = network.connectedSinceMs(memberId) === undefined;
      return raft.isLeader && isAbsent && !isScoped;
    });
  }
}
