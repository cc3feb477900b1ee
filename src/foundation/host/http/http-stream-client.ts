/** Implements `HttpClient` with node:http, for a member's requests to its peers. */
import type { X509Certificate } from "node:crypto";
import type { ClientRequest, ClientRequestArgs, IncomingMessage } from "node:http";
import { connect as connectSocket, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import {
  type HttpClient,
  type HttpClientRequest,
  type HttpClientResponse,
  type PeerMismatch,
  UPGRADE_PROTOCOL,
  yieldToLoop,
} from "#io";
import { isValidForHost } from "../credentials/certificate-names.ts";
import { HostError } from "../system/host-error.ts";
import { failed, IncomingBody, joinHeaders } from "./http-body.ts";
import { type ListenAddress, parseListenUrl, serverNameOf } from "../net/listen-url.ts";
import { NameLookup } from "../net/name-lookup.ts";
import { SocketConnection } from "../net/socket-connection.ts";
import { Agent, request as openRequest } from "./node-http.ts";
import { presentedChain, revocationBy, type TlsMaterial } from "../tls/tls-material.ts";
import { SECRET_PROTOCOL } from "../tls/tls-transition.ts";
import { systemTimers } from "../system/timers.ts";
import { nodeTls } from "../tls/node-tls.ts";

export interface HttpClientOptions {
  /** For https and unixs URLs: the client certificate and the trusted CAs. */
  readonly tls?: TlsMaterial;
  /** Do not verify the server's certificate, which is self-signed (--peer-auto-tls). */
  readonly isUnverified?: boolean;
  /** The name that a server's certificate must have, instead of the host in its URL. */
  readonly serverName?: string | undefined;
  /** Use `tls` for http URLs too. Peers advertise http URLs until their move to TLS is complete. */
  readonly isAlwaysTls?: boolean;
  /**
   * Set while a running cluster is being switched to a cluster secret. Each connection first tries
   * TLS with the secret's certificate, and falls back to the URL's scheme and `tls`.
   */
  readonly transition?:
    | {
        readonly secret: TlsMaterial;
        /**
         * Reports whether the peer accepted the secret, or undefined if the peer is unreachable. It
         * is not called if both attempts fail for another reason.
         */
        readonly onDialled: (url: string, hasSecret: boolean | undefined) => void;
      }
    | undefined;
}

/**
 * The error code for a certificate that does not match the host name. Node checks the name after
 * the chain, so this error implies that the chain is valid.
 */
const HOST_MISMATCH = "ERR_TLS_CERT_ALTNAME_INVALID";
const KEEP_ALIVE_DELAY_MS = 10_000;
/**
 * Idle connections kept per peer; further ones are closed after use. A follower forwards each lease
 * renewal as one request. A new connection would take longer than the request itself, and leave a
 * port in TIME_WAIT for a minute.
 */
const IDLE_CONNECTIONS_MAX = 64;

/** Bytes of a streamed body that are sent before yielding to the event loop. */
const YIELD_BYTES = 256 * 1024;

/** Request options that node:http passes on to the agent's `createConnection`. */
interface ConnectArgs extends ClientRequestArgs {
  readonly address: ListenAddress;
  readonly connectTimeoutMs: number;
}

export function openHttpClient(options: HttpClientOptions = {}): HttpClient {
  const names = new NameLookup();
  const kept = new PeerAgent(options, names, true);
  const alone = new PeerAgent(options, names, false);
  return {
    request: async (request) => {
      // Do not use a pooled connection for a streamed body. The response may arrive before the body
      // is fully sent, and the connection then cannot be reused.
      const agent = request.isAlone === true || !isWhole(request.body) ? alone : kept;
      try {
        return await exchange(agent, request);
      } catch (error) {
        if (!(error instanceof StaleConnection)) throw error;
        return await exchange(alone, request);
      }
    },
    close: () => {
      kept.destroy();
      alone.destroy();
    },
  };
}

/** The server had closed a pooled connection. The request can be retried on a new one. */
class StaleConnection extends Error {}

/**
 * Records for each socket whether the server's certificate showed that its cluster secret or clock
 * differs from ours. The server may reject our certificate after we have accepted the server's. The
 * first request then fails, and the recorded mismatch is attached to the error to explain it.
 */
const mismatches = new WeakMap<Socket, PeerMismatch>();

class PeerAgent extends Agent {
  readonly #options: HttpClientOptions;
  readonly #names: NameLookup;

  constructor(options: HttpClientOptions, names: NameLookup, keepAlive: boolean) {
    super({ keepAlive, maxFreeSockets: IDLE_CONNECTIONS_MAX });
    this.#options = options;
    this.#names = names;
  }

  override getName(options?: ConnectArgs): string {
    return options?.address.url ?? "";
  }

  override createConnection(
    options: ClientRequestArgs,
    callback?: (error: Error | null, stream: Duplex) => void,
  ): null {
    if (callback) void this.#answer(options as ConnectArgs, callback);
    return null;
  }

  async #answer(
    { address, connectTimeoutMs }: ConnectArgs,
    callback: (error: Error | null, stream: Duplex) => void,
  ): Promise<void> {
    let socket: Socket;
    try {
      socket = await this.#connect(address, connectTimeoutMs);
    } catch (error) {
      return callback(error as Error, undefined as never);
    }
    callback(null, socket);
  }

  async #connect(address: ListenAddress, timeoutMs: number): Promise<Socket> {
    const { transition, isAlwaysTls } = this.#options;
    const secured = address.kind === "tcp" ? { ...address, isTls: true } : address;
    if (transition === undefined || !secured.isTls) {
      return await this.#open(isAlwaysTls === true ? secured : address, timeoutMs, this.#options);
    }
    try {
      const socket = await this.#open(secured, timeoutMs, { tls: transition.secret });
      transition.onDialled(address.url, true);
      return socket;
    } catch (error) {
      const { syscall } = error as NodeJS.ErrnoException;
      if (syscall === "connect" || syscall === "getaddrinfo") {
        // The peer is unreachable, so a second attempt without the secret would fail too.
        transition.onDialled(address.url, undefined);
        throw error;
      }
      const socket = await this.#open(address, timeoutMs, this.#options);
      transition.onDialled(address.url, false);
      return socket;
    }
  }

  async #open(
    address: ListenAddress,
    timeoutMs: number,
    { tls, isUnverified, serverName }: HttpClientOptions,
  ): Promise<Socket> {
    const { lookup } = this.#names;
    const where =
      address.kind === "unix"
        ? { path: address.path }
        : { host: address.host, port: address.port, lookup };
    if (!address.isTls) return connected(connectSocket(where), "connect", timeoutMs);
    if (tls === undefined && isUnverified !== true) {
      throw new HostError(
        `${address.url}: a TLS peer needs --peer-cert-file and --peer-key-file, or --peer-auto-tls`,
      );
    }
    await tls?.refresh();
    const socket = nodeTls().connect({
      // Without verification there is no need to load the system's trust store.
      ...(tls && { secureContext: isUnverified === true ? tls.serverContext : tls.clientContext }),
      ...where,
      ...serverNameOf(address),
      ...(tls?.secret && { ALPNProtocols: [SECRET_PROTOCOL, "http/1.1"] }),
      // With a cluster secret, leave the rejection of a bad certificate to `refusalOfServer`, which
      // gives a clearer reason than Node.
      rejectUnauthorized: isUnverified !== true && tls?.secret === undefined,
      // Node's name check accepts a common name and partial wildcards, so turn it off.
      // `refusalOfServer` applies Go's stricter rules.
      ...(address.kind === "tcp" && { checkServerIdentity: () => undefined }),
    });
    await connected(socket, "secureConnect", timeoutMs);
    // Even a chain that Node.js trusts proves nothing here, because its name was not checked.
    if (isUnverified === true) socket.authorized = false;
    if (tls === undefined || isUnverified === true) return socket;
    const host = address.kind === "tcp" ? (serverName ?? address.host) : undefined;
    const chain = presentedChain(socket);
    const [leaf] = chain;
    const mismatch = leaf && tls.secret?.peerMismatchOf(leaf);
    if (mismatch !== undefined) mismatches.set(socket, mismatch);
    // Apply only this host's own revocation list, not revocations learned from peers. We find out
    // that a peer has withdrawn a revocation only by connecting to it again, so a learned
    // revocation must not block outgoing connections.
    const refusal =
      refusalOfServer(socket, leaf, tls, host) ?? revocationBy(tls.revokedSerials, chain);
    if (refusal === undefined) return socket;
    // Send the end of the handshake first, so that the other side can log its own reason.
    socket.on("error", () => socket.destroy()).destroySoon();
    const clocks =
      mismatch?.kind === "clock" ? "; the two hosts' clocks are over a week apart" : "";
    throw Object.assign(new HostError(`${address.url}: ${refusal}${clocks}`), { mismatch });
  }
}

/** The reason to reject the server's certificate after the handshake, or undefined. */
function refusalOfServer(
  socket: TLSSocket,
  leaf: X509Certificate | undefined,
  tls: TlsMaterial,
  host: string | undefined,
): string | undefined {
  if (leaf === undefined) return "server didn't provide a certificate";
  if (tls.secret !== undefined) {
    // The host is not checked: every holder of the secret can issue a certificate for any name.
    const failure = socket.authorizationError as unknown as string | null;
    if (failure === null || failure === HOST_MISMATCH) return tls.secret.admit(socket, leaf);
    return tls.secret.mismatchOf(leaf) ?? `failed to verify certificate: ${failure}`;
  }
  if (host !== undefined && !isValidForHost(leaf, host)) {
    const names = leaf.subjectAltName ?? "no subject alternative name";
    return `certificate is not valid for ${host}: it has ${names}`;
  }
  return tls.disallowedName(leaf);
}

function connected(socket: Socket, event: string, timeoutMs: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => {
      clearTimeout(limit);
      socket.destroy();
      reject(error);
    };
    const limit = setTimeout(
      () => fail(failed(`no connection within ${timeoutMs} ms`, "ETIMEDOUT")),
      timeoutMs,
    );
    socket.once("error", fail);
    socket.once(event, () => {
      clearTimeout(limit);
      socket.off("error", fail);
      socket.setNoDelay(true);
      socket.setKeepAlive(true, KEEP_ALIVE_DELAY_MS);
      resolve(socket);
    });
  });
}

function exchange(agent: PeerAgent, request: HttpClientRequest): Promise<HttpClientResponse> {
  return new Promise((resolve, reject) => {
    const { body, method, target, signal, connectTimeoutMs, answerTimeoutMs } = request;
    const address = parseListenUrl(request.url);
    const headers: Record<string, string | number> = { ...request.headers };
    if (body instanceof Buffer) headers["content-length"] = body.length;
    const { onUpgrade } = request;
    if (onUpgrade) Object.assign(headers, { connection: "upgrade", upgrade: UPGRADE_PROTOCOL });
    const where = address.kind === "unix" ? {} : { host: address.host, port: address.port };
    const args: ConnectArgs = {
      ...where,
      method,
      path: target,
      headers,
      agent,
      address,
      connectTimeoutMs,
      ...(signal && { signal }),
    };
    const outgoing = openRequest(args);
    let limit: NodeJS.Timeout | undefined;
    let hasAnswer = false;
    const expectAnswer = (): void => {
      limit ??= setTimeout(
        () => outgoing.destroy(failed(`no response within ${answerTimeoutMs} ms`, "ETIMEDOUT")),
        answerTimeoutMs,
      );
    };
    const onResponse = (message: IncomingMessage): void => {
      hasAnswer = true;
      clearTimeout(limit);
      const { statusCode: status = 0, headers: given } = message;
      resolve({ status, headers: joinHeaders(given), body: new IncomingBody(message) });
    };
    outgoing.on("response", onResponse);
    if (onUpgrade) {
      outgoing.on("upgrade", (message: IncomingMessage, socket: Socket, head: Buffer) => {
        const connection = new SocketConnection(socket, true);
        onUpgrade(connection);
        connection.start(head);
        onResponse(message);
      });
    }
    outgoing.on("error", (error: NodeJS.ErrnoException) => {
      clearTimeout(limit);
      const mayBeRefused = !outgoing.reusedSocket && !hasAnswer && error.code !== "ETIMEDOUT";
      const mismatch = mayBeRefused && outgoing.socket && mismatches.get(outgoing.socket);
      if (mismatch) Object.assign(error, { mismatch });
      const isStale = outgoing.reusedSocket && !hasAnswer && error.code !== "ETIMEDOUT";
      const mayResend = isWhole(body) && request.isSentOnce !== true;
      const isAgain = isStale && mayResend && signal?.aborted !== true;
      reject(isAgain ? new StaleConnection() : error);
    });
    outgoing.on("close", () => clearTimeout(limit));
    if (isWhole(body)) {
      outgoing.on("socket", expectAnswer);
      outgoing.end(body);
    } else {
      outgoing.on("finish", expectAnswer);
      pump(outgoing, body, request, () => hasAnswer).catch((error: unknown) =>
        outgoing.destroy(error as Error),
      );
    }
  });
}

function isWhole(body: HttpClientRequest["body"]): body is Buffer | undefined {
  return body === undefined || body instanceof Buffer;
}

/**
 * Writes a streamed request body with back-pressure, and stops as soon as a response arrives.
 * `body` may reuse a chunk's memory once the next chunk is requested. A small chunk may still be in
 * the socket's queue at that time, so it is copied.
 */
async function pump(
  outgoing: ClientRequest,
  body: AsyncIterable<Buffer>,
  { trailers, writeTimeoutMs }: HttpClientRequest,
  isAnswered: () => boolean,
): Promise<void> {
  let bytesSinceYield = 0;
  for await (const chunk of body) {
    if (outgoing.destroyed || isAnswered()) return;
    bytesSinceYield += chunk.length;
    const isSmall = chunk.length < outgoing.writableHighWaterMark;
    const isTaken = outgoing.write(isSmall ? Buffer.from(chunk) : chunk);
    if (!isTaken) await drained(outgoing, writeTimeoutMs);
    if (bytesSinceYield < YIELD_BYTES) continue;
    bytesSinceYield = 0;
    await yieldToLoop(systemTimers);
  }
  if (outgoing.destroyed) return;
  if (trailers) outgoing.addTrailers(trailers());
  outgoing.end();
}

function drained(outgoing: ClientRequest, timeoutMs: number | undefined): Promise<void> {
  return new Promise((resolve) => {
    const limit =
      timeoutMs === undefined
        ? undefined
        : setTimeout(
            () => outgoing.destroy(failed(`nothing was sent for ${timeoutMs} ms`, "ETIMEDOUT")),
            timeoutMs,
          );
    const go = (): void => {
      clearTimeout(limit);
      outgoing.off("drain", go);
      outgoing.off("close", go);
      outgoing.off("response", go);
      resolve();
    };
    outgoing.on("drain", go);
    outgoing.on("close", go);
    outgoing.on("response", go);
  });
}
