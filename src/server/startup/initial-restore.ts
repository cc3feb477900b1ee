/**
 * A first member that finds its data directory empty and backups at a place that it is told
 * (`--initial-restore-from`): it begins with their state. What a new host does after all were lost,
 * without anybody at hand.
 */
import { openLmdbBackend } from "../../backend/index.ts";
import { hasBackups, restoreBackups } from "../../backup/index.ts";
import { discardRestore, isRestoreUnfinished } from "../../datadir/index.ts";
import {
  hostDisk,
  systemClock,
  systemDigests,
  systemEntropy,
  systemTimers,
} from "../../host/index.ts";
import type { Logger } from "../../io/index.ts";
import type { ServerConfig } from "../config/config.ts";
import { ConfigError } from "../config/config-error.ts";
import { isFounded } from "../config/bootstrap-checks.ts";

/**
 * Does nothing when there is a member already, when it joins others, or when there are no backups
 * yet: then the cluster is as new as it looks. Backups that cannot be restored are refused, since
 * an empty cluster in place of a lost one would be worse than none.
 *
 * Members that restore by themselves might come to different states: so only one may, and the
 * others join it.
 */
export async function restoreInitially(config: ServerConfig, logger: Logger): Promise<void> {
  const { initialCluster, dataDirectory } = config;
  const location = config.flags["initial-restore-from"];
  if (location === "" || config.initialClusterState === "existing") return;
  const isUnfinished = await isRestoreUnfinished(hostDisk, dataDirectory);
  if (isFounded(dataDirectory) && !isUnfinished) return;
  if (!(await hasBackups(hostDisk, location))) {
    // A part of the lost cluster is no new one: the start refuses it.
    if (isUnfinished) return;
    logger.info("no backups found; bootstrapping a new cluster", { location });
    return;
  }
  if (initialCluster.length > 1) {
    throw new ConfigError(
      `--initial-restore-from needs a cluster of this member alone, --initial-cluster names ` +
        `${initialCluster.length}: start one, then add the others to it (etcdctl member add)`,
    );
  }
  const place = { ...config, disk: hostDisk };
  if (isUnfinished) {
    logger.info("restarting an interrupted restore", { directory: dataDirectory });
    await discardRestore(place);
  }
  const restored = await restoreBackups({
    ...place,
    location,
    target: {},
    revisionBump: undefined,
    acceptsOpenAccess: false,
    members: initialCluster,
    // Other ids than the lost cluster's: a member of it that comes back is a stranger.
    clusterToken: `restored-${systemEntropy.bytes(8).toString("hex")}`,
    clock: systemClock,
    timers: systemTimers,
    digests: systemDigests,
    openBackend: (directory) => openLmdbBackend({ directory }),
    onPlan: ({ directory, image, pieces }) =>
      logger.info("restoring from backups", {
        directory,
        snapshot: image.name,
        "log-files": pieces.length,
        "last-file": (pieces.at(-1) ?? image).name,
      }),
    onState: ({ revision, entries, digestsCompared }) =>
      logger.info("replayed backups", {
        revision,
        "entries-applied": entries,
        "digests-compared": digestsCompared,
      }),
  });
  logger.info("restored from backups", { revision: restored.revision, keys: restored.keys });
}
