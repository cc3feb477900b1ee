/**
 * Listeners for client and peer URLs: HTTP/2 and HTTP/1.1, plain and TLS, on one port (FR-11).
 * A port named by both an http and an https URL accepts both; the first byte identifies a TLS
 * ClientHello. The HTTP version is then decided by the HTTP/2 preface, not by ALPN. HTTP/2
 * connections are passed on as a `Connection`, and all others go to node:http.
 */
import { rmSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import type {
  Connection,
  HttpHandler,
  HttpStreamHandler,
  Listener,
  Logger,
  PageOrigins,
  UnreadResponse,
} from "#io";
import type { ClientCertificates } from "../credentials/client-certificates.ts";
import { type ConnectionGate } from "../net/connection-gate.ts";
import { failureOf, HostError } from "../system/host-error.ts";
import type { AcceptedServer } from "./accepted-server.ts";
import { HttpStreamServer } from "./http-stream-server.ts";
import { Http1Server } from "./http1.ts";
import { boundHost, type ListenAddress, parseListenUrl } from "../net/listen-url.ts";
import { type Protocol, sniff } from "../net/sniff.ts";
import { SocketConnection } from "../net/socket-connection.ts";
import { acceptTls } from "../tls/tls-handshake.ts";
import { type TlsMaterial } from "../tls/tls-material.ts";
import { asksForSecret, type PortTransition } from "../tls/tls-transition.ts";

/**
 * The timeout for a request's headers, as in etcd (FR-12). It also limits the wait for a
 * connection's first bytes.
 */
export const HEADERS_TIMEOUT_MS = 5 * 60 * 1000;
/**
 * The TLS handshake timeout. It is short, so that stalled clients do not use up connections
 * (FR-12).
 */
export const HANDSHAKE_TIMEOUT_MS = 10_000;
const KEEP_ALIVE_DELAY_MS = 30_000;
const BACKLOG = 4096;

export interface ListenOptions {
  readonly urls: readonly string[];
  /** The certificate, key and trusted CAs. Required for https and unixs URLs. */
  readonly tls?: TlsMaterial;
  /**
   * Set during a transition to the cluster secret. The port then also accepts TLS connections that
   * use the secret, even on http URLs.
   */
  readonly transition?: PortTransition | undefined;
  /** Records each connection's verified client certificate, for expiry warnings. */
  readonly certificates?: ClientCertificates;
  /** Resolves once the revoked certificates are known. Client certificate checks wait for it. */
  readonly revocationsKnown?: Promise<void> | undefined;
  /**
   * Receives each HTTP/2 connection, and must set its `events`. If unset, HTTP/2 connections are
   * closed.
   */
  readonly onConnection?: (connection: Connection) => void;
  /**
   * The handler for HTTP/1.1 requests. If neither this nor `streams` is set, HTTP/1.1 connections
   * are closed.
   */
  readonly http?: HttpHandler;
  /** The web pages whose requests reach `http`. Default: none. None ever reach `streams`. */
  readonly pageOrigins?: PageOrigins;
  /** Largest request body that `http` is given. */
  readonly httpBodyBytesMax?: number;
  /** Gets the HTTP/1.1 connections that have been sent a large or streamed response. */
  readonly unread?: Set<UnreadResponse>;
  /** For peer URLs: an HTTP/1.1 handler with streamed bodies, used instead of `http`. */
  readonly streams?: HttpStreamHandler;
  readonly gate: ConnectionGate;
  readonly logger: Logger;
  readonly reusePort?: boolean;
  /** Whether a TLS client that offers both HTTP/1.1 and HTTP/2 gets HTTP/1.1. Default: HTTP/2. */
  readonly prefersHttp1?: boolean;
  readonly headersTimeoutMs?: number;
  /** The timeout for a connection's first bytes. Defaults to the header timeout. */
  readonly firstBytesTimeoutMs?: number;
  readonly handshakeTimeoutMs?: number;
}

/** A listening address and the URLs that share its socket. */
interface Binding {
  readonly address: ListenAddress;
  readonly urls: string[];
  isPlain: boolean;
  isTls: boolean;
}

/** Binds all URLs or none. Throws a HostError that names the URL and the reason. */
export async function listen(options: ListenOptions): Promise<Listener[]> {
  // An acceptor stops with its last listener. Without one, its timer would keep the handlers alive.
  if (options.urls.length === 0) return [];
  const acceptor = new Acceptor(options);
  const listeners: Listener[] = [];
  try {
    for (const binding of bindingsOf(options.urls)) {
      if (binding.isTls && options.tls === undefined) {
        throw new HostError(
          `${binding.urls.join(", ")}: ` +
            "a TLS listener needs --cert-file and --key-file, or --auto-tls",
        );
      }
      listeners.push(...(await acceptor.bind(binding)));
    }
  } catch (error) {
    await Promise.all(listeners.map((listener) => listener.close()));
    acceptor.stop();
    throw error;
  }
  return listeners;
}

function bindingsOf(urls: readonly string[]): Binding[] {
  const bindings = new Map<string, Binding>();
  let unnamed = 0;
  for (const url of urls) {
    const address = parseListenUrl(url);
    let key = address.kind === "unix" ? address.path : `${boundHost(address.host)}:${address.port}`;
    // Each URL with port 0 gets its own port.
    if (address.kind === "tcp" && address.port === 0) key += `#${unnamed++}`;
    const binding = bindings.get(key) ?? { address, urls: [], isPlain: false, isTls: false };
    binding.urls.push(url);
    if (address.isTls) binding.isTls = true;
    else binding.isPlain = true;
    bindings.set(key, binding);
  }
  return [...bindings.values()];
}

/** Binds a set of URLs and routes each accepted connection by its protocol. */
class Acceptor {
  readonly #options: ListenOptions;
  readonly #http1: AcceptedServer | undefined;
  #boundCount = 0;

  constructor(options: ListenOptions) {
    this.#options = options;
    const { http, streams, logger, unread, httpBodyBytesMax: bodyBytesMax } = options;
    const headersTimeoutMs = options.headersTimeoutMs ?? HEADERS_TIMEOUT_MS;
    const isCrowded = (): boolean => options.gate.openCount > options.gate.connectionsMax / 2;
    if (streams)
      this.#http1 = new HttpStreamServer(streams, { headersTimeoutMs, logger, isCrowded }).server;
    else if (http)
      this.#http1 = new Http1Server(http, {
        headersTimeoutMs,
        bodyBytesMax,
        logger,
        unread,
        pageOrigins: options.pageOrigins,
      }).server;
  }

  async bind(binding: Binding): Promise<Listener[]> {
    const server = createServer({
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: KEEP_ALIVE_DELAY_MS,
      pauseOnConnect: true,
      // Disallow half-open connections on the peer port. A Raft stream ends only when its
      // connection closes, so a FIN from the peer must close the connection.
      allowHalfOpen: this.#options.streams === undefined,
    });
    server.on("connection", (socket) =>
      this.#options.gate.arrived(socket, () => this.#admit(socket, binding)),
    );
    await bindServer(server, binding, this.#options.reusePort ?? false);
    this.#boundCount += 1;
    server.on("error", (error) =>
      this.#options.logger.error("listener failed", { error: error.message }),
    );
    return listenersOf(server, binding, () => {
      this.#boundCount -= 1;
      if (this.#boundCount === 0) this.stop();
    });
  }

  #admit(socket: Socket, binding: Binding): void {
    const { transition } = this.#options;
    if (!binding.isPlain && transition === undefined) return void this.#secure(socket);
    const mayBeTls = binding.isTls || transition !== undefined;
    const deadlineMs = binding.isPlain ? this.#firstBytesTimeoutMs : this.#handshakeTimeoutMs;
    const readsHello = binding.isTls && transition !== undefined;
    sniff(socket, { mayBeTls, readsHello, deadlineMs }, (protocol, bytes) => {
      if (protocol !== "tls" && binding.isPlain) {
        transition?.onWithoutSecret?.(socket);
        return this.#serve(socket, protocol, bytes);
      }
      socket.unshift(bytes);
      const isSecretOnly = !binding.isTls || asksForSecret(bytes);
      void this.#secure(socket, isSecretOnly ? transition?.secret : undefined);
    });
  }

  async #secure(socket: Socket, material = this.#options.tls as TlsMaterial): Promise<void> {
    const { onConnection, logger, prefersHttp1, transition } = this.#options;
    const protocols = [...(onConnection ? ["h2"] : []), ...(this.#http1 ? ["http/1.1"] : [])];
    const secured = await acceptTls(socket, {
      material,
      transition: material === transition?.secret ? undefined : transition,
      alpnProtocols: prefersHttp1 === true ? protocols.toReversed() : protocols,
      certificates: this.#options.certificates,
      revocationsKnown: this.#options.revocationsKnown,
      timeoutMs: this.#handshakeTimeoutMs,
      logger,
    });
    if (secured === undefined) return;
    sniff(secured, { mayBeTls: false, deadlineMs: this.#firstBytesTimeoutMs }, (protocol, bytes) =>
      this.#serve(secured, protocol, bytes),
    );
  }

  get #handshakeTimeoutMs(): number {
    return this.#options.handshakeTimeoutMs ?? HANDSHAKE_TIMEOUT_MS;
  }

  get #firstBytesTimeoutMs(): number {
    const { firstBytesTimeoutMs, headersTimeoutMs } = this.#options;
    return firstBytesTimeoutMs ?? headersTimeoutMs ?? HEADERS_TIMEOUT_MS;
  }

  #serve(socket: Socket, protocol: Protocol, bytes: Buffer): void {
    if (protocol === "h2" && this.#options.onConnection) {
      const connection = new SocketConnection(socket);
      this.#options.onConnection(connection);
      connection.start(bytes);
    } else if (protocol === "http1" && this.#http1) {
      socket.unshift(bytes);
      this.#http1.accept(socket);
    } else {
      socket.destroy();
    }
  }

  /** Closes idle HTTP/1.1 connections and stops the HTTP server's timers. */
  stop(): void {
    this.#http1?.closeIdle();
    this.#http1?.close();
  }
}

/** Returns one Listener per URL. Their shared socket closes when the last of them is closed. */
function listenersOf(server: Server, binding: Binding, onClosed: () => void): Listener[] {
  let openCount = binding.urls.length;
  return binding.urls.map((given) => ({
    url: realUrl(given, server),
    close: async (): Promise<void> => {
      openCount -= 1;
      if (openCount !== 0) return;
      // Does not wait for open connections, which the ConnectionGate owns.
      server.close();
      onClosed();
    },
  }));
}

function realUrl(given: string, server: Server): string {
  const address = server.address() as AddressInfo | string;
  if (typeof address === "string") return given;
  return given.replace(/:0(\/?)$/, `:${address.port}$1`);
}

async function bindServer(server: Server, binding: Binding, reusePort: boolean): Promise<void> {
  const { address } = binding;
  if (address.kind === "unix") {
    await removeStaleSocket(address.path, address.url);
    return start(server, address.url, { path: address.path });
  }
  const port = address.port;
  const host = boundHost(address.host);
  if (host !== "::") return start(server, address.url, { host, port, reusePort });
  try {
    // As in Go, a wildcard address binds both IPv4 and IPv6 if the host has IPv6.
    await start(server, address.url, { host: "::", port, reusePort });
  } catch (error) {
    const code = ((error as Error).cause as NodeJS.ErrnoException | undefined)?.code;
    if (code !== "EAFNOSUPPORT" && code !== "EADDRNOTAVAIL" && code !== "EINVAL") throw error;
    await start(server, address.url, { host: "0.0.0.0", port, reusePort });
  }
}

function start(
  server: Server,
  url: string,
  where: { path: string } | { host: string; port: number; reusePort: boolean },
): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void =>
      reject(new HostError(`cannot listen on ${url}: ${reasonOf(error)}`, error));
    server.once("error", onError);
    server.listen({ ...where, backlog: BACKLOG }, () => {
      server.off("error", onError);
      resolve();
    });
  });
}

function reasonOf(error: NodeJS.ErrnoException): string {
  switch (error.code) {
    case "EADDRINUSE":
      return "the address is already in use by another process";
    case "EADDRNOTAVAIL":
      return (
        "the address is not assigned to any interface of this machine; " +
        'use an address that "ip addr" shows'
      );
    case "EACCES":
      return (
        "permission denied; a port below 1024 needs CAP_NET_BIND_SERVICE, " +
        "and a unix socket needs a writable directory"
      );
    case "ENOTFOUND":
      return "the host name cannot be resolved";
    default:
      return failureOf(error);
  }
}

/** Removes a socket file that nobody listens on, as a killed process leaves behind. */
async function removeStaleSocket(path: string, url: string): Promise<void> {
  const code = await new Promise<string | undefined>((resolve) => {
    const probe = connect({ path });
    probe.on("connect", () => {
      probe.destroy();
      resolve(undefined);
    });
    probe.on("error", (error: NodeJS.ErrnoException) => resolve(error.code));
  });
  if (code === undefined) {
    throw new HostError(`cannot listen on ${url}: another process listens on this socket file`);
  }
  if (code === "ECONNREFUSED") rmSync(path, { force: true });
}
