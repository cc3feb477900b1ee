/**
 * The policy that each gRPC method declares with its handler. The admission checks, the audit log,
 * the load meter and the JSON gateway all read the policy, so none needs its own list of methods.
 */
import type { MethodAudit } from "#audit/call-fields";
import { MalformedError } from "#base";
import type { Method, ServerCall } from "#grpc";

/** Who may call a method. "handler" leaves the check to the handler or the apply step. */
type Requirement = "handler" | "user" | "root";

/**
 * What a call needs in order to be served, which decides whether it can be forwarded. A call may be
 * restarted elsewhere while it waits for a proposal or linearizable read. A forwardable handler
 * must therefore have no side effects before the last such wait.
 */
export type Scope =
  /** The call is administrative, or concerns the member that was dialed. It is never forwarded. */
  | "member"
  /** Any member can answer the call from its own store, without a quorum. */
  | "store"
  /** The call needs a quorum, and is safe to run twice. */
  | "read"
  | "write";

export interface Policy {
  /** Who may call the method while authentication is on. */
  readonly caller: Requirement | ((request: Buffer) => Requirement);
  /** Whether a learner serves the method. As in etcd, it serves very few (FR-25). */
  readonly isServedByLearner: boolean | ((request: Buffer) => boolean);
  /**
   * Whether a quarantined member serves the method. "served" is only for methods that are needed to
   * examine or repair the member. "served if cluster-wide" methods are served under a cluster-wide
   * alarm, when the client has no healthy member to turn to.
   */
  readonly inQuarantine: "refused" | "served" | "served if cluster-wide";
  readonly scope: Scope | ((request: Buffer) => Scope);
  /**
   * Whether the handler works by making internal calls, as Lock does. Such a handler always runs on
   * this member, and only its internal calls are forwarded.
   */
  readonly hasSteps?: boolean;
  /** Whether requests carry a password. If so, a TLS request needs a verified peer. */
  readonly hasPassword?: boolean;
  /**
   * Whether calls count toward the user's request rate. False for administration, and for methods
   * that renew or release something, such as a lease or a lock.
   */
  readonly isRateLimited: boolean;
  /**
   * Whether calls are queued fairly by client while the member is busy. False for probes and
   * administration.
   */
  readonly isScheduled: boolean;
  /**
   * How long a call may stay open:
   * - "short": its duration counts as load, and a slow call is logged.
   * - "long": its duration depends on clients, as for a lock, and does not count as load.
   * - "endless": like "long", but it never finishes by itself, so a stopping member must end it.
   */
  readonly duration: "short" | "long" | "endless";
  readonly audit: MethodAudit;
  /** The method's paths in the JSON gateway, without the version prefix: "kv/put". */
  readonly gateway: readonly string[];
}

/** The most restrictive policy, used for administration. Other methods override parts of it. */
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
 * The policy of a bidirectional stream. Such streams are exempt from rate limits and fair queueing,
 * because etcd's clients do not reopen a stream that was refused. The handler authorizes the caller
 * as messages arrive.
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

/** A method whose handler is wrapped in the checks that its policy requires. */
export type ServedMethod = Method & { readonly policy: Policy };
/** Methods by their full gRPC path. */
export type ServedMethods = ReadonlyMap<string, ServedMethod>;

export function wantsLeader(call: ServerCall): boolean {
  return call.metadata("hasleader") === "true";
}

export function scopeOf({ scope }: Policy, request: Buffer): Scope {
  try {
    return typeof scope === "string" ? scope : scope(request);
  } catch (error) {
    // Serve a malformed request locally, so that the handler reports the error.
    if (error instanceof MalformedError) return "member";
    throw error;
  }
}

/** Whether the handler always runs locally, and itself forwards its work during an outage. */
export function forwardsItself({ duration, hasSteps }: Policy): boolean {
  return duration === "endless" || hasSteps === true;
}
