/** Validation of the flags that list URLs. */
import { parseListenUrl } from "../../host/index.ts";
import { ConfigError } from "./config-error.ts";
import type { Flags } from "./flag-table.ts";

/** URLs to bind, which must have an IP address, localhost or a socket path. Throws ConfigError. */
export function listenUrlsOf(
  flags: Flags,
  name: `listen-${"client" | "client-http" | "metrics" | "peer"}-urls`,
): readonly string[] {
  for (const url of flags[name]) {
    const address = parsed(name, url);
    if (address.kind !== "tcp" || address.host === "localhost") continue;
    if (!/^[0-9.]*$/.test(address.host) && !address.host.includes(":")) {
      throw new ConfigError(
        `--${name}: expected IP in URL for binding (${url}); use an IP address, localhost or a unix socket`,
      );
    }
  }
  return flags[name];
}

/** URLs to advertise, which must name a host. Throws ConfigError. */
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

function parsed(name: string, url: string): ReturnType<typeof parseListenUrl> {
  try {
    return parseListenUrl(url);
  } catch (error) {
    throw new ConfigError(`--${name}: ${(error as Error).message}`);
  }
}
