/**
 * What a method declares beside its handler. The guards, the audit log, the load meter and the JSON
 * gateway read it from there, and keep no list of methods.
 */
import type { MethodAudit } from "#audit/call-fields";
import { MalformedError } from "#base";
import type { Method, ServerCall } from "#grpc";

/** "handler": anyone, unless the handler or the apply step denies it. */
type Requirement = "handler" | "user" | "root";

/**
 * What a call needs, and so whether another member can serve it. One that can must have no effect
 * before its last proposal or linearizable read, since it may start over from there.
 */
export type Scope =
  /** It concerns the member that was dialed, or is administration. It stays there. */
  | "member"
  /** Any store can answer it, without a quorum. */
  | "store"
  /** It needs a quorum, and may run twice. */
  | "read"
  | "write";

export interface Policy {
  /** Who may call it while authentication is on. */
  readonly caller: Requirement | ((request: Buffer) => Requirement);
  /** As in etcd, a learner serves almost nothing (FR-25). */
  readonly isServedByLearner: boolean | ((request: Buffer) => boolean);
  /**
   * "served" only if it is needed to examine or repair a member whose data is in doubt.
   * "served if cluster-wide": refused only where the client can turn to a healthy member.
   */
  readonly inQuarantine: "refused" | "served" | "served if cluster-wide";
  readonly scope: Scope | ((request: Buffer) => Scope);
  /** It is made of other calls. It stays on this member, and those are forwarded. */
  readonly hasSteps?: boolean;
  /** If it arrived over TLS, it is not forwarded without TLS. */
  readonly hasPassword?: boolean;
  /**
   * Counts toward its user's request rate. Not for a method that keeps or releases what a client
   * holds, nor for administration.
   */
  readonly isRateLimited: boolean;
  /** Waits for its client's turn while the member is busy. Not for probes or administration. */
  readonly isScheduled: boolean;
  /**
   * "short": its time counts as load, and a slow call is logged. "long": it waits for another
   * client, or for as long as its own likes, so its time is no load. "endless": as "long", and
   * only its client ends it, so a stopping member must.
   */
  readonly duration: "short" | "long" | "endless";
  readonly audit: MethodAudit;
  /** Its paths in the JSON gateway, without the version prefix: "kv/put". */
  readonly gateway: readonly string[];
}

/** The policy of administration, which allows the least. A method overrides what differs. */
export const ROOT_ONLY = {
  kind: "unary",
  caller: "root",
  isServedByLearner: false,
  inQuarantine: "refused",
  scope: "member",
  isRateLimited: false,
  isScheduled: false,
  duration: "short",
} as const;

/**
 * The policy of a bidirectional stream. It is neither limited nor scheduled, since etcd's clients
 * do not reopen a stream after a refusal. `caller` is checked for each message.
 */
export const ENDLESS_STREAM = {
  kind: "stream",
  caller: "handler",
  isServedByLearner: false,
  inQuarantine: "refused",
  scope: "store",
  isRateLimited: false,
  isScheduled: false,
  duration: "endless",
} as const;

/** A method behind its guards. */
export type ServedMethod = Method & { readonly policy: Policy };
/** By full path. */
export type ServedMethods = ReadonlyMap<string, ServedMethod>;

export function wantsLeader(call: ServerCall): boolean {
  return call.metadata("hasleader") === "true";
}

export function scopeOf({ scope }: Policy, request: Buffer): Scope {
  try {
    return typeof scope === "string" ? scope : scope(request);
  } catch (error) {
    // The handler reports it.
    if (error instanceof MalformedError) return "member";
    throw error;
  }
}

/** Whether the handler runs even on a member that forwards, and passes its work on. */
export function forwardsItself({ duration, hasSteps }: Policy): boolean {
  return duration === "endless" || hasSteps === true;
}
