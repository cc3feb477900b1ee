/** The inputs, settings and metrics of the backup service. */
import type { AppliedPoint } from "#backend";
import type { EtcdError } from "#errors";
import type { PeerEncryption } from "#exchange";
import type { LineageRecorder } from "#lineage";
import type { HashOutcome } from "#mvcc";
import type { Clock, Digests, Disk, Entropy, Logger, Timers } from "#io";
import type { SnapshotSource } from "#peer-api";
import type { PacedTask } from "#scheduler";
import type { Entry } from "#wire";
import type { BackupLocation } from "./location/location.ts";
import type { Marker } from "./location/marker-files.ts";
import type { RetentionPolicy } from "./upload/retention.ts";
import type { SnapshotReader } from "./format/snapshot-reader.ts";

/** The part of a member that backups use. RaftMember implements it. */
export interface BackupSource {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly incarnation: string | undefined;
  /**
   * The incarnations that the cluster was restored from, most recent first. Undefined if no restore
   * recorded them.
   */
  readonly ancestors?: readonly string[] | undefined;
  /**
   * Resolves with true once the member has applied an entry that it proposed after starting. By
   * then it has also reapplied all entries from before the restart.
   */
  readonly published: Promise<boolean>;
  /** Whether the member's state differs from the cluster's. If so, it must not be backed up. */
  readonly isQuarantined: boolean;
  /** The applied index and the revision, read at the same moment. */
  readonly position: { readonly applied: AppliedPoint; readonly revision: number };
  /** Tracks the member's lineage. It has recorded all entries up to `position`. */
  readonly lineageRecorder: Pick<LineageRecorder, "copy" | "current">;
  readonly appliedLog: {
    term(index: number): number | undefined;
    read(lo: number, hi: number, bytesMax: number): Promise<readonly Entry[] | "released">;
  };
  status(): { readonly dbSizeInUseBytes: number };
  members(): readonly { readonly id: bigint }[];
  isRemovedMember(id: bigint): boolean;
  /** Calls `done` when the member has applied all that was committed before the call. */
  readIndex(waiter: { done(): void; refused(error: Error): void }): void;
  readonly maintenance: {
    openBboltSnapshot(): Promise<{
      readonly snapshot: SnapshotSource;
      readonly applied: AppliedPoint;
      readonly revision: number;
    }>;
    hashKv(revision: number, rest?: () => Promise<void>): Promise<HashOutcome | EtcdError>;
  };
}

export interface BackupSettings extends RetentionPolicy {
  /** The directory or bucket URL in which each member creates its own subdirectory. */
  readonly location: string;
  /** Whether only one of the members that share the location uploads, while the rest stand by. */
  readonly hasOneUploader?: boolean;
  /**
   * If set, `periodMs` applies to a small store, and the period grows with the store
   * (snapshot-period.ts).
   */
  readonly isPeriodBySize?: boolean;
  /**
   * A WAL file is completed after this long. This limits how many recent writes are missing from
   * the backups if all members are lost.
   */
  readonly logPeriodMs: number;
  /** Reduces the size at which a buffered WAL file is completed. Set when memory is limited. */
  readonly budgetBytes?: number;
}

export interface BackupParts {
  readonly source: BackupSource;
  readonly settings: BackupSettings;
  /** Which other members encrypt their backups. Undefined until they have been asked. */
  readonly peerEncryption: () => PeerEncryption | undefined;
  /**
   * Returns the markers to store with the backups. Each records that this fleet replaces another
   * cluster incarnation, or was declared a separate copy of it.
   */
  readonly relations?: () => readonly Marker[];
  /**
   * Where the member's log ended when it moved to its address, if it may be a copy. A timeline that
   * began before then belongs to the original.
   */
  readonly movedAtIndex?: number | undefined;
  /** The opened `settings.location`. The service closes it. */
  readonly location: BackupLocation;
  /** Paces snapshots. Archiving the WAL must keep up with the writes, so it is not paced. */
  readonly pacer: { begin(): Pick<PacedTask, "rest"> };
  readonly digests: Digests;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly logger: Logger;
  /** Locks a backup directory against other processes. Omitted if the disk cannot be shared. */
  readonly lock?: (directory: string) => Promise<{ release(): Promise<void> }>;
  /** Where the sizes of the backup files are kept across restarts. */
  readonly sizesFile?: { readonly disk: Disk; readonly path: string };
  /**
   * A marker file that exists while another member is known to encrypt its backups and this member
   * does not.
   */
  readonly holdFile?: { readonly disk: Disk; readonly path: string };
  /**
   * Opens a written snapshot for verification. The reader awaits `rest` between reads, which lets
   * the caller throttle it.
   */
  readonly openReader: (
    path: string,
    rest: (bytes: number) => Promise<void>,
  ) => Promise<SnapshotReader>;
}

/**
 * Reports that the backup location also has backups which the running cluster does not supersede.
 * `own` is a path pattern for this cluster's backups, and `others` has one for each conflicting
 * timeline.
 */
export interface TimelineConflict {
  readonly own: string;
  readonly others: readonly string[];
  readonly reason: "unrelated" | "missing-writes" | "copy";
}

/** Counters since the process started. Timestamps are wall-clock times. */
export interface BackupMetrics {
  snapshots: number;
  snapshotFailures: number;
  /** Snapshots that failed verification against the running member. */
  snapshotMismatches: number;
  segments: number;
  segmentFailures: number;
  /** The number of times that the Raft log dropped entries before they were archived. */
  gaps: number;
  bytesWritten: number;
  /** The time and revision of the newest snapshot. Undefined if there is none. */
  lastSnapshot: { readonly timeMs: number; readonly revision: number } | undefined;
  /** The longest time between two snapshots, at the store's present size. */
  periodMs: number;
  lastSnapshotSeconds: number;
  lastSnapshotBytes: number;
  /** The index of the last archived entry. */
  archivedIndex: number;
  archivedTimeMs: number;
  /** Why backups fail or stall at present; undefined if they work. */
  problem: string | undefined;
  /** Whether `problem` was caused by the member's quarantine, which may have ended since. */
  wasQuarantined?: boolean;
  /** A message for each truncated backup file. Empty unless this member is uploading. */
  cutFiles: readonly string[];
  /**
   * Why backups are suspended: other members encrypt theirs, and this member does not. Undefined if
   * they are not suspended.
   */
  hold: string | undefined;
  timelineConflict: TimelineConflict | undefined;
  /**
   * False while another member uploads. The snapshot and archive fields then describe that member's
   * files.
   */
  isUploading: boolean;
  /** What the location could restore at the last full listing. Undefined unless uploading. */
  restorable: { readonly oldestMs: number; readonly continuousSinceMs: number } | undefined;
}
