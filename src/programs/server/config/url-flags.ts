/** Validation of the flags that list URLs. */
import { boundHost, parseListenUrl } from "#host";
import { ConfigError } from "./config-error.ts";
import type { ServerConfig } from "./config.ts";
import type { Flags } from "./flag-table.ts";

/**
 * Validates and returns the URLs of a --listen-* flag. Each must have an IP address, localhost, an
 * empty host or a socket path. Throws ConfigError.
 */
export function listenUrlsOf(
  flags: Flags,
  name: `listen-${"client" | "client-http" | "metrics" | "peer"}-urls`,
): readonly string[] {
  for (const url of flags[name]) {
    const address = parsed(name, url);
    if (address.kind !== "tcp" || address.host === "localhost") continue;
    if (!/^[0-9.]*$/.test(address.host) && !address.host.includes(":")) {
      throw new ConfigError(
        `--${name}: expected IP in URL for binding (${url}); use an IP address, localhost or a ` +
          "unix socket",
      );
    }
  }
  return flags[name];
}

/** Returns the URLs of an advertise flag. Throws ConfigError if one is invalid or has no host. */
export function advertiseUrlsOf(
  flags: Flags,
  name: "advertise-client-urls" | "initial-advertise-peer-urls",
): readonly string[] {
  for (const url of flags[name]) {
    const address = parsed(name, url);
    if (address.kind === "tcp" && address.host === "") {
      throw new ConfigError(`--${name} "${url}" must name a host that others can reach`);
    }
  }
  return flags[name];
}

/**
 * Throws ConfigError if two listen URLs need the same port. The kernel's own error would suggest
 * that another process has it. URLs in the same flag may bind the same address, since they share a
 * socket.
 */
export function checkListenOverlap(config: ServerConfig): void {
  if (config.flags["socket-reuse-port"]) return;
  const all = Object.entries({
    "listen-client-urls": config.listenClientUrls,
    "listen-client-http-urls": config.listenClientHttpUrls,
    "listen-metrics-urls": config.listenMetricsUrls,
    "listen-peer-urls": config.listenPeerUrls,
  }).flatMap(([name, urls]) =>
    urls.flatMap((url) => {
      const address = parsed(name, url);
      if (address.kind === "unix") return { name, url, host: "", port: address.path };
      const port = String(address.port);
      return address.port === 0 ? [] : { name, url, host: boundHost(address.host), port };
    }),
  );
  for (const [position, a] of all.entries()) {
    for (const b of all.slice(position + 1).filter(({ port }) => port === a.port)) {
      const overlaps = a.host === b.host ? a.name !== b.name : a.host === "::" || b.host === "::";
      if (!overlaps) continue;
      throw new ConfigError(
        `--${a.name} ${a.url} and --${b.name} ${b.url} overlap; remove one or change its port`,
      );
    }
  }
}

function parsed(name: string, url: string): ReturnType<typeof parseListenUrl> {
  try {
    return parseListenUrl(url);
  } catch (error) {
    throw new ConfigError(`--${name}: ${(error as Error).message}`);
  }
}
