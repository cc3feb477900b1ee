/**
 * `--join-incarnation`: moves a member's data aside at startup, so that the member can join another
 * incarnation of its cluster.
 */
import { assert, ctlLine } from "#base";
import { asideLabel, DataDirectoryError, formatId } from "#datadir";
import { isMissingWrites, type Lineage, permitToDiscard } from "#lineage";
import type { PeerReport } from "#peer-api";
import {
  areQuorum,
  bestReport,
  joinAs,
  progressOf,
  rejoinNote,
  type RejoinPlan,
  rowAt,
} from "./reports.ts";

export interface JoinIncarnationOptions {
  readonly name: string;
  readonly wanted: string;
  /** The cluster incarnation ID of the data directory; undefined if it has none. */
  readonly own: string | undefined;
  readonly hasData: boolean;
  /** False if the data directory shows that its previous start did not have the flag. */
  readonly mayBeLeftOver: boolean;
  /** The writes that the flag discards. */
  readonly lineage: Lineage;
  readonly peerUrls: readonly string[];
  readonly wallMs: number;
}

/**
 * Plans the move to the incarnation `options.wanted`. Returns a rejoin record, which tells the
 * startup code to move the data aside, or an error if the member cannot join. Pure.
 */
export function planJoinIncarnation(
  options: JoinIncarnationOptions,
  reports: readonly PeerReport[],
): RejoinPlan | DataDirectoryError {
  const { name, wanted, own, hasData, lineage, peerUrls, wallMs } = options;
  const holders = reports.filter(({ incarnation }) => incarnation === wanted);
  const report = bestReport(holders);
  const refused = `cannot join incarnation ${wanted}, and no data was moved`;
  if (report === undefined) {
    const found = new Set(reports.flatMap(({ incarnation }) => incarnation ?? []));
    return new DataDirectoryError(
      `${refused}: no reachable peer has it (found: ${[...found].join(", ") || "none"}); start a ` +
        "member of that incarnation and list it in --initial-cluster, or remove --join-incarnation",
    );
  }
  const row = rowAt(report, peerUrls);
  if (row === undefined) {
    return new DataDirectoryError(
      `${refused}: this member is not in its member list; add it there first: ` +
        ctlLine("member add", [name], `--peer-urls=${peerUrls.join(",")}`),
    );
  }
  const join = joinAs(report, row);
  // Replacing this member takes a quorum. If the cluster has no leader, the member keeps its ID so
  // that it can vote.
  const isVoteNeeded = join.recovery === "replace" && !hasLeader(holders);
  const hadFlag = holders.some(({ joinFlags }) => joinFlags?.includes(formatId(row.id)));
  if (isVoteNeeded && hadFlag && options.mayBeLeftOver) {
    return new DataDirectoryError(
      `${refused}: --join-incarnation is left over from before this member lost its data, and ` +
        "its vote could now elect a member that lacks acknowledged writes; remove the flag, and " +
        "start the stopped members. If they are lost for good, run `holdfast disaster` on a " +
        "survivor, or start this member once without the flag and then with it",
    );
  }
  const learner = isVoteNeeded ? learnerAhead(holders) : undefined;
  if (learner !== undefined) {
    return new DataDirectoryError(
      `${refused}: ${learner} has newer data than any reachable voter, and has no ` +
        "vote, so it cannot be elected; start any stopped voters, or stop " +
        `${learner} and run \`holdfast disaster\` on its data; to discard its ` +
        `newer writes, stop ${learner} and start this member again`,
    );
  }
  const mode = isVoteNeeded ? ({ ...join, recovery: "accept-loss" } as const) : join;
  const reason = hasData ? (`incarnation-${own ?? "unknown"}` as const) : "empty";
  const permit = permitToDiscard(lineage, progressOf(report).lineage, "allow", lineage);
  assert(permit !== undefined, "an operator may discard the writes that a stopped member has");
  return { note: { ...rejoinNote(mode, asideLabel(wallMs, reason)), incarnation: wanted }, permit };
}

/**
 * Whether no member of the incarnation `wanted` responds, or one names a leader but no quorum
 * responds. A member may only have missed this poll, and that leader may be about to step down.
 */
export function isTooEarlyToJoin(
  reports: readonly PeerReport[],
  wanted: string | undefined,
): boolean {
  if (wanted === undefined) return false;
  const holders = reports.filter(({ incarnation }) => incarnation === wanted);
  if (holders.length === 0) return true;
  return holders.some(({ leader }) => leader !== 0n) && !areQuorum(holders);
}

/**
 * Whether the members of one cluster report a leader. A leader that responds speaks for itself, and
 * voters speak before learners, which never forget a leader that is gone.
 */
export function hasLeader(reports: readonly PeerReport[]): boolean {
  const voters = reports.filter(({ id, members }) =>
    members.some((row) => row.id === id && !row.isLearner),
  );
  return (voters.length > 0 ? voters : reports).some(
    ({ leader }) => leader !== 0n && (reports.find(({ id }) => id === leader)?.isLeader ?? true),
  );
}

/** The name of a learner or replica with writes that no voter among `reports` has. */
export function learnerAhead(reports: readonly PeerReport[]): string | undefined {
  const members = reports.map((report) => ({
    ...progressOf(report),
    row: report.members.find(({ id }) => id === report.id),
  }));
  const voters = members.filter(({ row }) => row?.isLearner !== true);
  const ahead = members.filter((one) => voters.every((voter) => isMissingWrites(voter, one)));
  const { row } =
    ahead.find((one) => !ahead.some((other) => isMissingWrites(one, other))) ?? ahead[0] ?? {};
  return row && (row.name || formatId(row.id));
}
