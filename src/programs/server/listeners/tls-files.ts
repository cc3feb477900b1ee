/** Loads the certificates of the client side or the peer side, and watches their expiry. */
import { pathsOf } from "#datadir";
import {
  HostError,
  keepSelfSigned,
  parseListenUrl,
  systemClock,
  systemTimers,
  TlsMaterial,
} from "#host";
import type { ClusterSecret } from "#host/pki";
import type { Logger } from "#io";
import { ConfigError } from "../config/config-error.ts";
import type { ServerConfig } from "../config/config.ts";
import { isClientTlsUnused } from "../config/tls-config.ts";

const HOUR_MS = 3_600_000;
const WARNING_PERIOD_MS = 24 * HOUR_MS;
/** How often a CRL is checked for changes between handshakes, for the sake of open connections. */
const CRL_PERIOD_MS = 2_000;

export interface TlsPair {
  readonly listening: TlsMaterial;
  /** The TLS material for outgoing connections to other members. */
  readonly dialling: TlsMaterial;
  /**
   * Whether this member generated its certificate. If so, it cannot verify its peers' certificates.
   */
  readonly isSelfSigned: boolean;
  /** Stops watching the expiry. */
  close(): void;
}

/**
 * Loads the cluster secret, which the client and peer ports share. Undefined without
 * --cluster-secret-file. Throws HostError.
 */
export async function openClusterSecret(
  { flags }: ServerConfig,
  logger: Logger,
): Promise<ClusterSecret | undefined> {
  const path = flags["cluster-secret-file"];
  if (path === "") return undefined;
  const secret = await (await import("#host/pki")).ClusterSecret.open(path, logger);
  logger.info("using the cluster secret", { path, current: secret.file.current.id });
  return secret;
}

/**
 * Loads the certificates for the client or peer ports. During --tls-transition, the result's `next`
 * holds those derived from the cluster secret. Throws HostError.
 */
export async function loadTls(
  config: ServerConfig,
  side: "client" | "peer",
  logger: Logger,
  secret: ClusterSecret | undefined,
): Promise<{ pair: TlsPair | undefined; next: TlsPair | undefined; close: () => void }> {
  const { movesFrom, usesSecret } = config[`${side}Tls`];
  const pair = await loadPair(config, side, logger, secret).catch((error: unknown) => {
    const isUnused = side === "client" && isClientTlsUnused(config.flags);
    if (!isUnused || !(error instanceof HostError)) throw error;
    logger.warn("ignoring the client TLS files, since no URL is https", { error: error.message });
    return undefined;
  });
  let next: TlsPair | undefined;
  if (movesFrom !== undefined && secret !== undefined) {
    next = usesSecret ? pair : await tlsOfSecret(config, side, logger, secret);
  }
  return { pair, next, close: () => [pair, next].forEach((one) => one?.close()) };
}

/** Loads one side's certificates. Undefined if it uses no files, auto TLS or cluster secret. */
async function loadPair(
  config: ServerConfig,
  side: "client" | "peer",
  logger: Logger,
  secret: ClusterSecret | undefined,
): Promise<TlsPair | undefined> {
  const { usesSecret, verifiesBySecret } = config[`${side}Tls`];
  if (usesSecret && secret !== undefined) return await tlsOfSecret(config, side, logger, secret);
  const own = await tlsOfFiles(config, side, logger);
  if (!verifiesBySecret || secret === undefined) return own;
  logger.info(
    'clients need a certificate from "holdfast pki client"; to admit others, set ' +
      "--trusted-ca-file or --client-cert-auth=false",
  );
  return await tlsOfSecret(config, side, logger, secret, own).catch((error: unknown) => {
    own?.close();
    throw error;
  });
}

async function tlsOfFiles(
  config: ServerConfig,
  side: "client" | "peer",
  logger: Logger,
): Promise<TlsPair | undefined> {
  const { files, dialling, isAuto, autoChecks, protocol } = config[`${side}Tls`];
  if (files === undefined && !isAuto) return undefined;
  const generate = (): ReturnType<typeof keepSelfSigned> =>
    keepSelfSigned(`${pathsOf(config.dataDirectory).fixtures}/${side}`, {
      hosts: hostsOf(listenUrlsOf(config, side)),
      validYears: config.flags["self-signed-cert-validity"],
      now: new Date(systemClock.wallMs()),
      logger,
    });
  const listening = await TlsMaterial.load(
    files ?? { ...protocol, ...autoChecks, ...(await generate()) },
    logger,
  );
  const isSame = dialling === undefined || dialling.certFile === files?.certFile;
  const all = isSame ? [listening] : [listening, await TlsMaterial.load(dialling, logger)];

  const warn = async (): Promise<void> => {
    for (const material of all) {
      await material.refresh();
      material.warnOfExpiry(systemClock.wallMs());
    }
  };
  const renew = (): void =>
    void generate().catch((error: Error) =>
      logger.error("cannot renew the self-signed certificate", { error: error.message }),
    );
  await warn();
  const timers = [systemTimers.every(WARNING_PERIOD_MS, () => void warn())];
  if (files === undefined) timers.push(systemTimers.every(HOUR_MS, renew));
  if (side === "client" && listening.hasRevocationList)
    timers.push(systemTimers.every(CRL_PERIOD_MS, () => void listening.refresh()));
  return {
    listening,
    dialling: all.at(-1) ?? listening,
    isSelfSigned: files === undefined,
    close: () => timers.forEach((timer) => timer.cancel()),
  };
}

/**
 * Derives a port's TLS material from the cluster secret. If `own` is given, the port presents that
 * certificate instead, and closing the result also closes `own`.
 */
async function tlsOfSecret(
  config: ServerConfig,
  port: "client" | "peer",
  logger: Logger,
  secret: ClusterSecret,
  own?: TlsPair,
): Promise<TlsPair> {
  const { certificateHostOf, ownHosts, PortCredentials } = await import("#host/pki");
  const extra = config.flags["tls-san"];
  const invalid = extra.find((host) => certificateHostOf(host) === undefined);
  if (invalid !== undefined) {
    throw new ConfigError(
      `--tls-san: "${invalid}" is neither an IP address nor a host name in ASCII, without ` +
        "scheme or port",
    );
  }
  const { advertiseClientUrls = [], advertisePeerUrls, listenMetricsUrls, name } = config;
  const urls = [...advertiseClientUrls, ...advertisePeerUrls, ...listenUrlsOf(config, port)];
  const configured = [...hostsOf([...urls, ...listenMetricsUrls]), ...extra];
  const credentials = new PortCredentials({
    secret,
    port,
    name,
    hosts: () => ownHosts(configured),
    clock: systemClock,
    timers: systemTimers,
    logger,
  });
  const tls = TlsMaterial.ofSecret(
    credentials,
    config[`${port}Tls`].protocol,
    logger,
    own?.listening,
  );
  const close = (): void => {
    credentials.close();
    own?.close();
  };
  return { listening: tls, dialling: tls, isSelfSigned: false, close };
}

function listenUrlsOf(config: ServerConfig, side: "client" | "peer"): readonly string[] {
  const { listenClientUrls, listenClientHttpUrls, listenPeerUrls } = config;
  return side === "client" ? [...listenClientUrls, ...listenClientHttpUrls] : listenPeerUrls;
}

function hostsOf(urls: readonly string[]): string[] {
  const hosts = urls.map(parseListenUrl).map((address) => {
    if (address.kind === "tcp") return address.host || "localhost";
    // A client of unixs://name:1 expects the certificate of "name".
    return /^[\w.-]+(?=:\d+$|$)/.exec(address.path)?.[0] ?? "localhost";
  });
  return [...new Set(hosts)];
}
