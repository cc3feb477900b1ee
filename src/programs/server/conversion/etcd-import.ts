/** Imports an etcd data directory at startup, and adopts the etcd version that its cluster runs. */
import { isEtcdDirectory, pathsOf, finishInterrupted, settleCompat, writeCompat } from "#datadir";
import { hostDisk, lockEtcdWal } from "#host";
import type { Logger } from "#io";
import type { StartMode } from "#recovery";
import type { ServerConfig } from "../config/config.ts";
import { givenVersion } from "../config/migration.ts";
import { MINOR_VERSIONS } from "../config/versions.ts";
import type { PeerPorts } from "../listeners/peer-ports.ts";

/**
 * Imports etcd's data, if there is any, and resolves with the configuration to run with. The caller
 * must hold the directory locks.
 */
export async function adoptEtcdData(
  config: ServerConfig,
  peers: Pick<PeerPorts, "http" | "urls">,
  logger: Logger,
): Promise<ServerConfig> {
  const { dataDirectory, walDirectory } = config;
  const place = { disk: hostDisk, paths: pathsOf(dataDirectory, walDirectory) };
  const finished = await finishInterrupted(place);
  if (finished !== undefined) logger.info(`finished an interrupted ${finished}`);
  if (await isEtcdDirectory(hostDisk, dataDirectory)) {
    const { convert } = await import("./etcd-conversion.ts");
    const lock = lockEtcdWal(place.paths.wal);
    try {
      await convert(config, place, peers, logger);
    } finally {
      await lock.release();
    }
  }
  const minorVersion = await settleCompat(hostDisk, dataDirectory, givenVersion(config));
  if (minorVersion === undefined) return config;
  if (minorVersion !== config.minorVersion) {
    logger.info("running as the etcd version that the data came from; --compat changes it", {
      compat: `3.${minorVersion}`,
    });
  }
  return { ...config, minorVersion, keptMinorVersion: minorVersion };
}

/** A joining member without --compat adopts the etcd version that its cluster runs as. */
export async function adoptKeptVersion(
  config: ServerConfig,
  mode: StartMode,
): Promise<StartMode | { kind: "version-adopted" }> {
  const kept = mode.kind === "join" ? mode.keptMinorVersion : undefined;
  if (kept === undefined || givenVersion(config) !== undefined) return mode;
  if (kept === config.minorVersion || !MINOR_VERSIONS.includes(kept)) return mode;
  await writeCompat(hostDisk, config.dataDirectory, kept);
  return { kind: "version-adopted" };
}
