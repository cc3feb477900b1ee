/**
 * Classifies errors by whether the request may have taken effect and how to react. Calls, watches,
 * sessions and patterns all use this table.
 *
 * An error is looked up by its text first, because etcd 3.4 to 3.7 send some texts with different
 * codes, and by its code otherwise. etcd's Go client retries less: only reads after UNAVAILABLE,
 * and any call that was not sent, reached a learner or had its token refused.
 */
import { Code, errors, PREFIX_QUOTA_EXCEEDED, RATE_QUOTA_EXCEEDED } from "#errors";
import { ClientError } from "./error.ts";

export type Remedy =
  /** Get a new token, and send the request again. A call fails after LOGINS_MAX such logins. */
  | "login"
  /** Like "login", but without a retry limit, since any user or role change outdates a token. */
  | "refresh"
  /** Try another member. A call does so if the request had no effect or is repeatable. */
  | "failover"
  /** Wait, and send the request again. */
  | "wait"
  /**
   * The server or client is overloaded. A single call fails, to avoid adding load. Watches and
   * patterns such as locks try again after a pause.
   */
  | "later"
  /**
   * Report the error to the caller of a single call or `withLock`. Long-running operations retry
   * instead, since an operator may fix the cause.
   */
  | "report"
  /** Never retry: the request or its user is at fault, or the caller has canceled it. */
  | "stop";

export interface Meaning {
  /** Whether the attempt that ended with this error may have changed the store, or still may. */
  readonly effect: "none" | "possible";
  readonly remedy: Remedy;
}

const refused = (remedy: Remedy): Meaning => ({ effect: "none", remedy });
const unknown = (remedy: Remedy): Meaning => ({ effect: "possible", remedy });

/** Meanings by the prefix of the error message. */
const BY_TEXT: readonly (readonly [string, Meaning])[] = [
  [errors.InvalidAuthToken.message, refused("login")],
  [errors.UserEmpty.message, refused("login")],
  [errors.AuthOldRevision.message, refused("refresh")],
  // Early releases of etcd 3.4 and 3.5 send this internal error text as is, with code UNKNOWN.
  ["auth: revision in header is old", refused("refresh")],

  // This error has code UNAVAILABLE in etcd 3.4 and 3.5, and FAILED_PRECONDITION in later releases.
  [errors.NotSupportedForLearner.message, refused("failover")],
  [errors.MemberQuarantined.message, refused("failover")],
  // etcd sends these as UNKNOWN, while the leader changes.
  ["raft proposal dropped", refused("failover")],
  [errors.NotPrimaryLessor.message, refused("failover")],
  [errors.Timeout.message, unknown("failover")],
  // A gRPC proxy had nowhere to send the request.
  ["there is no address available", refused("failover")],
  ["there is no connection available", refused("failover")],
  // The server, or a proxy on the way, broke off the call.
  ["stream terminated by RST_STREAM", unknown("failover")],
  ["server closed the stream without sending trailers", unknown("failover")],

  [RATE_QUOTA_EXCEEDED, refused("wait")],
  // etcd sends "too many requests" with code UNKNOWN.
  [errors.TooManyRequests.message, refused("later")],
  ["holdfast: the member is near its memory limit", refused("later")],
  // The client's own queues are full.
  ["too many calls are waiting", refused("later")],

  // etcd applies the write that crosses its space quota, and then reports that it is full.
  [errors.NoSpace.message, unknown("report")],
  [PREFIX_QUOTA_EXCEEDED, refused("report")],
  ["holdfast: too many leases", refused("report")],
  ["holdfast: this client has too many open", refused("report")],

  ["holdfast: nothing was written", refused("stop")],
  ["trying to send message larger than max", refused("stop")],
  // Either the request or the response was too large, and the text does not say which.
  ["grpc: received message larger than max", unknown("stop")],
  ["grpc: trying to send message larger than max", unknown("stop")],
];

const BY_CODE: Readonly<Record<Code, Meaning>> = {
  [Code.OK]: unknown("report"),
  // Only the caller's own cancellation has this code. See `receivedError`.
  [Code.CANCELLED]: unknown("stop"),
  [Code.UNKNOWN]: unknown("report"),
  [Code.INVALID_ARGUMENT]: refused("stop"),
  [Code.DEADLINE_EXCEEDED]: unknown("failover"),
  [Code.NOT_FOUND]: refused("report"),
  [Code.ALREADY_EXISTS]: refused("report"),
  [Code.PERMISSION_DENIED]: refused("stop"),
  [Code.RESOURCE_EXHAUSTED]: unknown("report"),
  [Code.FAILED_PRECONDITION]: refused("report"),
  [Code.ABORTED]: unknown("report"),
  [Code.OUT_OF_RANGE]: refused("stop"),
  [Code.UNIMPLEMENTED]: refused("stop"),
  [Code.INTERNAL]: unknown("report"),
  [Code.UNAVAILABLE]: unknown("failover"),
  [Code.DATA_LOSS]: unknown("failover"),
  [Code.UNAUTHENTICATED]: refused("stop"),
};

/**
 * Classifies an error. `canLogIn` says whether the client has a password. Without one it cannot
 * replace a refused auth token, so that error is not retried.
 */
export function meaningOf(error: unknown, canLogIn: boolean): Meaning {
  if (!(error instanceof ClientError)) return unknown("stop");
  const row = BY_TEXT.find(([start]) => error.message.startsWith(start));
  const { effect, remedy } = row?.[1] ?? BY_CODE[error.code] ?? BY_CODE[Code.UNKNOWN];
  return {
    effect: error.isUnprocessed ? "none" : effect,
    remedy: needsToken(remedy) && !canLogIn ? "stop" : remedy,
  };
}

export function needsToken(remedy: Remedy): boolean {
  return remedy === "login" || remedy === "refresh";
}

/** Whether the error goes away without intervention. */
export function isTransient(remedy: Remedy): boolean {
  return remedy !== "report" && remedy !== "stop";
}

/** Whether a request rate quota refused the call. It had no effect, and may be sent again. */
export function isOverRate(error: unknown): boolean {
  return meaningOf(error, false).remedy === "wait";
}

/**
 * Converts a status from the server into an error. etcd cancels a call when its deadline passes on
 * the server or when the member stops, and etcd 3.4 reports both as UNKNOWN. Neither case may be
 * mistaken for a cancellation by the caller.
 */
export function receivedError(
  code: Code,
  text: string,
  call: {
    readonly endpoint: string;
    readonly isPastDeadline: boolean;
    readonly isUnprocessed?: boolean;
  },
): ClientError {
  const { message: timedOut } = errors.DeadlineExceeded;
  const isCancelled =
    code === Code.CANCELLED || (code === Code.UNKNOWN && /^\S+( request)? cancell?ed$/.test(text));
  if (text === timedOut || (isCancelled && call.isPastDeadline)) {
    return new ClientError(Code.DEADLINE_EXCEEDED, timedOut, call);
  }
  return new ClientError(isCancelled ? Code.UNAVAILABLE : code, text, call);
}
