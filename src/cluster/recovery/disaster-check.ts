/**
 * Builds the report and the plan that `holdfast disaster` presents for confirmation on a host whose
 * agent or member is running. Nothing is changed here.
 */
import { timeText } from "#base";
import { coverage, isMissingWrites, isWithout, type Lineage, standing } from "#lineage";
import { quorumSize } from "#quorum";
import {
  awaitedBy,
  awaitedLines,
  type BackupSide,
  clustersOf,
  highestRevision,
  isUnreplaced,
  logOf,
  newerBackups,
  type OtherSides,
  otherSides,
  revisionOf,
} from "./disaster-sides.ts";
import type { ClusterRef, HostFacts, Hosts, MemberFacts } from "./facts.ts";
import {
  areRivals,
  hasOwnWrites,
  sameTimeline,
  storedWritesIn,
  writesToPreserve,
} from "./forks.ts";
import {
  hasAddress,
  isAt,
  isLeader,
  isSameCluster,
  isStopping,
  isTakenForCopy,
  lists,
  memberUrlsOf,
  namesOf,
  succeeds,
  voterRows,
  withReplacedStopped,
} from "./hosts.ts";

export const CUT_LINK_WARNING =
  "Stop the lost voters and their clients first. They may still be running behind a network\n" +
  "partition, and would keep accepting writes that the new cluster never receives.";

const TAKEOVER_WARNING =
  "When the lost hosts reach the new cluster, they stop and join it. A host with writes that\n" +
  "the new cluster lacks keeps its data until you run this command again. If they have been\n" +
  "serving all along, they give way only to a new cluster that has accepted writes.";

const APART_NOTE =
  "This data comes from another address, so it may be a copy. The new cluster stays apart from\n" +
  "the hosts at the old addresses. If it should replace them, move their data directories aside\n" +
  "before they start again, and move their backups out of the backup location.";

const OTHER_HOSTS_NOTE =
  "The hosts of the other side stop, move their data aside and join this side. " +
  "Restart their clients.";

const SILENT_SIDE_NOTE =
  "If the other side can be started and has the data that you want, start it instead. Otherwise\n" +
  "it stops serving when it reaches this side. Its hosts keep any writes that are not counted\n" +
  "here until you run this command again.";

/** Within one cluster, a choice counts only over the writes that the operator was shown. */
const SILENT_FORK_NOTE =
  "If the other side can be started and has the data that you want, start it instead. If it\n" +
  "is still serving when it reaches this side, either side may go on. The other keeps its\n" +
  "writes until you run this command again.";

function restoreAdvice(name: string): string {
  return `To keep the writes of ${name}, restore its backups instead (docs/operating/recovery.md).`;
}

export interface DisasterPlan {
  /**
   * "recover" creates a new cluster from this host's data. "keep" applies to a cluster that has a
   * leader: the cluster keeps running, and only the writes on the other side of the fork are
   * discarded. "restore" creates a new cluster from a backup.
   */
  readonly kind: "recover" | "keep" | "restore";
  /** The other sides' lineages as shown to the operator. Only these writes may be discarded. */
  readonly shown: readonly Lineage[];
  /** The clusters that were shown as other sides. Their hosts stop and join this one. */
  readonly replaces: readonly ClusterRef[];
  /** The highest revision on any host of the cluster and in any backup. */
  readonly revisionSeen: number;
  readonly isCopy: boolean;
  /**
   * Whether another side of the fork may have more writes than the operator was shown, because that
   * side has a leader or is still stopping.
   */
  readonly isContested: boolean;
}

export interface DisasterCheck {
  readonly text: string;
  /** Why this host must not recover the cluster now; undefined if it may. */
  readonly refusal?: string | undefined;
  /** What happens if the operator agrees. Undefined if `refusal` is set. */
  readonly plan?: DisasterPlan;
}

const HAS_LEADER = "the cluster has a leader, so nothing has to be recovered";

/**
 * Checks whether `holdfast disaster` may run on this host, and what it would discard. `seen` holds
 * the reports of all hosts that respond, this host's first. `backups` is the content of its backup
 * location, or the reason why that cannot be read.
 */
export function checkDisaster(
  seen: Hosts,
  wallMs: number,
  backups: readonly BackupSide[] | string = [],
): DisasterCheck {
  const hosts = withReplacedStopped(seen);
  const [self, ...others] = hosts;
  const related = others.filter((other) => areRivals(self, other));
  const hasLeader = self.member?.leader !== undefined;
  // A wait never begins on a copy. It came with the data, unless the other side lists this address.
  const hasCopiedWait = self.waitsFor !== undefined && !related.some((other) => lists(other, self));
  const isCopy = isTakenForCopy(self) && (!hasLeader || hasCopiedWait);
  const saved = typeof backups === "string" ? [] : backups;
  // If the cluster has a leader, ignore backups without a lineage. A running cluster needs a
  // backup's lineage to record its writes as discarded.
  const newer = newerBackups(self, saved).filter(({ lineage }) => !hasLeader || lineage);
  const isKept = hasLeader && !related.some((other) => leadsIdleSide(other, self));
  const rivals = related.filter((other) => {
    if (isCopy && !isOtherCopy(other, self)) return false;
    return !isKept || hasOwnWrites(other, self) || isUnreplaced(other, self);
  });
  const refusal = hasLeader ? undefined : refusalOf(hosts);
  if (refusal !== undefined) return { text: "", refusal };
  const unknown = uncomparedIn(hosts);
  const unlisted = unknown.filter((url) => !hasAddress(memberUrlsOf(self), url));
  if (hasLeader && rivals.length + newer.length === 0 && self.waitsFor === undefined)
    return { text: "", refusal: unlisted.length > 0 ? unknownSideText(unlisted) : HAS_LEADER };
  const sides = otherSides(self, rivals, self.originalAt === undefined ? newer : [], others);
  // A copy must neither discard its original's backups, nor replace the side that it waits for.
  const { shown } = isCopy ? otherSides(self, rivals, []) : sides;
  const awaited = isCopy ? [] : awaitedBy(self);
  const replaces = clustersOf([...sides.replaces, ...awaited].map((cluster) => ({ cluster })));
  const plan: DisasterPlan = {
    kind: isKept ? "keep" : "recover",
    shown,
    // Only a recovery leaves the cluster behind, and a copy never replaces its original.
    replaces: replaces.filter((one) => !isSameCluster(one, self.cluster) || !(isKept || isCopy)),
    revisionSeen: highestRevision(related, saved),
    isCopy,
    isContested:
      rivals.some(({ member }) => member?.leader !== undefined) ||
      (isKept && related.some(isStopping)),
  };
  const silentNote = plan.replaces.length > 0 ? SILENT_SIDE_NOTE : SILENT_FORK_NOTE;
  const lines = [
    ...situationText(hosts, wallMs, plan, sides),
    ...(awaited.length > 0 && sides.names.length === 0 ? [silentNote] : []),
    ...sides.restorable.map(restoreAdvice),
    ...(hasLeader ? unlisted : unknown).map(
      (url) => `WARNING: the member at ${url} cannot be compared, and may hold newer data.`,
    ),
    ...(typeof backups === "string" ? [unreadBackupsText(backups)] : []),
  ];
  return { text: `${lines.join("\n")}\n`, plan };
}

export function unreadBackupsText(error: string): string {
  return `WARNING: the backup location cannot be read (${error}), and may hold newer data.`;
}

/** The URLs at which a member runs that reports no facts. */
export function uncomparedIn(hosts: Hosts): string[] {
  return hosts[0].servers.filter((url) => !hosts.some((host) => isAt(host, [url])));
}

function unknownSideText(urls: readonly string[]): string {
  return (
    `this host's cluster has a leader, but a member that reports no facts, such as etcd, runs at ` +
    `${urls.toSorted().join(", ")} outside that cluster, and this command can neither compare ` +
    "nor stop it. Stop the members of the side to discard, move their data aside, and add them " +
    "again (docs/operating/recovery.md#fencing)"
  );
}

/**
 * Whether `other` leads a side of a fork that lacks writes of `self`, but has no writes that `self`
 * lacks. A "keep" plan works by discarding writes, so it would not affect that side. Only a
 * recovery, which starts a new incarnation, can replace it.
 */
function leadsIdleSide(other: HostFacts, self: HostFacts): boolean {
  return (
    isLeader(other) &&
    isSameCluster(other.cluster, self.cluster) &&
    hasOwnWrites(self, other) &&
    !isWithout(self.lineage, other.lineage)
  );
}

function isOtherCopy({ unconfirmed = [], member }: HostFacts, self: HostFacts): boolean {
  return (
    isSameCluster(member?.record?.copiedFrom, self.cluster) ||
    (unconfirmed.length > 0 && member?.leader === undefined)
  );
}

/**
 * Returns this host, followed by the other hosts of its cluster that are on the same timeline,
 * meaning that normal Raft replication could bring them and this host to the same state.
 */
function peersOf([self, ...others]: Hosts): HostFacts[] {
  const isApart = (other: HostFacts): boolean =>
    other.member?.leader !== undefined && hasOwnWrites(self, other);
  const own = sameTimeline(self, others);
  const isLeaderApart = own.filter(isLeader).every(isApart);
  return [self, ...own.filter((other) => !(isLeaderApart && isApart(other)))];
}

/** The voters that are not among `peers`, or that have lost writes which they acknowledged. */
export function lostVoters(
  own: MemberFacts | undefined,
  peers: readonly HostFacts[],
): MemberFacts["members"] {
  const isThere = (id: string): boolean =>
    peers.some(({ member }) => member?.id === id && member.hasLostData !== true);
  return voterRows(own).filter(({ id }) => !isThere(id));
}

/** Whether the host keeps its member stopped until an operator chooses which data to keep. */
function isHeld({ hasData, member, lineage, isOpening }: HostFacts): boolean {
  return hasData && member === undefined && lineage !== undefined && isOpening !== true;
}

/**
 * Why `hosts[0]`, whose member has no leader, must not recover the cluster. Undefined if it may.
 */
function refusalOf(hosts: Hosts): string | undefined {
  const [self] = hosts;
  const own = self.member;
  const peers = peersOf(hosts);
  const leader = peers.find(isLeader);
  if (leader?.member?.isFenced === true)
    return `this host's side of a split is fenced; to keep it, run this command on ${leader.name}`;
  if (leader !== undefined) return HAS_LEADER;
  const recovered = hosts.filter((host) => {
    const found = coverage(host.lineage, writesToPreserve(self));
    // If this host was replaced by a cluster that has no leader, and their data cannot be compared,
    // assume that the new cluster lacks some of this host's writes.
    const mayLack = found === "unknown" && self.replacedBy !== undefined && !isLeader(host);
    return found !== "lacks" && !mayLack && succeeds(host, self.cluster);
  });
  if (recovered.length > 0 && isStopping(self))
    return "this host's member is stopping; wait a few seconds, and run this command again";
  if (recovered.length > 0) {
    const next = recovered.some(isLeader)
      ? "this host will join it"
      : "start its other voters, or run this command there";
    return `the cluster is already recovered on ${namesOf(recovered)}; ${next}`;
  }
  if (self.originalAt !== undefined)
    return self.hasData
      ? undefined
      : `${self.name} has no data; run this command on a copy that has data`;
  const able = peers.filter((host) =>
    isHeld(host)
      ? host === self || !isTakenForCopy(host)
      : !isIncomplete(host.member) && host.member?.applied !== 0,
  );
  if (!able.includes(self)) {
    // A host that has lost its disk no longer knows its cluster, so consider every host with data.
    const holders = self.cluster === undefined ? hosts.filter(({ hasData }) => hasData) : able;
    const others = holders.filter((host) => host !== self);
    const advice =
      others.length > 0
        ? `run this command on ${others.length > 1 ? "one of " : ""}${namesOf(others)}`
        : "start a host that has the data, and run this command there; if none is " +
          "left, restore a backup";
    const lack =
      (own?.applied ?? 0) === 0 ? "has no data" : "is a learner that has never caught up";
    return `${self.name} ${lack}; ${advice}`;
  }
  const voters = own === undefined ? 0 : voterRows(own).length;
  if (own !== undefined && voters - lostVoters(own, peers).length >= quorumSize(voters))
    return "a majority of the voters is running; wait for the election, and check their logs";
  const ahead = able.filter((host) => isAhead(host, self));
  if (ahead.length === 0) return undefined;
  const verb = ahead.length > 1 ? "have" : "has";
  return `${namesOf(ahead)} ${verb} newer data; run this command there`;
}

function situationText(
  hosts: Hosts,
  wallMs: number,
  plan: DisasterPlan,
  { lines, names }: OtherSides,
): string[] {
  const [self] = hosts;
  const own = self.member;
  const heading = plan.isCopy
    ? `The new cluster will not have the writes that ${self.name} lacks. Other copies discard\n` +
      "them. The original and its backups are not changed:"
    : `Keeping the data of ${self.name} discards any writes that it lacks:`;
  const loss = lines.length === 0 ? [] : [heading, ...lines];
  if (self.originalAt !== undefined) return [separationText(self), ...loss];
  // A survivor that has yet to notice the loss of its leader is no other side.
  const isSplit = plan.isContested && names.length > 0;
  if (own !== undefined && own.leader === undefined && !isSplit)
    return quorumLossText(hosts, own, wallMs, loss);
  return [
    `Cluster ${self.cluster?.id} has more than one timeline. ${self.name} is at revision ` +
      `${revisionOf(self)}.`,
    ...awaitedLines(self),
    ...loss,
    ...(plan.isCopy ? [APART_NOTE] : names.length > 0 ? [OTHER_HOSTS_NOTE] : []),
  ];
}

/** The report for a lost quorum. `loss` describes the writes that are known to be discarded. */
function quorumLossText(
  hosts: Hosts,
  own: MemberFacts,
  wallMs: number,
  loss: readonly string[],
): string[] {
  const [self] = hosts;
  const peers = peersOf(hosts);
  const [voters, lost] = [voterRows(own), lostVoters(own, peers)];
  const isMajorityLost = lost.length >= quorumSize(voters.length);
  const isNewest = loss.length === 0;
  const unknownLoss =
    `Writes after index ${own.lastIndex} may be missing: the lost voters ` +
    "are a majority, and may\n" +
    "have acknowledged writes that never reached this host. Their number is unknown.";
  const noLoss =
    "No acknowledged write is missing: the lost voters could not commit by themselves.";
  const isUnchecked = lost.some((row) => isAt(row, uncomparedIn(hosts)));
  return [
    `Cluster ${self.cluster?.id} has no quorum: ${lost.length} of ${voters.length} voters are ` +
      `lost${isUnchecked ? " or cannot be checked" : ""} (${namesOf(lost)}).`,
    ...peers
      .filter(({ member }) => member?.hasLostData === true)
      .map(
        ({ name }) =>
          `${name} is running, but cannot vote: its log was rolled back, lost or forked.`,
      ),
    `${self.name} has ${isNewest ? "the newest data: " : ""}revision ${own.revision}, index ` +
      `${own.lastIndex}, term ${own.lastTerm}.`,
    ...awaitedLines(self),
    ...peers.flatMap((host) => lastHeardText(host, wallMs)).sort(),
    ...(isMajorityLost ? [unknownLoss] : isNewest ? [noLoss] : []),
    ...(own.unfit === undefined
      ? []
      : [`WARNING: ${self.name} will refuse writes, because ${own.unfit}.`]),
    "If the lost hosts can be started with their disks, do that instead.",
    ...(isMajorityLost ? [CUT_LINK_WARNING] : []),
    ...(isTakenForCopy(self) ? [APART_NOTE] : isMajorityLost ? [TAKEOVER_WARNING] : []),
    ...loss,
  ];
}

function separationText({ name, cluster, originalAt }: HostFacts): string {
  return (
    `${name} has a copy of the data of cluster ${cluster?.id}, which was found at ` +
    `${originalAt}.\n` +
    "The copy becomes a separate cluster, which the other copies join. The original is not " +
    "changed.\n" +
    "If both have the same --backup-location, change that of the copies first."
  );
}

/** Whether the member has never caught up. A member publishes its name only after catching up. */
function isIncomplete(member: MemberFacts | undefined): boolean {
  const row = member?.members.find(({ id }) => id === member.id);
  return row === undefined || (row.isLearner && row.name === "");
}

function lastHeardText({ name, member }: HostFacts, wallMs: number): string[] {
  if (member?.lagMs === undefined) return [];
  const time = timeText(wallMs - member.lagMs);
  const ago = Math.ceil(member.lagMs / 1_000);
  return [
    `${name} last heard the leader at ${time} (${ago}s ago), and has every write before that.`,
  ];
}

/**
 * Whether `host` is a better source for a recovery than `than`. Compares committed writes before
 * Raft terms, because a rolled-back or copied cluster can reach a higher term with older data.
 */
export function isAhead(host: HostFacts, than: HostFacts): boolean {
  const [theirs, ours] = [storedWritesIn(host), storedWritesIn(than)];
  // Never prefer a rolled-back member that lacks entries: it may have acknowledged them.
  if (host.member?.hasLostData === true && coverage(theirs.logged, ours.logged) === "lacks")
    return false;
  const order = standing(theirs, ours);
  if (order !== "level") return order === "ahead";
  const [a, b] = [host.member, than.member];
  // Compare last term and index, as a Raft election does. The winner has every entry that may have
  // been acknowledged, unless a disk was rolled back.
  if (a !== undefined && b !== undefined && a.hasLostData !== true && b.hasLostData !== true)
    return a.lastTerm === b.lastTerm ? a.lastIndex > b.lastIndex : a.lastTerm > b.lastTerm;
  return isMissingWrites(logOf(than), logOf(host)) && !isMissingWrites(logOf(host), logOf(than));
}
