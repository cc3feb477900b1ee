/** Describes a running member as `MemberFacts`, in which member IDs are hex strings. */
import { formatId } from "#datadir";
import type { StoredWrites } from "#lineage";
import { NONE } from "#raft";
import { type HostFacts, type MemberFacts, parseId } from "#recovery";
import type { RaftMember } from "./raft-member.ts";

/** A voter gives up on a silent leader within this many election timeouts. */
const SILENT_TIMEOUTS = 2;

type Running = Pick<
  RaftMember,
  | "currentRevision"
  | "fleet"
  | "id"
  | "isLearner"
  | "isQuarantined"
  | "isRemovedMember"
  | "leader"
  | "members"
  | "raftTerm"
  | "replica"
  | "serving"
  | "wasForcedOut"
>;

interface Following extends Pick<Running, "isLearner" | "leader"> {
  readonly serving: Pick<Running["serving"], "age">;
  readonly fleet: Pick<Running["fleet"], "isCutOff">;
}

interface Known {
  readonly isPublished: boolean;
  readonly isIncumbent: boolean;
  readonly record: MemberFacts["record"];
  readonly others: readonly HostFacts[];
}

/**
 * The member's leader, or NONE if a learner has not heard from it for too long. A learner never
 * campaigns, so Raft would keep reporting a leader that is long gone.
 */
export function liveLeaderOf({ leader, isLearner, serving, fleet }: Following): bigint {
  return isLearner && fleet.isCutOff() && serving.age >= SILENT_TIMEOUTS ? NONE : leader;
}

/**
 * Returns which writes the member has stored. While it has a leader, only applied writes are
 * included, because the remaining entries are about to be applied.
 */
export function storedWritesOf(running: Running): StoredWrites {
  const { fleet } = running;
  if (liveLeaderOf(running) === NONE || fleet.hasLostData()) return fleet.writes.recent();
  const { applied } = fleet.writes;
  return { committed: applied, logged: applied };
}

export function memberFacts(running: Running, known: Known): MemberFacts {
  const { isPublished, isIncumbent, record, others } = known;
  const { fleet } = running;
  const leader = liveLeaderOf(running);
  const { applied, lastTerm, lastIndex } = fleet.logPosition();
  const { lagMs, unfitness } = running.replica;
  const ids = others.flatMap(({ member, stored }) => member?.id ?? stored?.memberId ?? []);
  return {
    id: formatId(running.id),
    // A member that lost data has left Raft, so its last known leader is stale.
    leader: leader === NONE || fleet.hasLostData() ? undefined : formatId(leader),
    term: running.raftTerm,
    applied,
    lastTerm,
    lastIndex,
    revision: running.currentRevision,
    isServing: isPublished && !running.isQuarantined,
    isFenced: fleet.isFenced() || undefined,
    isJustRestored: isJustRestored(running, record) || undefined,
    isRestored: fleet.beganWithRestore() || record?.formerUrls !== undefined || undefined,
    isIncumbent,
    hasLostData: fleet.hasLostData() || undefined,
    lagMs: lagMs && Math.floor(lagMs),
    unfit: unfitness,
    members: running.members().map((row) => ({ ...row, id: formatId(row.id) })),
    removed: ids.filter((id) => running.isRemovedMember(parseId(id))),
    forcedOut: ids.filter((id) => running.wasForcedOut(parseId(id))),
    record,
  };
}

/**
 * Whether the cluster was restored and has had no write since. Both a restore and an operator's
 * choice of a timeline add a lineage span without writes, but only a restore adds it at the start
 * of the log.
 */
function isJustRestored(running: Running, record: Known["record"]): boolean {
  const { fleet } = running;
  if (!fleet.beganWithRestore() || record?.copiedFrom !== undefined) return false;
  if ((record?.unsettled ?? record?.predecessors ?? []).length > 0) return false;
  // A store that etcdutl restored has no lineage spans.
  const { spans, unnamedUpTo } = fleet.writes.applied;
  const { writes, index } = spans.at(-1) ?? { writes: 0, index: unnamedUpTo };
  return writes === 0 && index <= running.members().length;
}
