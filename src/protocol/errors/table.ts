/**
 * The errors that clients can receive, each with etcd's code and exact text.
 *
 * Names are those of etcd's client library without `Err`; errors that it lacks are named in the
 * same style. Clients match on the texts, so never change one, even if it is wrong.
 *
 * Where etcd returns Unknown although its own table declares a code (FR-31), the declared code is
 * sent. The group titles and doc comments below are published in docs/reference/errors.md.
 *
 * Covers FR-31, FR-32, WA-03 and WA-04.
 */
import { Code } from "./code.ts";
import { EtcdError } from "./error.ts";

const rows = {
  // Keys and transactions
  /** The key is empty. A key must have at least one byte. */
  EmptyKey: [Code.INVALID_ARGUMENT, "etcdserver: key is not provided"],
  /**
   * A put with `ignore_value` or `ignore_lease` refers to a key that does not exist, or a
   * transaction contains an empty operation.
   */
  KeyNotFound: [Code.INVALID_ARGUMENT, "etcdserver: key not found"],
  /** A put has both a value and `ignore_value`. Send only one of them. */
  ValueProvided: [Code.INVALID_ARGUMENT, "etcdserver: value is provided"],
  /** A put has both a lease and `ignore_lease`. Send only one of them. */
  LeaseProvided: [Code.INVALID_ARGUMENT, "etcdserver: lease is provided"],
  /**
   * The transaction, including nested transactions, has more comparisons or operations than
   * `--max-txn-ops` allows.
   */
  TooManyOps: [Code.INVALID_ARGUMENT, "etcdserver: too many operations in txn request"],
  /** One branch of the transaction writes a key twice, or deletes and writes it. */
  DuplicateKey: [Code.INVALID_ARGUMENT, "etcdserver: duplicate key given in txn request"],
  /** The header `client-api-version` is not UTF-8. */
  InvalidClientAPIVersion: [Code.INVALID_ARGUMENT, "etcdserver: invalid client api version"],
  /** The sort order or sort target of a range request is unknown. */
  InvalidSortOption: [Code.INVALID_ARGUMENT, "etcdserver: invalid sort option"],
  /**
   * Compaction has removed the revision. Read at a newer revision. To resume a watch, read the keys
   * again and watch from the revision of that read.
   */
  Compacted: [Code.OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted"],
  /** The revision does not exist yet. */
  FutureRev: [Code.OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision"],
  /**
   * The storage quota is exceeded, or a member is out of disk space or of memory for keys. See
   * [Capacity](docs/operating/capacity.md).
   */
  NoSpace: [Code.RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded"],
  /** Use Range for sorted results. */
  RangeStreamSort: [Code.UNIMPLEMENTED, "RangeStream does not support custom sort orders"],
  /** Use Range to filter by revision. */
  RangeStreamFilter: [Code.UNIMPLEMENTED, "RangeStream does not support revision filters"],

  // Any request
  /** The request is larger than `--max-request-bytes`. Split it. */
  RequestTooLarge: [Code.INVALID_ARGUMENT, "etcdserver: request is too large"],
  /** Too many requests are pending on the member. Back off and retry. */
  TooManyRequests: [Code.RESOURCE_EXHAUSTED, "etcdserver: too many requests"],
  /** The client canceled the call. */
  Canceled: [Code.CANCELLED, "etcdserver: request canceled"],
  /**
   * If the server sent this error, no leader was available in time and the write did not take
   * effect. If the client's own deadline expired, the write may or may not have taken effect.
   * Clients also report it when they cannot connect, so check the endpoints and the TLS settings.
   */
  DeadlineExceeded: [Code.DEADLINE_EXCEEDED, "context deadline exceeded"],

  // Leases
  /** The lease expired, was revoked, or never existed. */
  LeaseNotFound: [Code.NOT_FOUND, "etcdserver: requested lease not found"],
  /** The requested lease ID is in use. */
  LeaseExist: [Code.FAILED_PRECONDITION, "etcdserver: lease already exists"],
  /** The TTL is above the maximum of 9,000,000,000 seconds. */
  LeaseTTLTooLarge: [Code.OUT_OF_RANGE, "etcdserver: too large lease TTL"],
  /** The member lost leadership during a lease renewal. Retry. */
  NotPrimaryLessor: [Code.UNKNOWN, "not a primary lessor"],

  // Watches
  /**
   * Holdfast never sends this text. It ends a watch stream with the actual reason, such as
   * `Stopped`.
   */
  WatchCanceled: [Code.CANCELLED, "etcdserver: watch canceled"],
  /**
   * The watch's `range_end` is not greater than its `key`. Sent as the `cancel_reason` of the
   * watch, not as a status.
   */
  EmptyWatcherRange: [Code.UNKNOWN, "mvcc: watcher range is empty"],
  /**
   * The stream already has a watch with the requested ID. Sent as the `cancel_reason` of the watch,
   * not as a status.
   */
  WatcherDuplicateID: [Code.UNKNOWN, "mvcc: duplicate watch ID provided on the WatchStream"],

  // Members
  /** The cluster already has a member with this ID. */
  MemberExist: [Code.FAILED_PRECONDITION, "etcdserver: member ID already exist"],
  /** Another member already uses one of the peer URLs. */
  PeerURLExist: [Code.FAILED_PRECONDITION, "etcdserver: Peer URLs already exists"],
  /** The change would leave fewer started members than a quorum. Start the members first. */
  MemberNotEnoughStarted: [
    Code.FAILED_PRECONDITION,
    "etcdserver: re-configuration failed due to not enough started members",
  ],
  /** Each URL needs a scheme, a host and a port, and no path. */
  MemberBadURLs: [Code.INVALID_ARGUMENT, "etcdserver: given member URLs are invalid"],
  /** No member has this ID. The member may have been removed. */
  MemberNotFound: [Code.NOT_FOUND, "etcdserver: member not found"],
  /** Only a learner can be promoted. */
  MemberNotLearner: [Code.FAILED_PRECONDITION, "etcdserver: can only promote a learner member"],
  /** The learner is still catching up. Try again later. */
  MemberLearnerNotReady: [
    Code.FAILED_PRECONDITION,
    "etcdserver: can only promote a learner member which is in sync with leader",
  ],
  /** The cluster already has `--max-learners` learners. Promote or remove one first. */
  TooManyLearners: [Code.FAILED_PRECONDITION, "etcdserver: too many learner members in cluster"],
  /** The request was meant for another cluster. */
  ClusterIDMismatch: [Code.FAILED_PRECONDITION, "etcdserver: cluster ID mismatch"],
  /** A learner does not serve this request. Send it to a voting member. */
  NotSupportedForLearner: [Code.FAILED_PRECONDITION, "etcdserver: rpc not supported for learner"],

  // Leadership and health of the cluster
  /** The member has no leader: an election is running, or there is no quorum. */
  NoLeader: [Code.UNAVAILABLE, "etcdserver: no leader"],
  /** Only the leader serves this request. Send it to the leader. */
  NotLeader: [Code.FAILED_PRECONDITION, "etcdserver: not leader"],
  /** The leader changed during the call. A write may or may not have taken effect. */
  LeaderChanged: [Code.UNAVAILABLE, "etcdserver: leader changed"],
  /** The cluster's version is not decided yet, or too low for this call. */
  NotCapable: [Code.FAILED_PRECONDITION, "etcdserver: not capable"],
  /** The member is shutting down. Retry on another member. */
  Stopped: [Code.UNAVAILABLE, "etcdserver: server stopped"],
  /** The request did not finish in time. A write may or may not have taken effect. */
  Timeout: [Code.UNAVAILABLE, "etcdserver: request timed out"],
  /** The request timed out during a leader failure. A write may or may not have taken effect. */
  TimeoutDueToLeaderFail: [
    Code.UNAVAILABLE,
    "etcdserver: request timed out, possibly due to previous leader failure",
  ],
  /**
   * The request timed out while a peer connection was down. A write may or may not have taken
   * effect.
   */
  TimeoutDueToConnectionLost: [
    Code.UNAVAILABLE,
    "etcdserver: request timed out, possibly due to connection lost",
  ],
  /** The member lags in applying committed entries. */
  TimeoutWaitAppliedIndex: [
    Code.UNAVAILABLE,
    "etcdserver: request timed out, waiting for the applied index took too long",
  ],
  /** Leadership did not move in time. Try again. */
  TimeoutLeaderTransfer: [
    Code.UNKNOWN,
    "etcdserver: request timed out, leader transfer took too long",
  ],
  /** Too few members are connected for a safe membership change. */
  Unhealthy: [Code.UNAVAILABLE, "etcdserver: unhealthy cluster"],
  /**
   * A record is corrupt, or the members' stores have diverged. See
   * [Repair one member](docs/operating/one-member.md).
   */
  Corrupt: [Code.DATA_LOSS, "etcdserver: corrupt cluster"],
  /**
   * The member is being repaired from a peer, or is
   * [fenced](docs/operating/recovery.md#fencing). Retry on another member.
   */
  MemberQuarantined: [Code.UNAVAILABLE, "etcdserver: member is quarantined, its data is in doubt"],
  // On this exact error text, etcd's Go client retries even a write. See api/rpc/failover/.
  /**
   * The member cannot serve requests, and this request had no effect. Retry on another member.
   * etcd's Go client and the Holdfast client do so automatically.
   */
  NoConnection: [Code.UNAVAILABLE, "there is no connection available"],
  /** The target of the leadership transfer is not a voting member. */
  BadLeaderTransferee: [Code.FAILED_PRECONDITION, "etcdserver: bad leader transferee"],

  // Downgrade
  /** The cluster's version is not decided yet. */
  ClusterVersionUnavailable: [
    Code.FAILED_PRECONDITION,
    "etcdserver: cluster version not found during downgrade",
  ],
  /** Give a version as `X.Y` or `X.Y.Z`. */
  WrongDowngradeVersionFormat: [
    Code.INVALID_ARGUMENT,
    "etcdserver: wrong downgrade target version format",
  ],
  /** A downgrade can go back only one minor version at a time. */
  InvalidDowngradeTargetVersion: [
    Code.INVALID_ARGUMENT,
    "etcdserver: invalid downgrade target version",
  ],
  /** Finish or cancel the running downgrade. */
  DowngradeInProcess: [
    Code.FAILED_PRECONDITION,
    "etcdserver: cluster has a downgrade job in progress",
  ],
  /** There is no downgrade to cancel. */
  NoInflightDowngrade: [Code.FAILED_PRECONDITION, "etcdserver: no inflight downgrade job"],

  // Users, roles and tokens
  /** Add the user `root` before enabling authentication. */
  RootUserNotExist: [Code.FAILED_PRECONDITION, "etcdserver: root user does not exist"],
  /** Grant the role `root` to the user `root` before enabling authentication. */
  RootRoleNotExist: [Code.FAILED_PRECONDITION, "etcdserver: root user does not have root role"],
  /** A user with this name already exists. */
  UserAlreadyExist: [Code.FAILED_PRECONDITION, "etcdserver: user name already exists"],
  /** The user name is empty, or authentication is enabled and the request has no token. */
  UserEmpty: [Code.INVALID_ARGUMENT, "etcdserver: user name is empty"],
  /** No user has that name. */
  UserNotFound: [Code.FAILED_PRECONDITION, "etcdserver: user name not found"],
  /** A role with this name already exists. */
  RoleAlreadyExist: [Code.FAILED_PRECONDITION, "etcdserver: role name already exists"],
  /** No role has that name. */
  RoleNotFound: [Code.FAILED_PRECONDITION, "etcdserver: role name not found"],
  /** The request does not specify a role name. */
  RoleEmpty: [Code.INVALID_ARGUMENT, "etcdserver: role name is empty"],
  /** The user name or password is wrong. */
  AuthFailed: [
    Code.INVALID_ARGUMENT,
    "etcdserver: authentication failed, invalid user ID or password",
  ],
  /** The request does not specify a permission to grant. */
  PermissionNotGiven: [Code.INVALID_ARGUMENT, "etcdserver: permission not given"],
  /** The user's roles do not cover the keys, or the call needs the role `root`. */
  PermissionDenied: [Code.PERMISSION_DENIED, "etcdserver: permission denied"],
  /** The user does not have that role. */
  RoleNotGranted: [Code.FAILED_PRECONDITION, "etcdserver: role is not granted to the user"],
  /** The role does not have that permission. */
  PermissionNotGranted: [
    Code.FAILED_PRECONDITION,
    "etcdserver: permission is not granted to the role",
  ],
  /** Authentication is off, so no token is needed. */
  AuthNotEnabled: [Code.FAILED_PRECONDITION, "etcdserver: authentication is not enabled"],
  /** The token is unknown or expired. Authenticate again. */
  InvalidAuthToken: [Code.UNAUTHENTICATED, "etcdserver: invalid auth token"],
  /**
   * The change would lock `root` out, a name is too long, or a permission has an empty key range or
   * an unknown type.
   */
  InvalidAuthMgmt: [Code.INVALID_ARGUMENT, "etcdserver: invalid auth management"],
  /**
   * The user's password has changed since the token was issued, or users or roles changed during
   * the request. For a token from etcd, any change to them counts. Authenticate again.
   */
  AuthOldRevision: [Code.INVALID_ARGUMENT, "etcdserver: revision of auth store is old"],
  /** The user has no password, and must authenticate with a client certificate. */
  NoPasswordUser: [
    Code.UNKNOWN,
    "auth: authentication failed, password was given for no password user",
  ],
  /**
   * This member cannot issue tokens, because its `--auth-token` has no `priv-key`. Authenticate
   * with a member that has the private key.
   */
  TokenVerifyOnly: [Code.UNKNOWN, "auth: token signing attempted with verify-only key"],
  /** The password is longer than the maximum of 72 bytes. */
  PasswordTooLong: [Code.UNKNOWN, "bcrypt: password length exceeds 72 bytes"],

  // Election and lock
  /** The caller is no longer the leader of this election. */
  ElectionNotLeader: [Code.UNKNOWN, "election: not leader"],
  /** The election has no leader now. */
  ElectionNoLeader: [Code.UNKNOWN, "election: no leader"],
  /** Send the leader key that Campaign returned. */
  MissingLeaderKey: [Code.UNKNOWN, '"leader" field must be provided'],
  /** The lease expired or was revoked while a `Lock` or `Campaign` call was waiting. */
  SessionExpired: [Code.UNKNOWN, "mutex: session is expired"],
  /**
   * A lock that was requested with `tryOnly` is held by another session. This error comes from the
   * client library, never from the server.
   */
  Locked: [Code.ABORTED, "mutex: Locked by another session"],

  // Health
  /** A gRPC health check asked about an unknown service. */
  UnknownService: [Code.NOT_FOUND, "unknown service"],

  // JSON gateway
  /** The JSON gateway has no such path. */
  GatewayNotFound: [Code.NOT_FOUND, "Not Found"],
  /** The JSON gateway accepts only POST requests. */
  GatewayMethodNotAllowed: [Code.UNIMPLEMENTED, "Method Not Allowed"],
  /** Requests over the gateway are not authenticated by certificate. Send a token. */
  GatewayCommonName: [
    Code.INVALID_ARGUMENT,
    "CommonName of client sending a request against gateway " +
      "will be ignored and not used as expected",
  ],

  // Malformed requests
  /** The action of a Downgrade request is unknown. */
  UnknownMethod: [Code.UNKNOWN, "etcdserver: unknown method"],
  /** The action or alarm type of an Alarm request is unknown. */
  InvalidAlarm: [Code.INVALID_ARGUMENT, "etcdserver: invalid alarm"],
  /**
   * A comparison of a transaction has an unknown operator or target, or an operand other than zero
   * in the field of another target, such as `mod_revision` with the target `VERSION`. Nothing was
   * written.
   */
  InvalidCompare: [
    Code.INVALID_ARGUMENT,
    "etcdserver: invalid comparison: unknown result or target, or the operand of another target",
  ],
  /** The request is not a protobuf message of the called method's type. */
  MalformedRequest: [
    Code.INTERNAL,
    "grpc: error unmarshalling request: proto: cannot parse invalid wire-format data",
  ],
} as const satisfies Record<string, readonly [Code, string]>;

export type ErrorId = keyof typeof rows;

export const errors: Readonly<Record<ErrorId, EtcdError>> = Object.fromEntries(
  Object.entries(rows).map(([id, [code, message]]) => [id, new EtcdError(id, code, message)]),
) as Record<ErrorId, EtcdError>;
