/**
 * Lets a running cluster switch to a cluster secret. During this transition, a port accepts both
 * the secret and its previous setup: plain text, or a separate certificate. A port with two
 * certificates must present the one that the caller trusts. Members that have the secret announce
 * it in their ClientHello, and every other caller gets the old certificate.
 */
import type { Socket } from "node:net";
import type { TlsMaterial } from "./tls-material.ts";

/** A client offers this ALPN protocol to announce that it has the secret. It is never selected. */
export const SECRET_PROTOCOL = "holdfast-cluster-secret";

export interface PortTransition {
  readonly secret: TlsMaterial;
  /** Called for each TCP connection that was accepted without the secret. */
  readonly onWithoutSecret?: (socket: Socket) => void;
}

/**
 * Whether `hello`, a connection's first TLS record, offers SECRET_PROTOCOL. A substring search is
 * enough, because a false match only changes which certificate the server presents.
 */
export function asksForSecret(hello: Buffer): boolean {
  return hello.includes(SECRET_PROTOCOL);
}
