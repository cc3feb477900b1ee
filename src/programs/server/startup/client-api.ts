/** Connects a member's client ports to gRPC, the gateway, the v2 API, health and metrics. */
import type { Audit } from "#audit";
import type { BackupService } from "#backup";
import { diagnose, type Finding } from "#runbook";
import { openMonitoring, peerMetrics } from "#metrics-and-probes";
import { type MethodTable, GrpcServer } from "#grpc";
import { systemClock, systemTimers } from "#host";
import { ClientLoad, loadWarnings, meteredMethods } from "#load";
import type { RaftMember } from "#member";
import type { Peers } from "#peer";
import { openRpc, type Rpc, type Service } from "#rpc";
import { type HttpHandler, type Logger, waitAtMost } from "#io";
import { openV2Api, type V2Api } from "#v2http";
import { IdleOutput } from "../health/idle-output.ts";
import type { MemberHealth } from "../health/member-health.ts";
import { clientCertificateWarnings } from "../listeners/certificate-warnings.ts";
import { clientMemoryWarnings } from "../listeners/client-memory.ts";
import { gunzip } from "../listeners/gunzip.ts";
import { ApplyObserver } from "../metrics/apply-observer.ts";
import { CallObserver } from "../metrics/call-observer.ts";
import { memoryMetrics } from "../metrics/memory-metrics.ts";
import { tracingMetrics } from "../metrics/tracing-metrics.ts";
import { v2Metrics } from "../metrics/v2-metrics.ts";
import { backupMetrics } from "../metrics/backup-metrics.ts";
import type { ClientPorts } from "../listeners/client-ports.ts";
import type { ServerConfig } from "../config/config.ts";
import type { ClientListener } from "../listeners/client-listener.ts";
import {
  clientCertificateMetrics,
  connectionMetrics,
  debugVariables,
  hostMetrics,
  requestMetrics,
  timingMetrics,
  tlsMetrics,
  transportMetrics,
} from "../metrics/host-metrics.ts";
import { grpcLimitsOf, shedWhenShort } from "../listeners/grpc-limits.ts";
import { clientHttpHandler } from "../listeners/http-routes.ts";
import { HOLDFAST_VERSION, serverVersionOf } from "../config/versions.ts";
import type { Diagnostics } from "./diagnostics.ts";
import type { MetricSource } from "#prometheus";

/** Open calls get this long at a stop (FR-13), so that the whole stop stays under 5 s. */
const DRAIN_MS = 3_000;

/** What a fleet agent adds to its member's API. */
export interface ApiExtension {
  readonly routes: (next: HttpHandler) => HttpHandler;
  readonly services: readonly Service[];
  readonly metrics: readonly MetricSource[];
  readonly findings: () => Finding[];
}

export interface ClientApi {
  /** Starts to serve gRPC connections, which are held until this is called. */
  open(): void;
  /** Ends open calls, after at most `DRAIN_MS`. */
  close(): Promise<void>;
}

interface ServedParts extends Diagnostics {
  readonly peers: Peers | undefined;
  readonly health: MemberHealth;
  readonly warnings: () => Finding[];
  readonly backups: BackupService | undefined;
  readonly audit: Audit | undefined;
  readonly extension: ApiExtension | undefined;
}

/** Sets up the client API. The health and metrics routes respond as soon as this is called. */
export function serveClientApi(
  config: ServerConfig,
  logger: Logger,
  member: RaftMember,
  ports: ClientPorts,
  parts: ServedParts,
): ClientApi {
  const { clientListener, metricsListener } = ports;
  const { audit, extension, health, profiles, tracing } = parts;
  const { minorVersion, flags } = config;
  const rpc = startRpc(config, logger, member, parts, ports);
  const http = config.listenClientHttpUrls.length > 0 ? undefined : clientListener.http;
  const calls = new CallObserver(flags);
  const load = new ClientLoad({
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("rpc"),
    slowMs: flags["warning-unary-request-duration"],
  });
  const methods = meteredMethods(tracing?.traced(rpc.methods) ?? rpc.methods, load);
  if (tracing !== undefined) member.observeLog(tracing.timeline);
  const applies = new ApplyObserver(flags["warning-apply-duration"], systemClock, logger);
  member.timeApplies(applies);
  const grpc = serveGrpc(config, logger, methods, calls, http);
  const v2 = startV2Api(config, logger, member, parts, ports, load);
  const reporting = { ...parts, load, logger, backupDirectory: IdleOutput.ofBackups(config) };
  health.serverFindings = (isRoot) => warningsOf(member, ports, reporting, isRoot);
  const monitoring = openMonitoring({
    member,
    timers: systemTimers,
    serverVersion: serverVersionOf(minorVersion),
    minorVersion,
    holdfastVersion: HOLDFAST_VERSION,
    metrics: [
      ...transportMetrics(grpc.stats),
      ...requestMetrics(rpc),
      ...calls.metrics(),
      ...applies.metrics(),
      ...memoryMetrics(member, shedWhenShort(grpc, member.memory, logger)),
      ...tracingMetrics(tracing),
      ...v2Metrics(v2),
      ...timingMetrics(flags["election-timeout"]),
      ...processMetrics(member, ports, parts),
    ],
    variables: debugVariables,
    trustsCertificates: flags["client-cert-auth"],
    warnings: (isRoot) => health.warnings(isRoot),
    picture: health.picture,
    load,
    profiles: profiles?.answer,
  });
  const withFleet = extension?.routes ?? ((handler: HttpHandler) => handler);
  const isAuthEnabled = (): boolean => member.auth.store.isEnabled;
  const { scheduler } = member;
  const routes = { v2, audit, isAuthEnabled, methods, stats: grpc.stats.methods, scheduler };
  clientListener.answer(
    clientHttpHandler(config, { ...routes, monitoring: withFleet(monitoring.handler) }),
  );
  const metricsHandler = withFleet(monitoring.metricsHandler);
  metricsListener.answer(audit?.observeHttp(metricsHandler) ?? metricsHandler);
  metricsListener.open((connection) => connection.destroy());
  member.onBatchApplied(() => grpc.flush());
  return {
    open: () => clientListener.open((connection) => grpc.serve(connection)),
    close: () => closeCalls(rpc, v2, grpc, parts).finally(() => load.close()),
  };
}

interface ReportingParts extends ServedParts {
  readonly load: ClientLoad;
  readonly logger: Logger;
  readonly backupDirectory: IdleOutput | undefined;
}

function warningsOf(
  member: RaftMember,
  ports: ClientPorts,
  parts: ReportingParts,
  isRoot: boolean,
): Finding[] {
  return [
    ...parts.warnings(),
    ...(parts.extension?.findings() ?? []),
    ...outputWarnings(member.name, parts),
    ...clientCertificateWarnings(member.name, ports.certificates, Date.now(), isRoot),
    ...clientMemoryWarnings(member.name, ports.memories, isRoot),
    ...loadWarnings(member.name, parts.load, isRoot),
  ];
}

/** Not findings of the member: those would show on /readyz, and the errors name paths. */
function outputWarnings(
  name: string,
  { health, backups, audit, tracing, threads, logger, backupDirectory }: ReportingParts,
): Finding[] {
  const whileIdle = backups?.metrics.isUploading === false ? backupDirectory?.check() : undefined;
  const causes = [
    ["backup-failing", backups?.metrics.problem ?? whileIdle],
    ["audit-log-failing", audit?.log.problem],
    ["audit-log-not-rotated", audit?.log.rotationProblem],
    ["log-output-failing", logger.outputProblem],
    ["tracing-failing", tracing?.problem],
  ] as const;
  const { divergence, hold, cutFiles: files = [] } = backups?.metrics ?? {};
  return [
    ...causes.flatMap(([state, cause]) => (cause ? diagnose(state, { name, cause }) : [])),
    ...(hold ? [diagnose("backup-unencrypted", { name, place: health.place, cause: hold })] : []),
    ...(divergence ? [diagnose("backup-diverged", { name, ...divergence })] : []),
    ...(files.length > 0 ? [diagnose("backup-file-truncated", { name, files })] : []),
    ...threads.problems.map((problem) => diagnose("thread-failed", { name, ...problem })),
  ];
}

function processMetrics(
  member: RaftMember,
  { gate, tls, certificates }: ClientPorts,
  { peers, health, backups, audit, extension }: ServedParts,
): MetricSource[] {
  return [
    ...hostMetrics(),
    ...connectionMetrics(gate),
    ...tlsMetrics(tls),
    ...(tls === undefined ? [] : clientCertificateMetrics(certificates)),
    ...peerMetrics(member.id, () => peers?.metrics() ?? []),
    ...health.metrics(),
    ...backupMetrics(backups?.metrics),
    ...(audit?.log.metrics() ?? []),
    ...(extension?.metrics ?? []),
  ];
}

function startRpc(
  { flags, minorVersion }: ServerConfig,
  logger: Logger,
  member: RaftMember,
  { audit, extension }: ServedParts,
  { memories }: ClientPorts,
): Rpc {
  const options = {
    clientMemory: memories.calls,
    audit,
    trustsCertificates: flags["client-cert-auth"],
    member,
    timers: systemTimers,
    logger: logger.child("rpc"),
    txnOpsMax: flags["max-txn-ops"],
    requestBytesMax: flags["max-request-bytes"],
    serverVersion: serverVersionOf(minorVersion),
    electionTimeoutMs: flags["election-timeout"],
  };
  return openRpc(options, extension?.services);
}

function startV2Api(
  { flags }: ServerConfig,
  logger: Logger,
  member: RaftMember,
  { peers, audit }: ServedParts,
  { memories }: ClientPorts,
  load: ClientLoad,
): V2Api {
  const options = {
    clientMemory: memories.calls,
    audit,
    member,
    load,
    traffic: () => peers?.metrics() ?? [],
    trustsCertificates: flags["client-cert-auth"],
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("v2"),
  };
  return openV2Api(options, flags["enable-v2"]);
}

async function closeCalls(
  rpc: Rpc,
  v2: V2Api,
  grpc: GrpcServer,
  { profiles, tracing }: ServedParts,
): Promise<void> {
  profiles?.close();
  // Watches and other streams would otherwise last until their clients end them.
  rpc.drain();
  v2.close();
  await waitAtMost(systemTimers, DRAIN_MS, new Promise<void>((resolve) => grpc.drain(resolve)));
  grpc.close();
  await tracing?.close();
}

function serveGrpc(
  config: ServerConfig,
  logger: Logger,
  methods: MethodTable,
  { onCallEnded }: CallObserver,
  http: ClientListener["http"] | undefined,
): GrpcServer {
  return new GrpcServer({
    methods,
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("grpc"),
    ...(http === undefined ? {} : { onHttpRequest: http }),
    limits: grpcLimitsOf(config),
    keepalive: config.keepalive,
    gunzip,
    onCallEnded,
  });
}
