/**
 * `--join-incarnation`: the operator's command that takes a member from one history of its cluster
 * to another. Nothing else moves data of one incarnation aside for another.
 */
import { asideLabel, DataDirectoryError, type Rejoin } from "#datadir";
import type { Clock, PeerMember } from "#io";
import {
  bestReport,
  discover,
  type Discovery,
  joinAs,
  peerUrlsOf,
  rejoinNote,
  rowAt,
} from "./discovery.ts";

export interface JoinIncarnationOptions {
  readonly name: string;
  readonly wanted: string;
  /** The data directory's incarnation. `hasData` says whether anything was ever applied there. */
  readonly own: string | undefined;
  readonly hasData: boolean;
  readonly knownMembers: readonly PeerMember[];
  readonly discovery: Discovery;
  readonly clock: Clock;
}

/** Returns the note that moves the data aside. Changes nothing; throws DataDirectoryError. */
export async function planJoinIncarnation(options: JoinIncarnationOptions): Promise<Rejoin> {
  const { name, wanted, own, hasData, knownMembers, discovery, clock } = options;
  const reports = await discover(discovery, peerUrlsOf(knownMembers));
  const report = bestReport(reports.filter(({ incarnation }) => incarnation === wanted));
  const refused = `cannot join incarnation ${wanted}, and no data was moved`;
  if (report === undefined) {
    const found = new Set(reports.flatMap(({ incarnation }) => incarnation ?? []));
    throw new DataDirectoryError(
      `${refused}: no reachable peer has it (found: ${[...found].join(", ") || "none"}); start a ` +
        "member of that incarnation and list it in --initial-cluster, or remove --join-incarnation",
    );
  }
  const row = rowAt(report, discovery.peerUrls);
  if (row === undefined) {
    throw new DataDirectoryError(
      `${refused}: this member is not in its member list; add it there first: ` +
        `holdfast ctl member add ${name} --peer-urls=${discovery.peerUrls.join(",")}`,
    );
  }
  const join = joinAs(report, row);
  // Replacing a member takes a quorum. Without one, the survivors need this member's vote.
  const isVoteNeeded = join.recovery === "replace" && report.leader === 0n;
  const mode = isVoteNeeded ? ({ ...join, recovery: "accept-loss" } as const) : join;
  const reason = hasData ? (`incarnation-${own ?? "unknown"}` as const) : "empty";
  return rejoinNote(mode, asideLabel(clock.wallMs(), reason));
}
