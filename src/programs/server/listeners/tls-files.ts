/** Loads the certificates of the client side or the peer side, and watches their expiry. */
import { keepSelfSigned, parseListenUrl, systemClock, systemTimers, TlsMaterial } from "#host";
import type { Logger } from "#io";
import type { ServerConfig } from "../config/config.ts";

const HOUR_MS = 3_600_000;
const WARNING_PERIOD_MS = 24 * HOUR_MS;

export interface TlsPair {
  readonly listening: TlsMaterial;
  /** For connections to other members. */
  readonly dialling: TlsMaterial;
  /** The certificate was generated here, so other members' certificates cannot be verified. */
  readonly isSelfSigned: boolean;
  /** Stops watching the expiry. */
  close(): void;
}

/** Undefined if this side has neither certificate files nor auto TLS. Throws HostError. */
export async function loadTls(
  config: ServerConfig,
  side: "client" | "peer",
  logger: Logger,
): Promise<TlsPair | undefined> {
  const { files, dialling, isAuto, protocol } = config[`${side}Tls`];
  if (files === undefined && !isAuto) return undefined;
  const generate = (): ReturnType<typeof keepSelfSigned> =>
    keepSelfSigned(`${config.dataDirectory}/fixtures/${side}`, {
      hosts: hostsOf(config, side),
      validYears: config.flags["self-signed-cert-validity"],
      now: new Date(systemClock.wallMs()),
      logger,
    });
  const listening = await TlsMaterial.load(files ?? { ...protocol, ...(await generate()) }, logger);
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
  return {
    listening,
    dialling: all.at(-1) ?? listening,
    isSelfSigned: files === undefined,
    close: () => timers.forEach((timer) => timer.cancel()),
  };
}

function hostsOf(config: ServerConfig, side: "client" | "peer"): string[] {
  const { listenClientUrls, listenClientHttpUrls, listenPeerUrls } = config;
  const urls = side === "client" ? [...listenClientUrls, ...listenClientHttpUrls] : listenPeerUrls;
  const hosts = urls.map(parseListenUrl).map((address) => {
    if (address.kind === "tcp") return address.host || "localhost";
    // A client of unixs://name:1 expects the certificate of "name".
    return /^[\w.-]+(?=:\d+$|$)/.exec(address.path)?.[0] ?? "localhost";
  });
  return [...new Set(hosts)];
}
