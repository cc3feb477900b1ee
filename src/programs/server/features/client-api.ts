/** Serves a member's client ports: gRPC, the JSON gateway, the v2 API and the monitoring routes. */
import { GrpcServer } from "#grpc";
import { systemClock, systemTimers } from "#host";
import { type HttpHandler, type HttpRequest, waitAtMost } from "#io";
import { meteredMethods } from "#load";
import { openMonitoring } from "#metrics-and-probes";
import { openRpc, type Rpc, type ServedMethods, type Service } from "#rpc";
import { HOLDFAST_VERSION, serverVersionOf } from "../config/versions.ts";
import type { Services } from "./all.ts";
import type { Feature, Parts } from "../parts/feature.ts";
import type { Running } from "../parts/needs.ts";
import { holdClients } from "./client-hold.ts";
import { forwardedCertificates } from "../listeners/forwarded-certificates.ts";
import { grpcLimitsOf, shedWhenShort } from "../listeners/grpc-limits.ts";
import { gunzip } from "../listeners/gunzip.ts";
import { clientHttpHandler } from "../listeners/http-routes.ts";
import { ApplyObserver } from "../metrics/apply-observer.ts";
import { CallObserver } from "../metrics/call-observer.ts";
import { debugVariables, requestMetrics, transportMetrics } from "../metrics/host-metrics.ts";
import { memoryMetrics } from "../metrics/memory-metrics.ts";

/** What a fleet agent adds to its member's API. */
export interface ApiExtension {
  readonly routes: (next: HttpHandler) => HttpHandler;
  readonly services: readonly Service[];
  /** Why the member must not serve clients yet, if its fleet is still being created. */
  readonly reasonToHold: (member: Running["member"]) => string | undefined;
}

/**
 * Serves the client API. Call it once all features have started. The health and metrics routes
 * respond at once, but gRPC connections are held until the returned function is called. At
 * shutdown, open calls get `drainMs` to finish.
 */
export function serveClientApi(
  running: Running,
  services: Services,
  parts: Parts,
  extension: ApiExtension | undefined,
  drainMs: () => number,
): () => Promise<void> {
  const { config, logger, member, ports } = running;
  const { clientListener, metricsListener } = ports;
  const { audit, health, load, profiles } = services;
  const { minorVersion, flags } = config;
  const { grpc, methods, rpc, calls } = parts.add(startGrpc(running, services, extension, drainMs));
  const monitoring = openMonitoring({
    member,
    timers: systemTimers,
    serverVersion: serverVersionOf(minorVersion),
    minorVersion,
    holdfastVersion: HOLDFAST_VERSION,
    metrics: parts.metrics(),
    variables: debugVariables,
    trustsCertificates: flags["client-cert-auth"],
    findings: parts.findings,
    clusterReport: (waitMs, isRoot) => health.clusterReport(waitMs, isRoot),
    load,
    profiles,
  });
  const withFleet = extension?.routes ?? ((handler: HttpHandler) => handler);
  const isAuthEnabled = (): boolean => member.auth.store.isEnabled;
  const { scheduler } = member;
  const v2 = { handle: (request: HttpRequest) => services.v2?.handle(request, rpc.forwardHttp) };
  const routes = { v2, audit, isAuthEnabled, methods, stats: grpc.stats.methods, scheduler };
  const handle = clientHttpHandler(config, {
    ...routes,
    onCallEnded: calls.observe,
    unread: ports.unread,
    monitoring: withFleet(monitoring.handler),
  });
  const hold = parts.add(holdClients(() => extension?.reasonToHold(member), logger));
  clientListener.answer(hold.around(handle));
  const metricsHandler = withFleet(monitoring.metricsHandler);
  metricsListener.answer(audit?.observeHttp(metricsHandler) ?? metricsHandler);
  metricsListener.open((connection) => connection.destroy());
  return () => hold.released.then(() => clientListener.open((one) => grpc.serve(one)));
}

function startGrpc(
  { config, logger, member, ports }: Running,
  { audit, load, tracing, v2 }: Services,
  extension: ApiExtension | undefined,
  drainMs: () => number,
): Feature<{
  readonly grpc: GrpcServer;
  readonly methods: ServedMethods;
  readonly rpc: Rpc;
  readonly calls: CallObserver;
}> {
  const { flags } = config;
  const options = {
    certificates: forwardedCertificates(ports, systemClock),
    clientMemory: ports.memories.calls,
    unread: ports.unread,
    audit,
    trustsCertificates: flags["client-cert-auth"],
    clock: systemClock,
    member,
    timers: systemTimers,
    logger: logger.child("rpc"),
    txnOpsMax: flags["max-txn-ops"],
    requestBytesMax: flags["max-request-bytes"],
    serverVersion: serverVersionOf(config.minorVersion),
    electionTimeoutMs: flags["election-timeout"],
    heartbeatMs: flags["heartbeat-interval"],
    serveHttp: (request: HttpRequest) => v2?.handle(request),
    grpcLimits: grpcLimitsOf(config),
  };
  const rpc = openRpc(options, extension?.services);
  const methods = meteredMethods(tracing?.traced(rpc.methods) ?? rpc.methods, load);
  const calls = new CallObserver(flags);
  const applies = new ApplyObserver(flags["warning-apply-duration"], systemClock, logger);
  member.timeApplies(applies);
  const grpc = new GrpcServer({
    methods,
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("grpc"),
    ...(config.listenClientHttpUrls.length === 0 && { onHttpRequest: ports.clientListener.http }),
    pageOrigins: config.flags.cors,
    limits: options.grpcLimits,
    keepalive: config.keepalive,
    gunzip,
    onCallEnded: (_, method, code, tookMs) => calls.observe(method, code, tookMs),
  });
  member.onBatchApplied(() => grpc.flush());
  const endCalls = async (): Promise<void> => {
    // Drain the servers, to end watches and other streams that clients would keep open.
    const ended = [rpc, grpc].map((one) => new Promise<void>((resolve) => one.drain(resolve)));
    await waitAtMost(systemTimers, drainMs(), Promise.all(ended));
    rpc.close();
    grpc.close();
  };
  return {
    service: { grpc, methods, rpc, calls },
    close: { stage: "calls", run: endCalls },
    findings: undefined,
    metrics: [
      ...transportMetrics(grpc.stats),
      ...requestMetrics(rpc),
      ...calls.metrics(),
      ...applies.metrics(),
      ...memoryMetrics(member, shedWhenShort(grpc, ports.unread, member.memory, logger)),
    ],
  };
}
