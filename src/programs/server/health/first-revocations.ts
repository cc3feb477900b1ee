/** A new member has saved no revocations of other hosts, so it asks before it admits a client. */
import { errorText, scaledTimeoutMs } from "#base";
import { formatId, pathsOf, readPeers, REJOIN_NOTE } from "#datadir";
import { Exchange, isSameIncarnation } from "#exchange";
import { hostDisk, systemClock } from "#host";
import type { Running } from "../features/needs.ts";
import type { InEffect } from "./fingerprints.ts";
import type { PreparedHealth } from "./member-health.ts";

/** A member that does not respond delays the first clients by this much. */
const ANSWER_MS_MAX = 2_000;

/** Call before the member opens. */
export async function lacksRevocations({ config, secret, clientTls }: InEffect): Promise<boolean> {
  const checksClients = secret !== undefined || clientTls?.asksForCertificate === true;
  if (!checksClients || config.flags["force-new-cluster"]) return false;
  const known = await readPeers(hostDisk, pathsOf(config.dataDirectory));
  if (known?.incarnation === undefined) return true;
  return await hostDisk.exists(`${config.dataDirectory}/${REJOIN_NOTE}`);
}

/** Resolves when each other member has responded or failed to. Never rejects. */
export async function fetchFirstRevocations(
  { config, member, peerPorts }: Running,
  { revocations, logger }: PreparedHealth,
): Promise<void> {
  const exchange = new Exchange({
    clusterId: formatId(member.clusterId),
    http: peerPorts.http,
    clock: systemClock,
    timeoutMs: scaledTimeoutMs(ANSWER_MS_MAX, config.flags["election-timeout"]),
    onReport: async (health, sender) => {
      if (isSameIncarnation(health, member)) await revocations.learn(health.revocations, sender);
    },
  });
  try {
    // The store has no member list yet.
    const known = await readPeers(hostDisk, pathsOf(config.dataDirectory));
    const others =
      known?.members.filter(({ id }) => id !== member.id) ??
      config.initialCluster.filter(({ name }) => name !== config.name);
    await exchange.refresh(others.map(({ peerUrls }) => peerUrls));
  } catch (error) {
    logger.warn("cannot fetch the other hosts' revocations", { error: errorText(error) });
  }
}
