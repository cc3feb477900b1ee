/** Translates Go's names of cipher suites and TLS versions, used in etcd's flags, for OpenSSL. */
import type { SecureContextOptions, SecureVersion } from "node:tls";
import { nodeTls } from "./node-tls.ts";
import type { Logger } from "#io";
import { HostError } from "../system/host-error.ts";

const OPENSSL_BY_GO_NAME: Readonly<Record<string, string>> = {
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: "ECDHE-ECDSA-AES128-GCM-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: "ECDHE-ECDSA-AES256-GCM-SHA384",
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: "ECDHE-RSA-AES128-GCM-SHA256",
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: "ECDHE-RSA-AES256-GCM-SHA384",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: "ECDHE-ECDSA-AES128-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: "ECDHE-ECDSA-AES256-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: "ECDHE-ECDSA-AES128-SHA256",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: "ECDHE-RSA-AES128-SHA",
  TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: "ECDHE-RSA-AES256-SHA",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: "ECDHE-RSA-AES128-SHA256",
  TLS_RSA_WITH_AES_128_GCM_SHA256: "AES128-GCM-SHA256",
  TLS_RSA_WITH_AES_256_GCM_SHA384: "AES256-GCM-SHA384",
  TLS_RSA_WITH_AES_128_CBC_SHA: "AES128-SHA",
  TLS_RSA_WITH_AES_256_CBC_SHA: "AES256-SHA",
  TLS_RSA_WITH_AES_128_CBC_SHA256: "AES128-SHA256",
};

/**
 * The names of TLS 1.3 suites. Listing them is valid but has no effect, as in Go, which always
 * enables all of them.
 */
const TLS13_SUITE = /^TLS_(AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305_SHA256)$/;
/** Cipher suites that Go still supports, but OpenSSL has dropped as insecure. */
const DROPPED_SUITE = /^TLS_(RSA|ECDHE_RSA|ECDHE_ECDSA)_WITH_(RC4_128|3DES_EDE_CBC)_SHA$/;
/**
 * The OpenSSL security level that matches Go's minimum key sizes. The default level would refuse
 * 1024-bit RSA keys, which Go accepts.
 */
const SECURITY_LEVEL = "@SECLEVEL=1";

export interface TlsProtocol {
  /** Cipher suites by their names in Go. */
  readonly cipherSuites?: readonly string[];
  /** "TLS1.2", "TLS1.3" or "". */
  readonly minVersion?: string;
  readonly maxVersion?: string;
}

/** OpenSSL's options for the versions and cipher suites. Throws HostError. */
export function protocolOptions(protocol: TlsProtocol, logger: Logger): SecureContextOptions {
  const { cipherSuites = [] } = protocol;
  let minVersion = tlsVersion("tls-min-version", protocol.minVersion ?? "") ?? "TLSv1.2";
  const maxVersion = tlsVersion("tls-max-version", protocol.maxVersion ?? "") ?? "TLSv1.3";
  if (minVersion > maxVersion) {
    throw new HostError("--tls-min-version must not be above --tls-max-version");
  }
  if (cipherSuites.length > 0 && minVersion === "TLSv1.3") {
    throw new HostError("--cipher-suites cannot be configured when only TLS1.3 is enabled");
  }
  const ciphers = cipherSuites.flatMap((name) => opensslName(name, logger) ?? []);
  if (cipherSuites.length > 0 && ciphers.length === 0) minVersion = "TLSv1.3";
  if (minVersion > maxVersion) {
    throw new HostError(`no TLS 1.2 suite is available in --cipher-suites=${cipherSuites.join()}`);
  }
  const list = ciphers.join(":") || nodeTls().DEFAULT_CIPHERS;
  return { minVersion, maxVersion, ciphers: `${list}:${SECURITY_LEVEL}` };
}

/** OpenSSL's name for a cipher suite; undefined if it is valid but selects no TLS 1.2 suite. */
function opensslName(goName: string, logger: Logger): string | undefined {
  if (Object.hasOwn(OPENSSL_BY_GO_NAME, goName)) return OPENSSL_BY_GO_NAME[goName];
  if (DROPPED_SUITE.test(goName)) {
    logger.warn("ignoring an insecure cipher suite that OpenSSL does not have", { suite: goName });
  } else if (!TLS13_SUITE.test(goName)) {
    const known = Object.keys(OPENSSL_BY_GO_NAME).join(", ");
    throw new HostError(`unexpected TLS cipher suite "${goName}"; choose from ${known}`);
  }
  return undefined;
}

/** Node's name for a TLS version flag; undefined for "". Throws HostError if it is invalid. */
function tlsVersion(flag: string, name: string): SecureVersion | undefined {
  if (name === "") return undefined;
  if (name === "TLS1.2") return "TLSv1.2";
  if (name === "TLS1.3") return "TLSv1.3";
  throw new HostError(`--${flag}: unexpected TLS version "${name}" (one of: TLS1.2, TLS1.3)`);
}
