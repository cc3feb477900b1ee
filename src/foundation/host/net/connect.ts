import { connect as connectSocket, isIP, type Socket } from "node:net";
import type { ConnectionOptions, SecureContext } from "node:tls";
import type { Connection } from "#io";
import { failureOf, HostError } from "../system/host-error.ts";
import { parseListenUrl, serverNameOf } from "./listen-url.ts";
import { NameLookup } from "./name-lookup.ts";
import { SocketConnection } from "./socket-connection.ts";
import { holdingTimers } from "../system/timers.ts";
import { refuseEncryptedKey, trusting } from "../credentials/trust-store.ts";

export interface ConnectOptions {
  /** For https and unixs URLs; ALPN is set to h2. */
  readonly tls?: ConnectionOptions;
  readonly timeoutMs?: number;
  /** Aborts the connection attempt. */
  readonly signal?: AbortSignal;
}

const CONNECT_TIMEOUT_MS = 5_000;

/** One DNS cache for all connections: the system resolver runs only a few lookups at a time. */
const names = new NameLookup();

/** Caches a TLS context per options object. Building one parses every trusted certificate. */
const contexts = new WeakMap<ConnectionOptions, SecureContext>();
const NO_OPTIONS: ConnectionOptions = {};

function connectTls(where: ConnectionOptions, options: ConnectionOptions = NO_OPTIONS): Socket {
  // Load node:tls on demand: it would take a third of the run time of a short non-TLS command.
  const tls = process.getBuiltinModule("node:tls");
  let secureContext = contexts.get(options);
  if (secureContext === undefined) {
    const { key, ca, rejectUnauthorized } = options;
    if (typeof key === "string" || Buffer.isBuffer(key)) refuseEncryptedKey(key, "the private key");
    const trust = rejectUnauthorized === false ? {} : trusting(ca, tls.rootCertificates);
    secureContext = tls.createSecureContext({ ...options, ...trust });
    contexts.set(options, secureContext);
  }
  // Always set this option: its default comes from NODE_TLS_REJECT_UNAUTHORIZED.
  const rejectUnauthorized = options.rejectUnauthorized !== false;
  const { servername = "" } = options;
  // TLS cannot send an address as the server's name (RFC 6066, 3), but a certificate can list it.
  const byAddress: ConnectionOptions = {
    servername: "",
    checkServerIdentity: (_, certificate) => tls.checkServerIdentity(servername, certificate),
  };
  return tls.connect({
    ...where,
    ALPNProtocols: ["h2"],
    ...options,
    ...(isIP(servername) !== 0 && byAddress),
    rejectUnauthorized,
    secureContext,
  });
}

/**
 * Opens an HTTP/2 connection to a URL of the forms that `listen` takes. The caller sets `events`
 * and then calls `start`. Rejects with HostError.
 */
export function connect(
  url: string,
  options: ConnectOptions = {},
): Promise<Connection & { start(): void }> {
  const address = parseListenUrl(url);
  const where =
    address.kind === "unix"
      ? { path: address.path }
      : { host: address.host, port: address.port, lookup: names.lookup };
  const socket: Socket = address.isTls
    ? connectTls({ ...where, ...serverNameOf(address) }, options.tls)
    : connectSocket({ ...where, noDelay: true });
  return new Promise((resolve, reject) => {
    const timeoutMs = options.timeoutMs ?? CONNECT_TIMEOUT_MS;
    const tooLong = (): void => fail(new Error(`no response within ${timeoutMs} ms`));
    const limit = holdingTimers.after(timeoutMs, tooLong);
    const { signal } = options;
    const giveUp = (): void => fail(new Error("aborted"));
    const fail = (error: Error): void => {
      limit.cancel();
      signal?.removeEventListener("abort", giveUp);
      socket.destroy();
      reject(new HostError(`cannot connect to ${url}: ${failureOf(error)}`, error));
    };
    socket.once("error", fail);
    signal?.addEventListener("abort", giveUp);
    socket.once(address.isTls ? "secureConnect" : "connect", () => {
      limit.cancel();
      signal?.removeEventListener("abort", giveUp);
      socket.setNoDelay(true);
      // Data that arrives before `start` stays buffered.
      socket.pause();
      resolve(new SocketConnection(socket, true));
    });
  });
}
