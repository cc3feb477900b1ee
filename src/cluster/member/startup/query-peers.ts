/** Queries a starting member's peers, and gives them time to start or to elect a leader. */
import { sleep } from "#io";
import type { PeerMember, PeerReport } from "#peer-api";
import { discover, peerUrlsOf } from "../core/cluster/discovery.ts";
import type { Opening } from "./options.ts";

const ELECTION_TIMEOUTS = 3;
const POLL_MS = 200;

/**
 * Queries `members` and the configured peers repeatedly, until `isEnough` returns true or a few
 * election timeouts have passed.
 */
export async function queryPeersUntil(
  { discovery, settings, clock, timers }: Opening,
  members: readonly PeerMember[],
  isEnough: (reports: readonly PeerReport[]) => boolean,
): Promise<PeerReport[]> {
  if (discovery === undefined) return [];
  const deadlineMs = clock.monotonicMs() + ELECTION_TIMEOUTS * settings.electionTimeoutMs;
  for (;;) {
    const reports = await discover(discovery, peerUrlsOf(members));
    if (isEnough(reports) || clock.monotonicMs() >= deadlineMs) return reports;
    await sleep(timers, POLL_MS);
  }
}
