/**
 * The inputs for building a member: the state recovered from disk, and its owner's options and
 * callbacks.
 */
import type { Backend } from "#backend";
import type { DataDirectory, SnapshotInbox } from "#datadir";
import type { EventLog } from "#integrity";
import type { ProcessMemory } from "#io";
import type { ClusterOrigin, PeerMember, PeerNetwork } from "#peer-api";
import type { Place } from "#runbook";
import type { MaintenancePacer } from "#scheduler";
import type { Wal } from "#wal";
import type { StoredLog } from "./log/raft-storage.ts";
import type { AuthSettings } from "./common/settings.ts";
import type { BootState } from "./repair/rollback-recovery.ts";
import type { SnapshotsOptions } from "./snapshot/snapshots.ts";
import type { LocalStore } from "./store/local-store.ts";
import type { Discovery } from "./cluster/discovery.ts";

/** What startup recovered from the data directory. */
export interface RecoveredMember {
  readonly paths: DataDirectory;
  readonly local: LocalStore;
  /** Rate-limits maintenance. `local` already uses it to resume an interrupted compaction. */
  readonly maintenancePacer: MaintenancePacer;
  /** Why the store was lost, if it was. `local` is then empty until a peer sends a replacement. */
  readonly storeLoss: Error | undefined;
  readonly wal: Wal;
  readonly log: StoredLog;
  /** Index of the newest snapshot record in the WAL. */
  readonly snapshotIndex: number;
  readonly inbox: SnapshotInbox;
  readonly eventLog: EventLog;
  readonly boot: BootState;
  /** Members known from outside the log, which a joining member needs to find the others. */
  readonly knownPeers: readonly PeerMember[];
  /** The data directory's incarnation at startup, known even if the store was lost. */
  readonly incarnation: string | undefined;
  /** Whether the cluster was bootstrapped empty or from a backup. Used while the store is empty. */
  readonly origin: ClusterOrigin | undefined;
  /** The wall-clock time at which this replica was last known to have every committed write. */
  readonly currentAtMs: number | undefined;
}

/** Options and callbacks from the member's owner, which is the code that opens and closes it. */
export interface MemberOwner {
  readonly name: string;
  /** How the member is deployed, so that its findings can suggest suitable commands. */
  readonly place?: Place | undefined;
  /** Queries peers about their cluster, outside Raft. If unset, peers are never queried. */
  readonly discovery?: Discovery;
  /** A hash of --initial-cluster-token, by which empty members recognize their cluster. */
  readonly tokenId?: string | undefined;
  /** The minor version of the etcd whose data was converted. It is kept when the member rejoins. */
  readonly keptMinorVersion?: number | undefined;
  readonly auth: AuthSettings;
  readonly progressIntervalMs: number;
  /** Measures and reclaims process memory. Required to enforce the limit in `settings.memory`. */
  readonly processMemory?: ProcessMemory | undefined;
  /** Opens the store in a directory, with the storage engine that the owner chose. */
  readonly openBackend: SnapshotsOptions["openBackend"];
  readonly openStore: (backend: Backend) => Promise<LocalStore>;
  readonly openNetwork: () => PeerNetwork;
  /**
   * Called when the member has been given a new ID after a disk rollback. The owner must close and
   * reopen the member.
   */
  readonly onReplaced: () => void;
  /** The member cannot continue, and the process is expected to exit. Called once. */
  readonly onFatal: (error: Error) => void;
  /** The cluster removed this member. Called once. */
  readonly onRemoved: () => void;
}

export interface MemberInputs {
  readonly recovered: RecoveredMember;
  readonly owner: MemberOwner;
}
