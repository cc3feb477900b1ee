/**
 * Decides how a running member responds to faults in its own files. Runs the scrubber and the disk
 * monitor, passes store corruption to state-repair.ts, rotates a corrupt WAL out, and keeps a copy
 * of the member list outside the store.
 */
import { errorText, quorumSize, toError } from "#base";
import { type EventLog, isDamage, Scrubber } from "#integrity";
import type { Clock, Disk, DiskSpaceFound, Logger, PeerMember, PeerNetwork, Timers } from "#io";
import type { MaintenancePacer } from "#scheduler";
import type { GrowingLog } from "#wal";
import { AlarmType } from "#wire";
import type { ClusterService } from "../../core/cluster/cluster-service.ts";
import type { LogReleaser } from "../../core/log/log-releaser.ts";
import type { Proposer } from "../../core/replication/proposer.ts";
import type { MemberSettings } from "../../core/common/settings.ts";
import type { AlarmRaiser } from "../../core/cluster/alarm-raiser.ts";
import type { CurrentState } from "../../core/store/state-ref.ts";
import type { ClusterMember } from "../../core/common/types.ts";
import { IGNORE_RESULT } from "../../core/common/waiter.ts";
import { DiskMonitor, type DiskMonitorOptions } from "./disk-monitor.ts";
import type { StateRepair } from "./state-repair.ts";

/** Delay before a failed write of the member list is retried. */
const SAVE_PEERS_RETRY_MS = 10_000;

export interface MemberRepairOptions {
  readonly id: bigint;
  readonly state: CurrentState<"alarmSet" | "backend" | "machine" | "quota">;
  readonly driver: DiskMonitorOptions["driver"];
  readonly cluster: Pick<ClusterService, "tryTransferLeadership" | "voters">;
  readonly network: Pick<PeerNetwork, "connectedSinceMs" | "isHoldfast">;
  readonly proposer: Pick<Proposer, "propose">;
  readonly alarms: AlarmRaiser;
  readonly releaser: Pick<LogReleaser, "discardUnreadable">;
  readonly pacer: MaintenancePacer;
  readonly stateRepair: StateRepair;
  readonly rollback: { readonly quarantine: string | undefined };
  readonly memory: { readonly isStateFull: boolean } | undefined;
  readonly wal: GrowingLog;
  readonly eventLog: EventLog;
  /** The WAL and store directories, which may be on different disks. */
  readonly diskPaths: readonly [wal: string, store: string];
  /** Writes the member list to the file that is read when the store is lost. */
  readonly savePeers: (members: readonly PeerMember[]) => Promise<void>;
  readonly onFatal: (error: Error) => void;
  readonly settings: Pick<MemberSettings, "electionTimeoutMs" | "verifyAfterMs">;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

export class MemberRepair {
  readonly scrubber: Scrubber;
  readonly #options: MemberRepairOptions;
  readonly #disk: DiskMonitor;
  #savedMembers: readonly ClusterMember[] | undefined;
  #savedIncarnation: string | undefined;
  #isSavingMembers = false;
  #saveAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: MemberRepairOptions) {
    this.#options = options;
    const { state, driver, cluster, alarms, eventLog, settings, disk, clock, timers } = options;
    this.scrubber = new Scrubber({
      disk,
      clock,
      timers,
      backend: () => state.current.backend,
      log: options.wal,
      pacer: options.pacer,
      logger: options.logger,
      firstPassMs: settings.verifyAfterMs,
      onStoreDamage: (error) => this.report(error),
      onLogDamage: (error) => void this.#rotateCorruptWal(error),
    });
    this.#disk = new DiskMonitor({
      disk,
      timers,
      eventLog,
      driver,
      alarms,
      paths: options.diskPaths,
      hasQuota: () =>
        state.current.quota.admits(1, clock.monotonicMs()) && options.memory?.isStateFull !== true,
      isDispensable: () => this.#isDispensable(),
      tryTransferLeadership: () => cluster.tryTransferLeadership(),
      isAlone: () => this.#isAlone(),
      electionTimeoutMs: settings.electionTimeoutMs,
    });
  }

  /** The member serves no client: its state is corrupt, diverged, or was rolled back. */
  get isQuarantined(): boolean {
    const { stateRepair, rollback } = this.#options;
    return stateRepair.isQuarantined || rollback.quarantine !== undefined;
  }

  /** Corruption was found: repairs the store from a peer, or else raises the CORRUPT alarm. */
  report(error: Error): void {
    if (!this.tryRepair(error)) this.#options.alarms.damaged(error);
  }

  /** Starts a repair and returns true if `error` is store corruption and a peer has the data. */
  tryRepair(error: Error): boolean {
    if (!isDamage(error) || this.#isAlone()) return false;
    this.#options.stateRepair.damaged(error);
    return true;
  }

  /** A NOSPACE alarm proposed before a restart may have arrived, in an entry or in a snapshot. */
  recheckSpaceAlarm(): void {
    this.#disk.oldAlarm();
  }

  #isAlone(): boolean {
    const { voters } = this.#options.cluster;
    return voters.length === 0 || (voters.length === 1 && voters[0] === this.#options.id);
  }

  /** Whether the other voters form a quorum that is connected and known to have disk space. */
  #isDispensable(): boolean {
    const { id: self, cluster, state, network } = this.#options;
    const alarms = state.current.alarmSet.list().filter(({ alarm }) => alarm === AlarmType.NOSPACE);
    const others = cluster.voters.filter(
      (id) =>
        id !== self &&
        network.connectedSinceMs(id) !== undefined &&
        // An etcd member raises no alarm for a full disk, so its space is unknown.
        network.isHoldfast(id) &&
        !alarms.some(({ memberId }) => memberId === id),
    );
    return others.length >= quorumSize(cluster.voters.length);
  }

  /** Starts a new WAL segment, and proposes a no-op: applying it lets the old ones be removed. */
  async #rotateCorruptWal(error: Error): Promise<void> {
    const { eventLog, releaser, proposer, onFatal } = this.#options;
    eventLog.note({
      kind: "damage",
      found: error.message,
      why: "the WAL is corrupt",
      done: "starting a new WAL segment; the old ones are purged once the store covers them",
    });
    try {
      await releaser.discardUnreadable();
      proposer.propose({ kind: "leaseCheckpoint", checkpoints: [] }, IGNORE_RESULT);
    } catch (reason) {
      onFatal(toError(reason));
    }
  }

  /** Called several times a second. */
  tick(nowMs: number): void {
    const { stateRepair, driver, alarms, state } = this.#options;
    stateRepair.tick(nowMs);
    this.#disk.tick(nowMs);
    if (driver.isLeader) alarms.clearRemoved((id) => state.current.machine.isRemovedMember(id));
    if (nowMs >= this.#saveAtMs) this.#saveMembers(nowMs);
  }

  #saveMembers(nowMs: number): void {
    const { state, savePeers, logger } = this.#options;
    const members = state.current.machine.members();
    const { incarnation } = state.current.machine;
    const isSaved = members === this.#savedMembers && incarnation === this.#savedIncarnation;
    if (isSaved || members.length === 0 || this.#isSavingMembers) return;
    this.#savedMembers = members;
    this.#savedIncarnation = incarnation;
    this.#isSavingMembers = true;
    const settled = (): void => {
      this.#isSavingMembers = false;
    };
    savePeers(members).then(settled, (error: unknown) => {
      settled();
      this.#savedMembers = undefined;
      this.#saveAtMs = nowMs + SAVE_PEERS_RETRY_MS;
      logger.warn("cannot write the member list to peers.json; retrying", {
        error: errorText(error),
      });
    });
  }

  /** The disk of the WAL or of the store has less free space than its reserve. */
  get isDiskLow(): boolean {
    return this.#disk.isLow;
  }

  get storeDiskSpace(): DiskSpaceFound | undefined {
    return this.#disk.spaceAt(this.#options.diskPaths[1]);
  }

  async close(): Promise<void> {
    this.#disk.close();
    await this.scrubber.close();
  }
}
