/**
 * Decides which member a rolling restart handles next. Does no I/O.
 *
 * The command records each member's process start time in a local state file. A member counts as
 * restarted once it reports a different start time. Both times come from the member's own clock, so
 * the hosts' clocks need not agree. If the state file is lost, members are restarted again, and
 * none is skipped.
 */
import { plural } from "#base";
import { CliError } from "#cli";
import { othersNeeded, restartRank } from "#quorum";
import { type Infer, number, object, record, string } from "#schema";
import { type ClusterView, isServing, lagOf, type PolledMember, votersOf } from "./view.ts";

export type RollingNotes = Infer<typeof ROLLING_NOTES>;
export const ROLLING_NOTES = object({
  cluster: string,
  exec: string,
  /** When the file was written, by this host's wall clock. */
  writtenMs: number,
  /** Each member's process start time before its restart, by member ID. */
  startSeconds: record(number),
  /** The ID of the member being restarted, until it is back. */
  current: string.optional(),
});

/**
 * The maximum age of the state file. An older file is ignored, since the operator may have finished
 * that restart by hand and now want a new one. Restarting a member twice is harmless; skipping one
 * is not.
 */
export const NOTES_MS_MAX = 60 * 60 * 1000;
/**
 * Process start times that differ by no more than this are treated as equal, because some servers
 * derive them from coarse kernel counters.
 */
const SAME_START_SECONDS = 1;
/** The maximum lag of a healthy member, in entries. Under load, some are always in flight. */
const LAG_ENTRIES_MAX = 1_000;

/** The start time that the state file records for a replica that did not respond. */
export const UNKNOWN_START = 0;

/**
 * Whether the member has restarted since the state file recorded its start time. False if either
 * the current or the recorded start time is unknown.
 */
export function isRestarted(notes: RollingNotes, { id, startSeconds }: PolledMember): boolean {
  const before = notes.startSeconds[id];
  if (startSeconds === undefined || before === UNKNOWN_START) return false;
  // A member that is not in the state file joined after the run began, and needs no restart.
  return before === undefined || Math.abs(startSeconds - before) > SAME_START_SECONDS;
}

/** The state to save before restarting a member: its ID and its current start time. */
export function notesOfTurn(notes: RollingNotes, { id, startSeconds }: PolledMember): RollingNotes {
  if (startSeconds === undefined) return { ...notes, current: id };
  return { ...notes, current: id, startSeconds: { ...notes.startSeconds, [id]: startSeconds } };
}

/**
 * Whether the member is a replica that is down or cut off. Such a replica is not restarted, because
 * it could not catch up afterwards.
 */
export function isSkipped(view: ClusterView, one: PolledMember): boolean {
  return one.isReplica && view.leader !== undefined && !isServing(view, one);
}

/** Sorts members into restart order: learners, then followers, then the leader. */
export function inOrder({ leader }: ClusterView, members: readonly PolledMember[]): PolledMember[] {
  const rank = (one: PolledMember): number =>
    restartRank({ isVoter: !one.member.isLearner, isLeader: one === leader });
  return [...members].sort((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
}

/**
 * Throws CliError with advice if a member is unhealthy. Replicas are not checked, nor is `turn`,
 * the member being restarted.
 */
export function checkOthers(view: ClusterView, turn: PolledMember | undefined): void {
  const problem = problemOfOthers(view, turn);
  if (problem === undefined) return;
  throw new CliError(
    `nothing is restarted while the cluster is not healthy: ${problem}. ` +
      "Fix that first (see `holdfast health`), then run the same command to resume",
  );
}

export function problemOfOthers(
  view: ClusterView,
  turn: PolledMember | undefined,
): string | undefined {
  const others = view.members.filter((one) => one !== turn && !one.isReplica);
  const problems = others.flatMap((one) => problemsOf(view, one));
  if (view.leader === undefined && problems.length === 0) problems.push("there is no leader");
  return problems.length === 0 ? undefined : problems.join("; ");
}

/** Throws CliError if the cluster would lose its quorum while the member `turn` restarts. */
export function checkMajority(view: ClusterView, turn: PolledMember): void {
  const voters = votersOf(view).length;
  if (turn.member.isLearner || voters - 1 >= othersNeeded(voters, "stop")) return;
  throw new CliError(
    `with ${plural(voters, "voter")} the cluster loses quorum while one restarts, ` +
      "and the service stops; restart by hand, or add members first",
  );
}

function problemsOf(view: ClusterView, one: PolledMember): string[] {
  const { name, status, member } = one;
  if (member.name === "") return [`${name} was added but never started`];
  if (status === undefined) return [`${name} does not respond`];
  if (view.leader !== undefined && !isServing(view, one)) {
    return [`${name} does not follow the leader`];
  }
  // Allow NOSPACE, since the restart may be meant to raise the quota.
  const alarms = one.alarms.filter((alarm) => alarm !== "nospace");
  if (alarms.length > 0) return [`${name} has an active alarm: ${alarms.join(", ").toUpperCase()}`];
  const lag = lagOf(view, one);
  return lag > LAG_ENTRIES_MAX ? [`${name} is ${lag} entries behind the leader`] : [];
}
