/** Starts and stops a member with its directories, ports and backups, for every kind of caller. */
import type { Audit } from "#audit";
import { type BackupLocation, BackupService, openLocation, ThreadSnapshotReader } from "#backup";
import { formatId, isForceLeftOver, pathsOf, requireSpaceForStore } from "#datadir";
import {
  checkMemberAccess,
  type DirectoryLock,
  explainFileError,
  hostDisk,
  loadNativeCrc32c,
  lockDirectory,
  lockMemberDirectories,
  makeMemberDirectories,
  systemClock,
  systemDigests,
  systemTimers,
} from "#host";
import { type KnownStandby, reportRoutes } from "#health";
import { openMember, type RaftMember, type StartMode } from "#member";
import type { Logger } from "#io";
import type { Peers } from "#peer";
import { ThreadMonitor } from "#thread";
import { openAuditOutput } from "./audit-log.ts";
import { backupAccess } from "./backup-access.ts";
import { announce, announceVersion } from "./announcement.ts";
import { bindClientPorts, type ClientPorts } from "../listeners/client-ports.ts";
import type { ServerConfig } from "../config/config.ts";
import {
  checkInitialCluster,
  isBootstrapped,
  refuseDiscoveryService,
} from "../config/bootstrap-checks.ts";
import { peerSecretUseOf } from "../config/tls-config.ts";
import { MemberHealth, type PreparedHealth, prepareHealth } from "../health/member-health.ts";
import { adoptEtcdData } from "./etcd-import.ts";
import { restoreInitially } from "./initial-restore.ts";
import { type MemberEnds, memberOptions } from "./member-options.ts";
import { refuseEarlySwitch } from "./early-switch.ts";
import { followPeerScheme } from "./peer-scheme.ts";
import { checkSettings } from "./setting-warnings.ts";
import { bindPeerPorts, type PeerPorts } from "../listeners/peer-ports.ts";
import { refuseSecondCopy } from "./duplicate-member.ts";
import { refuseForeignData } from "./foreign-data.ts";
import { systemResolve } from "./same-urls.ts";
import { openAuthSettings } from "./auth-settings.ts";
import { openDiagnostics } from "./diagnostics.ts";
import { recordEarlyCallers } from "./early-callers.ts";
import { type ApiExtension, serveClientApi } from "./client-api.ts";

/** The cluster has removed this member. This is an orderly end, not a fault. */
export class MemberRemoved extends Error {
  constructor() {
    super("the member has been permanently removed from the cluster");
    this.name = "MemberRemoved";
  }
}

/**
 * The member's disk was rolled back, and the cluster has added it under a new ID. Close it and
 * start it again with the same configuration.
 */
export class MemberReplaced extends Error {
  constructor() {
    super("the member is restarting to rejoin its cluster");
    this.name = "MemberReplaced";
  }
}

export interface RunningMember {
  /** The URLs that it listens on, with port 0 replaced by the real port. */
  readonly clientUrls: readonly string[];
  readonly metricsUrls: readonly string[];
  /** Lowercase hex, as in `member list`. */
  readonly memberId: string;
  readonly clusterId: string;
  /** Resolves once clients are served, which in a cluster requires a leader. */
  readonly serving: Promise<void>;
  /** Resolves with the error if the member cannot continue. The caller must then close it. */
  readonly failed: Promise<Error>;
  /** Completes open requests, syncs the data, and releases the directory and the ports. */
  close(): Promise<void>;
}

/** What an agent gives the member that it runs. The agent holds the directories' locks. */
export interface SupervisingAgent extends ApiExtension {
  readonly peerPorts: PeerPorts;
  readonly standbys: () => readonly KnownStandby[];
  /** Decides whether the member bootstraps or joins, in place of the --initial-cluster flags. */
  readonly startMode: () => Promise<StartMode>;
}

type StartedMember = RunningMember & {
  readonly member: RaftMember;
  readonly clientTls: ClientPorts["tls"];
};

/**
 * Resolves once the member has started, whether or not its cluster has a quorum. If `failed`
 * resolves with MemberReplaced, running-member.ts starts the member again.
 */
export async function startOnce(
  config: ServerConfig,
  logger: Logger,
  supervisor?: SupervisingAgent,
): Promise<StartedMember> {
  const reason = loadNativeCrc32c();
  if (reason !== undefined) {
    logger.warn("cannot load @node-rs/crc32; checksums will use more CPU time", { error: reason });
  }
  for (;;) {
    const undo: (() => Promise<void>)[] = [];
    let started: StartedMember | undefined;
    try {
      started = await start(config, logger, undo, supervisor);
      if (started !== undefined) return started;
    } catch (error) {
      throw explainFileError(error, config.dataDirectory);
    } finally {
      if (started === undefined) for (const step of undo.reverse()) await step();
    }
  }
}

/** Resolves to undefined if the member has adopted its cluster's etcd version instead. */
async function start(
  given: ServerConfig,
  logger: Logger,
  undo: (() => Promise<void>)[],
  supervisor: SupervisingAgent | undefined,
): Promise<StartedMember | undefined> {
  const auth = await openAuthSettings(given, logger);
  const threads = new ThreadMonitor(logger);
  const location = await openBackupLocation(given, logger, threads);
  undo.push(async () => location?.close());
  const lock = await prepareDirectories(given, logger, undo, supervisor);
  const auditOutput = await openAuditOutput(given, logger);
  undo.push(async () => auditOutput?.abandon());
  const diagnostics = await openDiagnostics(given, logger, threads, undo);
  const peerPorts = supervisor?.peerPorts ?? (await bindPeerPorts(given, logger));
  undo.push(() => peerPorts.close());
  const callers = recordEarlyCallers(peerPorts);
  const config = await adoptEtcdData(given, peerPorts, logger);
  await refuseClone(config, peerPorts);
  await refuseEarlySwitch(config, peerPorts.http);
  const ports = await bindClientPorts(config, logger, { secret: peerPorts.secret });
  undo.push(() => ports.close());

  const isAgent = supervisor !== undefined;
  const prepared = await prepareHealth({ config, isAgent, ports, peerPorts, auth, logger });
  const failure = Promise.withResolvers<Error>();
  const { options, network } = memberOptions(
    config,
    logger,
    { clients: ports, peers: peerPorts, callers, threads, place: prepared.place },
    endsOf(config, failure.resolve),
  );
  const startMode = supervisor?.startMode ?? options.startMode;
  const member = await openMember({ ...options, startMode, auth });
  if (member === undefined) return undefined;
  const audit = auditOutput?.attach(member);
  const health = servePeers(prepared, peerPorts, { member, ...network, supervisor, failure });
  const backups = startBackups(config, logger, { member, health }, location);
  const warnings = checkSettings({ config, logger, member, ports, peerPorts, isAgent });
  const parts = { peers: network.peers, health, warnings, backups, audit, extension: supervisor };
  const api = serveClientApi(config, logger, member, ports, { ...parts, ...diagnostics });
  const version = announceVersion(member, systemTimers, logger);
  // In a fleet, the leader's agent updates the peer URLs.
  const scheme = isAgent ? undefined : followScheme(config, logger, member);
  return {
    member,
    clientTls: ports.tls,
    clientUrls: ports.clientUrls,
    metricsUrls: ports.metricsUrls,
    memberId: formatId(member.id),
    clusterId: formatId(member.clusterId),
    serving: member.published.then((isPublished) => {
      // The member stopped before it could serve, which `failed` or `close` reports.
      if (!isPublished) return new Promise<never>(() => undefined);
      api.open();
      return announce(ports.clientUrls, logger);
    }),
    failed: failure.promise,
    close: async () => {
      scheme?.cancel();
      // Transfer leadership while clients are still served, so that their writes go on.
      await member.tryTransferLeadership();
      await ports.stopAccepting();
      await api.close();
      await ports.close();
      await backups?.close();
      await health.close();
      await closeMember(member, audit);
      version.close();
      await peerPorts.close();
      await lock?.release();
    },
  };
}

/** Opens the peer ports for Raft and for health reports. */
function servePeers(
  prepared: PreparedHealth,
  ports: PeerPorts,
  parts: {
    readonly member: RaftMember;
    readonly peers?: Peers;
    readonly supervisor: SupervisingAgent | undefined;
    readonly failure: PromiseWithResolvers<Error>;
  },
): MemberHealth {
  const { member, peers, supervisor, failure } = parts;
  const health = new MemberHealth({
    ...prepared,
    member,
    peers: () => peers?.metrics() ?? [],
    standbys: () => supervisor?.standbys() ?? [],
    onFatal: failure.resolve,
  });
  if (peers !== undefined) ports.open(reportRoutes(health.reporter, peers.handle));
  return health;
}

function followScheme(config: ServerConfig, logger: Logger, member: RaftMember) {
  if (peerSecretUseOf(config) === undefined) return undefined;
  return followPeerScheme(member, config.advertisePeerUrls, { timers: systemTimers, logger });
}

function endsOf({ dataDirectory }: ServerConfig, fail: (error: Error) => void): MemberEnds {
  return {
    onFatal: (error) => fail(explainFileError(error, dataDirectory)),
    onReplaced: () => fail(new MemberReplaced()),
    onRemoved: () => fail(new MemberRemoved()),
  };
}

/** The audit log closes last, since the member applies entries until it has closed. */
async function closeMember(member: RaftMember, audit: Audit | undefined): Promise<void> {
  try {
    await member.close();
  } finally {
    await audit?.log.close();
  }
}

/** Refuses to start a clone, except with --force-new-cluster, which contacts no old peer. */
async function refuseClone(
  config: ServerConfig,
  { http, urls: listening }: PeerPorts,
): Promise<void> {
  const { dataDirectory, flags } = config;
  const isForced =
    flags["force-new-cluster"] && !(await isForceLeftOver(hostDisk, pathsOf(dataDirectory)));
  if (isForced) return;
  await refuseSecondCopy({ dataDirectory, disk: hostDisk, http, listening });
  await refuseForeignData(config, hostDisk, http);
}

async function prepareDirectories(
  config: ServerConfig,
  logger: Logger,
  undo: (() => Promise<void>)[],
  supervisor: SupervisingAgent | undefined,
): Promise<DirectoryLock | undefined> {
  const isFresh = !isBootstrapped(config.dataDirectory);
  if (isFresh) {
    refuseDiscoveryService(config);
    await checkInitialCluster(config, systemResolve);
  }
  await makeMemberDirectories(config);
  const lock = supervisor === undefined ? await lockMemberDirectories(config) : undefined;
  undo.push(async () => lock?.release());
  checkMemberAccess(config);
  if (isFresh) await requireSpaceForStore(hostDisk, config.dataDirectory);
  await restoreInitially(config, logger);
  return lock;
}

async function openBackupLocation(
  config: ServerConfig,
  logger: Logger,
  threads: ThreadMonitor,
): Promise<BackupLocation | undefined> {
  if (config.backup === undefined) return undefined;
  return openLocation(config.backup.location, backupAccess(config, logger, threads));
}

function startBackups(
  config: ServerConfig,
  logger: Logger,
  { member, health }: { readonly member: RaftMember; readonly health: MemberHealth },
  location: BackupLocation | undefined,
): BackupService | undefined {
  if (config.backup === undefined || location === undefined) return undefined;
  return new BackupService({
    source: member,
    peerEncryption: () => health.encryption,
    settings: { ...config.backup, ...(config.memory && { budgetBytes: config.memory.cache }) },
    location,
    pacer: member.maintenancePacer,
    digests: systemDigests,
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("backup"),
    sizesFile: { disk: hostDisk, path: `${config.dataDirectory}/member/backup-sizes` },
    holdFile: { disk: hostDisk, path: `${config.dataDirectory}/member/backup-hold` },
    lock: (directory) => lockDirectory(directory, { kind: "backup" }),
    openReader: (path, rest) => Promise.resolve(new ThreadSnapshotReader(path, rest)),
  });
}
