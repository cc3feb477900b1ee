/** The CAs that a member trusts on its ports. */
import type { SecureContextOptions } from "node:tls";
import { systemCertificates, trusting } from "../credentials/trust-store.ts";
import { nodeTls } from "./node-tls.ts";

/**
 * Like `trusting`, for the certificates that a member accepts from clients and peers. It ignores
 * NODE_EXTRA_CA_CERTS, which is often set for a whole host so that programs can reach a proxy.
 */
export function trustingOnPorts(ca: SecureContextOptions["ca"]): SecureContextOptions {
  if (ca !== undefined) return trusting(ca);
  const system = systemCertificates({ ...process.env, NODE_EXTRA_CA_CERTS: undefined });
  return trusting(system.length > 0 ? system : [...nodeTls().rootCertificates]);
}
