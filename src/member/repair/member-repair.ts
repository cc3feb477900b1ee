/**
 * Everything that looks after this member's own files and state while it runs, in one place:
 *
 *   state-repair.ts   a state that is not the majority's, a store that is damaged
 *   integrity/verifier   reads store and log again, to find rot
 *   disk-monitor.ts    a disk that is nearly full, or slow
 *
 * and the list of members that is kept beside the store.
 */
import { isDamage, Scrubber } from "../../integrity/index.ts";
import { AlarmType } from "../../wire/index.ts";
import type { AlarmRaiser } from "../state/alarm-raiser.ts";
import { DiskMonitor } from "./disk-monitor.ts";
import type { LogReleaser } from "../log/log-releaser.ts";
import type { RaftMember, RaftMemberParts } from "../raft-member.ts";
import { quorumOf } from "../cluster/reconfig-checks.ts";
import { StateRepair } from "./state-repair.ts";
import type { RepairMetrics, ClusterMember } from "../types.ts";

/** The list of members could not be kept: it is tried again after this. */
const KEEP_RETRY_MS = 10_000;

export interface MemberRepairOptions {
  readonly member: RaftMember;
  readonly parts: RaftMemberParts;
  readonly alarms: () => AlarmRaiser;
  readonly releaser: () => LogReleaser;
}

export class MemberRepair {
  readonly state: StateRepair;
  readonly #options: MemberRepairOptions;
  readonly #scrubber: Scrubber;
  readonly #disk: DiskMonitor;
  #keptMembers: readonly ClusterMember[] | undefined;
  #isKeepingMembers = false;
  #keepAtMs = Number.NEGATIVE_INFINITY;

  /** Made before the rest of the member, which it asks for nothing until time passes. */
  constructor(options: MemberRepairOptions) {
    this.#options = options;
    const { member, parts, alarms } = options;
    this.state = new StateRepair({
      ...parts,
      local: () => member.local,
      driver: () => member.driver,
      cluster: () => member.cluster,
      alarms,
      isInstalling: () => member.snapshots.isInstalling,
      resync: (id) => member.snapshots.resync(id),
      damage: parts.storeLoss,
      appliedLog: () => member.appliedLog,
    });
    this.#scrubber = new Scrubber({
      ...parts,
      backend: () => member.local.backend,
      log: parts.wal,
      firstPassMs: parts.settings.verifyAfterMs,
      onStoreDamage: (error) => this.report(error),
      onLogDamage: (error) => void this.#forsakeLog(error),
    });
    this.#disk = new DiskMonitor({
      ...parts,
      paths: parts.diskPaths,
      driver: () => member.driver,
      alarms,
      hasQuota: () => member.local.quota.admits(1, parts.clock.monotonicMs()),
      isSpared: () => this.#isSpared,
      stepAside: () => member.cluster.stepAside(),
      isAlone: () => this.#isAlone,
      electionTimeoutMs: parts.settings.electionTimeoutMs,
    });
  }

  /** Something is not what was written: another member's store replaces it, or an alarm rises. */
  report(error: Error): void {
    if (!this.mends(error)) this.#options.alarms().damaged(error);
  }

  /** What this member had asked for before it was restarted may have come: alone, or in a store. */
  oldAlarm(): void {
    this.#disk.oldAlarm();
  }

  get #isAlone(): boolean {
    const { voters } = this.#options.member.cluster;
    return voters.length === 0 || (voters.length === 1 && voters[0] === this.#id);
  }

  /** A majority has room, hears this member, and knows of alarms that concern one member alone. */
  get #isSpared(): boolean {
    const { cluster, local, network } = this.#options.member;
    const alarms = local.alarmSet.list().filter(({ alarm }) => alarm === AlarmType.NOSPACE);
    const others = cluster.voters.filter(
      (id) =>
        id !== this.#id &&
        network.connectedSinceMs(id) !== undefined &&
        // Members of etcd take each alarm for one of all, and would drop what the others write.
        network.isHoldfast(id) &&
        !alarms.some(({ memberId }) => memberId === id),
    );
    return others.length >= quorumOf(cluster.voters.length);
  }

  /** Whether the store is damaged and others have what it held; it is being replaced then. */
  mends(error: Error): boolean {
    if (!isDamage(error) || this.#isAlone) return false;
    this.state.damaged(error);
    return true;
  }

  get #id(): bigint {
    return this.#options.member.id;
  }

  /** An entry of the new segment must be applied before the old ones go: one without effect. */
  async #forsakeLog(error: Error): Promise<void> {
    const { member, parts, releaser } = this.#options;
    parts.eventLog.note({
      kind: "damage",
      found: error.message,
      why: "what stands in the log is not what was written",
      done: "the log goes on in a new segment; the old ones go when the store has all of them",
    });
    try {
      await releaser().forsake();
      const nobody = { done: () => undefined, refused: () => undefined };
      member.proposeForCluster({ kind: "leaseCheckpoint", checkpoints: [] }, nobody);
    } catch (reason) {
      member.fail(reason instanceof Error ? reason : new Error(String(reason)));
    }
  }

  /** Several times a second. */
  tick(nowMs: number): void {
    this.state.tick(nowMs);
    this.#disk.tick(nowMs);
    const { member, alarms } = this.#options;
    if (member.driver.isLeader) {
      alarms().clearRemoved((id) => member.local.machine.isRemovedMember(id));
    }
    if (nowMs >= this.#keepAtMs) this.#keepMembers(nowMs);
  }

  /** A store that is lost takes the members with it: they are kept beside it, too. */
  #keepMembers(nowMs: number): void {
    const { member, parts } = this.#options;
    const members = member.members();
    if (members === this.#keptMembers || members.length === 0 || this.#isKeepingMembers) return;
    this.#keptMembers = members;
    this.#isKeepingMembers = true;
    const settled = (): void => {
      this.#isKeepingMembers = false;
    };
    parts.keepPeers(members).then(settled, (error: unknown) => {
      settled();
      this.#keptMembers = undefined;
      this.#keepAtMs = nowMs + KEEP_RETRY_MS;
      const text = error instanceof Error ? error.message : String(error);
      parts.logger.warn("cannot keep the list of members beside the store", { error: text });
    });
  }

  get measures(): RepairMetrics {
    return {
      events: this.#options.parts.eventLog.counts,
      mismatches: this.state.consistency.mismatches,
      verifiedBytes: this.#scrubber.bytes,
      verifyPasses: this.#scrubber.passes,
    };
  }

  async close(): Promise<void> {
    this.#disk.close();
    await this.#scrubber.close();
    await this.#options.parts.eventLog.close();
  }
}
