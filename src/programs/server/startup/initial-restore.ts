/**
 * `--initial-restore-from`: a cluster's first member restores from backups, or from a snapshot
 * file, if its data directory is empty. This lets a new host recover unattended after all members
 * were lost.
 */
import { stat } from "node:fs/promises";
import { openLmdbBackend } from "#backend";
import {
  type BackupTimeline,
  BackupRefused,
  hasBackups,
  loggedRestore,
  permitToRestore,
  readBackupTimelines,
  relatedTo,
  restoreBackups,
  SAFE_BUMP,
  withLocation,
} from "#backup";
import { closing, errorText, ignoring } from "#base";
import {
  discardRestore,
  isRestoreUnfinished,
  pathsOf,
  type RestoredMember,
  type RestoreOptions,
  restoreSnapshot,
} from "#datadir";
import { hostDisk, systemClock, systemDigests, systemEntropy, systemTimers } from "#host";
import type { Logger } from "#io";
import { SnapshotCorrupt } from "#snapshot";
import type { ServerConfig } from "../config/config.ts";
import { ConfigError } from "../config/config-error.ts";
import { needsInitialCluster } from "../config/bootstrap-checks.ts";
import { backupAccess } from "../config/backup-access.ts";
import { systemResolve } from "../config/same-urls.ts";
import { bindPeerPorts } from "../listeners/peer-ports.ts";
import { recordEarlyCallers } from "../recovery/early-callers.ts";
import { findsLiveCluster } from "./start-mode.ts";

/** The backups in --initial-restore-from are damaged, or cannot be decrypted. */
export class RestoreFailed extends BackupRefused {}

/** Whether the member has no data, and its flags ask it to create a cluster. */
export async function isRestoreDue(config: ServerConfig): Promise<boolean> {
  if (config.initialClusterState === "existing") return false;
  return needsInitialCluster(config) || isRestoreUnfinished(hostDisk, config.dataDirectory);
}

/**
 * Whether this member's cluster is still running. If so, the member must rejoin it, because a
 * restore would create a second cluster.
 */
export async function hasClusterToRejoin(config: ServerConfig, logger: Logger): Promise<boolean> {
  if (await isRestoreUnfinished(hostDisk, config.dataDirectory)) return false;
  const isFound = await closing(bindPeerPorts(config, logger), (ports) => {
    const system = { digests: systemDigests, resolve: systemResolve };
    const callers = recordEarlyCallers(ports);
    return findsLiveCluster({ config, http: ports.http, callers, logger, ...system });
  });
  if (isFound) {
    logger.warn("ignoring --initial-restore-from: this member's cluster is running", {
      remedy: "to restore instead, stop all members and move their data directories aside",
    });
  }
  return isFound;
}

/**
 * Restores the data directory from --initial-restore-from. Fails if that is impossible, since an
 * empty cluster in place of the lost one would be worse than none. The exception is an empty
 * location that is also --backup-location, as at a first install.
 *
 * Only a single-member cluster may restore, because members that restored separately could reach
 * different states. The other members join afterwards.
 */
export async function restoreInitially(config: ServerConfig, logger: Logger): Promise<void> {
  const { dataDirectory } = config;
  const from = config.flags["initial-restore-from"];
  const isUnfinished = await isRestoreUnfinished(hostDisk, dataDirectory);
  if (await isSnapshotFile(from)) {
    const own = await ownBackups(config, logger);
    const permit: RestoreOptions["permit"] = (restored) =>
      permitToRestore(restored, relatedTo(restored, own), false).permit;
    logger.info("restoring a snapshot", { path: from });
    return restoreWith(config, logger, isUnfinished, (options) =>
      restoreSnapshot({
        ...options,
        snapshotPath: from,
        skipHashCheck: false,
        revisionBump: SAFE_BUMP,
        permit,
      }),
    );
  }
  const access = backupAccess(config, logger);
  if (!(await withLocation(from, access, hasBackups))) {
    // A partial restore must not become a new cluster. Opening the data directory will reject it.
    if (isUnfinished) return;
    if (from !== config.backup?.location) {
      throw new ConfigError(
        `--initial-restore-from ${from} holds no backups; check the location and its mount, or ` +
          "remove the flag to create an empty cluster",
      );
    }
    logger.warn("no backups found; bootstrapping a new cluster", {
      location: from,
      remedy:
        "if you expected a restore, stop this member, remove its new data directory and " +
        "correct --initial-restore-from",
    });
    return;
  }
  const elsewhere = config.backup?.location === from ? [] : await ownBackups(config, logger);
  const identity = config.flags["initial-restore-identity"];
  const identityFiles = identity === "" ? [] : [identity];
  await withLocation(from, { ...access, identityFiles }, (location) =>
    restoreWith(config, logger, isUnfinished, (options) =>
      restoreBackups({
        ...options,
        location,
        target: {},
        elsewhere,
        ...loggedRestore(logger, undefined),
      }),
    ),
  ).catch((error: unknown) => {
    if (!(error instanceof SnapshotCorrupt || error instanceof BackupRefused)) throw error;
    const remedy = "move that file out of the location, and an earlier snapshot is used";
    throw new RestoreFailed(errorText(error).replace(/take another snapshot.*/, remedy));
  });
}

/**
 * The backups in --backup-location. A read error is only logged, since a member can start without
 * that location.
 */
async function ownBackups(config: ServerConfig, logger: Logger): Promise<BackupTimeline[]> {
  const location = config.backup?.location;
  if (location === undefined) return [];
  try {
    return await withLocation(location, backupAccess(config, logger), readBackupTimelines);
  } catch (error) {
    const fields = { location, error: errorText(error) };
    logger.warn("cannot check whether --backup-location holds newer backups", fields);
    return [];
  }
}

/** Whether --initial-restore-from names a file, and not a backup location. */
export async function isSnapshotFile(from: string): Promise<boolean> {
  return (await stat(from).catch(ignoring("ENOENT")))?.isFile() === true;
}

async function restoreWith(
  config: ServerConfig,
  logger: Logger,
  isUnfinished: boolean,
  restore: (
    options: Omit<RestoreOptions, "snapshotPath" | "skipHashCheck" | "revisionBump" | "permit">,
  ) => Promise<RestoredMember>,
): Promise<void> {
  const { initialCluster, dataDirectory } = config;
  if (initialCluster.length > 1) {
    throw new ConfigError(
      "--initial-restore-from needs a cluster of this member alone, but --initial-cluster " +
        `lists ${initialCluster.length} members: start one, then add the others to it (etcdctl ` +
        "member add)",
    );
  }
  const place = { ...config, disk: hostDisk };
  if (isUnfinished) {
    logger.info("restarting an interrupted restore", { directory: dataDirectory });
    await discardRestore(place);
  } else if (await hostDisk.exists(pathsOf(dataDirectory).format)) {
    throw new ConfigError(
      `cannot use --initial-restore-from: ${dataDirectory} has files of an earlier start, but no ` +
        "WAL; check --wal-dir, or move the directory's contents aside to restore into it",
    );
  }
  const restored = await restore({
    ...place,
    isAtStart: true,
    acceptsOpenAccess: false,
    members: initialCluster,
    // A random token gives new IDs, so that returning members of the lost cluster are rejected.
    clusterToken: `restored-${systemEntropy.bytes(8).toString("hex")}`,
    clock: systemClock,
    timers: systemTimers,
    digests: systemDigests,
    openBackend: (directory) => openLmdbBackend({ directory }),
  });
  logger.info("restored from backups", { revision: restored.revision, keys: restored.keys });
}
