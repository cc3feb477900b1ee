/** What an agent tells other agents about its host. All decisions are made from these reports. */
import { compareKeys } from "#base";
import { LINEAGE } from "#lineage";
import { array, boolean, count, hexId, type Infer, object, oneOf, string } from "#schema";
import { CLUSTER_REF, FLEET_RECORD } from "./record.ts";

export type MemberRow = Infer<typeof MEMBER_ROW>;
const MEMBER_ROW = object({
  id: hexId,
  /** Empty until the member has started. */
  name: string,
  peerUrls: array(string),
  clientUrls: array(string),
  isLearner: boolean,
});

export type MemberReport = Infer<typeof MEMBER_REPORT>;
const MEMBER_REPORT = object({
  id: hexId,
  /** The leader's id, or undefined if the member knows no leader. */
  leader: hexId.optional(),
  term: count,
  applied: count,
  lastTerm: count,
  lastIndex: count,
  revision: count,
  /** Undefined until the cluster version is decided, and in reports of releases up to 0.2.0. */
  clusterVersion: string.optional(),
  /** Y of the etcd version 3.Y that an imported member keeps. Absent up to 0.4.0. */
  keptMinorVersion: count.optional(),
  /** The member serves clients, and is not quarantined. */
  isServing: boolean,
  /** For how long the member's pending disk writes have made no progress. Absent up to 0.4.0. */
  diskStalledMs: count.optional(),
  /** It hears a leader, but has long had no results for its clients. Absent up to 0.5.0. */
  isStalled: boolean.optional(),
  /** Its disk is "unwritable" or "slow", without a break. Absent up to 0.5.0. */
  diskFault: object({ kind: string, forMs: count }).optional(),
  /** Its disk was rolled back, so it does not vote. Absent up to 0.4.0. */
  hasLostData: boolean.optional(),
  /** Of a replica that has caught up once: the time since it last had every committed write. */
  lagMs: count.optional(),
  /** Why this replica would stop all writes if it had a vote. */
  unfit: string.optional(),
  members: array(MEMBER_ROW),
  /** The member ids that other hosts still report, but that the cluster has removed. */
  removed: array(hexId),
  /** The member's copy of the fleet record. Undefined until the cluster has an incarnation ID. */
  record: FLEET_RECORD.optional(),
});

/** The member whose data a host has. */
export type StoredMember = Infer<typeof STORED_MEMBER>;
const STORED_MEMBER = object({
  memberId: hexId,
  /** The member's peer URLs according to the member list in its own data. */
  peerUrls: array(string),
});

/** The newest state in a host's backups. */
export type HostBackups = Infer<typeof HOST_BACKUPS>;
const HOST_BACKUPS = object({
  incarnation: string,
  /** The incarnations that it records as its ancestors, or that precede it in the location. */
  earlier: array(string),
  /** The name of the directory with that state. Hosts that report the same one share a location. */
  directory: string,
  revision: count,
  index: count,
  /** The last spans of that state. Absent if a release before 0.6.0 wrote or reports it. */
  lineage: LINEAGE.optional(),
  /** The location is not one host's own, such as a bucket. */
  isShared: boolean,
  /** Why the state cannot be restored. */
  refusal: string.optional(),
});

export type HostReport = Infer<typeof HOST_REPORT>;
export const HOST_REPORT = object({
  id: string,
  name: string,
  zone: string,
  /** The host's --voter-zones. Absent up to 0.4.0, which cannot run in a fleet that has any. */
  voterZones: array(string).optional(),
  version: string,
  peerUrls: array(string).assert((urls) => urls.length > 0),
  /** Peer URLs of earlier runs on this data directory, to tell a moved host from a clone. */
  formerUrls: array(string).optional(),
  /** Peer URLs that the host recorded at another address, and does not use. Absent up to 0.4.0. */
  unconfirmed: array(string).optional(),
  /** The unconfirmed URL at which the host's cluster runs. The host then stays out of service. */
  originalAt: string.optional(),
  /** How the peer port uses the cluster secret: "transition" or "only", if at all. */
  secretUse: string.optional(),
  /** Random for each run of the agent. */
  boot: string,
  /**
   * A random token, valid for one bootstrap or one join. It is never stored, so a host that has
   * lost its data cannot start under its former member id.
   */
  ticket: string,
  /** The cluster that the host belongs to, as a member or as a standby. */
  cluster: CLUSTER_REF.optional(),
  hasData: boolean,
  /** The member whose data is on the host's disk. Set only while that member is not running. */
  stored: STORED_MEMBER.optional(),
  /** The member in `stored` is being started. Absent up to 0.3.0. */
  isOpening: boolean.optional(),
  /** The directory of a WAL whose data directory is empty. Since 0.6.0. */
  orphanedWal: string.optional(),
  /** The state of the host's member. Undefined unless that member is running. */
  member: MEMBER_REPORT.optional(),
  /** The writes that the host knows to be committed. Absent up to 0.5.0, or if unreadable. */
  lineage: LINEAGE.optional(),
  /** Without a leader: the writes of its whole log, if those are more. */
  logged: LINEAGE.optional(),
  /** The host has a lineage, but the caller did not ask for it, or it has not been read yet. */
  omitsLineage: boolean.optional(),
  /** The member is stopped, because an operator has chosen the data of that cluster. */
  replacedBy: CLUSTER_REF.optional(),
  /** The member is stopped, because its cluster has removed it. */
  isRemoved: boolean.optional(),
  /** The host's --bootstrap-expect; 0 if it takes no part in a bootstrap. */
  bootstrapExpect: count,
  /** This host's bootstrap vote: the ticket of the candidate that may create the cluster. */
  pledge: string.optional(),
  /** Where backups exist. "restorable": --initial-restore-from. "found": only --backup-location. */
  backups: oneOf("none", "found", "restorable"),
  /** Why it is unknown whether backups exist. `backups` is then "found", so that all hosts wait. */
  backupsError: string.optional(),
  /** What those backups hold. Absent up to 0.4.0. */
  newest: HOST_BACKUPS.optional(),
  /** One peer URL of each host that this host reaches. */
  neighbors: array(string),
  /** Peer URLs at which this host found a member that runs without an agent. */
  servers: array(string),
  /** Until the host has a cluster: its --join hosts that do not respond. Absent up to 0.2.0. */
  silent: array(string).optional(),
  /** Until the host has a cluster: its --join entries whose number of hosts is unknown. */
  unresolved: array(string).optional(),
  /** Directories with former member data that the host has moved aside. */
  setAside: array(string),
  /** Why a host without a member could not run one, as its health report says. Since 0.5.0. */
  unfit: string.optional(),
  /** A file that a start needs has become unusable. Since 0.5.0. */
  cannotRestart: boolean.optional(),
  /** What the host is waiting for, if it is neither a member nor a standby. */
  note: string.optional(),
});

export function isLeader({ member }: HostReport): boolean {
  return member !== undefined && member.leader === member.id;
}

/** The leader's host. If several claim to lead, the one with the highest term. */
export function leaderAmong(hosts: readonly HostReport[]): HostReport | undefined {
  const term = ({ member }: HostReport): number => member?.term ?? 0;
  return hosts.filter(isLeader).sort((a, b) => term(b) - term(a))[0];
}

/**
 * Of hosts that have the same member's data, the one that is to run it: the one at the listed
 * address, else one that runs it. Every host makes the same choice.
 */
export function preferredHost(
  hosts: readonly HostReport[],
  listedUrls: readonly string[],
): HostReport | undefined {
  const rank = ({ peerUrls, member }: HostReport): number =>
    sharesUrl(peerUrls, listedUrls) ? 0 : 1 + Number(member === undefined);
  return hosts.toSorted(
    (a, b) => rank(a) - rank(b) || compareKeys(a.peerUrls.join(), b.peerUrls.join()),
  )[0];
}

/** Several hosts report a member if one is a clone, or if its host has just moved. */
export function hostRunning(
  { id, peerUrls }: Pick<MemberRow, "id" | "peerUrls">,
  hosts: readonly HostReport[],
): HostReport | undefined {
  return preferredHost(
    hosts.filter(({ member }) => member?.id === id),
    peerUrls,
  );
}

export function sharesUrl(a: readonly string[], b: readonly string[]): boolean {
  return a.some((url) => b.includes(url));
}

export function hasSameUrls(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((url) => b.includes(url));
}

export function namesOf(things: readonly { readonly name: string }[]): string {
  return things
    .map(({ name }) => name)
    .sort()
    .join(", ");
}
