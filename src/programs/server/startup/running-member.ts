/** Runs a member that has no fleet agent, with its restarts and its socket for `disaster`. */
import { errorText } from "#base";
import { markForced, pathsOf } from "#datadir";
import { openOnRequest } from "#disaster/request";
import { hostDisk, lockMemberDirectories, systemClock } from "#host";
import type { Logger } from "#io";
import type { RaftMember } from "#member";
import { RestartingMember } from "#supervisor";
import type { ServerConfig } from "../config/config.ts";
import { needsInitialCluster, refuseDiscoveryService } from "../config/bootstrap-checks.ts";
import { withDiscoveredCluster } from "../config/srv-discovery.ts";
import { memberHost } from "../recovery/member-host.ts";
import { serveDisaster } from "../recovery/serve-disaster.ts";
import { type RunningMember, type StartedMember, startMember } from "./start-member.ts";

/**
 * On a first start with --discovery-endpoints or --discovery-srv, looks up the initial members and
 * returns a configuration that lists them. Otherwise returns `config` unchanged.
 */
async function withInitialCluster(config: ServerConfig, logger: Logger): Promise<ServerConfig> {
  if (config.flags["discovery-endpoints"].length === 0 || !needsInitialCluster(config)) {
    return await withDiscoveredCluster(config, logger);
  }
  refuseDiscoveryService(config);
  const { discoverMembers } = await import("../config/discovery-service.ts");
  return { ...config, initialCluster: await discoverMembers(config, logger) };
}

export type DiagnosedMember = RunningMember & Pick<RaftMember, "faults">;

/** Resolves once the member has started, whether or not its cluster has a quorum. */
export async function runMember(given: ServerConfig, logger: Logger): Promise<DiagnosedMember> {
  const config = await withInitialCluster(given, logger);
  const first = await startMember(config, logger);
  // A restart reuses the bound client ports, even those that the OS chose for port 0.
  const flags = { ...config.flags, "force-new-cluster": false };
  const again = { ...config, flags, listenClientUrls: first.clientUrls };
  const member = new RestartingMember(first, {
    start: () => startMember(again, logger),
    lock: () => lockMemberDirectories(again),
    // Record --force-new-cluster as applied, so that the next process does not apply it again.
    restarted: async () => {
      if (config.flags["force-new-cluster"])
        await markForced(hostDisk, pathsOf(config.dataDirectory));
    },
  });
  let socket = listenForDisaster(member, again, logger);
  return {
    get clientUrls() {
      return member.current.clientUrls;
    },
    get metricsUrls() {
      return member.current.metricsUrls;
    },
    get memberId() {
      return member.current.memberId;
    },
    get clusterId() {
      return member.current.clusterId;
    },
    serving: member.serving,
    failed: member.failed,
    faults: () => member.current.member.faults(),
    close: async () => {
      await member.close();
      // Close the socket last. It is in the data directory, so closing it blocks the process if
      // the disk hangs.
      socket?.close();
      socket = undefined;
    },
  };
}

/**
 * Starts listening for `holdfast disaster`. A failure does not stop the member, since some file
 * systems do not support sockets or watching.
 */
function listenForDisaster(
  member: RestartingMember<StartedMember>,
  config: ServerConfig,
  logger: Logger,
): { close(): void } | undefined {
  const host = memberHost(member, systemClock);
  const serving = (): Promise<void> => member.current.serving;
  const warn = (error: unknown): void =>
    logger.warn("holdfast disaster cannot reach this member; stop the member to use it", {
      error: errorText(error),
    });
  const open = () => serveDisaster({ host, config, serving, logger });
  try {
    return openOnRequest(config.dataDirectory, open, warn);
  } catch (error) {
    warn(error);
    return undefined;
  }
}
