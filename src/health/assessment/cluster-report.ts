/**
 * A host's report on its own health, and the picture: the reports of all hosts, as one member has
 * collected them. Both travel as JSON between releases, so fields may only be added, as optional.
 */
import { type Finding, parseFindings, RUNNERS } from "#runbook";
import {
  array,
  boolean,
  count,
  hexId,
  type Infer,
  number,
  object,
  oneOf,
  string,
  unknown,
} from "#schema";

/** On the client port. It is below /health, where a member without a leader responds too. */
export const CLUSTER_REPORT_PATH = "/health/cluster";

/** The reason in a standby's /health. Tools know a standby by it, so it must not change. */
export const STANDBY_REASON = "this host is a standby and has no member";

export const FINDING = unknown.assert<Finding>((value) => parseFindings([value]).length === 1);

/** What a member knows of its connection to another. */
export type LinkReport = Infer<typeof LINK>;
const LINK = object({
  id: hexId,
  isConnected: boolean,
  roundTripSeconds: number.optional(),
  /** The other member's clock minus this one's. */
  clockSeconds: number.optional(),
});

export type MemberState = Infer<typeof MEMBER_STATE>;
const MEMBER_STATE = object({
  id: hexId,
  /** Why its /health fails. Missing if it passes. */
  failure: string.optional(),
  /** It has long applied none of the committed entries, as with a hung disk. Since 0.6.0. */
  isNotApplying: boolean.optional(),
  /** Missing for an earlier release that has had no leader since its start. */
  status: object({
    /** The etcd version that it reports. */
    version: string,
    /** Missing if it knows no leader. */
    leader: hexId.optional(),
    isLearner: boolean,
    term: count,
    committed: count,
    applied: count,
    revision: count,
    isCompacted: boolean,
    dbBytes: count,
    inUseBytes: count,
    /** 0 if there is none, or if it is not known. */
    quotaBytes: count,
  }).optional(),
  links: array(LINK),
  fsyncSeconds: number.optional(),
  electionTimeoutMs: number.optional(),
  /** On a replica: the time since it last had every committed write. */
  lagSeconds: number.optional(),
  leaderPriority: number.optional(),
  isLeaderHeld: boolean.optional(),
  /** As on /metrics and /version, which --listen-client-http-urls moves to another port. */
  process: object({ startSeconds: number, release: string }).optional(),
  /** The peer URLs that its flags advertise, unless it keeps the member list up to date itself. */
  peerUrls: array(string).optional(),
});

/** What a host's agent adds. Since 0.6.0. */
export type AgentState = Infer<typeof AGENT_STATE>;
const AGENT_STATE = object({
  /** The names of the hosts that respond to it. */
  reaches: array(string),
  /** While it runs no member: "empty", "starting" or "stopped", and what it waits for. */
  idle: object({ state: string, note: string.optional() }).optional(),
  voterZones: array(string),
  /** The names of the hosts that are ready to take a voter's seat. */
  standbys: array(string),
  /** The name of the host whose turn it is in `fleet restart`. */
  restarting: string.optional(),
  /** The IDs of the new learners that are starting or catching up. */
  joining: array(string).optional(),
  /** The names of the drained hosts that respond and have no member. */
  drained: array(string).optional(),
  /** The fleet is moving a vote to a zone that has fewer, or is about to. */
  isSpreading: boolean.optional(),
  /** A restart, a drain or a switchover is in progress, and may move the leadership. */
  mayMoveLeader: boolean.optional(),
});

export const HEALTH_REPORT = {
  /** It was put together from outside, for a member that makes none. */
  isPartial: boolean.optional(),
  place: object({
    runner: oneOf(...RUNNERS),
    isFleet: boolean,
    namespace: string.optional(),
  }).optional(),
  /** Missing on a standby. */
  member: MEMBER_STATE.optional(),
  agent: AGENT_STATE.optional(),
  /** Those that a standby would advertise. Since 0.6.0. */
  clientUrls: array(string).optional(),
  /** Why the member does not take part in the cluster as it should. Anyone may read these. */
  faults: array(FINDING),
  /** All its other findings. */
  findings: array(FINDING),
};
export type HealthReport = Infer<typeof REPORT>;
const REPORT = object(HEALTH_REPORT);

/**
 * Why a host's own report is missing.
 *
 * - down: the host said that the member does not run, as by refusing the connection.
 * - silent: nothing answered, so the host may be down or only cut off.
 * - foreign: a member of another cluster answered. `text` names it.
 * - old: it runs a release that makes no report. `text` names it.
 * - unreadable: it runs, but its report could not be fetched or understood.
 * - tls: it runs, but the TLS handshake with the reader of the picture fails.
 */
export type Absence = Infer<typeof ABSENCE>;
const ABSENCE = object({
  kind: oneOf("down", "silent", "foreign", "old", "unreadable", "tls"),
  text: string,
  /** Its client URL serves gRPC, and closes HTTP connections. */
  isGrpcOnly: boolean.optional(),
  /** The member is down, but its agent responds. */
  idle: AGENT_STATE.shape.idle,
});

const HOST = {
  name: string,
  zone: string.optional(),
  report: REPORT.optional(),
  absence: ABSENCE.optional(),
};

export type ReportedMember = Infer<typeof REPORTED_MEMBER>;
const REPORTED_MEMBER = object({
  ...HOST,
  id: hexId,
  peerUrls: array(string),
  clientUrls: array(string),
  isLearner: boolean,
  isReplica: boolean.optional(),
});

export type ReportedStandby = Infer<typeof REPORTED_STANDBY>;
const REPORTED_STANDBY = object({
  ...HOST,
  /** Since 0.7.0. */
  peerUrls: array(string).optional(),
  /** The fleet removed its member, a voter, as dead. */
  wasVoter: boolean.optional(),
  /** The least difference between its clock and that of the member `peer`. */
  skew: object({ peer: string, seconds: number }).optional(),
});

export type ClusterReport = Infer<typeof CLUSTER_REPORT>;
export const CLUSTER_REPORT = object({
  members: array(REPORTED_MEMBER),
  standbys: array(REPORTED_STANDBY),
  /** `memberId` is "0" for all members, and `alarm` a name such as NOSPACE. */
  alarms: array(object({ memberId: hexId, alarm: string })),
  /** What the collector found by comparing things that the picture leaves out, such as settings. */
  findings: array(FINDING),
});
