/**
 * Decides how a member starts, from its files, its flags and its peers' reports. Pure.
 * ARCHITECTURE.md, "The path of a start", shows what comes before and after.
 */
import { DataDirectoryError, type KnownPeers, type Rejoin } from "#datadir";
import type { Lineage, Permit } from "#lineage";
import type { PeerMember, PeerReport } from "#peer-api";
import { quorumSize } from "#quorum";
import { type ForeignWalFacts, planRejoin } from "./added-again.ts";
import { decideEmptyStart, type EmptyStart, type EmptyStartFacts } from "./empty-start.ts";
import { permitToForce } from "./force-check.ts";
import { reasonToDelay } from "./repeated-restore.ts";
import { areQuorum, holdsData } from "./reports.ts";

/** The WAL is corrupt, or lacks entries that the store has applied. */
export interface LostWalFacts {
  readonly kind: "wal-lost";
  readonly cause: Error;
  /** The contents of peers.json. */
  readonly known: KnownPeers | undefined;
  /**
   * Whether the WAL may be replaced. False with --force-new-cluster, and if it was already
   * replaced during this start.
   */
  readonly mayReplace: boolean;
  /**
   * Whether the WAL may still exist, hidden by a wrong --wal-dir or a missing mount. False if it is
   * corrupt, or if its loss is already recorded.
   */
  readonly mayReturn: boolean;
  /** The peers' reports. Peers are queried only if `mayReturn` is true. */
  readonly reports: readonly PeerReport[];
}

export interface DiskFacts {
  readonly hasWal: boolean;
  readonly appliedIndex: number;
  /** The contents of peers.json. */
  readonly known: KnownPeers | undefined;
  /** The members that the store or peers.json lists. */
  readonly knownMembers: readonly PeerMember[];
  /** The incarnation ID of the member's data. It comes from peers.json if the store is lost. */
  readonly own: string | undefined;
  /** The writes in the store. With --force-new-cluster, those in the WAL too. */
  readonly lineage: Lineage;
  /** A rejoin that was begun earlier. The old data has been moved aside. */
  readonly rejoin: Rejoin | undefined;
  /** Whether --force-new-cluster is given, and is not just left over from an earlier use. */
  readonly isForced: boolean;
}

export interface ReadableFacts extends DiskFacts, EmptyStartFacts {
  readonly kind: "readable";
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly wallMs: number;
  /** The cluster ID, if the member was restored into a multi-member cluster and has not run yet. */
  readonly restoredAs: bigint | undefined;
  /** The peers' reports. Peers are queried only if `restoredAs` or `isForced` is set. */
  readonly reports: readonly PeerReport[];
}

export type StartDecision =
  | { readonly kind: "exit"; readonly error: Error }
  /** Moves store and WAL aside. The member then waits for a leader to replace it. */
  | { readonly kind: "replace-wal"; readonly cause: Error; readonly known: KnownPeers }
  /** The store and the WAL belong to different members. Records that both must be moved aside. */
  | { readonly kind: "replace-both"; readonly note: Rejoin; readonly permit: Permit }
  /** Starts with the existing data. With `force`, first removes all other members. */
  | { readonly kind: "resume"; readonly force: Permit | undefined }
  /** Waits until the members of an earlier restore have stopped. */
  | { readonly kind: "wait"; readonly reason: string }
  /** Joins without data, under the ID that rejoin.json records. */
  | { readonly kind: "rejoin"; readonly force: Permit | undefined; readonly rejoin: Rejoin }
  /** Bootstraps, joins or exits, as `how` says. */
  | { readonly kind: "empty"; readonly force: Permit | undefined; readonly how: EmptyStart };

export function decideStart(facts: LostWalFacts | ForeignWalFacts | ReadableFacts): StartDecision {
  if (facts.kind === "wal-foreign") {
    const plan = planRejoin(facts);
    return plan ? { kind: "replace-both", ...plan } : { kind: "exit", error: facts.cause };
  }
  if (facts.kind === "wal-lost") return decideLostWal(facts);
  const { reports, rejoin, own, lineage } = facts;
  const cluster = { clusterId: facts.known?.clusterId, incarnation: own };
  const force = facts.isForced ? permitToForce(cluster, lineage, reports) : undefined;
  if (force instanceof DataDirectoryError) return { kind: "exit", error: force };

  const reason = force ? undefined : reasonToDelay(facts.restoredAs, facts.peerUrls, reports);
  if (reason !== undefined) return { kind: "wait", reason };
  if (facts.hasWal) return { kind: "resume", force };
  if (rejoin !== undefined) return { kind: "rejoin", force, rejoin };
  return { kind: "empty", force, how: decideEmptyStart(facts.related, facts) };
}

/**
 * Replaces a lost WAL only if the cluster can work without this member. The replacement cannot be
 * undone, and one wrong setting could hide the WALs of all members at once.
 */
function decideLostWal(facts: LostWalFacts): StartDecision {
  const { cause, known, mayReplace, mayReturn, reports } = facts;
  if (!mayReplace || known === undefined || !haveOthersQuorum(known)) {
    return { kind: "exit", error: cause };
  }
  if (!mayReturn || worksWithout(known, reports)) return { kind: "replace-wal", cause, known };
  const advice =
    "nothing was changed, because replacing this member takes a quorum of other members with " +
    "data, and too few respond; if the WAL is lost for good, start them first, or see " +
    "docs/operating/recovery.md#quorum-loss";
  return { kind: "exit", error: new DataDirectoryError(`${cause.message}; ${advice}`) };
}

/**
 * Whether the other members form a running quorum that still has its data. They need not have a
 * leader: with --rollback-protection=strict, they wait for this member before electing one.
 */
export function worksWithout({ id, clusterId }: KnownPeers, all: readonly PeerReport[]): boolean {
  const others = all.filter((report) => report.clusterId === clusterId && report.id !== id);
  return areQuorum(others.filter((report) => report.leader !== 0n || holdsData(report)));
}

export function haveOthersQuorum({ id, members }: KnownPeers): boolean {
  const voters = members.filter(({ isLearner }) => !isLearner);
  return voters.filter((voter) => voter.id !== id).length >= quorumSize(voters.length);
}
