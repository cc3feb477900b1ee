/**
 * Puts a member together and takes it apart: the only place that knows every floor. Used by the
 * program (main.ts) and by whoever embeds a member.
 */
import { BackupService, ThreadImageReader } from "../../backup/index.ts";
import { GRPC_OVERHEAD_BYTES } from "../../base/index.ts";
import { formatId, isForceLeftOver, pathsOf, requireSpaceForStore } from "../../datadir/index.ts";
import { type Finding, findingText } from "../../diagnosis/index.ts";
import { openGateway, peerMetrics } from "../../monitoring/index.ts";
import { type MethodTable, GrpcServer } from "../../grpc/index.ts";
import { HTTP2_LIMITS_DEFAULT } from "../../http2/index.ts";
import {
  checkMemberAccess,
  type DirectoryLock,
  explainFileError,
  hostDisk,
  lockDirectory,
  lockMemberDirectories,
  makeMemberDirectories,
  systemClock,
  systemDigests,
  systemTimers,
} from "../../host/index.ts";
import { openMember, type RaftMember, type StartMode } from "../../member/index.ts";
import type { Peers } from "../../peer/index.ts";
import { openRpc, type Rpc } from "../../rpc/index.ts";
import type { HttpHandler, Logger } from "../../io/index.ts";
import { openV2Api, type V2Api } from "../../v2http/index.ts";
import { announce, announceVersion } from "./announcement.ts";
import { gunzip } from "../listeners/gunzip.ts";
import { ApplyObserver } from "../metrics/apply-observer.ts";
import { CallObserver } from "../metrics/call-observer.ts";
import { v2Metrics } from "../metrics/v2-metrics.ts";
import { backupMetrics } from "../metrics/backup-metrics.ts";
import { bindClientPorts, type ClientPorts } from "../listeners/client-ports.ts";
import type { ServerConfig } from "../config/config.ts";
import {
  checkInitialCluster,
  isFounded,
  refuseDiscoveryService,
} from "../config/bootstrap-checks.ts";
import type { ClientListener } from "../listeners/client-listener.ts";
import {
  connectionMetrics,
  debugVariables,
  hostMetrics,
  requestMetrics,
  tlsMetrics,
  transportMetrics,
} from "../metrics/host-metrics.ts";
import { adoptEtcdData, VersionAdopted } from "./etcd-import.ts";
import { restoreInitially } from "./initial-restore.ts";
import { memberOptions } from "./member-options.ts";
import { clientHttpHandler, httpBodyBytesMax } from "../listeners/http-routes.ts";
import { peerExposure } from "../listeners/peer-exposure.ts";
import { bindPeerPorts, type PeerPorts } from "../listeners/peer-ports.ts";
import { refuseSecondCopy } from "./duplicate-member.ts";
import { systemResolve } from "./same-urls.ts";
import { HOLDFAST_VERSION, serverVersionOf } from "../config/versions.ts";
import { openAuthSettings } from "./auth-settings.ts";
import { recordEarlyCallers } from "./early-callers.ts";
import type { MetricSource } from "../../monitoring/exposition.ts";

/** Calls under way get this long at a stop (FR-13); the whole stop stays under 5 s. */
const DRAIN_MS = 3_000;

/** The cluster has removed this member: nothing is wrong here, and nothing is left to do. */
export class MemberRemoved extends Error {
  constructor() {
    super("the member has been permanently removed from the cluster");
    this.name = "MemberRemoved";
  }
}

/**
 * The disk of this member went back in time, and the cluster has a place for it under a new id: it
 * is to be closed and started again with the same configuration.
 */
export class MemberReplaced extends Error {
  constructor() {
    super("the member is restarting to rejoin its cluster");
    this.name = "MemberReplaced";
  }
}

export interface RunningMember {
  /** What is listened on, with real ports. */
  readonly clientUrls: readonly string[];
  readonly metricsUrls: readonly string[];
  /** Lowercase hex, as in `member list`. */
  readonly memberId: string;
  readonly clusterId: string;
  /** Settles when clients are answered: in a cluster, once it has a leader. */
  readonly serving: Promise<void>;
  /** Settles with the error when the member cannot go on; it is to be closed then. */
  readonly failed: Promise<Error>;
  /** Answers what is under way, brings everything to the disk, lets go of directory and ports. */
  close(): Promise<void>;
}

/** What an agent gives the member that it runs. The agent holds the directories' locks. */
export interface Supervisor {
  readonly peerPorts: PeerPorts;
  /** Takes the place of the bootstrap flags. */
  readonly beginning: () => Promise<StartMode>;
  readonly routes: (next: HttpHandler) => HttpHandler;
  readonly methods: MethodTable;
  readonly metrics: readonly MetricSource[];
}

type StartedMember = RunningMember & { readonly member: RaftMember };

/**
 * Settles when the member runs, with or without the rest of its cluster. `failed` may settle with
 * MemberReplaced: running-member.ts starts it again then.
 */
export async function startOnce(
  config: ServerConfig,
  logger: Logger,
  supervisor?: Supervisor,
): Promise<StartedMember> {
  const undo: (() => Promise<void>)[] = [];
  try {
    return await start(config, logger, undo, supervisor);
  } catch (error) {
    for (const step of undo.reverse()) await step();
    if (error instanceof VersionAdopted) return startOnce(config, logger, supervisor);
    throw explainFileError(error, config.dataDirectory);
  }
}

async function start(
  given: ServerConfig,
  logger: Logger,
  undo: (() => Promise<void>)[],
  supervisor: Supervisor | undefined,
): Promise<StartedMember> {
  const auth = await openAuthSettings(given, logger);
  const lock = await prepareDirectories(given, logger, undo, supervisor);
  const peerPorts = supervisor?.peerPorts ?? (await bindPeerPorts(given, logger));
  undo.push(() => peerPorts.close());
  const callers = recordEarlyCallers(peerPorts);
  const config = await adoptEtcdData(given, peerPorts.http, logger);
  // One that is forced to be alone speaks with nobody.
  const { dataDirectory } = config;
  const isForced =
    config.flags["force-new-cluster"] && !(await isForceLeftOver(hostDisk, pathsOf(dataDirectory)));
  if (!isForced) {
    const { http, urls: listening } = peerPorts;
    await refuseSecondCopy({ dataDirectory, disk: hostDisk, http, listening });
  }
  const ports = await bindClientPorts(config, logger);
  undo.push(() => ports.close());

  const failure = Promise.withResolvers<Error>();
  const { options, network } = memberOptions(
    config,
    logger,
    { clients: ports, peers: peerPorts, callers },
    {
      onFatal: (error) => failure.resolve(explainFileError(error, config.dataDirectory)),
      onReplaced: () => failure.resolve(new MemberReplaced()),
      onRemoved: () => failure.resolve(new MemberRemoved()),
    },
  );
  const beginning = supervisor?.beginning ?? options.beginning;
  const member = await openMember({ ...options, beginning, auth });
  if (network.peers !== undefined) peerPorts.open(network.peers.handle);
  const backups = startBackups(config, logger, member);
  const warnings = checkSettings(config, logger, member, ports, peerPorts);
  const parts = { peers: network.peers, warnings, backups, supervisor };
  const { drain, grpc } = serve(config, logger, member, ports, parts);
  member.onBatchApplied(() => grpc.flush());
  const version = announceVersion(member, systemTimers, logger);
  return {
    member,
    clientUrls: ports.clientUrls,
    metricsUrls: ports.metricsUrls,
    memberId: formatId(member.id),
    clusterId: formatId(member.clusterId),
    serving: member.published.then((isPublished) => {
      // Whoever waits for a member that serves waits for good: it ended before.
      if (!isPublished) return new Promise<never>(() => undefined);
      ports.door.open((connection) => grpc.serve(connection));
      return announce(ports.clientUrls, logger);
    }),
    failed: failure.promise,
    close: async () => {
      // While clients are still served, so that their writes go on through the next leader.
      await member.stepAside();
      await ports.stopAccepting();
      drain();
      await drained(grpc);
      grpc.close();
      await ports.close();
      await backups?.close();
      await member.close();
      version.close();
      await peerPorts.close();
      await lock?.release();
    },
  };
}

async function prepareDirectories(
  config: ServerConfig,
  logger: Logger,
  undo: (() => Promise<void>)[],
  supervisor: Supervisor | undefined,
): Promise<DirectoryLock | undefined> {
  const isFresh = !isFounded(config.dataDirectory);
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

/** Logs unsafe settings. The result checks again: certificates and authentication can change. */
function checkSettings(
  { name, listenPeerUrls }: ServerConfig,
  logger: Logger,
  member: RaftMember,
  { tls: clientTls }: ClientPorts,
  { tls: peerTls }: PeerPorts,
): () => Finding[] {
  const ports = { name, listenPeerUrls, clientTls, peerTls };
  const check = (): Finding[] =>
    peerExposure({ ...ports, isAuthEnabled: member.auth.store.isEnabled });
  for (const finding of check()) logger.warn(findingText(finding));
  return check;
}

function startBackups(
  config: ServerConfig,
  logger: Logger,
  member: RaftMember,
): BackupService | undefined {
  if (config.backup === undefined) return undefined;
  return new BackupService({
    source: member,
    settings: config.backup,
    disk: hostDisk,
    digests: systemDigests,
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("backup"),
    lock: (directory) => lockDirectory(directory, { kind: "backup" }),
    openReader: (path) => Promise.resolve(new ThreadImageReader(path)),
  });
}

interface ServedParts {
  readonly peers: Peers | undefined;
  readonly warnings: () => Finding[];
  readonly backups: BackupService | undefined;
  readonly supervisor: Supervisor | undefined;
}

/** The pages about health and metrics are answered from here on. */
function serve(
  config: ServerConfig,
  logger: Logger,
  member: RaftMember,
  { door, metricsDoor, gate, tls }: ClientPorts,
  { peers, warnings, backups, supervisor }: ServedParts,
): { grpc: GrpcServer; drain: () => void } {
  const { minorVersion, flags } = config;
  const serverVersion = serverVersionOf(minorVersion);
  const rpc = openRpc({
    moreMethods: supervisor?.methods,
    trustsCertificates: config.flags["client-cert-auth"],
    member,
    timers: systemTimers,
    logger: logger.child("rpc"),
    txnOpsMax: flags["max-txn-ops"],
    requestBytesMax: flags["max-request-bytes"],
    serverVersion,
    keysOnlyWithLease: minorVersion < 7,
    electionTimeoutMs: flags["election-timeout"],
  });
  const hasOwnHttp = config.listenClientHttpUrls.length > 0;
  const calls = new CallObserver(flags, systemClock, logger.child("rpc"));
  const applies = new ApplyObserver(flags["warning-apply-duration"], systemClock, logger);
  member.parts.applier.timer = applies;
  const grpc = serveGrpc(config, logger, rpc, calls, hasOwnHttp ? undefined : door.http);
  const v2 = startV2Api(config, logger, member, peers);
  const monitoring = openGateway({
    member,
    timers: systemTimers,
    serverVersion,
    minorVersion,
    holdfastVersion: HOLDFAST_VERSION,
    metrics: [
      ...hostMetrics(),
      ...transportMetrics(grpc.stats),
      ...requestMetrics(rpc),
      ...calls.metrics(),
      ...applies.metrics(),
      ...v2Metrics(v2),
      ...connectionMetrics(gate),
      ...tlsMetrics(tls),
      ...peerMetrics(member.id, () => peers?.measures() ?? []),
      ...backupMetrics(backups?.measures),
      ...(supervisor?.metrics ?? []),
    ],
    variables: debugVariables,
    trustsCertificates: flags["client-cert-auth"],
    warnings,
  });
  const withFleet = supervisor?.routes ?? ((handler: HttpHandler) => handler);
  const isAuthEnabled = (): boolean => member.auth.store.isEnabled;
  const routes = { v2, isAuthEnabled, methods: rpc.methods, stats: grpc.stats.methods };
  door.answer(clientHttpHandler(config, { ...routes, monitoring: withFleet(monitoring.handler) }));
  metricsDoor.answer(withFleet(monitoring.metricsHandler));
  metricsDoor.open((connection) => connection.destroy());
  // Ends the calls that only their clients would end.
  const drain = (): void => {
    rpc.drain();
    v2.close();
  };
  return { grpc, drain };
}

function startV2Api(
  { flags }: ServerConfig,
  logger: Logger,
  member: RaftMember,
  peers: Peers | undefined,
): V2Api {
  const options = {
    member,
    traffic: () => peers?.measures() ?? [],
    trustsCertificates: flags["client-cert-auth"],
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("v2"),
  };
  return openV2Api(options, flags["enable-v2"]);
}

/** Settles when every call has ended, or when they had their time. */
function drained(grpc: GrpcServer): Promise<void> {
  return new Promise((resolve) => {
    const timer = systemTimers.after(DRAIN_MS, resolve);
    grpc.drain(() => {
      timer.cancel();
      resolve();
    });
  });
}

function serveGrpc(
  config: ServerConfig,
  logger: Logger,
  rpc: Rpc,
  { onCallEnded }: CallObserver,
  http: ClientListener["http"] | undefined,
): GrpcServer {
  return new GrpcServer({
    methods: rpc.methods,
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("grpc"),
    ...(http === undefined ? {} : { onHttpRequest: http }),
    limits: {
      receiveMessageBytesMax: config.flags["max-request-bytes"] + GRPC_OVERHEAD_BYTES,
      httpBodyBytesMax: httpBodyBytesMax(config),
      http2: {
        ...HTTP2_LIMITS_DEFAULT,
        concurrentStreamsMax: Math.min(
          config.flags["max-concurrent-streams"],
          HTTP2_LIMITS_DEFAULT.concurrentStreamsMax,
        ),
      },
    },
    keepalive: config.keepalive,
    gunzip,
    onCallEnded,
  });
}
