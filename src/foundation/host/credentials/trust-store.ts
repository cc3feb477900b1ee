/** Selects the trusted CA certificates in the same way as Go's crypto/x509, which etcd uses. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { SecureContextOptions } from "node:tls";
import { userPem } from "#base";
import { HostError } from "../system/host-error.ts";

/** Where Linux distributions keep their CA bundle. The first one that exists is used. */
const SYSTEM_BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const SYSTEM_DIRECTORIES = ["/etc/ssl/certs", "/etc/pki/tls/certs"];
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * The certificates of the system's trust store, as PEM. SSL_CERT_FILE replaces the bundle and
 * SSL_CERT_DIR the directories; NODE_EXTRA_CA_CERTS adds to both. Reads synchronously.
 */
export function systemCertificates(env: NodeJS.ProcessEnv = process.env): string[] {
  const bundles = env["SSL_CERT_FILE"] ? [env["SSL_CERT_FILE"]] : SYSTEM_BUNDLES;
  const directories = env["SSL_CERT_DIR"] ? env["SSL_CERT_DIR"].split(":") : SYSTEM_DIRECTORIES;
  const files = directories.flatMap((directory) =>
    ifReadable(() => readdirSync(directory), []).map((name) => join(directory, name)),
  );
  if (env["NODE_EXTRA_CA_CERTS"]) files.push(env["NODE_EXTRA_CA_CERTS"]);
  const found = new Set<string>();
  for (const bundle of bundles) if (found.size === 0) addCertificates(found, bundle);
  for (const file of files) addCertificates(found, file);
  return [...found];
}

function addCertificates(found: Set<string>, path: string): void {
  const bytes = ifReadable(() => readFileSync(path), Buffer.alloc(0));
  const text = userPem(bytes).toString("latin1");
  for (const [pem] of text.matchAll(CERTIFICATE)) found.add(pem);
}

/**
 * Returns `otherwise` if `read` fails with a file system error. Such errors are normal: most
 * candidate paths do not exist on a given system, and some are subdirectories.
 */
function ifReadable<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return otherwise;
  }
}

/**
 * TLS options that make each certificate in `ca` a trust anchor, self-signed or not. Without `ca`,
 * they trust the system's store plus `alsoTrusted`, or Node's built-in roots if both are empty.
 */
export function trusting(
  ca: SecureContextOptions["ca"],
  alsoTrusted: readonly string[] = [],
): SecureContextOptions {
  if (ca !== undefined) return { ca, allowPartialTrustChain: true };
  const system = [...systemCertificates(), ...alsoTrusted];
  return system.length === 0 ? {} : { ca: system, allowPartialTrustChain: true };
}

/** Throws HostError if the key is encrypted. OpenSSL's own error would not explain the cause. */
export function refuseEncryptedKey(key: Buffer | string, what: string): void {
  if (!/^(-----BEGIN ENCRYPTED PRIVATE KEY-----|Proc-Type: 4,ENCRYPTED)/m.test(String(key))) return;
  throw new HostError(
    `${what} is encrypted, which is not supported; ` +
      'decrypt it with "openssl pkey -in KEY -out NEWKEY"',
  );
}
