/**
 * The problem states that can be diagnosed, each with what is wrong, the risk and the next command.
 * A member's log, its /readyz and `holdfast health` all take their text from here.
 */
import type { Finding } from "./finding.ts";

/** One side of a conflict between two bootstraps (incarnations) of a cluster: members and data. */
export interface IncarnationSide {
  /** The random ID of the cluster's bootstrap. Undefined on a restored member until an election. */
  readonly incarnation: string | undefined;
  readonly members: readonly string[];
  readonly keys: number;
  readonly revision: number;
  /** These members have never stored a key, lease, user or role. */
  readonly isEmpty?: boolean;
}

type Row = Omit<Finding, "state" | "member">;
/** The inputs of a state's message templates. They always include the member's name. */
type Facts<More = unknown> = { readonly name: string } & Readonly<More>;

const error = (problem: string, risk: string, action: string): Row => {
  return { severity: "error", problem, risk, action };
};
const warning = (problem: string, risk: string, action: string): Row => {
  return { severity: "warning", problem, risk, action };
};

const list = (names: readonly string[]): string => names.toSorted().join(", ");

function side({ incarnation, members, keys, revision }: IncarnationSide): string {
  return `${incarnation ?? "one without an ID yet, as after a restore"} (${list(members)}: ${keys} keys, revision ${revision})`;
}

function choice(kept: IncarnationSide, other: IncarnationSide): string {
  if (kept.incarnation === undefined) {
    return (
      `to keep the data of ${list(kept.members)}, stop ${list(other.members)}, move their data ` +
      `directories aside and start them again beside ${list(kept.members)}`
    );
  }
  return (
    `to keep the data of ${list(kept.members)}, restart ${list(other.members)} with ` +
    `--join-incarnation=${kept.incarnation}`
  );
}

/** Advises which of two bootstraps to keep: a restored one, else the larger; an empty one last. */
function choices(sides: readonly [IncarnationSide, IncarnationSide]): string {
  const rank = ({ incarnation, keys, isEmpty }: IncarnationSide): number =>
    isEmpty ? -1 : incarnation === undefined ? Number.MAX_SAFE_INTEGER : keys;
  const [first, second] = rank(sides[1]) > rank(sides[0]) ? [sides[1], sides[0]] : sides;
  const both = [choice(first, second), choice(second, first)];
  return both.slice(0, second.isEmpty && !first.isEmpty ? 1 : 2).join("; ");
}

const REDUNDANCY = "the cluster tolerates one failure fewer";
const AUTOMATIC = "nothing; follow the repair with `holdfast ctl repair log`";
const TRANSITION_PAGE = "docs/operating/tls-transition.md";
const TRANSITION_RISK = "the cluster secret keeps nobody out until the transition is finished";
const SIZING_PAGE = "docs/operating/large-stores.md";
const RAISE_MEMORY = "raise its memory limit and restart it";
const DISARM = "`holdfast ctl alarm disarm`";

/** Problems that a member detects in itself. */
const MEMBER_STATES = {
  "incarnation-conflict": (facts: Facts<{ ours: IncarnationSide; theirs: IncarnationSide }>) => {
    // Sort the two conflicting groups of members, so that both report the same text.
    const { ours, theirs } = facts;
    const [a, b] =
      (ours.incarnation ?? "") < (theirs.incarnation ?? "") ? [ours, theirs] : [theirs, ours];
    return error(
      `members hold different incarnations of the cluster, ${side(a)} and ${side(b)}`,
      "they do not replicate to each other, and each side may hold the only copy of its data",
      `${choices([a, b])} (their data is moved aside, not deleted)`,
    );
  },
  stranded: ({ name, incarnation }: Facts<{ incarnation: string }>) =>
    error(
      `it holds the first writes of a newly bootstrapped cluster, but its peers are of incarnation ${incarnation}`,
      REDUNDANCY,
      `restart ${name} with --join-incarnation=${incarnation} (its data is moved aside, not deleted)`,
    ),
  "rolled-back": ({ evidence }: Facts<{ evidence: string }>) =>
    warning(
      `disk rollback or WAL loss detected (${evidence}); it is being replaced from the others`,
      REDUNDANCY,
      AUTOMATIC,
    ),
  "rolled-back-no-quorum": ({ name, ...facts }: Facts<{ evidence: string; revision: number }>) =>
    error(
      `disk rollback detected (${facts.evidence}); it holds revision ${facts.revision} and ` +
        "cannot be replaced, because the other members have no leader",
      "the cluster is unavailable, and a stopped member may hold the only copy of recent writes",
      `start any stopped members; if there are none, restart ${name} once with ` +
        "--accept-rollback (of several rolled-back members, the one with the highest revision), " +
        "which may give up acknowledged writes",
    ),
  "rolled-back-forked": (facts: Facts<{ evidence: string; revision: number }>) =>
    error(
      `it has run on after an unnoticed disk rollback (${facts.evidence}); it holds revision ` +
        `${facts.revision}, and the other members have no leader`,
      "the cluster is unavailable, and this member and an intact one may each hold acknowledged " +
        "writes that the other lacks",
      "start any stopped members, and copy the data directories; to keep an intact member's data, " +
        "stop the others and restart it once with --force-new-cluster; to keep the writes since " +
        "the rollback, restart each member that reports one once with --accept-rollback",
    ),
  diverged: ({ name, ...facts }: Facts<{ evidence: string; revision: number }>) =>
    error(
      `the leader lacks writes that this member knows to be committed (${facts.evidence}); ` +
        `it holds revision ${facts.revision}, and other members were probably rolled back`,
      "it may hold the only copy of acknowledged writes, and the others go on without them",
      `to keep the data of ${name}, stop the others and restart ${name} once with ` +
        `--force-new-cluster; to keep theirs, restart ${name} once with --accept-rollback`,
    ),
  "diverged-no-quorum": ({ name, ...facts }: Facts<{ evidence: string; revision: number }>) =>
    error(
      `its history conflicts with that of rolled-back members (${facts.evidence}); it holds ` +
        `revision ${facts.revision}, and the other members have no leader`,
      "the cluster is unavailable, and it may hold the only copy of acknowledged writes",
      `to keep the data of ${name}, stop the others and restart ${name} once with ` +
        "--force-new-cluster; to keep theirs, restart those that report a rollback once with " +
        "--accept-rollback",
    ),
  empty: (_: Facts) =>
    warning("its data directory was empty; it is rejoining the cluster", REDUNDANCY, AUTOMATIC),
  rejoining: (_: Facts) =>
    warning("it has rejoined as a learner, and votes once it has caught up", REDUNDANCY, AUTOMATIC),
  "empty-no-quorum": ({ name, incarnation }: Facts<{ incarnation: string | undefined }>) =>
    error(
      "it has lost its data and cannot rejoin, because the other members have no leader",
      "the cluster is unavailable, and another member may hold the only copy of the data",
      "start any stopped members; if they are lost too, " +
        (incarnation === undefined
          ? "run `holdfast disaster` on the member that has data"
          : `restart ${name} with --join-incarnation=${incarnation}`) +
        ", which gives up the writes that no running member has",
    ),
  "duplicate-member": (_: Facts) =>
    error(
      "another process runs as this member and is healthy; this one has a copy of its data, or none",
      "none, since this process takes no part in the cluster",
      "stop this process; if it is to replace the other, stop that one and restart this one",
    ),
  "rollback-check-pending": ({ name, missing }: Facts<{ missing: readonly string[] }>) =>
    warning(
      `it does not campaign until its disk is confirmed current by ${list(missing) || "its peers"} ` +
        "(--rollback-protection=strict)",
      "no leader may be elected",
      `start those members; if they are lost, restart ${name} once with --rollback-protection=detect`,
    ),
  "store-repair": (_: Facts) =>
    warning(
      "its store is corrupt or differs from the majority's; it serves no clients until it has " +
        "received the leader's",
      "one copy of the data is unusable",
      AUTOMATIC,
    ),
  "faulty-hardware": ({ id, repairs }: Facts<{ id: string; repairs: number }>) =>
    error(
      `its store is corrupt again after ${repairs} repairs in a day; memory or disk may be faulty`,
      REDUNDANCY,
      `move it to another machine: \`holdfast ctl member replace ${id}\``,
    ),
};

/** Problems that are diagnosed from a member's settings. */
const SETTING_STATES = {
  "peer-port-open": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `clients can use its peer port: ${cause}`,
      "whoever reaches that port can read and change all data and members without a role",
      "use https peer URLs and a --peer-trusted-ca-file whose CA signs only members, or " +
        "restrict a shared CA with --peer-cert-allowed-cn",
    ),
  "peer-port-plain": ({ url }: Facts<{ url: string }>) =>
    warning(
      `its peer port has no TLS (${url})`,
      "whoever reaches that port can join the fleet, and read and change all data",
      "run `holdfast pki init FILE` once, copy FILE to every host, and restart one host at a time " +
        `with \`--cluster-secret-file FILE --tls-transition\` (${TRANSITION_PAGE})`,
    ),
  "secret-file-unusable": ({ failure }: Facts<{ failure: string }>) =>
    warning(
      failure,
      "it runs on the file's last valid contents, misses revocations and rotations, and cannot restart",
      "repair the file, which needs no restart, and check with `holdfast pki status`",
    ),
  "tls-transition-hosts": ({ old, hosts }: Facts<{ old: string; hosts: readonly string[] }>) =>
    warning(
      `it still accepts ${old}, and cannot reach ${list(hosts)} with the cluster secret`,
      TRANSITION_RISK,
      "restart those hosts one at a time with `--cluster-secret-file FILE --tls-transition`, " +
        "where FILE is a copy of this host's",
    ),
  "tls-transition-clients": (facts: Facts<{ old: string; clients: readonly string[] }>) =>
    warning(
      `it still accepts ${facts.old}, as used by clients at ${facts.clients.join(", ")}`,
      TRANSITION_RISK,
      "give each of them https endpoints and the files of `holdfast pki client NAME`; this " +
        `command counts as a client too (${TRANSITION_PAGE})`,
    ),
  "tls-transition-done": ({ name, ...facts }: Facts<{ old: string; changes: string }>) =>
    warning(
      `it still accepts ${facts.old}, although its peers and recent clients use the cluster secret`,
      TRANSITION_RISK,
      `restart ${name} ${facts.changes}; restart one host at a time`,
    ),
};

/** Problems that are diagnosed from the cluster's alarms. */
const ALARM_STATES = {
  "corrupt-cluster": (_: Facts) =>
    error(
      "alarm CORRUPT for all members: their states differ, and no majority agrees yet",
      "all requests are rejected; any member may hold the only correct copy",
      "start any stopped members, and the alarm clears once a majority has repaired the rest; " +
        "if it stays, compare them with `holdfast ctl repair log`, run `holdfast ctl member remove` " +
        `for the one you do not trust (keep its data directory), then ${DISARM}`,
    ),
  "corrupt-member": (_: Facts) =>
    error(
      "alarm CORRUPT: its store is corrupt or differs from the others'",
      "it may hold the only copy of the data",
      "`holdfast ctl repair log` shows what was found; without a healthy peer, copy its data " +
        "directory, then restore a backup with `holdfast utl snapshot restore`",
    ),
  "quota-exceeded": (_: Facts) =>
    error(
      "alarm NOSPACE: the storage quota is used up",
      "writes are rejected",
      `delete keys and run \`holdfast ctl compaction\`, or raise --quota-backend-bytes; then ${DISARM}`,
    ),
  "key-index-full": (_: Facts) =>
    error(
      "alarm NOSPACE: keys, revisions and leases have used up their share of its memory limit",
      "writes are rejected",
      `delete keys, run \`holdfast ctl compaction\` and then ${DISARM}; or ${RAISE_MEMORY}`,
    ),
  "disk-full": (_: Facts) =>
    error(
      "alarm NOSPACE although the quota is not used up: its disk may be nearly full",
      "writes are rejected unless a quorum of the others has space",
      "check with `df` and free space, and the alarm clears; if there is enough, a write may have " +
        `been larger than the rest of the quota: raise --quota-backend-bytes, then ${DISARM}`,
    ),
  "alarm-of-removed-member": ({ alarm, id }: Facts<{ alarm: string; id: string }>) =>
    warning(
      `alarm ${alarm} of removed member ${id}`,
      // An alarm restored from a snapshot or raised manually may name an ID that was not removed.
      alarm === "NOSPACE" || alarm === "CORRUPT"
        ? "writes may be rejected while it stands"
        : "none; the member is gone or is being replaced",
      `if it stays for more than a minute, ${DISARM}`,
    ),
};

/** Problems that only a comparison of all members reveals. */
const CLUSTER_STATES = {
  "no-quorum": ({ missing, voters }: Facts<{ missing: number; voters: number }>) =>
    error(
      `no quorum: ${missing} more of the ${voters} voters must take part`,
      "nothing can be written",
      "check the network between the members, and start any that are stopped; if they are lost " +
        "for good, see `holdfast disaster --help`",
    ),
  "no-leader": (_: Facts) =>
    warning(
      "no leader responds; an election may be in progress",
      "nothing can be written",
      "`holdfast health --watch`",
    ),
  "no-fault-tolerance": (_: Facts) =>
    warning(
      "no further voter may fail",
      "the next failure stops all writes",
      "a voter cannot be reached or has no leader: check the network and its process; if it is " +
        "lost, run `holdfast ctl member replace` for it",
    ),
  "zone-holds-quorum": ({ zones }: Facts<{ zones: readonly string[] }>) =>
    warning(
      `there is no quorum without the voters of zone ${zones.join(", or of zone ")}`,
      "the loss of that zone stops all writes",
      "spread the voters over three or more zones, with fewer than half of them in each " +
        "(docs/operating/sites.md)",
    ),
  "no-zone-tolerance": ({ zones }: Facts<{ zones: readonly string[] }>) =>
    warning(
      `while voters are missing, the quorum depends on zone ${zones.join(" and on zone ")}`,
      "the loss of that zone stops all writes",
      "some voters cannot be reached or have no leader: check the network and their processes; " +
        "if they are lost, run `holdfast ctl member replace` for them",
    ),
  "zone-missing": ({ members }: Facts<{ members: readonly string[] }>) =>
    warning(
      `some voters have a zone, but none is known of ${list(members)}`,
      "it is not known whether the cluster survives the loss of a zone",
      "restart them with --zone, on Holdfast 0.3.0 or later",
    ),
  "never-started": ({ peerUrls }: Facts<{ peerUrls: readonly string[] }>) =>
    error("it was added but has never started", REDUNDANCY, `start it at ${list(peerUrls)}`),
  unreachable: ({ id }: Facts<{ id: string }>) =>
    error(
      "it does not respond",
      REDUNDANCY,
      `check its process and the network; if it is lost, \`holdfast ctl member replace ${id}\``,
    ),
  "tls-rejected": ({ remedy }: Facts<{ remedy: string }>) =>
    warning("it is running, but the TLS handshake fails", "its health is unknown", remedy),
  "address-taken": ({ foreignMember }: Facts<{ foreignMember: string }>) =>
    error(
      `${foreignMember} responds at its address`,
      "clients of that address reach another cluster",
      "stop the process that does not belong there; if it should be this member, correct its " +
        "--initial-cluster-token and --initial-cluster, and move its data directory aside",
    ),
  "different-clusters": ({ clusters }: Facts<{ clusters: readonly string[] }>) =>
    error(
      `the endpoints belong to ${clusters.length} different clusters: ${clusters.join("; ")}`,
      "what a client writes through one endpoint is missing at another",
      "correct the endpoints; if they should be one cluster, choose the one to keep, stop the " +
        "other hosts, move their data directories aside and let them join it",
    ),
  isolated: (_: Facts) =>
    error(
      "it has no leader",
      "its clients cannot write",
      "check the network between the peer URLs, and that a majority is running",
    ),
  "check-failed": ({ detail }: Facts<{ detail: string }>) =>
    warning(detail, "it may not serve clients", "read its log"),
};

/** Problems that are diagnosed from a member's metrics. */
const RESOURCE_STATES = {
  lagging: ({ entries }: Facts<{ entries: number }>) =>
    warning(
      `${entries} entries behind the leader`,
      "its serializable reads are stale",
      "`holdfast health --watch` should show it catching up",
    ),
  "quota-nearly-used": ({ percent }: Facts<{ percent: number }>) =>
    warning(
      `${percent} % of the storage quota is in use`,
      "writes are rejected at 100 %",
      "run `holdfast ctl compaction`, or raise --quota-backend-bytes",
    ),
  "memory-nearly-used": ({ percent, limit }: Facts<{ percent: number; limit: string }>) =>
    warning(
      `${percent} % of its memory limit of ${limit} is in use`,
      "from 75 % it refuses writes and disconnects slow clients",
      `find heavy clients with \`holdfast ctl top --by client\`, or ${RAISE_MEMORY} (${SIZING_PAGE})`,
    ),
  "key-index-nearly-full": ({ percent }: Facts<{ percent: number }>) =>
    warning(
      `keys, revisions and leases use ${percent} % of their share of its memory limit`,
      "writes are rejected at 100 %",
      `delete keys and run \`holdfast ctl compaction\`, or ${RAISE_MEMORY} (${SIZING_PAGE})`,
    ),
  "disk-nearly-full": ({ free, needed }: Facts<{ free: string; needed: string }>) =>
    warning(
      `${free} are free on its disk, but a copy of its store and the reserve need ${needed}`,
      "a defragmentation or a snapshot from the leader may fill the disk",
      "free space or enlarge the disk (docs/operating/disk-space.md)",
    ),
  "quota-exceeds-disk": ({ quota, disk }: Facts<{ quota: string; disk: string }>) =>
    warning(
      `its storage quota of ${quota} is larger than its disk of ${disk}`,
      "the disk fills up before the quota stops writes",
      `enlarge the disk, or lower --quota-backend-bytes to 40 % of it (${SIZING_PAGE})`,
    ),
  "slow-disk": ({ p99 }: Facts<{ p99: string }>) =>
    warning(
      `slow disk: the 99th percentile of WAL fsync latency is ${p99}`,
      "slow writes and leader elections",
      "move the WAL to a faster or dedicated disk (--wal-dir)",
    ),
  "clock-skew": ({ peer, skew }: Facts<{ peer: string; skew: string }>) =>
    warning(
      `its clock differs from that of ${peer} by ${skew}`,
      "certificates may be rejected, and log and backup times mislead",
      "check time synchronization (`timedatectl`)",
    ),
  "timeouts-too-short": (
    facts: Facts<
      Record<"between" | "roundTrip", string> &
        Record<"currentMs" | "heartbeatMs" | "electionMs", number>
    >,
  ) =>
    warning(
      `the election timeout of ${facts.currentMs} ms is too short for the round trip of ` +
        `${facts.roundTrip} between ${facts.between}`,
      "needless leader elections, during which writes fail",
      `set \`--heartbeat-interval=${facts.heartbeatMs} --election-timeout=${facts.electionMs}\` ` +
        "on all members, and restart them one at a time",
    ),
  "peer-disconnected": ({ peer }: Facts<{ peer: string }>) =>
    warning(
      `it has no connection to ${peer}`,
      "one of the two may fall behind or lose its leader",
      "check the network and the firewall between their peer URLs",
    ),
  "file-descriptors": ({ used, limit }: Facts<{ used: number; limit: number }>) =>
    warning(
      `${used} of ${limit} file descriptors are in use`,
      "new connections are rejected at the limit",
      "raise LimitNOFILE",
    ),
  "backup-failing": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `its backups fail: ${cause}`,
      "a restore would lack the writes since the last backup",
      "fix the backup location; backups resume by themselves",
    ),
  "audit-log-failing": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `its audit log fails: ${cause}`,
      "changes and denials go unrecorded on this member",
      "free space on the audit log's disk, or speed up its reader; writing resumes by itself",
    ),
  "dominant-client": ({ client, percent }: Facts<{ client?: string; percent: number }>) =>
    warning(
      `requests are queuing, and ${client === undefined ? "one client" : `the client "${client}"`} ` +
        `causes ${percent} % of the load`,
      "slow or refused requests",
      `see \`holdfast ctl top --by client --window 30s\`${client === undefined ? " as root" : ""}, ` +
        "then fix that client or limit it",
    ),
  "late-heartbeats": ({ count }: Facts<{ count: number }>) =>
    warning(`${count} heartbeats were sent late`, "leader elections", "give it more CPU time"),
};

/** `quota` names the prefix or the user. `usage` is the share of the limit that is in use. */
type QuotaFacts = Facts<{ quota: string; usage: string; isWarnOnly: boolean }>;

const RAISE_QUOTA = "raise the limit with `holdfast ctl quota set`";
const WARN_ONLY_RISK = "nothing is refused while the quota is warn-only";

const QUOTA_STATES = {
  "prefix-quota-nearly-full": ({ quota, usage, isWarnOnly }: QuotaFacts) =>
    warning(
      `the quota of ${quota} is nearly full: ${usage}`,
      isWarnOnly ? WARN_ONLY_RISK : "writes that grow the prefix will be refused at the limit",
      `delete keys under the prefix, or ${RAISE_QUOTA}`,
    ),
  "prefix-quota-full": ({ quota, usage, isWarnOnly }: QuotaFacts) =>
    warning(
      `the quota of ${quota} is used up: ${usage}`,
      isWarnOnly ? WARN_ONLY_RISK : "writes that grow the prefix are refused",
      `delete keys under the prefix, or ${RAISE_QUOTA}`,
    ),
  "rate-quota-exceeded": ({ quota, usage, isWarnOnly }: QuotaFacts) =>
    warning(
      `${quota} recently went over its request rate quota: ${usage}`,
      isWarnOnly ? WARN_ONLY_RISK : "the user's requests over the limit are refused",
      `slow the client down, or ${RAISE_QUOTA}`,
    ),
};

const TABLE = {
  ...MEMBER_STATES,
  ...SETTING_STATES,
  ...ALARM_STATES,
  ...CLUSTER_STATES,
  ...RESOURCE_STATES,
  ...QUOTA_STATES,
};

export type StateName = keyof typeof TABLE;
type FactsOf = { [State in StateName]: Parameters<(typeof TABLE)[State]>[0] };
const STATES: { [State in StateName]: (facts: FactsOf[State]) => Row } = TABLE;

/** Builds the finding for a state. A `name` of "" makes it a finding about the cluster. */
export function diagnose<State extends StateName>(state: State, facts: FactsOf[State]): Finding {
  const { name } = facts;
  return { state, ...(name === "" ? {} : { member: name }), ...STATES[state](facts) };
}
