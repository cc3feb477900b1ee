/**
 * A port that accepts the cluster secret beside what it used before: plain text, or a certificate
 * of its own. In the second case it must present the certificate that the caller trusts. Members
 * with the secret say so in their ClientHello, and every other caller gets the old certificate.
 */
import type { Socket } from "node:net";
import type { TlsMaterial } from "./tls-material.ts";

/** Offered by ALPN, and never selected. */
export const SECRET_PROTOCOL = "holdfast-cluster-secret";

export interface PortTransition {
  readonly secret: TlsMaterial;
  /** Called for each TCP connection that was accepted without the secret. */
  readonly onWithoutSecret?: (socket: Socket) => void;
}

/** `hello` is a connection's first TLS record. A false match only changes the certificate sent. */
export function asksForSecret(hello: Buffer): boolean {
  return hello.includes(SECRET_PROTOCOL);
}
