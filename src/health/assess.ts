/** What a look means: a row for each member, and what is wrong with what to do about it. */
import { humanBytes } from "../base/index.ts";
import { clusterVerdict } from "./member-check.ts";
import type { Look, MemberLook } from "./look.ts";

export type Role =
  | "leader"
  | "follower"
  | "learner"
  | "no leader"
  | "unstarted"
  | "silent"
  /** It runs, and TLS keeps it from being asked. */
  | "unknown";

export interface MemberRow {
  readonly id: string;
  readonly name: string;
  readonly role: Role;
  readonly version: string | undefined;
  readonly term: number | undefined;
  /** Entries that the leader has committed and this member has not applied. */
  readonly lagEntries: number | undefined;
  readonly dbBytes: number | undefined;
  /** Of the quota, 0 to 1. */
  readonly quotaShare: number | undefined;
  /** 99 of 100 syncs of the log took no longer. */
  readonly fsyncSeconds: number | undefined;
  /** The largest difference to another member's clock. */
  readonly clockSeconds: number | undefined;
  readonly alarms: readonly string[];
}

export interface Assessment {
  /** "healthy", "degraded", "unavailable", "unhealthy"; "unknown" when nobody could be asked. */
  readonly verdict: string;
  readonly isHealthy: boolean;
  readonly leader: string | undefined;
  readonly voters: number;
  readonly answeringVoters: number;
  /** Voters that run and cannot be asked; they count as there in `spare`. */
  readonly unknownVoters: number;
  /** How many more voters may fail; below 0: as many are missing for a majority. */
  readonly spare: number;
  readonly rows: readonly MemberRow[];
  readonly troubles: readonly string[];
}

/** Where docs/operating/monitoring.md says to alert. */
const FSYNC_SECONDS_MAX = 0.1;
const CLOCK_SECONDS_MAX = 1;
const SHARE_MAX = 0.8;
/** Fewer between two looks say nothing: then all since the member's start are taken. */
const FSYNCS_MIN = 100;
/** Beyond what is on its way between two questions. */
const LAG_ENTRIES_MAX = 1_000;

const FSYNC = "etcd_disk_wal_fsync_duration_seconds";
const CLOCK = "holdfast_peer_clock_difference_seconds";
const ACTIVE_PEERS = "etcd_network_active_peers";
const LATE_HEARTBEATS = "etcd_server_heartbeat_send_failures_total";

/** With `before`, an earlier look, what is counted is that since then. */
export function assess(look: Look, minor: number, before?: Look): Assessment {
  const verdicts = look.members.map(({ health }) => health.verdict);
  const { line, isHealthy } = clusterVerdict(verdicts, minor);
  const committed = committedOf(look);
  const earlier = new Map(before?.members.map((one) => [one.member.id, one.metrics]));
  const rows = look.members.map((one) => {
    return rowOf(one, look, { committed, before: earlier.get(one.member.id) });
  });
  const voting = look.members.filter(({ member }) => !member.isLearner);
  // Not those that are healthy: an alarm makes all of them unhealthy, and takes no majority away.
  const answeringVoters = voting.filter(({ status }) => status !== undefined).length;
  const unknownVoters = voting.filter(({ tlsTrouble }) => tlsTrouble !== undefined).length;
  const needed = Math.floor(voting.length / 2) + 1;
  // Who hears no leader while a majority follows one is cut off, and takes nobody's place.
  const led = voting.filter(({ status }) => (status?.leader ?? 0n) !== 0n).length;
  const counting = (led + unknownVoters < needed ? answeringVoters : led) + unknownVoters;
  const spare = counting - needed;
  const leader = rows.find(({ role }) => role === "leader");
  const present = namesOf(look.members.filter(({ status }) => status !== undefined));
  const troubles = [
    ...clusterTroubles({
      spare,
      voters: voting.length,
      hasMissing: counting < voting.length,
      // One that cannot be asked may lead.
      hasLeader: leader !== undefined || unknownVoters > 0,
    }),
    ...alarmsOfNobody(look),
    ...look.members.flatMap((one, at) =>
      memberTroubles(one, rows[at] as MemberRow, {
        present,
        before: earlier.get(one.member.id),
      }),
    ),
  ];
  const isUnknown = unknownVoters > 0 && answeringVoters === 0 && spare >= 0;
  return {
    verdict: isUnknown ? "unknown" : line.trimEnd().replace("cluster is ", ""),
    isHealthy,
    leader: leader === undefined ? undefined : leader.name,
    voters: voting.length,
    answeringVoters,
    unknownVoters,
    spare,
    rows,
    troubles,
  };
}

/** The leader of the newest term knows what is committed. */
function committedOf({ members }: Look): number | undefined {
  const leaders = members
    .map(({ status }) => status)
    .filter((status) => status !== undefined)
    .filter(({ leader, header }) => leader === header.memberId);
  return leaders.sort((a, b) => b.raftTerm - a.raftTerm)[0]?.raftIndex;
}

function namesOf(members: readonly MemberLook[]): ReadonlyMap<string, string> {
  return new Map(members.map(({ member }) => [member.id.toString(16), nameOf(member)]));
}

function nameOf(member: MemberLook["member"]): string {
  return member.name === "" ? member.id.toString(16) : member.name;
}

function rowOf(
  { member, status, tlsTrouble, metrics }: MemberLook,
  { alarms }: Look,
  { committed, before }: { committed: number | undefined; before: MemberLook["metrics"] },
): MemberRow {
  const clocks = metrics?.values(CLOCK).map(Math.abs) ?? [];
  const quota = status?.dbSizeQuotaBytes ?? 0;
  const since = (metrics?.count(FSYNC) ?? 0) - (before?.count(FSYNC) ?? 0);
  const fsync = metrics?.quantile(FSYNC, 0.99, since < FSYNCS_MIN ? undefined : before);
  return {
    id: member.id.toString(16),
    name: nameOf(member),
    role: roleOf({ member, status, tlsTrouble }),
    version: status?.version,
    term: status?.raftTerm,
    lagEntries:
      status === undefined || committed === undefined
        ? undefined
        : Math.max(0, committed - status.raftAppliedIndex),
    dbBytes: status?.dbSizeBytes,
    quotaShare: status === undefined || quota === 0 ? undefined : status.dbSizeInUseBytes / quota,
    fsyncSeconds: fsync,
    clockSeconds: clocks.length === 0 ? undefined : Math.max(...clocks),
    alarms: alarms
      .filter(({ memberId }) => memberId === member.id)
      .map(({ alarm }) => alarm.toUpperCase()),
  };
}

function roleOf(look: Pick<MemberLook, "member" | "status" | "tlsTrouble">): Role {
  const { member, status, tlsTrouble } = look;
  if (tlsTrouble !== undefined) return "unknown";
  if (status === undefined) return member.clientUrls.length === 0 ? "unstarted" : "silent";
  if (status.isLearner) return "learner";
  if (status.leader === 0n) return "no leader";
  return status.leader === status.header.memberId ? "leader" : "follower";
}

interface Voting {
  readonly spare: number;
  readonly voters: number;
  readonly hasMissing: boolean;
  readonly hasLeader: boolean;
}

function clusterTroubles({ spare, voters, hasMissing, hasLeader }: Voting): string[] {
  if (spare < 0) {
    return [
      `${-spare} more of the ${voters} voters must come back before anything can be written: ` +
        "start them; when they are lost for good see `holdfast disaster --help`",
    ];
  }
  const told: string[] = [];
  if (!hasLeader) told.push("no leader answers: it is silent, or an election is under way");
  // Two voters that are well have none to spare either, and nobody to bring back.
  if (spare === 0 && hasMissing) {
    told.push("no more voter may fail: bring back or replace the one that is missing now");
  }
  return told;
}

/** What stands for all, or is left of a member that was removed, is in no member's row. */
function alarmsOfNobody({ members, alarms }: Look): string[] {
  return alarms
    .filter(({ memberId }) => !members.some(({ member }) => member.id === memberId))
    .map(({ memberId, alarm }) => {
      const name = alarm.toUpperCase();
      const isOfAll = memberId === 0n;
      const whose = isOfAll ? "for all members" : `of ${memberId.toString(16)}, which was removed`;
      const hints = isOfAll ? HINTS_FOR_ALL : HINTS_AFTER_REMOVAL;
      return `alarm ${name} ${whose}: ${hints[name] ?? ALARM_HINTS[name] ?? ""}`;
    });
}

interface Known {
  /** Of members that answered, by id: of the others it is told that they do not. */
  readonly present: ReadonlyMap<string, string>;
  readonly before: MemberLook["metrics"];
}

function memberTroubles(look: MemberLook, row: MemberRow, known: Known): string[] {
  const { name } = row;
  const told: string[] = [...presenceTroubles(look, row)];
  for (const alarm of row.alarms) told.push(`${name}: alarm ${alarm}: ${hintOf(alarm, row)}`);
  const failed = look.notReady.filter((check) => !CHECKS_TOLD_ELSEWHERE.test(check));
  for (const check of failed) told.push(`${name}: not ready: ${check}`);
  const others = look.status?.errors.filter((error) => !isToldElsewhere(error)) ?? [];
  for (const error of others) told.push(`${name}: ${error}`);
  if ((row.lagEntries ?? 0) > LAG_ENTRIES_MAX) {
    told.push(`${name}: ${row.lagEntries} entries behind the leader; it should be catching up`);
  }
  if ((row.quotaShare ?? 0) > SHARE_MAX) {
    const share = Math.round((row.quotaShare ?? 0) * 100);
    told.push(`${name}: ${share} % of the quota is in use: compact, or raise it, before NOSPACE`);
  }
  return [...told, ...hostTroubles(look, row, known)];
}

/** Where the quota leaves room, a compaction brings none: it is the disk, or it was the quota. */
function hintOf(alarm: string, { quotaShare }: MemberRow): string {
  if (alarm === "NOSPACE" && (quotaShare ?? 1) < SHARE_MAX) return DISK_HINT;
  return ALARM_HINTS[alarm] ?? "";
}

const DISK_HINT =
  "writes are refused where too few others have room; is its disk nearly full (`df`)? Make room " +
  "there, and the alarm goes by itself; if there is room, `etcdctl alarm disarm`";

const ALARM_HINTS: Readonly<Record<string, string>> = {
  NOSPACE: "writes are refused; compact, `etcdctl defrag --cluster`, then `etcdctl alarm disarm`",
  TIME_TRAVEL:
    "its disk went back in time; it is replaced by itself while the others are a majority",
  CORRUPT: "its data differs from the others'; `etcdctl endpoint hashkv --cluster` shows whose",
};

const HINTS_FOR_ALL: Readonly<Record<string, string>> = {
  CORRUPT:
    "no majority agrees on the data, and everything is refused; `holdfast ctl care log` tells who " +
    "differs: remove whom you do not trust, `etcdctl alarm disarm`, and add them again empty",
};

const HINTS_AFTER_REMOVAL: Readonly<Record<string, string>> = {
  TIME_TRAVEL: "it comes back by itself under another id; if it never will, `etcdctl alarm disarm`",
  CORRUPT: "what was wrong went with it; the leader clears it, or else `etcdctl alarm disarm`",
  NOSPACE: "its disk went with it; the leader clears it, or else `etcdctl alarm disarm`",
};

/** A read fails where there is no leader, data_corruption has its alarm, learners are shown. */
const CHECKS_TOLD_ELSEWHERE = /^(serializable_read|linearizable_read|data_corruption|non_learner):/;

/** Alarms and a missing leader are told with more words. */
function isToldElsewhere(error: string): boolean {
  return /alarm|no leader|NOSPACE|CORRUPT|TIME_TRAVEL/i.test(error);
}

function presenceTroubles(look: MemberLook, { name, role }: MemberRow): string[] {
  const { health, member, tlsTrouble, stranger } = look;
  if (health.verdict === "unpublished") {
    return [`${name}: was added and never started; start it at ${member.peerUrls.join(", ")}`];
  }
  if (tlsTrouble !== undefined) return [`${name}: runs, but cannot be asked: ${tlsTrouble}`];
  if (stranger !== undefined) {
    return [`${name}: ${stranger} answers at its address; stop the one that is not to go on`];
  }
  if (health.verdict === "unreachable") {
    return [`${name}: does not answer; is the process running, is the network?`];
  }
  if (role === "no leader") return [`${name}: hears no leader; it is cut off or alone`];
  return [];
}

/** Disk, clocks, ways to the others, processor: from /metrics. */
function hostTroubles({ metrics }: MemberLook, row: MemberRow, known: Known): string[] {
  const { name } = row;
  if (metrics === undefined) return [];
  const told: string[] = [];
  if ((row.fsyncSeconds ?? 0) > FSYNC_SECONDS_MAX) {
    told.push(
      `${name}: the disk is slow: 1 of 100 syncs of the log takes about ` +
        `${secondsText(row.fsyncSeconds)}, and each write waits for it`,
    );
  }
  if ((row.clockSeconds ?? 0) > CLOCK_SECONDS_MAX) {
    const most = metrics.values(CLOCK).find((value) => Math.abs(value) === row.clockSeconds);
    const [peer = ""] = metrics.labelsWhere(CLOCK, "To", most ?? 0);
    told.push(
      `${name}: its clock and that of ${known.present.get(peer) ?? peer} differ by ` +
        `${secondsText(row.clockSeconds)}: is time synchronised?`,
    );
  }
  for (const peer of metrics.labelsWhere(ACTIVE_PEERS, "Remote", 0)) {
    const other = known.present.get(peer);
    if (other !== undefined) told.push(`${name}: nothing flows to ${other}: is the network cut?`);
  }
  const used = metrics.value("os_fd_used") ?? 0;
  const limit = metrics.value("os_fd_limit") ?? Number.POSITIVE_INFINITY;
  if (used / limit > SHARE_MAX) {
    told.push(`${name}: ${used} of ${limit} file descriptors are in use: raise LimitNOFILE`);
  }
  const late = (metrics.value(LATE_HEARTBEATS) ?? 0) - (known.before?.value(LATE_HEARTBEATS) ?? 0);
  if (known.before !== undefined && late > 0) {
    told.push(`${name}: ${late} heartbeats went out late: too little processor time`);
  }
  return told;
}

export function secondsText(seconds: number | undefined): string {
  if (seconds === undefined) return "-";
  if (seconds === Number.POSITIVE_INFINITY) return "very long";
  return seconds < 1 ? `${Number((seconds * 1000).toPrecision(2))} ms` : `${seconds.toFixed(1)} s`;
}

export function bytesText(bytes: number | undefined): string {
  return bytes === undefined ? "-" : humanBytes(bytes);
}
