/**
 * A standby relays its clients' health requests to a member. This file checks that the member's own
 * client port would have admitted such a client.
 */
import type { RelayedClient } from "#exchange";
import { refusalOfChain } from "#host";
import type { ServerConfig } from "../config/config.ts";
import { isExposedUrl } from "../config/tls-config.ts";
import type { ClientPorts } from "../listeners/client-ports.ts";

/** Matches the address of a client on the standby's own machine. */
const LOCAL = /^(127\.|\[::1\]|unix$)/;

export function refusalOfRelayed(
  config: Pick<ServerConfig, "listenClientUrls" | "listenClientHttpUrls">,
  { tls, nextTls }: Pick<ClientPorts, "tls" | "nextTls">,
  { address, chain }: Pick<RelayedClient, "address" | "chain">,
): string | undefined {
  if (tls === undefined) return undefined;
  if (chain.length > 0) return refusalOfChain(chain, tls, nextTls);
  const isOpen = (url: string): boolean =>
    LOCAL.test(address) ? /^(http|unix):/.test(url) : isExposedUrl(url);
  const admitsAnyone =
    !tls.asksForCertificate ||
    [...config.listenClientUrls, ...config.listenClientHttpUrls].some(isOpen);
  return admitsAnyone ? undefined : "it requires a client certificate";
}
