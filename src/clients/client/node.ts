/** Creates a client that uses Node's real sockets, clocks and randomness. */
import { userPem } from "#base";
import {
  bootClock,
  connect as openConnection,
  type ConnectOptions,
  holdingTimers,
  systemClock,
  systemEntropy,
  systemTimers,
} from "#host/outbound";
import { refuseSurplus } from "./arguments.ts";
import { Client, type ClientSeams } from "./client.ts";
import {
  type ClientOptions,
  readClientOptions,
  readCredentials,
  type TlsOptions,
} from "./client-options.ts";

/**
 * Creates a client of the cluster at `options.endpoints`. Nothing is sent before the first call.
 * Call `close` when done, since open connections keep the process alive.
 *
 * @throws TypeError if an endpoint or an option is malformed.
 */
export function connect(options: ClientOptions): Client {
  refuseSurplus("connect", arguments, 1);
  const read = readClientOptions(options);
  const currentTls = tlsSourceOf(read.tls ?? {});
  const io: ClientSeams = {
    clock: systemClock,
    bootClock,
    timers: holdingTimers,
    backgroundTimers: systemTimers,
    entropy: systemEntropy,
    // Async, so that an invalid URL rejects instead of throwing.
    open: async (endpoint, timeoutMs, signal) =>
      await openConnection(endpoint, { tls: await currentTls(), timeoutMs, signal }),
  };
  return new Client(read, io);
}

type SocketTls = NonNullable<ConnectOptions["tls"]>;

function tlsSourceOf(options: TlsOptions): () => Promise<SocketTls> {
  let tls = tlsOf(options);
  let last: TlsOptions | undefined;
  return async () => {
    const credentials = await options.credentials?.();
    if (credentials !== last) {
      tls = tlsOf({ ...options, ...readCredentials(credentials, "tls.credentials") });
    }
    last = credentials;
    return tls;
  };
}

function tlsOf(options: TlsOptions): SocketTls {
  const { ca, cert, key, insecureSkipVerify, serverName } = options;
  return {
    ...(ca !== undefined && { ca: userPem(Buffer.from(ca)) }),
    ...(cert !== undefined && { cert: userPem(Buffer.from(cert)) }),
    ...(key !== undefined && { key: userPem(Buffer.from(key)) }),
    ...(insecureSkipVerify === true && { rejectUnauthorized: false }),
    ...(serverName !== undefined && { servername: serverName }),
  };
}
