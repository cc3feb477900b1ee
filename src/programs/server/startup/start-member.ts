/**
 * Starts and stops a member together with its directories, ports and features. The server, the
 * fleet agent and programs that embed a member all use it.
 */
import type { AgentState } from "#assessment";
import { formatId, isForceLeftOver, pathsOf, readPeers, requireSpaceForStore } from "#datadir";
import type { KnownStandby } from "#exchange";
import {
  checkMemberAccess,
  explainFileError,
  hostDisk,
  lockMemberDirectories,
  makeMemberDirectories,
  systemClock,
  systemTimers,
} from "#host";
import { type Logger, waitAtMost } from "#io";
import { openMember, type StartOutcome, type RaftMember, type Repeat, untilStarted } from "#member";
import type { StartMode } from "#recovery";
import { factsRoutes, type PeerDirectory, type PlainHost } from "#supervisor";
import { ThreadMonitor } from "#thread";
import {
  checkInitialCluster,
  needsInitialCluster,
  refuseDiscoveryService,
} from "../config/bootstrap-checks.ts";
import type { ServerConfig } from "../config/config.ts";
import { peerSecretUseOf } from "../config/tls-config.ts";
import { prepareFeatures } from "../features/all.ts";
import { compose, type Feature, type Parts } from "../parts/feature.ts";
import type { Starting } from "../parts/needs.ts";
import { fetchFirstRevocations, lacksRevocations } from "../health/first-revocations.ts";
import { prepareHealth } from "../health/member-health.ts";
import { placeOf } from "../health/place.ts";
import { bindClientPorts, type ClientPorts } from "../listeners/client-ports.ts";
import { bindPeerPorts, type PeerPorts } from "../listeners/peer-ports.ts";
import { announce } from "../process/announcement.ts";
import { openAuthSettings } from "../config/auth-settings.ts";
import { type ApiExtension, serveClientApi } from "../features/client-api.ts";
import { openDirectory, openHostFiles, openPlainHost } from "../recovery/plain-host.ts";
import { refuseRunningMember } from "../recovery/duplicate-member.ts";
import { type EarlyCallers, recordEarlyCallers } from "../recovery/early-callers.ts";
import { refuseEarlySwitch } from "./early-switch.ts";
import { refuseDeletingSidecar } from "../conversion/backup-sidecar.ts";
import { adoptEtcdData } from "../conversion/etcd-import.ts";
import { refuseForeignMember } from "../recovery/foreign-data.ts";
import { memberOptions } from "./member-options.ts";
import { checkAddress } from "./moved-member.ts";
import { followPeerScheme } from "../features/peer-scheme.ts";
import { systemResolve } from "../config/same-urls.ts";

/** The total time that shutdown waits for peers and open calls, to stay under 5 s (FR-13). */
const STOP_WAIT_MS = 3_000;
/** The extra time at shutdown, beyond STOP_WAIT_MS, for the member's own pending writes. */
const LAST_WRITES_MS = 200;

export interface RunningMember {
  /** The client URLs that the member listens on, with port 0 replaced by the bound port. */
  readonly clientUrls: readonly string[];
  readonly metricsUrls: readonly string[];
  /** The member ID in lowercase hex, as in `member list`. */
  readonly memberId: string;
  readonly clusterId: string;
  /** Resolves once clients are served, which requires a leader, except on a restarted replica. */
  readonly serving: Promise<void>;
  /** Resolves with the error if the member cannot continue. The caller must then close it. */
  readonly failed: Promise<Error>;
  /** Completes open requests, syncs the data, and releases the directory and the ports. */
  close(): Promise<void>;
}

/** What an agent gives the member that it runs. The agent holds the directories' locks. */
export interface SupervisingAgent {
  readonly feature: Feature<ApiExtension>;
  readonly sharePeerPorts: () => PeerPorts;
  readonly standbys: () => readonly KnownStandby[];
  readonly agentState: () => AgentState;
  /** Decides whether the member bootstraps or joins, in place of the --initial-cluster flags. */
  readonly startMode: () => StartMode;
}

/**
 * Why a member ended. "replaced" means that the cluster has added it under a new ID, and the caller
 * must close it and start it again.
 */
type Ending = "removed" | "replaced" | Error;

export interface StartedMember extends Omit<RunningMember, "failed"> {
  readonly member: RaftMember;
  /** Watches for forks and recoveries. Undefined under an agent, which does that itself. */
  readonly recovery: PlainHost | undefined;
  readonly clientTls: ClientPorts["tls"];
  readonly ended: Promise<Ending>;
}

/** Resolves once the member has started, whether or not its cluster has a quorum. */
export function startMember(
  config: ServerConfig,
  logger: Logger,
  supervisor?: SupervisingAgent,
): Promise<StartedMember> {
  return untilStarted((previous) =>
    compose(logger, (parts) => attempt(config, logger, parts, supervisor, previous)),
  ).catch((error: unknown) => Promise.reject(explainFileError(error, config.dataDirectory)));
}

async function attempt(
  given: ServerConfig,
  logger: Logger,
  parts: Parts,
  supervisor: SupervisingAgent | undefined,
  previous: Repeat | undefined,
): Promise<StartOutcome<StartedMember>> {
  // Prepare the host: directories, ports, etcd's data, and the checks for a clone.
  const auth = await openAuthSettings(given, logger);
  const isAgent = supervisor !== undefined;
  const starting = { config: given, logger, threads: new ThreadMonitor(logger), isAgent };
  let prepared = given;
  const startFeatures = await prepareFeatures(starting, parts, async () => {
    await prepareDirectories(starting, parts);
    prepared = await restoreIfDue(starting);
  });
  const { peerPorts, directory } = await openPeerPorts(starting, supervisor);
  parts.atClose("last", () => peerPorts.close());
  const callers = recordEarlyCallers(peerPorts);
  const config = await adoptEtcdData(prepared, peerPorts, logger);
  const recordAddress = await refuseClone({ ...starting, config }, peerPorts, callers);
  await refuseEarlySwitch(config, peerPorts.http);
  const { promise: revocationsKnown, resolve: admitClients } = Promise.withResolvers<void>();
  const ports = await bindClientPorts(config, logger, {
    secret: peerPorts.secret,
    revocationsKnown,
  });
  parts.atClose("calls", () => ports.close());

  const bound = { ...starting, config, ports, peerPorts, place: placeOf(config, isAgent) };
  const { promise: ended, resolve: end } = Promise.withResolvers<Ending>();
  const standbys = (): readonly KnownStandby[] => supervisor?.standbys() ?? [];
  const ofFleet = { standbys, agentState: supervisor?.agentState };
  const health = await prepareHealth({ ...bound, ...ofFleet, auth, onFatal: end });
  const mustAsk = await lacksRevocations(health.host);
  if (!mustAsk) admitClients();

  // Open the member, which inspects its data and decides how to start.
  const { options, network } = memberOptions(bound, callers, supervisor?.startMode, {
    onFatal: (error) => end(explainFileError(error, config.dataDirectory)),
    onReplaced: () => end("replaced"),
    onRemoved: () => end("removed"),
  });
  const files = directory && (await openHostFiles(config));
  const outcome = await openMember({ ...options, auth }, previous);
  if (outcome.kind !== "started") return parts.close().then(() => outcome);

  // The member is open. Start the features, and serve peers and clients.
  const { member } = outcome;
  const leftMs = closeInTime(member, parts);
  const running = { ...bound, member, peers: network.peers, ...parts.add(recordAddress(member)) };
  const recovery =
    directory && files && openPlainHost(config, { ...files, member, directory, logger, end });
  const services = startFeatures(running, health);
  if (mustAsk) void fetchFirstRevocations(running, health).then(admitClients);
  if (recovery !== undefined) await startRecovery(recovery, parts);
  const extension = supervisor && parts.add(supervisor.feature);
  const serveGrpc = serveClientApi(running, services, parts, extension, leftMs);
  void member.servingReport.forwardsAtStart.then(serveGrpc);
  parts.atClose("serving", () => stopServing(member, ports, leftMs()));
  // In a fleet, the leader's agent updates the peer URLs.
  if (!isAgent && peerSecretUseOf(config) !== undefined)
    parts.atClose("serving", followPeerScheme(running));
  const started: StartedMember = {
    member,
    recovery,
    clientTls: ports.tls,
    clientUrls: ports.clientUrls,
    metricsUrls: ports.metricsUrls,
    memberId: formatId(member.id),
    clusterId: formatId(member.clusterId),
    serving: untilServing(member, serveGrpc).then(() => announce(ports.clientUrls, logger)),
    ended,
    close: () => parts.close(),
  };
  return { kind: "started", member: started };
}

async function untilServing(member: RaftMember, serve: () => Promise<void>): Promise<void> {
  const isPublished = await Promise.race([member.published, member.replica.leaderless]);
  // If the member stopped before it could serve, never resolve. `ended` or `close` reports why.
  return isPublished === false ? new Promise<never>(() => undefined) : serve();
}

async function openPeerPorts(
  { config, logger }: Starting,
  supervisor: SupervisingAgent | undefined,
): Promise<{ peerPorts: PeerPorts; directory?: PeerDirectory }> {
  if (supervisor !== undefined) return { peerPorts: supervisor.sharePeerPorts() };
  const ports = await bindPeerPorts(config, logger);
  const directory = openDirectory(ports.http, config, logger);
  return {
    peerPorts: { ...ports, open: (handle) => ports.open(factsRoutes(directory, handle)) },
    directory,
  };
}

function startRecovery(recovery: PlainHost, parts: Parts): Promise<void> {
  parts.add({
    service: undefined,
    close: { stage: "serving", run: () => recovery.close() },
    findings: () => recovery.findings(),
    metrics: undefined,
  });
  return recovery.start();
}

/**
 * Registers the member to be closed within the shutdown deadline. Returns a function that gives the
 * time left; the countdown starts when it is first called.
 */
function closeInTime(member: RaftMember, parts: Parts): () => number {
  let stopUntilMs: number | undefined;
  const untilMs = (): number => (stopUntilMs ??= systemClock.monotonicMs() + STOP_WAIT_MS);
  parts.atClose("member", () => member.close(untilMs() + LAST_WRITES_MS));
  return () => Math.max(0, untilMs() - systemClock.monotonicMs());
}

/** Transfers leadership, and only then stops accepting clients, so that their writes continue. */
async function stopServing(member: RaftMember, ports: ClientPorts, waitMs: number): Promise<void> {
  await waitAtMost(systemTimers, waitMs, member.tryTransferLeadership());
  await ports.stopAccepting();
}

/**
 * Refuses to start from a copy of another member's data. --force-new-cluster is not refused, since
 * the member then does not contact its old peers.
 */
async function refuseClone(
  starting: Starting,
  { http, urls: listening }: PeerPorts,
  callers: EarlyCallers,
): ReturnType<typeof checkAddress> {
  const { config } = starting;
  const { dataDirectory, flags } = config;
  const paths = pathsOf(dataDirectory);
  const isForced = flags["force-new-cluster"] && !(await isForceLeftOver(hostDisk, paths));
  const known = await readPeers(hostDisk, paths);
  if (known !== undefined && !isForced) {
    await refuseRunningMember(known, { dataDirectory, http, listening });
    await refuseForeignMember(config, known, http);
  }
  return checkAddress(starting, known, { http, isForced, callers });
}

async function prepareDirectories(starting: Starting, parts: Parts): Promise<void> {
  const { config, isAgent } = starting;
  const isFresh = needsInitialCluster(config);
  refuseDiscoveryService(config, isAgent);
  refuseDeletingSidecar(config.dataDirectory);
  if (isFresh) await checkInitialCluster(config, systemResolve);
  await makeMemberDirectories(config);
  const lock = isAgent ? undefined : await lockMemberDirectories(config);
  parts.atClose("last", () => lock?.release());
  checkMemberAccess(config);
  if (isFresh) await requireSpaceForStore(hostDisk, config.dataDirectory);
}

/**
 * Restores from --initial-restore-from if needed, and returns the configuration to start with.
 * Under an agent the search for a running cluster is skipped, since the agent has done it.
 */
async function restoreIfDue({ config, logger, isAgent }: Starting): Promise<ServerConfig> {
  if (config.flags["initial-restore-from"] === "") return config;
  const restore = await import("./initial-restore.ts");
  if (!(await restore.isRestoreDue(config))) return config;
  if (!isAgent && (await restore.hasClusterToRejoin(config, logger))) {
    return { ...config, initialClusterState: "existing" };
  }
  await restore.restoreInitially(config, logger);
  return config;
}
