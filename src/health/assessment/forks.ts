/**
 * Merges the hosts' findings about a fork. No single finding need list all hosts: a host may not
 * reach all.
 */
import { diagnose, type Finding, type Place } from "#runbook";
import { array, boolean, count, matches, object, string } from "#schema";
import type { Host } from "./hosts.ts";

const SIDE = object({
  hosts: array(string),
  revision: count,
  writes: count,
  serves: boolean.optional(),
});
const SIDES = object({ ours: SIDE, theirs: SIDE });

/**
 * Merges the findings about the same fork into one finding that lists the hosts on both sides. The
 * revisions and write counts come from one of them.
 */
export function withOneFork(
  findings: readonly Finding[],
  hosts: readonly Host[],
  place: Place | undefined,
): Finding[] {
  const reports = findings.flatMap((finding) => {
    const { state, parameters } = finding;
    return state === "history-fork" && matches(SIDES, parameters) ? { ...parameters, finding } : [];
  });
  // A member that met the fork in Raft does not know who serves.
  const first = reports.find(({ ours }) => ours.serves !== undefined) ?? reports[0];
  if (first === undefined) return [...findings];
  const [ours, theirs] = [new Set(first.ours.hosts), new Set(first.theirs.hosts)];
  const add = (side: Set<string>, names: readonly string[]): void => {
    for (const name of names.flatMap((one) => [one, ...inStepWith(one, hosts)]))
      if (!ours.has(name) && !theirs.has(name)) side.add(name);
  };
  const joined = new Set<Finding>();
  for (const { finding, ours: a, theirs: b } of reports) {
    const [near, far] =
      (
        [
          [a, b],
          [b, a],
        ] as const
      ).find(
        ([one, other]) =>
          one.hosts.some((name) => ours.has(name)) || other.hosts.some((name) => theirs.has(name)),
      ) ?? [];
    if (near === undefined || far === undefined) continue;
    add(ours, near.hosts);
    add(theirs, far.hosts);
    joined.add(finding);
  }
  const sides = {
    ours: { ...first.ours, hosts: [...ours] },
    theirs: { ...first.theirs, hosts: [...theirs] },
  };
  const fork = diagnose("history-fork", { name: "", place, ...sides });
  return [fork, ...findings.filter((finding) => !joined.has(finding))];
}

/** The names of the hosts that have the same leader and term as the host `name`. */
function inStepWith(name: string, hosts: readonly Host[]): string[] {
  const statusOf = (host: Host | undefined) =>
    host?.role === "recovering" ? undefined : host?.report?.member?.status;
  const { leader, term } = statusOf(hosts.find((host) => host.name === name)) ?? {};
  if (leader === undefined) return [];
  return hosts
    .filter((host) => statusOf(host)?.leader === leader && statusOf(host)?.term === term)
    .map((host) => host.name);
}
