/**
 * The server's side of a TLS handshake on an accepted socket.
 *
 * It wraps the socket itself instead of using tls.Server, which drops `allowPartialTrustChain` and
 * consumes the client's certificate chain before anyone can check it against a revocation list.
 */
import type { X509Certificate } from "node:crypto";
import { reverse } from "node:dns/promises";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Logger } from "#io";
import { addressMismatch, type NameResolver } from "../credentials/certificate-names.ts";
import type { ClientCertificates } from "../credentials/client-certificates.ts";
import { NameLookup } from "../net/name-lookup.ts";
import { peerOf } from "../net/socket-connection.ts";
import { keepChain } from "./relayed-chain.ts";
import { presentedChain, type TlsMaterial } from "./tls-material.ts";
import type { PortTransition } from "./tls-transition.ts";
import { nodeTls } from "./node-tls.ts";

export interface HandshakeOptions {
  readonly material: TlsMaterial;
  /**
   * If set, certificates from the cluster secret are accepted too. The server still presents
   * `material`'s certificate.
   */
  readonly transition?: PortTransition | undefined;
  readonly certificates?: ClientCertificates | undefined;
  /** No client's certificate is checked before this resolves. The wait has no timeout. */
  readonly revocationsKnown?: Promise<void> | undefined;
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
  const { material, transition, timeoutMs, logger } = options;
  const { remoteAddress } = raw;
  raw.on("error", ignore);
  await material.refresh();
  await transition?.secret.refresh();
  if (raw.destroyed) return undefined;
  const socket = new (nodeTls().TLSSocket)(raw, {
    isServer: true,
    secureContext: transition ? material.alsoTrusting(transition.secret) : material.serverContext,
    requestCert: material.asksForCertificate || transition !== undefined,
    rejectUnauthorized: material.asksForCertificate,
    ALPNProtocols: [...options.alpnProtocols],
  });
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  let overdue = `handshake timed out after ${timeoutMs} ms`;
  const startTimer = () => setTimeout(() => resolve(overdue), timeoutMs).unref();
  let timer = startTimer();
  // OpenSSL ends its messages with a newline.
  const onError = (error: Error): void => resolve(error.message.trimEnd());
  const onEnd = (): void => resolve("connection closed during the handshake");
  socket.on("error", onError).on("end", onEnd).on("close", onEnd);
  const awaitRevocations = async (): Promise<void> => {
    clearTimeout(timer);
    await options.revocationsKnown;
    if (!socket.destroyed) timer = startTimer();
  };
  socket.once("secure", () => {
    socket.off("end", onEnd);
    // Update the timeout message. From here on, only the DNS lookups of `addressMismatch` can be
    // slow.
    overdue =
      `certificate does not list the address ${remoteAddress}, and the DNS lookup of its names ` +
      `timed out after ${timeoutMs} ms; add the peer's source address to its certificate`;
    verifyClient(socket, options, remoteAddress, awaitRevocations).then(resolve, onError);
  });
  const refusal = await promise;
  clearTimeout(timer);
  socket.off("close", onEnd);
  if (refusal === undefined) return socket.destroyed ? undefined : socket;
  // Do not warn about connections that sent nothing, such as port probes and abandoned dials.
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
  { material: own, transition, certificates }: HandshakeOptions,
  remoteAddress: string | undefined,
  awaitRevocations: () => Promise<void>,
): Promise<string | undefined> {
  const internals = socket as unknown as TlsInternals;
  internals._releaseControl();
  // Forbid renegotiation, with which a client could swap its certificate after the check.
  socket.disableRenegotiation();
  if (!own.asksForCertificate && transition === undefined) return undefined;
  const failure = internals._handle.verifyError();
  const chain = presentedChain(socket);
  await awaitRevocations();
  if (socket.destroyed) return undefined;
  const check = async (material: TlsMaterial): Promise<string | undefined> => {
    const refusal = await refusalOf(socket, material, { chain, failure, remoteAddress });
    const leaf = chain[0] as X509Certificate;
    if (refusal === undefined && material.secret?.renewsItself(leaf) !== true) {
      certificates?.add(socket, leaf);
    }
    return refusal;
  };
  // A certificate signed by the cluster secret gets the secret's checks, such as revocation. Any
  // other certificate gets the checks that the port had before the transition.
  if (transition !== undefined && chain[0] !== undefined && transition.secret.hasSigned(chain[0])) {
    return await check(transition.secret);
  }
  const refusal = own.asksForCertificate ? await check(own) : undefined;
  if (refusal === undefined) transition?.onWithoutSecret?.(socket);
  return refusal;
}

interface Presented {
  readonly chain: readonly X509Certificate[];
  /** OpenSSL's verdict on the chain. */
  readonly failure: Error | null;
  readonly remoteAddress: string | undefined;
}

async function refusalOf(
  socket: TLSSocket,
  material: TlsMaterial,
  { chain, failure, remoteAddress }: Presented,
): Promise<string | undefined> {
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
  if (material.keepsChains) {
    keepChain(peerOf(socket), chain);
    material.closeIfRevoked(socket, chain);
  }
  return undefined;
}

/** Ignore the error: the "close" event that follows handles it. */
function ignore(): void {}
