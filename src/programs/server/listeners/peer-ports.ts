/**
 * The peer listeners, bound before the member opens its data, and the HTTP client for calling
 * peers. Requests get 503 until the member has started, and peers retry.
 */
import {
  ConnectionGate,
  connectionsMaxOf,
  descriptorLimit,
  type HttpClientOptions,
  listen,
  openHttpClient,
  systemTimers,
  type TlsMaterial,
} from "#host";
import type { ClusterSecret } from "#host/pki";
import type { HttpClient, HttpStreamHandler, Logger } from "#io";
import type { ServerConfig } from "../config/config.ts";
import { peerSecretUseOf } from "../config/tls-config.ts";
import { checkListenOverlap } from "../config/url-flags.ts";
import { DialledPeers } from "./dialled-peers.ts";
import { loadTls, openClusterSecret, type TlsPair } from "./tls-files.ts";

/** A connection that sends nothing for this long is closed, to free its slot for real peers. */
const FIRST_BYTES_TIMEOUT_MS = 5_000;

export interface PeerPorts {
  /** The peer listen URLs, with port 0 replaced by the bound port. */
  readonly urls: readonly string[];
  readonly http: HttpClient;
  /** Opens another HTTP client with the peer certificates. The caller must close it. */
  openClient(): HttpClient;
  readonly tls: TlsMaterial | undefined;
  readonly diallingTls: TlsMaterial | undefined;
  /** Whether `http` accepts any certificate (--peer-auto-tls). */
  readonly isUnverified: boolean;
  /**
   * The cluster secret. The client ports use it too, but the peer ports own it since they stay open
   * longer.
   */
  readonly secret: ClusterSecret | undefined;
  /**
   * For each peer address (see `peerAddressOf`), whether the last connection to it used the cluster
   * secret. It is filled in only during --tls-transition.
   */
  readonly dialled: ReadonlyMap<string, boolean>;
  /** Starts to serve peer requests with `handle`. */
  open(handle: HttpStreamHandler): void;
  /** Ends all connections, in both directions. */
  close(): Promise<void>;
}

const NOT_READY = "503 the member is starting\n";

/** An HTTP client with the peer certificates in `pair`. The caller must close it. */
export function openPeerClient(
  config: ServerConfig,
  pair: TlsPair | undefined,
  transition?: HttpClientOptions["transition"],
): HttpClient {
  return openHttpClient({
    ...(pair && { tls: pair.dialling, isUnverified: pair.isSelfSigned }),
    serverName: config.peerTls.serverName,
    isAlwaysTls: peerSecretUseOf(config) === "only",
    transition,
  });
}

export async function bindPeerPorts(config: ServerConfig, logger: Logger): Promise<PeerPorts> {
  // Check all listen URLs for conflicts here, because the peer ports are bound first.
  checkListenOverlap(config);
  const secret = await openClusterSecret(config, logger);
  const { pair, next, close: closeTls } = await loadTls(config, "peer", logger, secret);
  const dialled = new DialledPeers();
  const transition = next && { secret: next.listening, onDialled: dialled.record };
  const share = connectionsMaxOf(descriptorLimit()).peers;
  const gate = new ConnectionGate(share.open, logger, share.waiting);
  let handle: HttpStreamHandler = (_request, response) =>
    response.send(503, { "content-type": "text/plain; charset=utf-8" }, NOT_READY);
  let streams: HttpStreamHandler = (request, response) => handle(request, response);
  if (secret !== undefined) {
    const host = { name: config.name, peerUrls: config.advertisePeerUrls };
    streams = (await import("#host/pki")).withSecretReport(secret, host, streams);
  }
  const listeners = await listen({
    urls: config.listenPeerUrls,
    gate,
    logger,
    reusePort: config.flags["socket-reuse-port"],
    firstBytesTimeoutMs: FIRST_BYTES_TIMEOUT_MS,
    ...(pair && { tls: pair.listening }),
    streams,
    transition,
  }).catch((error: unknown) => {
    closeTls();
    throw error;
  });
  const openClient = (): HttpClient => openPeerClient(config, pair, transition);
  const http = openClient();
  const recheck = next && dialled.recheck(http, systemTimers);
  return {
    urls: listeners.map((listener) => listener.url),
    http,
    openClient,
    tls: pair?.listening,
    diallingTls: pair?.dialling,
    isUnverified: pair?.isSelfSigned === true,
    secret,
    dialled: dialled.outcomes,
    open: (opened) => {
      handle = opened;
    },
    close: async () => {
      recheck?.cancel();
      closeTls();
      await Promise.all(listeners.map((listener) => listener.close()));
      gate.destroyAll();
      http.close();
    },
  };
}
