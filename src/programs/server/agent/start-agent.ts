/**
 * Creates and starts the parts of `holdfast agent`. The agent keeps the data directory locked and
 * the peer ports bound until it exits, whether or not it runs a member.
 */
import { accessSync, constants } from "node:fs";
import { Agent, httpTransport, survivorZones, usedMachineId, voterZonesNotes } from "#fleet";
import { errorText, isLoopback } from "#base";
import { pathsOf, finishInterrupted } from "#datadir";
import {
  explainFileError,
  hostDisk,
  lockMemberDirectories,
  makeMemberDirectories,
  systemClock,
  systemEntropy,
  systemTimers,
} from "#host";
import type { Logger, Timer } from "#io";
import { findingText } from "#runbook";
import type { ServerConfig } from "../config/config.ts";
import { prepareAudit } from "../features/audit-log.ts";
import { prepareV2 } from "../features/v2.ts";
import { bindPeerPorts } from "../listeners/peer-ports.ts";
import { agentFindings } from "../health/settings.ts";
import { agentSettingsOf, joinEntriesOf } from "./agent-flags.ts";
import { publicHostId } from "./host-id.ts";
import { hostOf, JoinAddresses, SYSTEM_DNS } from "./join-addresses.ts";
import { nextAddress, SYSTEM_NETWORK } from "./own-address.ts";
import { ProcessHost } from "./process-host.ts";
import { serveDisaster } from "../recovery/serve-disaster.ts";

const DNS_PERIOD_MS = 5_000;

export interface RunningAgent {
  /** Resolves when a member first answers clients. */
  readonly serving: Promise<void>;
  /** Resolves when the process must restart or exit. The caller then closes the agent. */
  readonly ended: Promise<"restart" | Error>;
  close(): Promise<void>;
}

/**
 * Starts the agent. `isAddressDerived` means that no flag sets the advertised address; the agent
 * then restarts when the host's address changes. If the start fails, the process must exit.
 */
export async function startAgent(
  config: ServerConfig,
  parent: Logger,
  isAddressDerived: boolean,
): Promise<RunningAgent> {
  const logger = parent.child("agent");
  const settings = agentSettingsOf(config, await usedMachineId(hostDisk, config.dataDirectory));
  const join = joinAddressesOf(config, logger);
  const { dataDirectory: directory, walDirectory } = settings;
  logger.info("starting the agent", {
    "host-id": publicHostId(settings.hostId),
    zone: settings.zone,
    "peer-urls": settings.peerUrls,
  });
  for (const finding of agentFindings(config)) logger.warn(findingText(finding));
  await makeMemberDirectories(config);
  const lock = await lockMemberDirectories(config);
  // Open and close the audit log as a test, so that a bad path fails at startup and not later, when
  // this host has to run a member.
  await (await prepareAudit({ config, logger }))?.abandon?.();
  // Load this code now: an upgrade may replace its files before it is needed.
  await import("../recovery/disaster-work.ts");
  await prepareV2({ config, logger });
  // First finish any file moves that a crash interrupted, or the data directory could look empty.
  await finishInterrupted({ disk: hostDisk, paths: pathsOf(directory, walDirectory) });
  const peerPorts = await bindPeerPorts(config, parent);
  const serving = Promise.withResolvers<void>();
  const ended = Promise.withResolvers<"restart" | Error>();
  const host = new ProcessHost({
    config,
    logger: parent,
    peerPorts,
    agent: () => agent,
    onServing: serving.resolve,
    restart: () => ended.resolve("restart"),
    fail: (error) => ended.resolve(explainFileError(error, directory)),
  });
  const agent: Agent = new Agent({
    settings,
    host,
    transport: httpTransport(peerPorts.http, settings),
    listings: () => join.listings,
    disk: hostDisk,
    clock: systemClock,
    timers: systemTimers,
    entropy: systemEntropy,
    logger,
  });
  host.answerPeers();
  await join.refresh();
  const timers = [systemTimers.every(DNS_PERIOD_MS, () => void join.refresh())];
  if (isAddressDerived) timers.push(watchAddress(config, logger, () => ended.resolve("restart")));
  const socket = await serveDisaster({
    host: agent,
    config,
    zones: () => ({ names: survivorZones(agent.hosts()), notes: voterZonesNotes(agent.hosts()) }),
    serving: () => host.serving,
    logger,
  });
  await agent.start();
  return {
    serving: serving.promise,
    ended: ended.promise,
    close: async () => {
      for (const timer of timers) timer.cancel();
      socket.close();
      await agent.close();
      await host.releaseClientPorts();
      await peerPorts.close();
      await lock.release();
    },
  };
}

function joinAddressesOf(config: ServerConfig, logger: Logger): JoinAddresses {
  const isLocalFleet = config.advertisePeerUrls.some((url) => isLoopback(hostOf(url)));
  return new JoinAddresses({
    entries: joinEntriesOf(config),
    isLocalFleet,
    dns: SYSTEM_DNS,
    logger,
  });
}

/** Watches this host's address, and calls `restart` when the advertised address should change. */
function watchAddress(config: ServerConfig, logger: Logger, restart: () => void): Timer {
  const from = hostOf(config.advertisePeerUrls[0] ?? "");
  // As at the start, only --join counts. By default, --initial-cluster has the present address.
  const entries = joinEntriesOf({ ...config, initialCluster: [] });
  const check = async (): Promise<void> => {
    const to = await nextAddress(from, entries, SYSTEM_NETWORK);
    if (to === undefined) return;
    logger.warn("this host's address has changed; restarting", { from, to });
    restart();
  };
  let isChecking = false;
  return systemTimers.every(DNS_PERIOD_MS, () => {
    // Lookups must not pile up while DNS hangs.
    if (isChecking) return;
    isChecking = true;
    check()
      .catch((error: unknown) =>
        logger.warn("cannot check this host's address", { error: errorText(error) }),
      )
      .finally(() => (isChecking = false));
  });
}

/**
 * Replaces this process with the installed program, under the same process id. It runs the launcher
 * by the path that started it, so a symlink that now points to a new version is followed.
 */
export function execInstalled(): never {
  const launcher = process.env["HOLDFAST_LAUNCHER"];
  const words = launcher
    ? [launcher, ...process.argv.slice(2)]
    : [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const [program = ""] = words;
  accessSync(program, constants.X_OK);
  if (process.execve === undefined)
    throw new Error("this platform cannot restart a process in place");
  return process.execve(program, words, process.env);
}
