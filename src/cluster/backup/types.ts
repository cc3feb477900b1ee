/** The inputs, settings and metrics of the backup service. */
import type { AppliedPoint } from "#backend";
import type { EtcdError } from "#errors";
import type { HashOutcome } from "#mvcc";
import type { Clock, Digests, Logger, SnapshotSource, Timers } from "#io";
import type { Entry } from "#wire";
import type { BackupLocation } from "./location.ts";
import type { SnapshotReader } from "./snapshot-reader.ts";

/** The part of a member that backups use. RaftMember implements it. */
export interface BackupSource {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly incarnation: string | undefined;
  /**
   * Resolves with true once an entry proposed since this start has been applied, which implies that
   * all entries applied before the restart have been too.
   */
  readonly published: Promise<boolean>;
  /** The member's state differs from the cluster's, so it must not be backed up. */
  readonly isQuarantined: boolean;
  /** The applied index and the revision, read at the same moment. */
  readonly position: { readonly applied: AppliedPoint; readonly revision: number };
  readonly appliedLog: {
    term(index: number): number | undefined;
    read(lo: number, hi: number, bytesMax: number): Promise<readonly Entry[] | "released">;
  };
  readonly maintenance: {
    openBboltSnapshot(): Promise<{
      readonly snapshot: SnapshotSource;
      readonly applied: AppliedPoint;
      readonly revision: number;
    }>;
    hashKv(revision: number, rest?: () => Promise<void>): Promise<HashOutcome | EtcdError>;
  };
}

export interface BackupSettings {
  /** The directory in which each member creates its own subdirectory. */
  readonly location: string;
  /** The interval between snapshots. */
  readonly periodMs: number;
  /** How far back a restore can go. Files needed only for older states are removed. */
  readonly retentionMs: number;
  /** A WAL file is completed after this long, which bounds the loss if all members are lost. */
  readonly logPeriodMs: number;
}

export interface BackupParts {
  readonly source: BackupSource;
  readonly settings: BackupSettings;
  /** The opened `settings.location`. The service closes it. */
  readonly location: BackupLocation;
  readonly digests: Digests;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Locks a backup directory against other processes. Omitted if the disk cannot be shared. */
  readonly lock?: (directory: string) => Promise<{ release(): Promise<void> }>;
  /** Reads a finished file back from the disk. */
  readonly openReader: (path: string) => Promise<SnapshotReader>;
}

/** Counters since the process started. Timestamps are wall-clock times. */
export interface BackupMetrics {
  snapshots: number;
  snapshotFailures: number;
  /** Snapshots that failed verification against the running member. */
  snapshotMismatches: number;
  segments: number;
  segmentFailures: number;
  /** How often the log released entries before they were archived. */
  gaps: number;
  bytesWritten: number;
  /** The newest snapshot in the directory, verified when it was taken; undefined = none. */
  lastSnapshot: { readonly timeMs: number; readonly revision: number } | undefined;
  lastSnapshotSeconds: number;
  lastSnapshotBytes: number;
  /** The index of the last archived entry. */
  archivedIndex: number;
  archivedTimeMs: number;
}
