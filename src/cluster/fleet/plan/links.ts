/**
 * Finds hosts that cannot reach each other. Raft shows the leader only its own links, but voters
 * that can reach only the leader lose their quorum when it stops. Pure.
 */
import { sharesUrl } from "#base";
import { namesOf } from "#recovery";
import type { HostReport } from "../report.ts";

interface Linked {
  readonly name: string;
  readonly isActive: boolean;
  readonly agent: HostReport | undefined;
}

/** The running members that have no connection to `host` in either direction. */
export function cutOffFrom<M extends Linked>(
  host: HostReport | undefined,
  members: readonly M[],
): M[] {
  if (host === undefined) return [];
  return members.filter(
    ({ agent, isActive }) =>
      isActive &&
      agent !== undefined &&
      agent !== host &&
      !sharesUrl(host.neighbors, agent.peerUrls) &&
      !sharesUrl(agent.neighbors, host.peerUrls),
  );
}

/** Describes which of `members` the host has no connection to. Undefined if it reaches them all. */
export function missingLinks(
  host: HostReport | undefined,
  members: readonly Linked[],
): string | undefined {
  const cut = cutOffFrom(host, members);
  return cut.length === 0 ? undefined : `${host?.name} has no connection to ${namesOf(cut)}`;
}

/** The members that can reach at least `count` of `members`, counting themselves. */
export function linkedTo<M extends Linked>(count: number, members: readonly M[]): M[] {
  return members.filter(({ agent }) => members.length - cutOffFrom(agent, members).length >= count);
}
