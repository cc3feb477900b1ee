/** Builds the TLS settings of the client and peer ports, and rejects invalid flag combinations. */
import { isTlsUrl } from "#base";
import type { TlsOptions } from "#host";
import { ConfigError } from "./config-error.ts";
import type { ServerConfig, TlsSide } from "./config.ts";
import type { Flags } from "./flag-table.ts";
import type { ParsedFlags } from "./parse-flags.ts";

type Prefix = "" | "peer-";

/** Builds the client and peer TLS settings from the flags. Throws ConfigError. */
export function tlsOf(flags: Flags): { clientTls: TlsSide; peerTls: TlsSide } {
  return { clientTls: sideOf(flags, ""), peerTls: sideOf(flags, "peer-") };
}

const URL_FLAGS = {
  "": ["listen-client-urls", "advertise-client-urls"],
  "peer-": ["listen-peer-urls", "initial-advertise-peer-urls"],
} as const;

/** Applies the defaults that --cluster-secret-file implies: https URLs and --client-cert-auth. */
export function withSecretDefaults(parsed: ParsedFlags): ParsedFlags {
  const flags = { ...parsed.flags };
  if (flags["cluster-secret-file"] === "") return parsed;
  for (const name of Object.values(URL_FLAGS).flat()) {
    if (parsed.isSet(name) || flags["tls-transition"]) continue;
    flags[name] = flags[name].map((url) => url.replace("http:", "https:"));
  }
  const staysClosed = lacksClientCa(flags) && !parsed.isSet("client-cert-auth");
  if (usesSecret(flags, "") || staysClosed) flags["client-cert-auth"] = true;
  return { ...parsed, flags };
}

function usesSecret(flags: Flags, prefix: Prefix): boolean {
  const hasOwn = flags[`${prefix}cert-file`] !== "" || flags[`${prefix}auto-tls`];
  return flags["cluster-secret-file"] !== "" && !hasOwn;
}

/**
 * Whether the cluster secret is set, and the client port has its own certificate but no client CA.
 */
function lacksClientCa(flags: Flags): boolean {
  if (flags["cluster-secret-file"] === "" || flags["tls-transition"]) return false;
  return flags["cert-file"] === "" ? flags["auto-tls"] : flags["trusted-ca-file"] === "";
}

function movesFrom(flags: Flags, prefix: Prefix): TlsSide["movesFrom"] {
  if (!flags["tls-transition"]) return undefined;
  if (flags["cluster-secret-file"] === "") {
    throw new ConfigError("--tls-transition needs --cluster-secret-file; set both or neither");
  }
  const urls =
    prefix === ""
      ? [...flags["listen-client-urls"], ...flags["listen-client-http-urls"]]
      : flags["listen-peer-urls"];
  if (!usesSecret(flags, prefix) && urls.some(isTlsUrl)) return "certificates";
  return urls.some((url) => url.startsWith("http:")) ? "plain" : undefined;
}

/** Whether the URL is plain text, and other hosts can reach it. */
export function isExposedUrl(url: string): boolean {
  return url.startsWith("http:") && !/^http:\/\/(localhost|127(\.\d+){3}|\[::1\]):/.test(url);
}

/** How the peer port uses the cluster secret. Undefined if it does not. */
export function peerSecretUseOf(config: ServerConfig): "transition" | "only" | undefined {
  if (config.peerTls.movesFrom !== undefined) return "transition";
  return config.peerTls.usesSecret && config.advertisePeerUrls.every(isTlsUrl) ? "only" : undefined;
}

/**
 * For a port that uses the cluster secret, rejects the TLS flags that change who is trusted. They
 * would otherwise be silently ignored.
 */
function checkSecretSide(flags: Flags, prefix: Prefix): void {
  const side = prefix === "" ? "client" : "peer";
  const names = [
    `${prefix}trusted-ca-file`,
    `${side}-crl-file`,
    `${side}-cert-allowed-hostname`,
    ...(side === "peer" ? (["peer-cert-allowed-cn", "peer-client-cert-file"] as const) : []),
  ] as const;
  const given = names.find((name) => flags[name].length > 0);
  if (given === undefined) return;
  throw new ConfigError(
    `--${given} does not apply to certificates from --cluster-secret-file; remove it, or give ` +
      `the ${side} port your own CA with --${prefix}cert-file, --${prefix}key-file and ` +
      `--${prefix}trusted-ca-file`,
  );
}

/** Whether no client port uses TLS. In that case etcd starts even with an invalid certificate. */
export function isClientTlsUnused(flags: Flags): boolean {
  const names = ["listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"] as const;
  return flags["cluster-secret-file"] === "" && !names.some((name) => flags[name].some(isTlsUrl));
}

function keyPairOf(
  flags: Flags,
  prefix: Prefix | "peer-client-",
): { certFile: string; keyFile: string } | undefined {
  const [certFile, keyFile] = [flags[`${prefix}cert-file`], flags[`${prefix}key-file`]];
  if ((certFile === "") !== (keyFile === "")) {
    if (prefix === "" && isClientTlsUnused(flags)) return undefined;
    throw new ConfigError(
      `--${prefix}cert-file and --${prefix}key-file must both be present, or neither`,
    );
  }
  return certFile === "" ? undefined : { certFile, keyFile };
}

function sideOf(flags: Flags, prefix: Prefix): TlsSide {
  const isPeer = prefix === "peer-";
  const side = isPeer ? "peer" : "client";
  const serving = keyPairOf(flags, prefix);
  const dialling = isPeer ? keyPairOf(flags, "peer-client-") : undefined;
  const allowedCommonNames = isPeer ? flags["peer-cert-allowed-cn"] : [];
  const allowedHostnames = flags[`${side}-cert-allowed-hostname`];
  const isAuto = flags[`${prefix}auto-tls`];
  const hasTls = serving !== undefined || isAuto;
  if (hasTls && allowedCommonNames.length > 0 && allowedHostnames.length > 0) {
    throw new ConfigError(
      `--peer-cert-allowed-cn (${allowedCommonNames.join(",")}) and ` +
        `--peer-cert-allowed-hostname (${allowedHostnames.join(",")}) are mutually exclusive`,
    );
  }
  const protocol = {
    cipherSuites: flags["cipher-suites"],
    minVersion: flags["tls-min-version"],
    maxVersion: flags["tls-max-version"],
  };
  const common = {
    isAuto,
    usesSecret: usesSecret(flags, prefix),
    verifiesBySecret: !isPeer && lacksClientCa(flags) && flags["client-cert-auth"],
    movesFrom: movesFrom(flags, prefix),
    protocol,
  };
  if (common.usesSecret || common.verifiesBySecret) checkSecretSide(flags, prefix);
  const checks = {
    trustedCaFile: flags[`${prefix}trusted-ca-file`],
    clientCertAuth: flags[`${prefix}client-cert-auth`] && !common.verifiesBySecret,
    crlFile: flags[`${side}-crl-file`],
    allowedCommonNames,
    allowedHostnames,
    checksClientAddress: isPeer && !flags["peer-skip-client-san-verification"],
    ...protocol,
  };
  if (serving === undefined) {
    // Peers that generate their certificates have none that a CA could vouch for.
    const autoChecks = isPeer || common.verifiesBySecret ? undefined : checks;
    return { files: undefined, dialling: undefined, autoChecks, ...common };
  }
  const files: TlsOptions = { ...serving, ...checks };
  return { files, dialling: { ...files, ...dialling }, ...common };
}

/** Rejects https URLs without a certificate, and warns of http URLs if there is a certificate. */
export function checkTls(config: ServerConfig, warnings: string[]): void {
  const { listenClientUrls, listenClientHttpUrls, listenMetricsUrls, listenPeerUrls } = config;
  // Plain metrics on a loopback address are how local probes work without a certificate.
  const metricsUrls = listenMetricsUrls.filter((url) => isTlsUrl(url) || isExposedUrl(url));
  const clientUrls = [...listenClientUrls, ...listenClientHttpUrls, ...metricsUrls];
  const { clientTls, peerTls } = config;
  const exposed = [...config.advertisePeerUrls, ...listenPeerUrls].find(isExposedUrl);
  if (peerTls.usesSecret && peerTls.movesFrom === undefined && exposed !== undefined) {
    throw new ConfigError(
      `the peer URL ${exposed} would not use --cluster-secret-file; change the peer URL flags to ` +
        "https, or add --tls-transition to move a running cluster " +
        "(docs/operating/tls.md#move-a-running-cluster)",
    );
  }
  if (config.flags["tls-san"].length > 0 && !clientTls.usesSecret && !clientTls.movesFrom) {
    warnings.push("--tls-san has no effect unless the client port uses --cluster-secret-file");
  }
  if (clientTls.movesFrom !== undefined || peerTls.movesFrom !== undefined) {
    warnings.push(
      "--tls-transition is set: connections without the cluster secret are still accepted; " +
        "`holdfast health` says which step comes next",
    );
  }
  if (lacksClientCa(config.flags) && !clientTls.verifiesBySecret) {
    warnings.push(
      "--client-cert-auth=false: the client port asks for no certificate, so " +
        "--cluster-secret-file does not protect it; remove the flag, or enable authentication",
    );
  }
  if (clientTls.files === undefined && (config.flags["cert-file"] || config.flags["key-file"])) {
    warnings.push("--cert-file or --key-file alone has no effect; TLS needs both, and https URLs");
  }
  checkSide("", clientUrls, config, warnings);
  checkSide("peer-", listenPeerUrls, config, warnings);
}

function checkSide(
  prefix: Prefix,
  urls: readonly string[],
  config: ServerConfig,
  warnings: string[],
): void {
  const what = prefix === "" ? "client" : "peer";
  const { flags } = config;
  const tls = config[`${what}Tls`];
  if (prefix === "peer-" && tls.isAuto && tls.files === undefined) {
    const verifying = ["peer-trusted-ca-file", "peer-client-cert-auth", "peer-crl-file"] as const;
    for (const name of verifying.filter((one) => flags[one])) {
      warnings.push(
        `--${name} has no effect with --peer-auto-tls, as in etcd: peer certificates are not ` +
          "verified",
      );
    }
  }
  if (tls.isAuto && tls.files !== undefined) {
    warnings.push(`ignoring --${prefix}auto-tls since certificates were given`);
  }
  for (const url of urls) {
    const isSecure = isTlsUrl(url);
    const hasCertificate = tls.files !== undefined || tls.usesSecret;
    if (isSecure && !hasCertificate && !tls.isAuto) {
      throw new ConfigError(
        `TLS key/cert (--${prefix}cert-file, --${prefix}key-file) must be provided for ${what} ` +
          `url ${url} with HTTPS scheme, or --${prefix}auto-tls`,
      );
    }
    if (isSecure || !hasCertificate || tls.movesFrom !== undefined) continue;
    const effect = tls.usesSecret
      ? "--cluster-secret-file does not protect it; change the URL to https to require a " +
        "certificate"
      : `--${prefix}client-cert-auth does not apply to it`;
    warnings.push(`the scheme of ${url} is http: it is served without TLS, and ${effect}`);
  }
}
