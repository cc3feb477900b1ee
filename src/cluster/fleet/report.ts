/** What an agent tells other agents about its host. All decisions are made from these reports. */
import { CLUSTER_REF, type ClusterRef, FLEET_RECORD, type FleetRecord } from "./record.ts";
import { count, flag, hexId, list, object, oneOf, optional, text } from "./shape.ts";

export interface MemberRow {
  readonly id: string;
  /** Empty until the member has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface MemberReport {
  readonly id: string;
  /** Undefined if it knows none. */
  readonly leader?: string | undefined;
  readonly term: number;
  readonly applied: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly revision: number;
  /** Undefined until the cluster has decided it, and up to 0.2.0. */
  readonly clusterVersion?: string | undefined;
  /** It answers clients, and is not quarantined. */
  readonly isServing: boolean;
  readonly members: readonly MemberRow[];
  /** The ids, of those that other hosts report as theirs, that the cluster has removed. */
  readonly removed: readonly string[];
  /** Undefined until the cluster has an incarnation. */
  readonly record?: FleetRecord | undefined;
}

/** The member whose data a host has. */
export interface StoredMember {
  readonly memberId: string;
  /** Its URLs in the member list of that data. */
  readonly peerUrls: readonly string[];
}

export interface HostReport {
  readonly id: string;
  readonly name: string;
  readonly zone: string;
  readonly version: string;
  readonly peerUrls: readonly string[];
  /** Where earlier runs with this data directory were. It tells a moved host from a clone. */
  readonly formerUrls?: readonly string[] | undefined;
  /** Random for each run of the agent. */
  readonly boot: string;
  /**
   * Random, and good for one bootstrap or one join. It is never stored, so a host that has lost its
   * data cannot start under its former member id.
   */
  readonly ticket: string;
  /** The cluster that it belongs to, as a member or as a standby. */
  readonly cluster?: ClusterRef | undefined;
  readonly hasData: boolean;
  /** Only while its member is not running. */
  readonly stored?: StoredMember | undefined;
  /** Undefined unless its member is running. */
  readonly member?: MemberReport | undefined;
  /** 0 if it takes no part in a bootstrap. */
  readonly bootstrapExpect: number;
  /** The ticket of the host that it has agreed to let bootstrap. */
  readonly pledge?: string | undefined;
  /** "restorable": --initial-restore-from has some. "found": only --backup-location has. */
  readonly backups: "none" | "found" | "restorable";
  /** A peer URL of each host that it reaches. */
  readonly neighbors: readonly string[];
  /** Peer URLs at which it found a member without an agent. */
  readonly servers: readonly string[];
  /** Before it has a cluster: the hosts of its --join that do not respond. Absent up to 0.2.0. */
  readonly silent?: readonly string[] | undefined;
  /** Before it has a cluster: entries of its --join with an unknown number of hosts. */
  readonly unresolved?: readonly string[] | undefined;
  /** Directories with data that it has moved aside. */
  readonly setAside: readonly string[];
  /** What it is waiting for, if it is neither a member nor a standby. */
  readonly note?: string | undefined;
}

const MEMBER_ROW = object<MemberRow>({
  id: hexId,
  name: text,
  peerUrls: list(text),
  clientUrls: list(text),
  isLearner: flag,
});

const MEMBER_REPORT = object<MemberReport>({
  id: hexId,
  leader: optional(hexId),
  term: count,
  applied: count,
  lastTerm: count,
  lastIndex: count,
  revision: count,
  clusterVersion: optional(text),
  isServing: flag,
  members: list(MEMBER_ROW),
  removed: list(hexId),
  record: optional(FLEET_RECORD),
});

export const HOST_REPORT = object<HostReport>({
  id: text,
  name: text,
  zone: text,
  version: text,
  peerUrls: (value): value is readonly string[] => list(text)(value) && value.length > 0,
  formerUrls: optional(list(text)),
  boot: text,
  ticket: text,
  cluster: optional(CLUSTER_REF),
  hasData: flag,
  stored: optional(object<StoredMember>({ memberId: hexId, peerUrls: list(text) })),
  member: optional(MEMBER_REPORT),
  bootstrapExpect: count,
  pledge: optional(text),
  backups: oneOf("none", "found", "restorable"),
  neighbors: list(text),
  servers: list(text),
  silent: optional(list(text)),
  unresolved: optional(list(text)),
  setAside: list(text),
  note: optional(text),
});

export function isLeader({ member }: HostReport): boolean {
  return member !== undefined && member.leader === member.id;
}

/** Of several that say they lead, the one in the newest term. */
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
    (a, b) => rank(a) - rank(b) || compareText(a.peerUrls.join(), b.peerUrls.join()),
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

/** The same on every host, whatever its locale. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}

export function namesOf(things: readonly { readonly name: string }[]): string {
  return things
    .map(({ name }) => name)
    .sort()
    .join(", ");
}
