/**
 * Which hosts cannot reach each other. The leader sees only its own links, and voters that reach
 * nobody else have no quorum once it stops. Pure.
 */
import { namesOf, sharesUrl } from "#recovery";
import type { HostReport } from "../report.ts";

interface Linked {
  readonly name: string;
  readonly isActive: boolean;
  readonly agent: HostReport | undefined;
}

/** Those of `members` that run, and neither reach `host` nor are reached by it. */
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

/** Says which of `members` the host has no connection to; undefined if it has all. */
export function missingLinks(
  host: HostReport | undefined,
  members: readonly Linked[],
): string | undefined {
  const cut = cutOffFrom(host, members);
  return cut.length === 0 ? undefined : `${host?.name} has no connection to ${namesOf(cut)}`;
}

/** Those of `members` that reach at least `count` of them, themselves included. */
export function linkedTo<M extends Linked>(count: number, members: readonly M[]): M[] {
  return members.filter(({ agent }) => members.length - cutOffFrom(agent, members).length >= count);
}
