/**
 * Fetches the other hosts' certificate revocations before a new member admits clients. A new member
 * has no saved copy of them.
 */
import { errorText } from "#base";
import { pathsOf, readPeers } from "#datadir";
import { hostDisk } from "#host";
import type { Running } from "../parts/needs.ts";
import type { InEffect } from "./fingerprints.ts";
import { openExchange, type PreparedHealth } from "./member-health.ts";

/** The timeout for fetching one member's revocations. Clients are not admitted in the meantime. */
const ANSWER_MS_MAX = 2_000;

/**
 * Whether the member must fetch revocations before admitting clients. Call it before the member
 * opens.
 */
export async function lacksRevocations({ config, secret, clientTls }: InEffect): Promise<boolean> {
  const checksClients = secret !== undefined || clientTls?.asksForCertificate === true;
  if (!checksClients || config.flags["force-new-cluster"]) return false;
  const known = await readPeers(hostDisk, pathsOf(config.dataDirectory));
  if (known?.incarnation === undefined) return true;
  return await hostDisk.exists(pathsOf(config.dataDirectory).rejoin);
}

/** Fetches each other member's revocations, and waits for all attempts to end. Never rejects. */
export async function fetchFirstRevocations(
  running: Running,
  { revocations, logger }: PreparedHealth,
): Promise<void> {
  const { config, member } = running;
  const exchange = openExchange(running, revocations, ANSWER_MS_MAX);
  try {
    // Find the other members without the store, which has no member list yet.
    const known = await readPeers(hostDisk, pathsOf(config.dataDirectory));
    const others =
      known?.members.filter(({ id }) => id !== member.id) ??
      config.initialCluster.filter(({ name }) => name !== config.name);
    await exchange.refresh(others.map(({ peerUrls }) => peerUrls));
  } catch (error) {
    logger.warn("cannot fetch the other hosts' revocations", { error: errorText(error) });
  }
}
