/** Problems of a member's disk, memory, clock, connections and outputs. */
import { flagsAt, type Place } from "./place.ts";
import { REFUSAL_EFFECTS, related, VOTER_EFFECTS } from "./relations.ts";
import {
  enlargeDisk,
  error,
  raiseQuota,
  freeSpace,
  withCommands,
  type Facts,
  type CompactionFacts,
  RAISE_MEMORY,
  unlessReadOnly,
  warning,
} from "./row.ts";

const SIZING_PAGE = "docs/operating/capacity.md#large-stores";

function fasterDisk(place: Place | undefined): string {
  return place?.runner === "pod" || place?.runner === "kubeadm"
    ? "stop other heavy users of that disk, or move the member to a faster one"
    : "stop other heavy users of that disk; or stop it, move its WAL (member/wal by default) " +
        "to a faster or dedicated disk, and start it with that path as --wal-dir";
}

/** The cause of slow WAL syncs. */
export type SyncDelay = "disk" | "cpu" | "disk-or-cpu";

const MORE_CPU = "give it more CPU time, or stop other heavy users of its CPUs";

export interface BackupFailure {
  readonly cause: string;
  readonly isQuarantined?: boolean;
  /** Whether the last backup failed because the member's store was quarantined as faulty. */
  readonly wasQuarantined?: boolean;
  /**
   * Set if other members share one backup directory, but the same path leads to a different
   * directory on this member. Lists the names of those other members.
   */
  readonly sharedBy?: readonly string[];
}

function resumeBackups(failure: BackupFailure): string {
  if (failure.sharedBy !== undefined) {
    return (
      "mount the shared directory on its host; if it should have its own " +
      "directory, give it another path"
    );
  }
  if (failure.isQuarantined) {
    return (
      "resolve the quarantine first, and keep the existing backups; backups then " +
      "resume by themselves"
    );
  }
  return failure.wasQuarantined
    ? "nothing; the quarantine has ended, and backups resume at the next attempt"
    : unlessReadOnly(failure.cause, "fix the backup location; backups resume by themselves");
}

function moreDescriptors(place: Place | undefined): string {
  if (place?.runner === "process") return "restart it with a higher `ulimit -n`";
  const unit = place?.runner === "systemd" ? "its unit" : "the container runtime's unit";
  return `raise LimitNOFILE in ${unit}, and restart it`;
}

export const RESOURCE_STATES = {
  /**
   * A member cannot serve requests, and [forwards them](docs/internals/replication.md#failover) to
   * the member in the parameter `to`. The parameter `waitsFor` gives the cause: `disk` or `leader`.
   */
  forwarding: related(
    { kind: "forwarding" },
    ({ to, waitsFor }: Facts<{ to: string; waitsFor: "disk" | "leader" }>) =>
      warning(
        `it cannot serve, and forwards its clients' calls to ${to}`,
        `its clients also depend on ${to}`,
        waitsFor === "disk"
          ? "check whether its disk hangs"
          : "check its network link to the leader",
      ),
  ),
  /**
   * For 5 seconds, a follower's reads have been slow, or its connection to the leader has lost
   * packets. If the follower forwards requests, the parameter `to` is the member that serves them.
   */
  "slow-member": related({ kind: "forwarding" }, ({ to }: Facts<{ to?: string }>) =>
    warning(
      "its linearizable reads are slow, or its link to the leader loses packets",
      to === undefined ? "its clients wait longer" : `it forwards its clients' calls to ${to}`,
      "check its disk, its CPU load and its network link to the leader",
    ),
  ),
  /** A member is more than 1,000 log entries behind. */
  lagging: related(
    { kind: "lag", explains: ["forwarding"] },
    ({ entries }: Facts<{ entries: number }>) =>
      warning(
        `${entries} entries behind the leader`,
        "its serializable reads are stale",
        "`holdfast health --watch` should show it catching up",
      ),
  ),
  /**
   * The store uses more than 80% of `--quota-backend-bytes`. See
   * [Capacity](docs/operating/capacity.md).
   */
  "quota-nearly-used": related(
    { kind: "quota-use", explains: ["quota-use"], isClusterWide: true },
    (facts: Facts<CompactionFacts & { percent: number }>) => {
      const { action, commands } = freeSpace(facts, raiseQuota(facts));
      const problem = `${facts.percent} % of the storage quota is in use`;
      return withCommands(warning(problem, "writes are rejected at 100 %", action), ...commands);
    },
  ),
  /**
   * A member uses more than 70% of its memory limit. See [Capacity](docs/operating/capacity.md).
   */
  "memory-nearly-used": ({ percent, limit }: Facts<{ percent: number; limit: string }>) =>
    warning(
      `${percent} % of its memory limit of ${limit} is in use`,
      "from 75 % it refuses writes and disconnects slow clients",
      "find heavy clients with `holdfast ctl top --by client`; if many keys were deleted, " +
        `compact to the current revision and then restart it; or ${RAISE_MEMORY} (${SIZING_PAGE})`,
    ),
  /**
   * In the last minute, a client used up its share of memory, and was refused further watches,
   * streams or connections.
   */
  "client-memory-used-up": ({ client, what }: Facts<{ client?: string; what: string }>) =>
    warning(
      `${client === undefined ? "a client" : `the client "${client}"`} has used up its share of ` +
        `the memory for ${what}`,
      `its further ${what} are refused`,
      "restart the client if it leaks them (the member's log has its address), or " +
        `${RAISE_MEMORY} (${SIZING_PAGE})`,
    ),
  /**
   * Keys, revisions and leases use more than 80% of the memory that is allowed for them. See
   * [Capacity](docs/operating/capacity.md).
   */
  "key-index-nearly-full": related(
    { kind: "index-use" },
    (facts: Facts<CompactionFacts & { percent: number }>) => {
      const { action, commands } = freeSpace(facts, `${RAISE_MEMORY} (${SIZING_PAGE})`);
      const usage = `${facts.percent} % of their share`;
      const problem = `keys, revisions and leases use ${usage} of its memory limit`;
      return withCommands(warning(problem, "writes are rejected at 100 %", action), ...commands);
    },
  ),
  /**
   * Free disk space is less than the size of the store plus twice the disk reserve. See
   * [Capacity](docs/operating/capacity.md).
   */
  "disk-nearly-full": related(
    { kind: "disk-use" },
    ({ free, needed, place }: Facts<{ free: string; needed: string }>) =>
      warning(
        `${free} are free on its disk, but a copy of its store and the reserve need ${needed}`,
        "a defragmentation or a snapshot from the leader may fill the disk",
        enlargeDisk(place),
      ),
  ),
  /** A member needs a snapshot from the leader, and its disk has too little space for one. */
  "snapshot-does-not-fit": related(
    { explains: ["disk-use", ...VOTER_EFFECTS] },
    ({ free, needed, place }: Facts<{ free: string; needed: string }>) =>
      error(
        `a snapshot from the leader needs about ${needed} on the disk of its data directory, ` +
          `but ${free} are free`,
        "it cannot catch up",
        `${enlargeDisk(place)}, and the leader sends it again`,
      ),
  ),
  /** `--quota-backend-bytes` is larger than the disk. */
  "quota-exceeds-disk": ({ quota, disk, place }: Facts<{ quota: string; disk: string }>) =>
    warning(
      `its storage quota of ${quota} is larger than its disk of ${disk}`,
      "the disk fills up before the quota stops writes",
      "enlarge the disk, or lower --quota-backend-bytes to 40 % of it " +
        `(${SIZING_PAGE})${flagsAt(place)}`,
    ),
  /**
   * In the last 30 seconds, the 99th percentile of WAL sync latency was over 100 ms. The parameter
   * `waitsFor` gives the cause: `disk`, `cpu`, or `disk-or-cpu` if it is both or unknown.
   */
  "slow-disk": ({
    p99,
    place,
    waitsFor = "disk",
  }: Facts<{ p99: string; waitsFor?: SyncDelay | undefined }>) =>
    warning(
      { disk: "slow disk", cpu: "CPU shortage", "disk-or-cpu": "slow disk or CPU shortage" }[
        waitsFor
      ] + `: the 99th percentile of WAL fsync latency is ${p99}`,
      "slow writes and leader elections",
      {
        disk: fasterDisk(place),
        cpu: `${MORE_CPU}; its disk can be checked only after that`,
        "disk-or-cpu": `if its host is busy, ${MORE_CPU}; otherwise ${fasterDisk(place)}`,
      }[waitsFor],
    ),
  /** Creating and syncing a file in a member's data or WAL directory fails or hangs. */
  "disk-unwritable": related({ explains: VOTER_EFFECTS }, ({ cause }: Facts<{ cause: string }>) =>
    error(
      `it could not write its next file: ${cause}`,
      "it stops when it needs a new WAL segment or a snapshot, and may not start again",
      "check the directory's owner and mode, `df -i`, and `dmesg` for a disk that is read-only " +
        "or hangs; it is checked again every few seconds",
    ),
  ),
  /** The clocks of two hosts differ by more than 1 second. */
  "clock-skew": related(
    ({ isCutOff }) => ({
      kind: "clock",
      explains: isCutOff ? ["clock", ...REFUSAL_EFFECTS] : ["clock"],
    }),
    ({ peer, skew, isCutOff }: Facts<{ peer: string; skew: string; isCutOff?: true }>) =>
      warning(
        `its clock differs from that of ${peer} by ${skew}`,
        isCutOff
          ? "the two hosts refuse each other's certificates until their clocks agree"
          : "certificates may be rejected, and the timestamps of logs and backups may be wrong",
        "check time synchronization (`timedatectl`)",
      ),
  ),
  /**
   * The election timeout is less than ten times the round-trip time between members. See
   * [Sites](docs/operating/sites.md).
   */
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
        `on all members, and restart them one at a time${flagsAt(facts.place)}`,
    ),
  /** Two running members have no connection to each other. */
  "peer-disconnected": related({ kind: "link" }, ({ peer }: Facts<{ peer: string }>) =>
    warning(
      `it has no connection to ${peer}`,
      "one of the two members may fall behind or lose its leader",
      "check the network and the firewall between their peer URLs",
    ),
  ),
  /** A member uses more than 80% of its limit on open file descriptors. */
  "file-descriptors": ({ used, limit, place }: Facts<{ used: number; limit: number }>) =>
    warning(
      `${used} of ${limit} file descriptors are in use`,
      "new connections are rejected at the limit",
      `find the client with \`holdfast ctl top --by client\`, or ${moreDescriptors(place)}`,
    ),
  /**
   * Backups cannot be written, or files that a restore needs have disappeared from the backup
   * location. Also reported if two voters share a backup directory, and another voter does not see
   * that directory at the same path. See [Backups](docs/operating/backup.md).
   */
  "backup-failing": related(
    // If a quarantine caused the failure, classify it as "lag", so that it is shown as a symptom of
    // whatever caused the quarantine.
    ({ wasQuarantined }) => (wasQuarantined ? { kind: "lag" } : {}),
    (facts: Facts<BackupFailure>) =>
      warning(
        `its backups fail: ${facts.cause}`,
        "a restore would lack the writes since the last backup",
        resumeBackups(facts),
      ),
  ),
  /**
   * The backup location contains backups of another timeline. The parameter `reason` is `unrelated`
   * if the cluster started without the backed-up data, `missing-writes` if the cluster lacks some
   * of the backed-up writes, and otherwise `copy`. See [Backups](docs/operating/backup.md).
   */
  "backup-diverged": related(
    { kind: "intruder" },
    (
      facts: Facts<{
        own: string;
        others: readonly string[];
        reason?: "unrelated" | "missing-writes" | "copy";
      }>,
    ) => {
      const { own, reason = "copy", place } = facts;
      const others = facts.others.join(", ");
      const move = `move ${others} out of the location`;
      const stopCopy = "(a cloned machine, a copied data directory or a test restore)";
      if (reason === "copy") {
        return warning(
          `it backs up to ${own}, and a copy of the cluster has written to ${others}`,
          "a restore cannot tell which backups are right, so an unattended one stops",
          `if this is the cluster in use, stop the copy ${stopCopy} and ` +
            `${move}; keep those files if you may need a state from before the ` +
            "copy was made; this finding ends within 30 s",
        );
      }
      const restore =
        "run `holdfast disaster restore` with --incarnation (docs/operating/recovery.md)";
      if (reason === "unrelated") {
        return warning(
          `it backs up to ${own}, but its cluster started without the data in ${others}`,
          "the cluster may have lost its data, and an unattended restore cannot " +
            "choose between the two",
          `if those backups have the right data, ${restore}; otherwise ${move}, or give each ` +
            "cluster a --backup-location of its own; this finding ends within 30 s",
        );
      }
      const discard = place?.isFleet ? "run `holdfast disaster` on one of its hosts, or " : "";
      return warning(
        `it backs up to ${own}, and ${others} holds writes that its cluster lacks`,
        "those writes were lost in a rollback or a recovery, or were made by a copy of the " +
          "cluster; an unattended restore stops",
        "if this cluster is a copy, give it a --backup-location of its own; " +
          `otherwise, if you need the writes in those backups, ${restore}; to ` +
          `keep this cluster instead, stop any copy ${stopCopy}, then ` +
          `${discard}${move} and keep the files; this finding ends within 30 s`,
      );
    },
  ),
  /** Trace spans do not reach the collector. */
  "tracing-failing": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `its trace spans are dropped: ${cause}`,
      "its traces are incomplete",
      "check the collector at --distributed-tracing-address, or sample less; restart the member " +
        "only after changing a flag or an OTEL_ variable",
    ),
  /**
   * A background thread for backups, tracing or prefetching failed recently, or the scrubber could
   * not finish its last pass. The work restarts automatically.
   */
  "thread-failed": (facts: Facts<{ feature: string; cause: string; failures: number }>) =>
    warning(
      `its ${facts.feature} thread has failed ` +
        `${facts.failures === 1 ? "once" : `${facts.failures} times`}: ${facts.cause}`,
      "that feature pauses until the thread has restarted; the store keeps serving",
      "nothing if this ends within two minutes; otherwise check the member's limits on memory, " +
        "threads and open files, restart it, and report the error in its log as a bug",
    ),
  /**
   * The audit log cannot be written, or the process that reads it has stalled. See
   * [Access control](docs/operating/access.md).
   */
  "audit-log-failing": ({
    cause,
    isPathUnusable,
  }: Facts<{ cause: string; isPathUnusable?: boolean }>) =>
    warning(
      `its audit log fails: ${cause}`,
      "changes and denials go unrecorded on this member",
      (isPathUnusable === true
        ? unlessReadOnly(
            cause,
            "create the audit log's directory, and let the member write to it; writing resumes " +
              "by itself",
          )
        : "free space on the audit log's disk, or start or speed up its reader; writing resumes " +
          "by itself") + "; after lost lines this finding stays for an hour",
    ),
  /** The audit log is being written, but cannot be rotated. */
  "audit-log-not-rotated": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `its audit log cannot be rotated: ${cause}`,
      "the log grows until its disk is full",
      "put the log in a directory in which the member may create and rename files, or set " +
        "--audit-log-maxsize=0 and rotate it with another tool",
    ),
  /**
   * Requests are queuing, and one client causes most of the load. See
   * [Capacity](docs/operating/capacity.md).
   */
  "dominant-client": ({ client, percent }: Facts<{ client?: string; percent: number }>) =>
    warning(
      "requests are queuing, and " +
        `${client === undefined ? "one client" : `the client "${client}"`} causes ` +
        `${percent} % of the load`,
      "slow or refused requests",
      "see `holdfast ctl top --by client --window " +
        `30s\`${client === undefined ? " as root" : ""}, then fix that client or limit it`,
    ),
  /**
   * In the last 30 seconds, the delays of the leader's heartbeats added up to more than 3 seconds.
   */
  "late-heartbeats": ({ count }: Facts<{ count: number }>) =>
    warning(
      `${count} heartbeats were sent late in the last 30 s`,
      "leader elections",
      "give it more CPU time",
    ),
};
