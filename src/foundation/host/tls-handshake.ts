/**
 * The server's side of a TLS handshake on an accepted socket.
 *
 * It wraps the socket itself instead of using tls.Server, which drops `allowPartialTrustChain` and
 * consumes the client's certificate chain before anyone can check it against a revocation list.
 */
import { reverse } from "node:dns/promises";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Logger } from "#io";
import { addressMismatch, type NameResolver } from "./certificate-names.ts";
import { NameLookup } from "./name-lookup.ts";
import { presentedChain, type TlsMaterial } from "./tls-material.ts";

export interface HandshakeOptions {
  readonly material: TlsMaterial;
  readonly alpnProtocols: readonly string[];
  /** Timeout for the handshake and the checks of the client's certificate together. */
  readonly timeoutMs: number;
  readonly logger: Logger;
}

/** Internals of TLSSocket that tls.Server uses and Node's type declarations omit. */
interface TlsInternals {
  /** OpenSSL's verdict on the client's chain. A failed verification does not end the handshake. */
  readonly _handle: { verifyError(): Error | null };
  /** Lets TLS errors after the handshake reach the socket's "error" listeners. */
  _releaseControl(): void;
}

const names = new NameLookup();
const systemResolver: NameResolver = {
  addressesOf: async (name) => (await names.addresses(name)).map(({ address }) => address),
  namesOf: reverse,
};

/** Resolves to the secured socket, or to undefined if the connection was closed. Never rejects. */
export async function acceptTls(
  raw: Socket,
  options: HandshakeOptions,
): Promise<TLSSocket | undefined> {
  const { material, timeoutMs, logger } = options;
  const { remoteAddress } = raw;
  raw.on("error", ignore);
  await material.refresh();
  if (raw.destroyed) return undefined;
  const socket = new TLSSocket(raw, {
    isServer: true,
    secureContext: material.serverContext,
    requestCert: material.asksForCertificate,
    rejectUnauthorized: material.asksForCertificate,
    ALPNProtocols: [...options.alpnProtocols],
  });
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  const timer = setTimeout(() => resolve(`handshake timed out after ${timeoutMs} ms`), timeoutMs);
  timer.unref();
  // OpenSSL ends its messages with a newline.
  const onError = (error: Error): void => resolve(error.message.trimEnd());
  const onEnd = (): void => resolve("connection closed during the handshake");
  socket.on("error", onError).on("end", onEnd).on("close", onEnd);
  socket.once("secure", () => {
    socket.off("end", onEnd);
    verifyClient(socket, material, remoteAddress).then(resolve, onError);
  });
  const refusal = await promise;
  clearTimeout(timer);
  socket.off("close", onEnd);
  if (refusal === undefined) return socket.destroyed ? undefined : socket;
  // Port probes, and clients that abandon a connection before using it, send nothing at all.
  const fields = { "remote-addr": remoteAddress, error: refusal };
  const isWarning =
    raw.bytesRead > 0 &&
    material.secret?.isNewRefusal(remoteAddress ?? "", refusal) !== false &&
    material.rejectionWarnings.take(performance.now());
  logger[isWarning ? "warn" : "debug"]("rejected connection", fields);
  socket.destroy();
  return undefined;
}

/** Resolves to the reason for refusing the client, or undefined. */
async function verifyClient(
  socket: TLSSocket,
  material: TlsMaterial,
  remoteAddress: string | undefined,
): Promise<string | undefined> {
  const internals = socket as unknown as TlsInternals;
  internals._releaseControl();
  // A renegotiation could swap the certificate after it was checked.
  socket.disableRenegotiation();
  if (!material.asksForCertificate) return undefined;
  const failure = internals._handle.verifyError();
  const chain = presentedChain(socket);
  const [leaf] = chain;
  if (leaf === undefined) return "client didn't provide a certificate";
  if (failure !== null) {
    return material.secret?.mismatchOf(leaf) ?? `failed to verify certificate: ${failure.message}`;
  }
  const refusal =
    material.revocationIn(chain) ??
    material.disallowedName(leaf) ??
    material.secret?.admit(socket, leaf);
  if (refusal !== undefined) return refusal;
  // A unix socket has no address to check.
  if (material.checksClientAddress && remoteAddress !== undefined) {
    const mismatch = await addressMismatch(leaf, remoteAddress, systemResolver);
    if (mismatch !== undefined) return mismatch;
  }
  socket.authorized = true;
  return undefined;
}

/** Ignore the error: the "close" event that follows handles it. */
function ignore(): void {}
