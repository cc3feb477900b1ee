/** Checks that sides in contact have one writer, among hosts that have nothing left to do. */
import { dataStep } from "#recovery";
import { holds, isOneCluster } from "./log.ts";
import { isBeyondComparison } from "./promises.ts";
import { lists, type Quorum, type Sight } from "./raft.ts";
import { hostReports } from "./reports.ts";
import type { Holder } from "./world.ts";

export function checkWriters(sight: Sight): string | undefined {
  const { hosts, quorums } = sight;
  if (hosts.some((one) => !one.hasGate)) return undefined;
  const isFenced = (host: Holder): boolean => dataStep(hostReports(sight, host)).kind === "fence";
  const writers = quorums.filter((quorum) => !quorum.every(isFenced));
  if (writers.some((quorum) => quorum.some(isFenced))) return "a side is fenced in part";
  for (const side of quorums) {
    const kin = writers.filter(
      (other) => other !== side && other[0].data.log.family === side[0].data.log.family,
    );
    if (writers.includes(side) && kin.some((other) => areSplit(side, other)))
      return "two sides in contact take writes";
    // A side goes on waiting for one that has stopped, until an operator chooses.
    if (side.some(({ data }) => data.wait !== undefined)) continue;
    if (!writers.includes(side) && kin.every((other) => isCopy(side, other)))
      return "a side is fenced, and none serves in its place";
  }
  return undefined;
}

/** One member is, or is listed, at two addresses. */
function isCopy(a: Quorum, b: Quorum): boolean {
  const theirs = b[0].data.log.seats;
  return (
    [...a, ...b].some((host) => !lists(host, host)) ||
    a[0].data.log.seats.some(({ id, host }) =>
      theirs.some((seat) => seat.id === id && seat.host !== host),
    )
  );
}

export function areSplit(a: Quorum, b: Quorum): boolean {
  const [ours, theirs] = [a[0].data.log, b[0].data.log];
  const areApart = !isOneCluster(ours, theirs) || !holds(ours, theirs) || !holds(theirs, ours);
  const isListed = theirs.seats.some((seat) => ours.seats.some(({ host }) => host === seat.host));
  return areApart && isListed && !isCopy(a, b) && !isBeyondComparison(a[0], b[0]);
}
