/** The options for starting a member, and the types of the intermediate startup stages. */
import type { Backend } from "#backend";
import type { DataDirectory, Rejoin, SnapshotInbox } from "#datadir";
import type { EventLog } from "#integrity";
import type { PeerReport } from "#peer-api";
import type { EmptyStart, EmptyStartFacts, StartMode } from "#recovery";
import type { MaintenancePacer } from "#scheduler";
import type { WalOptions, WalSnapshot } from "#wal";
import type { MemberOwner } from "../core/inputs.ts";
import type { MemberEnvironment } from "../core/common/environment.ts";
import type { LocalStore } from "../core/store/local-store.ts";

export interface OpenMemberOptions
  extends Omit<MemberEnvironment, "id" | "clusterId">,
    Omit<MemberOwner, "openStore"> {
  readonly dataDirectory: string;
  readonly walDirectory: string | undefined;
  readonly clientUrls: readonly string[];
  /**
   * Queries the peers if this member has no data. An agent leaves this unset, because it has
   * already queried the peers.
   */
  readonly queryForEmptyStart?: (() => Promise<EmptyStartFacts>) | undefined;
  /**
   * Turns the decision for a member without data into a start mode. Rejects if the start is
   * refused.
   */
  readonly startMode: (
    decided: EmptyStart,
    related: readonly PeerReport[],
  ) => Promise<StartMode | { readonly kind: "version-adopted" }>;
  readonly clusterToken: string;
  /** Removes all other members from the cluster, keeping everything that was committed. */
  readonly forceNewCluster: boolean;
  /** Opens a store for inspection, even on a full disk. Defaults to `openBackend`. */
  readonly openReadOnly?: (directory: string) => Promise<Backend>;
  /** A directory on another volume, where this member's boot epoch is also recorded. */
  readonly witnessDirectory: string | undefined;
}

/**
 * The state of a startup once the data directory is open: the member's options, plus the
 * directory's paths and records.
 */
export interface Opening extends OpenMemberOptions {
  readonly paths: DataDirectory;
  readonly rejoin: Rejoin | undefined;
  readonly eventLog: EventLog;
  readonly walOptions: WalOptions;
}

export interface OpenedStore {
  readonly local: LocalStore;
  /** Set if the store was lost and `local` is empty. */
  readonly loss?: Loss;
}

export interface Loss {
  readonly cause: Error;
  /** The snapshot from which the WAL continues; undefined if the WAL is complete. */
  readonly base: WalSnapshot | undefined;
}

/** The state of a startup once both the data directory and the store are open. */
export interface Recovery extends Opening, OpenedStore, Pick<MemberOwner, "openStore"> {
  readonly inbox: SnapshotInbox;
  readonly maintenancePacer: MaintenancePacer;
}
