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

/**
 * The path of the cluster report on the client port. Paths under /health respond even if the member
 * has no leader.
 */
export const CLUSTER_REPORT_PATH = "/health/cluster";

/** The reason in a standby's /health. It must not change: tools recognize standbys by this text. */
export const STANDBY_REASON = "this host is a standby and has no member";

export const FINDING = unknown.assert<Finding>((value) => parseFindings([value]).length === 1);

/** A member's view of its connection to one peer. */
export type LinkReport = Infer<typeof LINK>;
const LINK = object({
  id: hexId,
  isConnected: boolean,
  /** Why the member's last dial failed, if it is not connected. */
  error: string.optional(),
  roundTripSeconds: number.optional(),
  /** The peer's clock minus the reporting member's clock. */
  clockSeconds: number.optional(),
});

export type MemberState = Infer<typeof MEMBER_STATE>;
const MEMBER_STATE = object({
  id: hexId,
  /** Why the member's /health check fails. Missing if the check passes. */
  failure: string.optional(),
  /** Whether the member has stopped applying committed entries, as with a hung disk. */
  isNotApplying: boolean.optional(),
  /**
   * The member's Raft and storage status. Missing if the member runs etcd and has had no leader
   * since it started.
   */
  status: object({
    /** The etcd version that the member reports. */
    version: string,
    /** The leader's ID. Missing if the member knows of no leader. */
    leader: hexId.optional(),
    isLearner: boolean,
    term: count,
    committed: count,
    applied: count,
    revision: count,
    isCompacted: boolean,
    /** How many of the stored revisions are not current values. Missing before 0.9.0. */
    historyPercent: count.optional(),
    /** Missing if the member's release lacks --auto-compaction-mode=space. */
    compactsForSpace: boolean.optional(),
    dbBytes: count,
    inUseBytes: count,
    /** The storage quota; 0 if there is none or it is unknown. */
    quotaBytes: count,
    /** What counts toward the quota. If it is missing, `inUseBytes` does. */
    quotaUsedBytes: count.optional(),
  }).optional(),
  links: array(LINK),
  fsyncSeconds: number.optional(),
  electionTimeoutMs: number.optional(),
  /** On a replica: the time since it last had every committed write. */
  lagSeconds: number.optional(),
  leaderPriority: number.optional(),
  isLeaderHeld: boolean.optional(),
  /**
   * The process's start time and release. /metrics and /version have them too, but
   * --listen-client-http-urls may put those pages on a port that the caller does not know.
   */
  process: object({ startSeconds: number, release: string }).optional(),
  /**
   * The peer URLs in the member's flags. Missing if its entry in the member list is updated
   * automatically.
   */
  peerUrls: array(string).optional(),
});

/** The part of a health report that the host's agent provides. */
export type AgentState = Infer<typeof AGENT_STATE>;
const AGENT_STATE = object({
  /** The names of the hosts that respond to this agent. */
  reaches: array(string),
  /** Set while no member runs. `state` is "empty", "starting" or "stopped"; `note` says why. */
  idle: object({ state: string, note: string.optional() }).optional(),
  voterZones: array(string),
  /** The names of the hosts that are ready to replace a voter. */
  standbys: array(string),
  /** The name of the host that `fleet restart` is currently restarting. */
  restarting: string.optional(),
  /** The IDs of the new learners that are starting or catching up. */
  joining: array(string).optional(),
  /** The names of the drained hosts that respond and have no member. */
  drained: array(string).optional(),
  /** Whether the fleet is moving a voter to a zone with fewer voters, or is about to. */
  isSpreading: boolean.optional(),
  /**
   * Whether a restart, drain or switchover is in progress, any of which may move the leadership.
   */
  mayMoveLeader: boolean.optional(),
});

export const HEALTH_REPORT = {
  /**
   * Set if the member provides no health report, so that the client that checks health built this
   * one from the member's other responses.
   */
  isPartial: boolean.optional(),
  place: object({
    runner: oneOf(...RUNNERS),
    isFleet: boolean,
    namespace: string.optional(),
  }).optional(),
  /** The state of the host's member. Missing on a standby, which has no member. */
  member: MEMBER_STATE.optional(),
  agent: AGENT_STATE.optional(),
  /** On a standby: the client URLs that its member would advertise. */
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
  /** Whether the host's client URL serves only gRPC, and closes HTTP connections. */
  isGrpcOnly: boolean.optional(),
  /** Why no member runs, according to the host's agent. Set only if the agent responds. */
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
  /** The standby's peer URLs. */
  peerUrls: array(string).optional(),
  /** Whether the host ran a voter that the fleet removed because it stayed down. */
  wasVoter: boolean.optional(),
  /** A lower bound on the clock difference between this standby and the member `peer`. */
  skew: object({ peer: string, seconds: number }).optional(),
});

export type ClusterReport = Infer<typeof CLUSTER_REPORT>;
export const CLUSTER_REPORT = object({
  members: array(REPORTED_MEMBER),
  standbys: array(REPORTED_STANDBY),
  /**
   * The active alarms. `alarm` is a name such as NOSPACE. A `memberId` of "0" means all members.
   * `isScoped` is set if the other members are not affected.
   */
  alarms: array(object({ memberId: hexId, alarm: string, isScoped: boolean.optional() })),
  /** Findings from comparing data that the cluster report omits, such as the hosts' settings. */
  findings: array(FINDING),
});
