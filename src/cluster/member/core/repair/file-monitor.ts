/**
 * Watches a running member's own files. Runs the scrubber and the disk monitor, passes store
 * corruption to state-repair.ts, and discards corrupt WAL segments. It also keeps a copy of the
 * member list outside the store, in case the store is lost.
 */
import { errorText, toError } from "#base";
import { type EventLog, Scrubber } from "#integrity";
import { type DataDirectory, writePeers } from "#datadir";
import type { DiskSpaceFound } from "#io";
import type { ClusterOrigin, PeerNetwork } from "#peer-api";
import { quorumSize } from "#quorum";
import type { MaintenancePacer } from "#scheduler";
import type { GrowingLog } from "#wal";
import { AlarmType } from "#wire";
import type { ClusterService } from "../cluster/cluster-service.ts";
import type { LogReleaser } from "../log/log-releaser.ts";
import type { Proposer } from "../replication/proposer.ts";
import type { AlarmRaiser } from "../cluster/alarm-raiser.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { ClusterMember } from "../common/types.ts";
import { IGNORE_RESULT } from "../common/waiter.ts";
import { DiskMonitor, type DiskMonitorOptions } from "./disk-monitor.ts";
import { SpaceAlarmClearer } from "./space-alarm-clearer.ts";
import type { StateRepair } from "./state-repair.ts";
import type { MemberEnvironment } from "../common/environment.ts";

/** Delay before a failed write of the member list is retried. */
const SAVE_PEERS_RETRY_MS = 10_000;

export interface FileMonitorOptions extends MemberEnvironment {
  readonly state: CurrentState<
    "alarmSet" | "backend" | "machine" | "quota" | "stateBytes" | "store"
  >;
  readonly raft: DiskMonitorOptions["raft"];
  readonly cluster: Pick<ClusterService, "tryTransferLeadership" | "voters">;
  readonly network: Pick<PeerNetwork, "connectedSinceMs">;
  readonly proposer: Pick<Proposer, "propose">;
  readonly alarms: AlarmRaiser;
  readonly replicas: DiskMonitorOptions["replicas"];
  readonly releaser: Pick<LogReleaser, "discardUnreadable">;
  readonly pacer: MaintenancePacer;
  readonly stateRepair: StateRepair;
  readonly wal: GrowingLog;
  readonly eventLog: EventLog;
  readonly paths: DataDirectory;
  readonly incarnation: () => string | undefined;
  readonly origin: () => ClusterOrigin | undefined;
}

export class FileMonitor {
  readonly scrubber: Scrubber;
  readonly #options: FileMonitorOptions;
  readonly #disk: DiskMonitor;
  readonly #spaceAlarms: SpaceAlarmClearer;
  #savedMembers: readonly ClusterMember[] | undefined;
  #savedIncarnation: string | undefined;
  #isSavingMembers = false;
  #saveAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: FileMonitorOptions) {
    this.#options = options;
    const { state, cluster, stateRepair, paths, settings } = options;
    this.scrubber = new Scrubber({
      ...options,
      backend: () => state.current.backend,
      log: options.wal,
      firstPassMs: settings.verifyAfterMs,
      onStoreDamage: (error) => stateRepair.report(error),
      onLogDamage: (error) => void this.#rotateCorruptWal(error),
    });
    this.#disk = new DiskMonitor({
      ...options,
      paths: [paths.wal, paths.store],
      hasQuota: () =>
        options.alarms.hasNoSpace && state.current.alarmSet.isCapped
          ? this.#spaceAlarms.hasCapacity
          : this.#hasCapacity(0, 1),
      sizes: () => ({
        storeBytes: state.current.backend.sizeBytes().total,
        putBytes: state.current.store.stats.putBytes,
      }),
      isDispensable: () => this.isDispensable,
      tryTransferLeadership: () => cluster.tryTransferLeadership(),
      isAlone: () => stateRepair.isAlone,
      electionTimeoutMs: settings.electionTimeoutMs,
    });
    this.#spaceAlarms = new SpaceAlarmClearer({
      ...options,
      hasDiskSpace: (isScoped) => this.#disk.hasSpace(isScoped),
      hasCapacity: (costBytes, share) => this.#hasCapacity(costBytes, share),
    });
  }

  /** Whether the quota and the key index allow a write. They do not bind a learner. */
  #hasCapacity(costBytes: number, share: number): boolean {
    const { id, state, cluster, settings } = this.#options;
    if (!cluster.voters.includes(id)) return true;
    const { quota, stateBytes } = state.current;
    const fitsMemory = stateBytes < share * (settings.memory?.state ?? Infinity);
    return fitsMemory && quota.admits(Math.max(1, costBytes), share);
  }

  /**
   * Whether the cluster can continue without this member: it is a learner, or a quorum of other
   * voters is connected and has no NOSPACE alarm. An etcd member with a full disk raises no alarm,
   * but it exits, and so is not counted as connected.
   */
  get isDispensable(): boolean {
    const { id: self, cluster, state, network } = this.#options;
    if (!cluster.voters.includes(self)) return true;
    const alarms = state.current.alarmSet.list().filter(({ alarm }) => alarm === AlarmType.NOSPACE);
    const others = cluster.voters.filter(
      (id) =>
        id !== self &&
        network.connectedSinceMs(id) !== undefined &&
        !alarms.some(({ memberId }) => memberId === id),
    );
    return others.length >= quorumSize(cluster.voters.length);
  }

  /**
   * Discards a corrupt WAL by starting a new segment and proposing a no-op. The old segments can be
   * removed once an entry of the new segment has been applied.
   */
  async #rotateCorruptWal(error: Error): Promise<void> {
    const { eventLog, releaser, proposer, stateRepair } = this.#options;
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
      stateRepair.repairOrFail(toError(reason));
    }
  }

  /** Called several times a second. */
  tick(nowMs: number): void {
    const { raft, alarms, state } = this.#options;
    this.#disk.tick(nowMs);
    this.#spaceAlarms.tick(nowMs);
    if (raft.isLeader) alarms.clearRemoved(state.current.machine.removedMembers);
    if (nowMs >= this.#saveAtMs) this.#saveMembers(nowMs);
  }

  #saveMembers(nowMs: number): void {
    const { id, clusterId, state, disk, paths, origin, logger } = this.#options;
    const members = state.current.machine.members();
    const { incarnation } = state.current.machine;
    const isSaved = members === this.#savedMembers && incarnation === this.#savedIncarnation;
    if (isSaved || this.#isSavingMembers) return;
    // While the log is replayed, the member list may predate this member's addition. Do not let it
    // overwrite the newer list that was saved on joining.
    if (!members.some((one) => one.id === id) && !state.current.machine.isRemovedMember(id)) return;
    this.#savedMembers = members;
    this.#savedIncarnation = incarnation;
    this.#isSavingMembers = true;
    const settled = (): void => {
      this.#isSavingMembers = false;
    };
    const cluster = { clusterId, incarnation: this.#options.incarnation(), origin: origin() };
    writePeers(disk, paths, { ...cluster, id, members }).then(settled, (error: unknown) => {
      settled();
      this.#savedMembers = undefined;
      this.#saveAtMs = nowMs + SAVE_PEERS_RETRY_MS;
      logger.warn("cannot write the member list to peers.json; retrying", {
        error: errorText(error),
      });
    });
  }

  /** Whether the disk of the WAL or of the store has less free space than its reserve. */
  get isDiskLow(): boolean {
    return this.#disk.isLow;
  }

  /** Whether that disk is the only cause of this member's NOSPACE alarm. */
  get isDiskOnlyCause(): boolean {
    const { id, alarms } = this.#options;
    return this.#disk.isLow && !alarms.isManual(id) && this.#spaceAlarms.hasCapacity;
  }

  get storeDiskSpace(): DiskSpaceFound | undefined {
    return this.#disk.spaceAt(this.#options.paths.store);
  }

  async close(): Promise<void> {
    this.#disk.close();
    await this.scrubber.close();
  }
}
