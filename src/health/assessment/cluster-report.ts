/**
 * The formats of a host's health report and of the cluster report, in which one member collects the
 * reports of all hosts. Different releases exchange both as JSON, so the only allowed change is to
 * add optional fields.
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

/** Served on the client port. Paths under /health respond even if the member has no leader. */
export const CLUSTER_REPORT_PATH = "/health/cluster";

/** The reason in a standby's /health. It must not change: tools recognize standbys by this text. */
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
  /** The member has stopped applying committed entries, as with a hung disk. Since 0.6.0. */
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
    /** 0 if there is no quota, or if the quota is unknown. */
    quotaBytes: count,
  }).optional(),
  links: array(LINK),
  fsyncSeconds: number.optional(),
  electionTimeoutMs: number.optional(),
  /** On a replica: the time since it last had every committed write. */
  lagSeconds: number.optional(),
  leaderPriority: number.optional(),
  isLeaderHeld: boolean.optional(),
  /**
   * Repeats values from /metrics and /version, which --listen-client-http-urls may put on a port
   * that the caller does not know.
   */
  process: object({ startSeconds: number, release: string }).optional(),
  /**
   * The peer URLs in the member's flags. Missing if its entry in the member list is updated
   * automatically.
   */
  peerUrls: array(string).optional(),
});

/** The part of a health report that the host's agent provides. Since 0.6.0. */
export type AgentState = Infer<typeof AGENT_STATE>;
const AGENT_STATE = object({
  /** The names of the hosts that respond to this agent. */
  reaches: array(string),
  /** Set while no member runs. `state` is "empty", "starting" or "stopped"; `note` says why. */
  idle: object({ state: string, note: string.optional() }).optional(),
  voterZones: array(string),
  /** The names of the hosts that are ready to replace a voter. */
  standbys: array(string),
  /** The name of the host whose turn it is in `fleet restart`. */
  restarting: string.optional(),
  /** The IDs of the new learners that are starting or catching up. */
  joining: array(string).optional(),
  /** The names of the drained hosts that respond and have no member. */
  drained: array(string).optional(),
  /** The fleet is moving a voter to a zone with fewer voters, or is about to. */
  isSpreading: boolean.optional(),
  /** A restart, a drain or a switchover is in progress, and may move the leadership. */
  mayMoveLeader: boolean.optional(),
});

export const HEALTH_REPORT = {
  /** The caller built this report as a fallback, because the member provides none. */
  isPartial: boolean.optional(),
  place: object({
    runner: oneOf(...RUNNERS),
    isFleet: boolean,
    namespace: string.optional(),
  }).optional(),
  /** Missing on a standby. */
  member: MEMBER_STATE.optional(),
  agent: AGENT_STATE.optional(),
  /** On a standby: the client URLs that its member would advertise. Since 0.6.0. */
  clientUrls: array(string).optional(),
  /**
   * Findings that keep the member from taking part in the cluster normally. Anyone may read these.
   */
  faults: array(FINDING),
  /** The host's findings other than `faults`. */
  findings: array(FINDING),
};
export type HealthReport = Infer<typeof REPORT>;
const REPORT = object(HEALTH_REPORT);

/**
 * Why a host's own report is missing.
 *
 * - down: the member is known not to run, for example because the connection was refused.
 * - silent: nothing answered, so the host may be down or only cut off.
 * - foreign: a member of another cluster answered. `text` identifies that member.
 * - old: it runs a release that provides no report. `text` is the release.
 * - unreadable: it runs, but its report could not be fetched or understood.
 * - tls: it runs, but the TLS handshake with the client that checks health fails.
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
  /** The host ran a voter, which the fleet removed because it stayed down. */
  wasVoter: boolean.optional(),
  /** A lower bound on the clock difference between this standby and the member `peer`. */
  skew: object({ peer: string, seconds: number }).optional(),
});

export type ClusterReport = Infer<typeof CLUSTER_REPORT>;
export const CLUSTER_REPORT = object({
  members: array(REPORTED_MEMBER),
  standbys: array(REPORTED_STANDBY),
  /** `memberId` is "0" for all members, and `alarm` a name such as NOSPACE. */
  alarms: array(object({ memberId: hexId, alarm: string })),
  /** Findings from comparing data that the cluster report omits, such as the hosts' settings. */
  findings: array(FINDING),
});
