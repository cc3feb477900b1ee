/** What an agent tells other agents about its host. All decisions are made from these reports. */
import { LINEAGE } from "#lineage";
import { COMPACTION_MODE, COMPACTION_REQUEST } from "#member";
import { HOST_FIELDS, MEMBER_FIELDS, type MemberRow, preferredHost } from "#recovery";
import { array, boolean, count, type Infer, object, oneOf, string } from "#schema";
import { FLEET_RECORD } from "./record.ts";

export type MemberReport = Infer<typeof MEMBER_REPORT>;
const MEMBER_REPORT = object({
  ...MEMBER_FIELDS,
  /** Undefined until the cluster version is decided. */
  clusterVersion: string.optional(),
  /** For a member imported from etcd 3.Y, the minor version Y that the member stays at. */
  keptMinorVersion: count.optional(),
  /** For how long the member's pending disk writes have made no progress. */
  diskStalledMs: count.optional(),
  /** Whether the member has a leader but completes no client requests. */
  isStalled: boolean.optional(),
  /** For how long the disk has been continuously "unwritable" or "slow". */
  diskFault: object({ kind: string, forMs: count }).optional(),
  /** The mode of automatic compaction that is in effect. */
  compaction: COMPACTION_MODE.optional(),
  /** Whether the member has run without following the recorded mode, and does not trust it. */
  distrustsCompaction: boolean.optional(),
  /** The member's copy of the fleet record. Undefined until the cluster has an incarnation ID. */
  record: FLEET_RECORD.optional(),
});

/** Describes the newest backup that a host can see. */
export type HostBackups = Infer<typeof HOST_BACKUPS>;
const HOST_BACKUPS = object({
  incarnation: string,
  /**
   * The cluster's earlier incarnations: the ancestors recorded in the backup, and the incarnations
   * that precede it in the backup location.
   */
  earlier: array(string),
  /**
   * The name of the directory that holds this backup. Hosts that report the same name share a
   * backup location.
   */
  directory: string,
  revision: count,
  index: count,
  /**
   * The most recent part of the backup's lineage, which identifies the writes that it contains.
   * Absent if the backup has no lineage file.
   */
  lineage: LINEAGE.optional(),
  /** Whether the backup location is of a kind that hosts share, such as a bucket. */
  isShared: boolean,
  /** Why this backup cannot be restored. Absent if no problem is known. */
  refusal: string.optional(),
});

export type HostReport = Infer<typeof HOST_REPORT>;
export const HOST_REPORT = object({
  ...HOST_FIELDS,
  id: string,
  zone: string,
  /** The host's --voter-zones. */
  voterZones: array(string).optional(),
  /** What the host's flags of automatic compaction ask for, if it has any. */
  compactionRequest: COMPACTION_REQUEST.optional(),
  version: string,
  /** Peer URLs of earlier runs on this data directory, to tell a moved host from a clone. */
  formerUrls: array(string).optional(),
  /** How the peer port uses the cluster secret: "transition" or "only", if at all. */
  secretUse: string.optional(),
  /** Random for each run of the agent. */
  boot: string,
  /**
   * A random token, valid for one bootstrap or one join. It is never stored, so a host that has
   * lost its data cannot start under its former member id.
   */
  ticket: string,
  /** The state of the host's member. Undefined unless that member is running. */
  member: MEMBER_REPORT.optional(),
  /** The host's --bootstrap-expect; 0 if it takes no part in a bootstrap. */
  bootstrapExpect: count,
  /** This host's bootstrap vote: the ticket of the candidate that may create the cluster. */
  pledge: string.optional(),
  /**
   * Whether the host sees backups: "restorable" if in --initial-restore-from, and "found" if only
   * in --backup-location.
   */
  backups: oneOf("none", "found", "restorable"),
  /**
   * The error that prevents the host from checking for backups. `backups` is then "found", so that
   * no host creates an empty cluster.
   */
  backupsError: string.optional(),
  /** --initial-restore-from, if it holds no backups and is not also --backup-location. */
  missingBackups: string.optional(),
  /** The newest state in the host's backups. */
  newest: HOST_BACKUPS.optional(),
  /** One peer URL of each host that this host reaches. */
  neighbors: array(string),
  /** The --join hosts that do not respond. Filled in only while this host has no cluster. */
  silent: array(string).optional(),
  /**
   * The --join entries whose number of hosts is not known yet. Filled in only while this host has
   * no cluster.
   */
  unresolved: array(string).optional(),
  /** Directories with former member data that the host has moved aside. */
  setAside: array(string),
  /** Why a host without a member could not run one, as its health report says. */
  unfit: string.optional(),
  /** Whether a restart would fail, because a required file is unusable. */
  cannotRestart: boolean.optional(),
  /** What the host is waiting for, if anything, as a message for the operator. */
  note: string.optional(),
});

/** The host that runs a member. Several hosts may claim it after a clone or a recent move. */
export function hostRunning(
  { id, peerUrls }: Pick<MemberRow, "id" | "peerUrls">,
  hosts: readonly HostReport[],
): HostReport | undefined {
  return preferredHost(
    hosts.filter(({ member }) => member?.id === id),
    peerUrls,
  );
}

export function hasSameUrls(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((url) => b.includes(url));
}
