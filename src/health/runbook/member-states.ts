/** Problems that a member detects in itself. */
import { ctlLine, shellLine } from "#base";
import { flagsAt, replacement } from "./place.ts";
import { related, type Relations, TWO_TIMELINES, VOTER_EFFECTS } from "./relations.ts";
import { error, type Facts, list, progress, REDUNDANCY, warning, withCommands } from "./row.ts";

/**
 * Describes one side of a conflict in which a cluster was bootstrapped or restored twice, and
 * members of both incarnations are running.
 */
export interface IncarnationSide {
  /** The random ID of the cluster's bootstrap. Undefined on a restored member until an election. */
  readonly incarnation: string | undefined;
  readonly members: readonly string[];
  readonly keys: number;
  readonly revision: number;
  /** The ID of the incarnation from which this side was recovered or restored. */
  readonly parent?: string | undefined;
  /** How many of this side's writes the other side lacks. Undefined if that is unknown. */
  readonly writes?: number | undefined;
  /** Whether this side serves clients. */
  readonly serves?: boolean | undefined;
}

function side({ incarnation, members, keys, revision }: IncarnationSide): string {
  return (
    `${incarnation ?? "one without an ID yet, as after a restore"} (${list(members)}: ${keys} ` +
    `keys, revision ${revision})`
  );
}

function isChildOf({ parent }: IncarnationSide, { incarnation }: IncarnationSide): boolean {
  return parent !== undefined && parent === incarnation;
}

function descent(a: IncarnationSide, b: IncarnationSide): string {
  if (isChildOf(a, b)) return "; the first was recovered or restored from the second";
  return isChildOf(b, a) ? "; the second was recovered or restored from the first" : "";
}

/** One of the two timelines of a forked cluster. */
export interface ForkSide {
  readonly hosts: readonly string[];
  readonly revision: number;
  /** How many of this side's writes the other side lacks. Undefined if that is unknown. */
  readonly writes: number | undefined;
  /** How this side's timeline began, if an operator began it. */
  readonly origin?: "recovered" | "restored" | undefined;
  /** Whether this side was restored as part of the other's cluster, but from another file. */
  readonly hasOtherSnapshot?: boolean | undefined;
  /** Whether this side serves clients. Undefined if the reporter does not know. */
  readonly serves?: boolean | undefined;
  /** One host of this side, with its data directory. */
  readonly at?: { readonly name: string; readonly dataDirectory: string } | undefined;
}

export function writesText(count: number | undefined): string {
  if (count === undefined) return "an unknown number of writes";
  return count === 1 ? "1 write" : `${count || "no"} writes`;
}

const ORIGINS = {
  recovered: "recovered as a new cluster, ",
  restored: "restored from a backup, ",
} as const;

function forkText({ hosts, revision, origin }: ForkSide): string {
  return `${list(hosts)} (${(origin && ORIGINS[origin]) ?? ""}revision ${revision})`;
}

/** What an operator needs to know of a side to choose one. */
type Choice = Pick<ForkSide, "hosts" | "serves"> & Partial<Pick<ForkSide, "writes">>;

function servingText(a: Choice, b: Choice): string {
  if (a.serves === undefined || b.serves === undefined) return "";
  if (a.serves === b.serves) return a.serves ? "; both serve clients" : "; neither serves clients";
  return `; clients are served only by ${list((a.serves ? a : b).hosts)}`;
}

function lossesText(a: Choice, b: Choice): string {
  const loss = (kept: Choice, { writes }: Choice): string =>
    `keeping ${list(kept.hosts)} loses ${writesText(writes)}`;
  return `${loss(a, b)}, and ${loss(b, a)}`;
}

const CHOOSE = "run `holdfast disaster` on a host of the side to keep";
const RECOVER =
  "start any stopped members; if they are lost, run `holdfast disaster` on a survivor";

/** Gives the whole command for the side that serves, unless the other side has more to lose. */
function choiceText(...sides: ForkSide[]): string {
  const [kept, ...more] = sides.filter(({ serves }) => serves);
  if (kept?.at === undefined || more.length > 0) return CHOOSE;
  if (sides.some(({ writes = 0 }) => writes > (kept.writes ?? Infinity))) return CHOOSE;
  const command = shellLine("holdfast", "disaster", kept.at.dataDirectory);
  return `${CHOOSE}, such as \`${command}\` on ${kept.at.name}`;
}

const AUTOMATIC = "nothing; follow the repair with `holdfast ctl repair log`";

/** What a member knows after its request to be replaced has failed. */
export interface Unreplaced {
  /** The errors of that request, if any peer gave one. */
  readonly errors?: readonly string[];
}

function noLeaderText({ errors = [] }: Unreplaced): string {
  const seen = errors.length === 0 ? "" : ` (${errors.join("; ")})`;
  return `it reaches no leader that can replace it${seen}`;
}

type Rollback = Facts<Unreplaced & { evidence: string; revision: number }>;

const FORK: Relations = {
  ...TWO_TIMELINES,
  kind: "fork",
  explains: ["fork", "conflict", ...(TWO_TIMELINES.explains ?? [])],
};
const DATA_LOSS: Relations = { kind: "data-loss", isOutOfRaft: true, fails: "time_travel" };
const REPAIR: Relations = { kind: "repair", explains: VOTER_EFFECTS };
const REPLACEMENT: Relations = { ...DATA_LOSS, ...REPAIR, needsLeader: true };
/**
 * The relations of findings in which a member has lost data, and there is no leader to repair it.
 * If several members are in this state, only the advice for the member with the highest revision is
 * shown.
 */
const STUCK: Relations = {
  ...DATA_LOSS,
  explains: ["data-loss", ...VOTER_EFFECTS],
  replaces: ["outage"],
  isClusterWide: true,
  needsLeader: true,
};
const UNREPLICATED_WRITES: Relations = { ...DATA_LOSS, ...TWO_TIMELINES, kind: "divergence" };

export const MEMBER_STATES = {
  /**
   * The cluster was bootstrapped or restored twice, and members of both incarnations are running.
   * See [Split brain](docs/operating/recovery.md#split-brain).
   */
  "incarnation-conflict": related(
    { ...TWO_TIMELINES, kind: "conflict", fails: "incarnation" },
    (facts: Facts<{ ours: IncarnationSide; theirs: IncarnationSide }>) => {
      // Sort the two conflicting groups of members, so that both report the same text.
      const { ours, theirs } = facts;
      const [a, b] =
        (ours.incarnation ?? "") < (theirs.incarnation ?? "") ? [ours, theirs] : [theirs, ours];
      const first = { ...a, hosts: a.members };
      const second = { ...b, hosts: b.members };
      const isCounted = a.writes !== undefined && b.writes !== undefined;
      return error(
        `members hold different incarnations of the cluster, ${side(a)} and ` +
          `${side(b)}${descent(a, b)}${servingText(first, second)}`,
        lossesText(first, second) + (isCounted ? "" : "; a higher revision need not be newer"),
        CHOOSE,
      );
    },
  ),
  /**
   * The cluster has split into two timelines, and a host has writes that the other timeline lacks.
   * You must choose which timeline to keep. See
   * [Split brain](docs/operating/recovery.md#split-brain).
   */
  "history-fork": related(FORK, ({ ours, theirs }: Facts<{ ours: ForkSide; theirs: ForkSide }>) => {
    // Sort the sides, so that the hosts of both report the same text.
    const [a, b] = list(ours.hosts) < list(theirs.hosts) ? [ours, theirs] : [theirs, ours];
    const why = ours.hasOtherSnapshot
      ? "the hosts were restored from different snapshots, so "
      : "";
    const sides = `${forkText(a)}, and ${forkText(b)}${servingText(a, b)}`;
    return error(
      `${why}the cluster has two timelines: ${sides}`,
      lossesText(a, b),
      choiceText(a, b),
    );
  }),
  /**
   * The cluster has split, and a member refuses clients because the other side serves them. The
   * member keeps its data. See [Split brain](docs/operating/recovery.md#split-brain).
   */
  fenced: related(
    { ...TWO_TIMELINES, kind: "divergence", fails: "incarnation" },
    ({ reason }: Facts<{ reason: string }>) =>
      error(
        `it keeps its data and refuses clients: ${reason}`,
        "clients that have only this side's endpoints cannot read or write",
        CHOOSE,
      ),
  ),
  /**
   * A member stored writes in a newly bootstrapped cluster, but its peers belong to a different
   * incarnation of the cluster. See [Split brain](docs/operating/recovery.md#split-brain).
   */
  stranded: related(
    { kind: "data-loss", explains: ["partition", ...VOTER_EFFECTS], fails: "incarnation" },
    ({ incarnation }: Facts<{ incarnation: string }>) =>
      error(
        "it holds the first writes of a newly bootstrapped cluster, but its peers belong to " +
          `incarnation ${incarnation}`,
        REDUNDANCY,
        CHOOSE,
      ),
  ),
  /**
   * A member's disk was rolled back to an earlier state, and the member is being replaced
   * automatically. See [Repair one member](docs/operating/one-member.md).
   */
  "rolled-back": related(REPLACEMENT, ({ evidence }: Facts<{ evidence: string }>) =>
    progress(
      `disk rollback or WAL loss detected (${evidence}); it is being replaced ` +
        "with data from the other members",
      REDUNDANCY,
      AUTOMATIC,
    ),
  ),
  /**
   * A member's disk was rolled back, and the member cannot be replaced because it reaches no leader
   * that can do so. See [Quorum loss](docs/operating/recovery.md#quorum-loss).
   */
  "rolled-back-no-quorum": related(STUCK, (facts: Rollback) =>
    error(
      `disk rollback detected (${facts.evidence}); it holds revision ${facts.revision}, and ` +
        noLeaderText(facts),
      "a stopped member may hold the only copy of recent writes",
      RECOVER,
    ),
  ),
  /**
   * A member kept running after an undetected disk rollback. This member and an intact member may
   * each have writes that the other lacks. See
   * [Split brain](docs/operating/recovery.md#split-brain).
   */
  "rolled-back-forked": related(UNREPLICATED_WRITES, (facts: Rollback) =>
    error(
      `it kept running after an unnoticed disk rollback (${facts.evidence}); it holds revision ` +
        `${facts.revision}, and ${noLeaderText(facts)}`,
      "it and an intact member may each hold writes that the other lacks",
      `start any stopped members; then ${CHOOSE}`,
    ),
  ),
  /**
   * A member has committed writes that the leader lacks, probably because the disks of other
   * members were rolled back. See [Split brain](docs/operating/recovery.md#split-brain).
   */
  diverged: related(UNREPLICATED_WRITES, (facts: Facts<{ evidence: string; revision: number }>) =>
    error(
      `the leader lacks writes that this member knows to be committed (${facts.evidence}); ` +
        `it holds revision ${facts.revision}, and other members were probably rolled back`,
      "it may hold the only copy of those writes",
      CHOOSE,
    ),
  ),
  /**
   * A member's log conflicts with the logs of members whose disks were rolled back, and it
   * reaches no leader. See [Split brain](docs/operating/recovery.md#split-brain).
   */
  "diverged-no-quorum": related(UNREPLICATED_WRITES, (facts: Rollback) =>
    error(
      `its log conflicts with the logs of rolled-back members (${facts.evidence}); it holds ` +
        `revision ${facts.revision}, and ${noLeaderText(facts)}`,
      "it may hold the only copy of acknowledged writes",
      CHOOSE,
    ),
  ),
  /**
   * A member has lost its data, and is rejoining the cluster automatically. See
   * [Repair one member](docs/operating/one-member.md).
   */
  empty: related(REPLACEMENT, (_: Facts) =>
    progress("its data directory was empty; it is rejoining the cluster", REDUNDANCY, AUTOMATIC),
  ),
  /** A member has rejoined the cluster as a learner. It becomes a voter when it has caught up. */
  rejoining: related(REPAIR, (_: Facts) =>
    progress(
      "it has rejoined as a learner, and votes once it has caught up",
      REDUNDANCY,
      AUTOMATIC,
    ),
  ),
  /**
   * A member has lost its data and cannot rejoin, because it reaches no leader that can replace it.
   * See [Quorum loss](docs/operating/recovery.md#quorum-loss).
   */
  "empty-no-quorum": related(
    STUCK,
    (facts: Facts<Unreplaced & { incarnation: string | undefined }>) =>
      error(
        `it has lost its data and cannot rejoin, because ${noLeaderText(facts)}`,
        "another member may hold the only copy of the data",
        `if its volume is not mounted, mount it and restart; otherwise ${RECOVER}`,
      ),
  ),
  /**
   * Two processes are running with the identity of the same member. See
   * [Repair one member](docs/operating/one-member.md).
   */
  "duplicate-member": related({ ...DATA_LOSS, explains: ["lag", "forwarding"] }, (_: Facts) =>
    error(
      "another process runs as this member and is healthy; this one has a copy " +
        "of its data, or none",
      "none, since this process takes no part in the cluster",
      "stop this process; if it should replace the other process, stop that " +
        "process and restart this one",
    ),
  ),
  /**
   * A member with `--rollback-protection=strict` is waiting for its peers to confirm that its disk
   * was not rolled back.
   */
  "rollback-check-pending": related(
    { explains: ["outage"] },
    ({ name, missing, place }: Facts<{ missing: readonly string[] }>) =>
      warning(
        "it does not start an election until its disk is confirmed current by " +
          `${list(missing) || "its peers"} (--rollback-protection=strict)`,
        "the cluster may be unable to elect a leader",
        `start those members; if they are lost, restart ${name} once with ` +
          `--rollback-protection=detect${flagsAt(place)}`,
      ),
  ),
  /**
   * A member without data is waiting for every member of `--initial-cluster` before it helps to
   * create a cluster. To create one without the silent hosts, take them out of `--initial-cluster`
   * on all members, and start these with empty data directories. See
   * [Bootstrap](docs/operating/cluster.md#bootstrap).
   */
  "bootstrap-pending": related(
    { explains: ["outage"] },
    ({ missing }: Facts<{ missing: readonly string[] }>) =>
      warning(
        `it has no data, and creates no cluster until ${list(missing)} responds; ` +
          "that host may hold an existing one",
        "the cluster does not serve",
        "start every member with the same --initial-cluster and token, and with trusted peer " +
          "certificates; if this member had data, stop it and mount its volume",
      ),
  ),
  /**
   * A member's data directory is a copy, which may lack writes that the member has acknowledged.
   * See [Move or copy a member](docs/operating/one-member.md#move-or-copy-a-member).
   */
  "data-directory-copied": related(
    { explains: ["outage"] },
    ({ name, missing, path }: Facts<{ missing: readonly string[]; path: string }>) =>
      warning(
        "its data directory is a copy, so it does not vote until it is confirmed current by " +
          (list(missing) || "its peers"),
        "the cluster may be unable to elect a leader",
        "start those members; if they are lost, and the original directory has not been used " +
          `since the copy was made, delete ${path} and restart ${name}. An older copy can lose ` +
          "acknowledged writes",
      ),
  ),
  /**
   * A member's store is corrupt or has diverged from the majority, and is being replaced
   * automatically. See [Repair one member](docs/operating/one-member.md).
   */
  "store-repair": related({ ...REPAIR, needsLeader: true, fails: "data_corruption" }, (_: Facts) =>
    progress(
      "its store is corrupt or differs from the majority's; it forwards requests until it has " +
        "received a copy of the leader's store",
      "one copy of the data is unusable",
      AUTOMATIC,
    ),
  ),
  /**
   * A member's store has needed too many repairs in one day. Its memory or disk may be faulty. See
   * [Repair one member](docs/operating/one-member.md).
   */
  "faulty-hardware": related(
    { explains: VOTER_EFFECTS, fails: "data_corruption" },
    (facts: Facts<{ id: string; repairs: number }>) => {
      const { name, place, repairs } = facts;
      const drain = ctlLine("fleet drain", [name]);
      const drains = place?.isFleet === true && place.runner !== "pod";
      const row = error(
        `its store is corrupt again after ${repairs} repairs in a day; memory ` +
          "or disk may be faulty",
        REDUNDANCY,
        `move it to another machine: ${drains ? `run \`${drain}\`` : replacement(facts)}`,
      );
      return drains ? withCommands(row, drain) : row;
    },
  ),
  /**
   * A member's files were deleted, moved or replaced while it was running. The member no longer
   * accepts writes, and its process may hold the last copy of the data, so read the finding's
   * action before you stop it.
   */
  "data-directory-lost": related(
    { explains: VOTER_EFFECTS, replaces: ["outage"], isOutOfRaft: true, fails: "data_directory" },
    ({ what }: Facts<{ what: string }>) =>
      error(
        `its ${what} was deleted, moved or replaced while it ran, so it accepts no more writes`,
        "this process may hold the last copy of the data",
        "if the other members have a leader, restart it unless it has exited, and it rejoins; " +
          "otherwise do not stop it before you have saved its data with `holdfast ctl snapshot " +
          "save FILE` against its endpoint, then restore that snapshot",
      ),
  ),
};
