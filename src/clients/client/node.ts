/** Creates a client that uses Node's real sockets, clocks and randomness. */
import { userPem } from "#base";
import {
  bootClock,
  connect as openConnection,
  type ConnectOptions,
  emitWarning,
  holdingTimers,
  systemClock,
  systemEntropy,
  systemTimers,
} from "#host/outbound";
import { Client, type ClientOptions, type ClientSeams, type TlsOptions } from "./client.ts";

/**
 * Creates a client of the cluster at `options.endpoints`. Nothing is sent before the first call.
 * Call `close` when done, since open connections keep the process alive.
 *
 * @throws TypeError if an endpoint or an option is malformed.
 */
export function connect(options: ClientOptions): Client {
  const currentTls = tlsSourceOf(options.tls ?? {});
  const io: ClientSeams = {
    clock: systemClock,
    bootClock,
    timers: holdingTimers,
    backgroundTimers: systemTimers,
    entropy: systemEntropy,
    warn: emitWarning,
    // Async, so that an invalid URL rejects instead of throwing.
    open: async (endpoint, timeoutMs, signal) =>
      await openConnection(endpoint, { tls: await currentTls(), timeoutMs, signal }),
  };
  const client = new Client(options, io);
  if (client.endpoints.some((url) => /^\w+s:/.test(url))) refuseFileNames(options.tls ?? {});
  return client;
}

/** OpenSSL would report "no start line" for a certificate or key, and ignore such a CA. */
function refuseFileNames(tls: TlsOptions): void {
  for (const name of ["ca", "cert", "key"] as const) {
    const text = tls[name];
    if (typeof text !== "string" || text === "" || text.includes("-----BEGIN ")) continue;
    if (name === "ca" && tls.insecureSkipVerify === true) continue;
    // The text is not shown, since it may be a private key in another format.
    throw new TypeError(
      `tls.${name} must be PEM text; for a file, pass its contents, not its name`,
    );
  }
}

type SocketTls = NonNullable<ConnectOptions["tls"]>;

function tlsSourceOf(options: TlsOptions): () => Promise<SocketTls> {
  let tls = tlsOf(options);
  let last: TlsOptions | undefined;
  return async () => {
    const credentials = await options.credentials?.();
    if (credentials !== last) {
      refuseFileNames(credentials ?? {});
      tls = tlsOf({ ...options, ...credentials });
    }
    last = credentials;
    return tls;
  };
}

function tlsOf(options: TlsOptions): SocketTls {
  const { ca, cert, key, insecureSkipVerify, serverName } = options;
  return {
    ...(ca !== undefined && { ca: pem(ca) }),
    ...(cert !== undefined && { cert: pem(cert) }),
    ...(key !== undefined && { key: pem(key) }),
    ...(insecureSkipVerify === true && { rejectUnauthorized: false }),
    ...(serverName !== undefined && { servername: serverName }),
  };
}

/**
 * Normalizes PEM given as text or a Buffer. Other values pass through unchanged, because JavaScript
 * callers may pass anything that Node.js accepts, such as an array.
 */
function pem(given: string | Buffer): string | Buffer {
  if (given === "") return given;
  if (typeof given !== "string" && !Buffer.isBuffer(given)) return given;
  return userPem(Buffer.from(given));
}
