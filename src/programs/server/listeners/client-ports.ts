/**
 * Binds the client and metrics ports early in startup. A ClientListener holds their connections
 * until the member can serve them.
 */
import { GrpcServer } from "#grpc";
import {
  HEADERS_TIMEOUT_MS,
  ClientCertificates,
  ConnectionGate,
  connectionsMaxOf,
  descriptorLimit,
  listen,
  type ListenOptions,
  systemClock,
  systemTimers,
  type TlsMaterial,
} from "#host";
import type { ClusterSecret } from "#host/pki";
import type { Connection, HttpHandler, HttpResponse, Listener, Logger, UnreadResponse } from "#io";
import type { ServerConfig } from "../config/config.ts";
import { ClientListener } from "./client-listener.ts";
import { admissionOf, type ClientMemories, clientMemoriesOf } from "./client-memory.ts";
import { grpcLimitsOf } from "./grpc-limits.ts";
import { httpBodyBytesMax } from "./http-routes.ts";
import { OldClients } from "./old-clients.ts";
import { loadTls } from "./tls-files.ts";

/** Time for pending writes to be sent before connections are closed. */
const LAST_BYTES_MS = 500;

export interface ClientPorts {
  readonly clientListener: ClientListener;
  readonly metricsListener: ClientListener;
  readonly gate: ConnectionGate;
  readonly memories: ClientMemories;
  /** What HTTP/1.1 connections and the JSON gateway hold for clients that read slowly. */
  readonly unread: Set<UnreadResponse>;
  /** The client listen URLs, with port 0 replaced by the bound port. */
  readonly clientUrls: readonly string[];
  readonly metricsUrls: readonly string[];
  readonly tls: TlsMaterial | undefined;
  /** The certificates derived from the cluster secret. Set only during --tls-transition. */
  readonly nextTls: TlsMaterial | undefined;
  readonly certificates: ClientCertificates;
  /** Clients that connect without the cluster secret. Empty unless the port is in transition. */
  readonly oldClients: OldClients;
  stopAccepting(): Promise<void>;
  /** Stops listening, and closes all open connections. */
  close(): Promise<void>;
}

interface ClientPortOptions extends Pick<ListenOptions, "revocationsKnown"> {
  readonly secret?: ClusterSecret | undefined;
  readonly prefersHttp1?: boolean;
}

export async function bindClientPorts(
  config: ServerConfig,
  logger: Logger,
  { secret, revocationsKnown, prefersHttp1 = false }: ClientPortOptions = {},
): Promise<ClientPorts> {
  const { clients, metrics } = connectionsMaxOf(descriptorLimit());
  const gate = new ConnectionGate(clients.open, logger, clients.waiting);
  const metricsGate = new ConnectionGate(metrics.open, logger, metrics.waiting);
  const { pair, next, close: closeTls } = await loadTls(config, "client", logger, secret);
  const [tls, nextTls] = [pair?.listening, next?.listening];
  // Another host may serve a client's requests, and must then check its certificates too.
  for (const material of [tls, nextTls])
    if (material?.asksForCertificate) material.keepsChains = true;
  const memories = clientMemoriesOf(config, logger);
  gate.admission = admissionOf(memories, (tls ?? next) !== undefined);
  const oldClients = new OldClients(systemClock, logger);
  const transition = next && { secret: next.listening, onWithoutSecret: oldClients.add };
  const certificates = new ClientCertificates();
  const clientListener = new ClientListener();
  const metricsListener = new ClientListener();
  const { listenClientUrls, listenClientHttpUrls, listenMetricsUrls } = config;
  const listeners: Listener[] = [];
  const unread = new Set<UnreadResponse>();
  const bind = async (
    urls: readonly string[],
    handlers: Partial<Pick<ListenOptions, "onConnection" | "http" | "gate" | "transition">>,
  ): Promise<string[]> => {
    const bound = await listen({
      httpBodyBytesMax: httpBodyBytesMax(config),
      pageOrigins: config.flags.cors,
      ...{ urls, gate, logger, unread },
      reusePort: config.flags["socket-reuse-port"],
      prefersHttp1,
      transition,
      certificates,
      revocationsKnown,
      ...(tls && { tls }),
      ...handlers,
    });
    listeners.push(...bound);
    return bound.map((listener) => listener.url);
  };
  const metricsPort = httpOnly(metricsListener.http, config, logger);
  const stopAccepting = async (): Promise<void> => {
    await Promise.all(listeners.splice(0).map((listener) => listener.close()));
  };
  const close = async (): Promise<void> => {
    closeTls();
    await stopAccepting();
    metricsPort.close();
    await Promise.all([gate.emptied(LAST_BYTES_MS), metricsGate.emptied(LAST_BYTES_MS)]);
    gate.destroyAll();
    metricsGate.destroyAll();
  };
  try {
    const { onConnection, http } = clientListener;
    const beside = listenClientHttpUrls.length > 0 ? onlyReports(http) : http;
    const clientUrls = await bind(listenClientUrls, { onConnection, http: beside });
    // Without HTTP/2, a gRPC client that has this URL fails to connect, and uses its other ones.
    await bind(listenClientHttpUrls, { http });
    const metricsUrls = await bind(listenMetricsUrls, {
      ...metricsPort.handlers,
      gate: metricsGate,
      // Metrics scrapers may stay on http, so do not report them as clients without the secret.
      transition: next && { secret: next.listening },
    });
    const served = { clientListener, metricsListener, clientUrls, metricsUrls, tls, nextTls };
    return { ...served, gate, memories, unread, certificates, oldClients, stopAccepting, close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** The handlers for a port that serves HTTP, including HTTP/2, but not gRPC. */
function httpOnly(
  http: HttpHandler,
  config: ServerConfig,
  logger: Logger,
): { handlers: Pick<ListenOptions, "http" | "onConnection">; close: () => void } {
  let server: GrpcServer | undefined;
  const onConnection = (connection: Connection): void => {
    server ??= new GrpcServer({
      methods: new Map(),
      clock: systemClock,
      timers: systemTimers,
      logger,
      limits: { ...grpcLimitsOf(config), idleMsMax: HEADERS_TIMEOUT_MS },
      // Allow pings at any rate, since plain HTTP/2 clients do not follow gRPC's limits.
      keepalive: { permitWithoutStream: true, minTimeMs: 0 },
      onHttpRequest: http,
      pageOrigins: config.flags.cors,
    });
    server.serve(connection);
  };
  return { handlers: { http, onConnection }, close: () => server?.close() };
}

/**
 * Limits HTTP on a gRPC-only port to /health/ and /fleet/. The command-line tools know only that
 * port, and need these reports even when there is no leader and gRPC is not served.
 */
function onlyReports(http: HttpHandler): HttpHandler {
  const hangUp: HttpResponse = { status: 404, headers: {}, body: "", hangsUp: true };
  return (request) =>
    /^\/(health|fleet)\//.test(request.path) ? http(request) : Promise.resolve(hangUp);
}

/** The client URLs to advertise, with port 0 replaced by the bound port. */
export function advertised(
  urls: readonly string[] | undefined,
  bound: readonly string[],
): readonly string[] {
  if (urls === undefined) return bound;
  return urls.map((url, position) => {
    const isHttp = /^https?:/.test(url);
    const like = [bound[position] ?? "", ...bound].find(
      (other) => other.split(":")[0] === url.split(":")[0],
    );
    const port = /:(\d+)\/?$/.exec(like ?? "")?.[1];
    return isHttp && port !== undefined ? url.replace(/:0(\/?)$/, `:${port}$1`) : url;
  });
}
