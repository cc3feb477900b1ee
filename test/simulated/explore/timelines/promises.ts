/** Checks single steps by the truth in the logs, and never by a lineage. */
import { covers, holds, isOneCluster, isPrefix, type Log } from "./log.ts";
import { isRunning, lists, quorumOf, type Sight, sightOf } from "./raft.ts";
import { changed, hasData, type Holder, type Host, replaced } from "./world.ts";

/**
 * The only excuse for a loss: data from before an upgrade has no lineage. So nothing can be
 * compared with a host that has recorded no write since its upgrade, or if the writes in question
 * are no later than the upgrade.
 */
export function isBeyondComparison(a: Holder, b: Holder): boolean {
  const lastWrite = Math.min(lastWriteIndex(a.data.log), lastWriteIndex(b.data.log));
  return [a, b].some(({ data }) => (data.upgradedAt?.index ?? -1) >= lastWrite);
}

/** A cluster that was restored at other addresses is a separate one, like a declared copy. */
export function areSeparate(a: Holder, b: Holder): boolean {
  const awaits = ({ data }: Holder, { name }: Holder): boolean =>
    data.replacedBy !== undefined || data.log.seats.some(({ host }) => host === name);
  return a.data.log.restoredAs !== b.data.log.restoredAs && !awaits(a, b) && !awaits(b, a);
}

function lastWriteIndex({ entry, index, parent }: Log): number {
  if (parent === undefined) return 0;
  return entry.kind === "housekeeping" ? lastWriteIndex(parent) : index;
}

/** `host` discards its data for one of `successors`. */
export function checkLeaving(
  host: Holder,
  successors: readonly Holder[],
  reason: string,
): string | undefined {
  const { log } = host.data;
  const isSafe = (successor: Holder): boolean =>
    covers(successor.data.log, log) || isBeyondComparison(successor, host);
  return log.writes === 0 || host.data.isReleased || successors.some(isSafe)
    ? undefined
    : `a write is lost (${reason})`;
}

export function removedBy(host: Holder, successors: readonly Holder[]): Holder {
  const isReleased = checkLeaving(host, successors, "removed") === undefined;
  return changed(host, { state: "removed", isReleased });
}

/** The member of `host` leaves Raft, and the host becomes `next`. */
export function checkStop(sight: Sight, host: Holder, next: Host): string | undefined {
  const [leader] = quorumOf(sight, host) ?? [];
  if (leader === undefined) return undefined;
  const { log } = leader.data;
  const holders = sight.hosts.filter(hasData);
  const isReplaced = holders
    .filter(({ data }) => !isPrefix(data.log, log))
    .some(
      ({ data }) =>
        data.log.replaced.includes(log.cluster.incarnation) ||
        (data.log.discarded & log.writes & ~data.log.writes) !== 0,
    );
  if (isReplaced || holders.some((one) => isBeyondComparison(one, host))) return undefined;
  if (lists(leader, host) && holders.every(({ data }) => isPrefix(data.log, log)))
    return "a host that only lagged is stopped";
  // A cluster that needs a member which has yet to catch up does not work yet.
  if (host.data.log !== log) return undefined;
  // A copy may hand over to its original, which starts once the copy has stopped.
  const waiting = holders.filter(({ data }) => data.state === "stopped" && !data.replacedBy);
  const resumed = waiting.map((one) => changed(one, { state: "running" }));
  const { quorums } = sightOf(replaced(sight.hosts, [next, ...resumed]));
  if (quorums.some(([{ data }]) => holds(data.log, log))) return undefined;
  return "a working cluster is taken out of service";
}

/**
 * For hosts that reach each other, and have nothing left to do. A cluster that is not serving must
 * not be able to start again beside the one that was recovered from it.
 */
export function checkReplaced(sight: Sight): string | undefined {
  const current = sight.hosts.filter(isRunning).filter(({ hasGate }) => hasGate);
  // `replaced` also counts a cluster of which only backups were discarded, with no stop promised.
  const successorsOf = ({ data: { log } }: Holder): Holder[] =>
    current.filter(({ data }) =>
      data.log.record.predecessors.some(
        ({ incarnation }) => incarnation === log.cluster.incarnation,
      ),
    );
  const isIdle = ({ data: { log } }: Holder): boolean =>
    sight.hosts
      .filter(isRunning)
      .filter(({ data }) => isOneCluster(data.log, log))
      .every((one) => one.data.service === undefined && quorumOf(sight, one) === undefined);
  const isInForce = (one: Holder): boolean =>
    one.data.service !== "waits" && successorsOf(one).length === 0;
  return current.some((host) => isIdle(host) && successorsOf(host).some(isInForce))
    ? "a replaced cluster can start again beside its successor"
    : undefined;
}
