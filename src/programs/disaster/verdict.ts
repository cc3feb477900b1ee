/**
 * Chooses which stopped member to recover from, and reports which writes may be lost. It uses the
 * rules that #recovery applies to running hosts, and also considers what only a member's files
 * show, such as corruption. No I/O.
 *
 * An acknowledged write is on a majority of the voters. So if fewer than a majority are lost, some
 * survivor has it, and the most advanced survivor has all such writes.
 */
import type { MemberRecord } from "#apply";
import { formatId } from "#datadir";
import { coverage, standing } from "#lineage";
import { quorumSize } from "#quorum";
import {
  highestRevision,
  isAhead,
  lostVoters,
  newerBackups,
  type OtherSides,
  otherSides,
} from "#recovery";
import type { AskedPeer, PeerAnswer } from "./ask-peers.ts";
import type { SeenBackups } from "./read-backups.ts";
import { factsOf } from "./stopped-facts.ts";
import type { LogFacts, StoreFacts, Survivor } from "./survivor.ts";

export interface IntactSurvivor extends Survivor {
  readonly log: LogFacts;
  readonly store: StoreFacts;
}

export interface RecoveryAssessment {
  /** The most advanced intact survivor, preferring those not marked as corrupt; or undefined. */
  readonly chosen: IntactSurvivor | undefined;
  /** Why recovery from these directories is refused. Each message says what to do. */
  readonly refusals: readonly string[];
  /** What the operator should know before recovering. */
  readonly warnings: readonly string[];
  readonly missing: Missing | undefined;
  readonly leftOut: LeftOut | undefined;
}

/** The known writes, on other survivors or in backups, that the recovery would discard. */
export interface LeftOut extends OtherSides {
  readonly survivors: readonly Survivor[];
  readonly backups: SeenBackups["timelines"];
  readonly revisionSeen: number;
}

export interface Missing {
  readonly voters: number;
  /** The number of voters whose directory was given, is intact and was not quarantined. */
  readonly present: number;
  /** The names (or IDs) of the other voters. */
  readonly lost: readonly string[];
  /** What those of them said whose directory was not given. Only one that is silent is lost. */
  readonly asked: readonly {
    readonly name: string;
    readonly url: string;
    readonly answer: PeerAnswer;
  }[];
  /**
   * Whether acknowledged writes may be lost: a majority of the voters is lost, `known` is above 0,
   * or a survivor that is marked as corrupt has a more advanced log than the chosen one.
   */
  readonly mayBeMissing: boolean;
  /** The number of entries that some survivor knows to be committed, and the chosen one lacks. */
  readonly known: number;
  /** The number of the chosen survivor's entries that are kept but not known to be committed. */
  readonly unconfirmed: number;
}

/** The survivors' hashes at a revision where they differ. */
export interface HashDisagreement {
  readonly revision: number;
  readonly hashes: ReadonlyMap<Survivor, number>;
}

/** Explains why no survivor is usable, and what to do. */
function noneText(survivors: readonly Survivor[]): string {
  const joining = survivors.find((survivor) => isIntact(survivor) && survivor.isIncomplete);
  if (joining !== undefined) {
    return (
      `${joining.directory} was joining and has never caught up, so it has only part of the ` +
      "data; give another survivor, or restore a backup (holdfast utl snapshot restore)"
    );
  }
  if (survivors.some(({ isLocked }) => isLocked)) {
    return "a directory is in use, see FAULT; stop that member and try again";
  }
  return (
    "none of the directories can be used, see FAULT; if they cannot be repaired, keep them and " +
    "restore a backup elsewhere (holdfast utl snapshot restore); if only the WAL is at fault, " +
    "that command also accepts the store's .mdb file"
  );
}

export function assessSurvivors(
  survivors: readonly Survivor[],
  disagreement: HashDisagreement | undefined,
  backups: SeenBackups = { timelines: [], errors: [] },
  peers: readonly AskedPeer[] = [],
): RecoveryAssessment {
  const intact = survivors.filter(isIntact);
  const refusals = [...refuseMixedDirectories(survivors), ...refuseDisagreement(disagreement)];
  const divergent = divergentIn(intact);
  const complete = intact.filter(({ isIncomplete }) => !isIncomplete);
  const chosen =
    mostAdvanced(complete.filter(({ log }) => !divergent.has(log.memberId))) ??
    mostAdvanced(complete);
  if (chosen === undefined) {
    return {
      chosen,
      refusals: [...refusals, noneText(survivors)],
      warnings: [],
      missing: undefined,
      leftOut: undefined,
    };
  }
  const leftOut = leftOutBy(chosen, survivors, backups);
  const missing = missingFrom(chosen, sameTimeline(chosen, intact), peers);
  const majority = quorumSize(missing.voters);
  if (missing.present >= majority) refusals.push(noNeed(missing));
  const unread = backups.errors.map(
    (error) =>
      `the backups cannot be read, and may be newer (${error}); to compare them, set ` +
      "ETCD_BACKUP_LOCATION, and for a bucket the member's AWS_* variables",
  );
  const warnings = [...warningsOf(chosen, survivors, divergent), ...unread];
  return { chosen, refusals, warnings, missing, leftOut };
}

function leftOutBy(
  chosen: Survivor,
  all: readonly Survivor[],
  { timelines }: SeenBackups,
): LeftOut {
  const [self, hosts] = [factsOf(chosen), all.map(factsOf)];
  const backups = newerBackups(self, timelines);
  const readable = hosts.filter(({ member }) => member !== undefined);
  const sides = otherSides(self, readable, backups);
  const survivors = all.filter(({ directory }) => sides.names.includes(directory));
  const stored = all.map(({ store }) => store?.revision ?? 0);
  const revisionSeen = Math.max(highestRevision(hosts, timelines), ...stored);
  // Stopped members show no side that serves, so this is no choice against their cluster.
  return { ...sides, replaces: [], survivors, backups, revisionSeen };
}

export function mostAdvanced(among: readonly IntactSurvivor[]): IntactSurvivor | undefined {
  const ranked = among.toSorted(byProgress);
  return ranked.find((one) => !among.some((other) => isBehind(one, other))) ?? ranked[0];
}

function isBehind(one: Survivor, other: Survivor): boolean {
  if (standing(one.storedWrites, other.storedWrites) === "behind") return true;
  // If the lineages (the records of which writes each member has) cannot be compared, let the
  // caller order the survivors by their logs. Their revisions would mislead, because a stopped
  // member's store may lack recent writes.
  if (coverage(one.storedWrites.logged, other.storedWrites.logged) === "unknown") return false;
  return isAhead(factsOf(other), factsOf(one));
}

/**
 * The survivors on the timeline of `chosen`. Omits forked survivors, and survivors that lack writes
 * but would win an election against `chosen`.
 */
export function sameTimeline(
  chosen: IntactSurvivor,
  among: readonly IntactSurvivor[],
): IntactSurvivor[] {
  return among.filter((one) => {
    const found = standing(one.storedWrites, chosen.storedWrites);
    return found !== "forked" && (found !== "behind" || compareProgress(one.log, chosen.log) <= 0);
  });
}

/**
 * The members marked as corrupt, according to the most advanced log. An older log may still list a
 * member that has since been repaired.
 */
export function divergentIn(intact: readonly IntactSurvivor[]): ReadonlySet<bigint> {
  return new Set(mostAdvanced(intact)?.divergent);
}

export function isIntact(survivor: Survivor): survivor is IntactSurvivor {
  return survivor.faults.length === 0 && survivor.log !== undefined && survivor.store !== undefined;
}

function noNeed({ present, voters }: Missing): string {
  if (voters === 1) return "it is already a single-member cluster: start it as it is";
  return (
    `these are ${present} of ${voters} voting members, a majority: no recovery is needed; ` +
    "start them as they are (on other hosts: with the same addresses). To recover one of them " +
    "as a new cluster anyway, give only its directory"
  );
}

/** The most advanced first. */
function byProgress(a: IntactSurvivor, b: IntactSurvivor): number {
  return compareProgress(b.log, a.log) || b.log.commit - a.log.commit;
}

function compareProgress(a: LogFacts, b: LogFacts): number {
  return a.lastTerm - b.lastTerm || a.lastIndex - b.lastIndex;
}

function missingFrom(
  chosen: IntactSurvivor,
  intact: readonly IntactSurvivor[],
  peers: readonly AskedPeer[],
): Missing {
  const voters = chosen.members.filter(({ isLearner }) => !isLearner);
  const lost = lostVoters(factsOf(chosen).member, intact.map(factsOf));
  const committed = Math.max(
    ...intact.flatMap(({ repair, log }) => [repair.committed, log.commit]),
  );
  const known = Math.max(0, committed - chosen.log.lastIndex);
  const isBehind = intact.some(({ log }) => compareProgress(log, chosen.log) > 0);
  return {
    voters: voters.length,
    present: voters.length - lost.length,
    lost: lost.map(({ id, name }) => name || id).sort(),
    asked: voters.flatMap((row) => {
      const { url = "", answer } = peers.find(({ id }) => id === row.id) ?? {};
      return answer === undefined
        ? []
        : { name: nameOf(row), url, answer: ownAnswer(chosen, answer) };
    }),
    mayBeMissing: lost.length >= quorumSize(voters.length) || known > 0 || isBehind,
    known,
    unconfirmed: chosen.log.lastIndex - chosen.log.commit,
  };
}

/** A member of another cluster at a voter's address shows that the voter does not run there. */
function ownAnswer({ log }: IntactSurvivor, answer: PeerAnswer): PeerAnswer {
  if (answer.kind !== "member" || answer.clusterId === log.clusterId) return answer;
  return { kind: "silent", error: `cluster ${formatId(answer.clusterId)} runs there` };
}

/** Whether the cluster was found running with a leader, so that there is nothing to recover. */
export function isStillServed({ missing }: RecoveryAssessment): boolean {
  return missing?.asked.some(({ answer }) => answer.kind === "member" && answer.hasLeader) === true;
}

/** The member's name, or its ID if it has not published a name yet. */
export function nameOf({ id, name }: MemberRecord): string {
  return name === "" ? formatId(id) : name;
}

function refuseMixedDirectories(survivors: readonly Survivor[]): string[] {
  const clusters = new Map<bigint, string>();
  const members = new Map<bigint, string>();
  const refusals: string[] = [];
  for (const { log, directory } of survivors) {
    if (log === undefined) continue;
    clusters.set(log.clusterId, directory);
    const duplicate = members.get(log.memberId);
    if (duplicate !== undefined) {
      refusals.push(
        `${duplicate} and ${directory} belong to the same member: give only the newer one`,
      );
    }
    members.set(log.memberId, directory);
  }
  if (clusters.size > 1) {
    const shown = [...clusters].map(([id, directory]) => `${directory} of ${id.toString(16)}`);
    refusals.push(`the directories belong to different clusters: ${shown.join(", ")}`);
  }
  return refusals;
}

function refuseDisagreement(disagreement: HashDisagreement | undefined): string[] {
  if (disagreement === undefined) return [];
  const shown = [...disagreement.hashes].map(([{ directory }, hash]) => `${directory} ${hash}`);
  return [
    `at revision ${disagreement.revision} the data differs between members (hash of ` +
      `${shown.join(", of ")}): at least one is corrupt. Give only the directory that you trust`,
  ];
}

function warningsOf(
  chosen: IntactSurvivor,
  survivors: readonly Survivor[],
  divergent: ReadonlySet<bigint>,
): string[] {
  const warnings: string[] = [];
  for (const { directory, log, isIncomplete, storedWrites } of survivors) {
    if (["behind", "forked"].includes(standing(storedWrites, chosen.storedWrites))) continue;
    // Warn about a survivor whose log is ahead of the chosen log. It can only have been passed over
    // because it is damaged, incomplete or marked as corrupt.
    if (log === undefined || compareProgress(log, chosen.log) <= 0) continue;
    const entries = log.lastIndex - chosen.log.lastIndex;
    const unusable = isIncomplete ? "it has never caught up" : "damaged";
    const reason = divergent.has(log.memberId) ? "its cluster had marked it as corrupt" : unusable;
    warnings.push(
      `${directory} is more advanced (last term ${log.lastTerm}, index ` +
        `${log.lastIndex}), but ${reason}: ` +
        (entries > 0 ? `${entries} entries of its log are not recovered` : "it is not used"),
    );
  }
  if (divergent.has(chosen.log.memberId)) {
    warnings.push(
      `the cluster had marked ${chosen.directory} as corrupt (alarm CORRUPT), ` +
        "and no other survivor is left: look for another survivor or a backup " +
        "first, and compare its hash with theirs",
    );
  }
  if (chosen.store.isCorruptAlarmed) {
    warnings.push(
      "its cluster had raised a CORRUPT alarm without naming a member: compare its hash with a " +
        "backup's. The recovery drops all alarms",
    );
  }
  for (const { directory, repair } of survivors) {
    if (repair.quarantine === undefined) continue;
    warnings.push(`${directory} was quarantined and counts as lost: ${repair.quarantine}`);
  }
  if (chosen.repair.isRejoining) {
    warnings.push(
      `${chosen.directory} was being rebuilt from the other members, and may be incomplete; its ` +
        `previous data is in ${chosen.directory}/member.quarantine-*`,
    );
  }
  const own = chosen.members.find(({ id }) => id === chosen.log.memberId);
  if (own === undefined) {
    warnings.push(`member ${chosen.log.memberId.toString(16)} had been removed from its cluster`);
  } else if (own.isLearner && chosen.currentAtMs === undefined) {
    warnings.push(`${own.name} was a learner: it may be far behind the voting members`);
  }
  return warnings;
}
