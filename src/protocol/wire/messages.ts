/**
 * Hot-path messages as plain objects. Field names follow etcd's .proto files in camelCase.
 *
 * Keys are one-byte strings (base/latin1) and values are Buffers. Revisions, indexes and terms are
 * numbers; lease, member and cluster IDs are bigint (0n = none). A client's number above 2^53 is
 * rounded, which is harmless because it is only used in comparisons.
 *
 * An `EncodedKeyValue` is a marshalled mvccpb.KeyValue. The store encodes a pair once, when it is
 * written; reads, watch events and snapshots pass the bytes on as they are.
 */
import type { Key } from "#base";
import type { StateDigest } from "./state-digest.ts";

export type EncodedKeyValue = Buffer;

export interface KeyValue {
  key: Key;
  createRevision: number;
  modRevision: number;
  version: number;
  value: Buffer;
  lease: bigint;
}

/** Identifies the member that served a request, and the state of its store. */
export interface ResponseHeader {
  /** The ID of the cluster. */
  clusterId: bigint;
  /** The ID of the member that responded. */
  memberId: bigint;
  /** The store's revision when the request was served. */
  revision: number;
  /** The member's Raft term, which increases with each election. */
  raftTerm: number;
  /** The leader that the member knows of. Only servers of version 3.8 or later send it. */
  leaderId?: bigint;
}

export const SortOrder = { NONE: 0, ASCEND: 1, DESCEND: 2 } as const;
export const SortTarget = { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 } as const;

export interface RangeRequest {
  key: Key;
  /** The exclusive end of the key range. "" selects only `key`, and "\0" all keys from `key` on. */
  rangeEnd: Key;
  limit: number;
  revision: number;
  sortOrder: number;
  sortTarget: number;
  serializable: boolean;
  keysOnly: boolean;
  countOnly: boolean;
  minModRevision: number;
  maxModRevision: number;
  minCreateRevision: number;
  maxCreateRevision: number;
}

export interface RangeResponse {
  /**
   * The revision for the response header. rpc/ fills in the other header fields, except inside a
   * transaction, where only the revision is sent.
   */
  revision: number;
  kvs: EncodedKeyValue[];
  more: boolean;
  count: number;
}

export interface PutRequest {
  key: Key;
  value: Buffer;
  lease: bigint;
  prevKv: boolean;
  ignoreValue: boolean;
  ignoreLease: boolean;
}

export interface PutResponse {
  revision: number;
  prevKv: EncodedKeyValue | undefined;
}

export interface DeleteRangeRequest {
  key: Key;
  rangeEnd: Key;
  prevKv: boolean;
}

export interface DeleteRangeResponse {
  revision: number;
  deleted: number;
  prevKvs: EncodedKeyValue[];
}

export const CompareResult = { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 } as const;
export const CompareTarget = { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 } as const;

export interface Compare {
  result: number;
  target: number;
  key: Key;
  rangeEnd: Key;
  /**
   * The operand as sent, or `undefined` if the oneof is unset. An operand that does not match
   * `target` is treated as zero (TX-08).
   */
  operand:
    | { kind: "version" | "createRevision" | "modRevision"; value: number }
    | { kind: "value"; value: Buffer }
    | { kind: "lease"; value: bigint }
    | undefined;
}

export type RequestOp =
  | { kind: "range"; range: RangeRequest }
  | { kind: "put"; put: PutRequest }
  | { kind: "deleteRange"; deleteRange: DeleteRangeRequest }
  | { kind: "txn"; txn: TxnRequest }
  /** The operation's oneof was not set. Validation rejects such a transaction (TX-03). */
  | { kind: "none" };

export interface TxnRequest {
  compare: Compare[];
  success: RequestOp[];
  failure: RequestOp[];
}

export type ResponseOp =
  | { kind: "range"; range: RangeResponse }
  | { kind: "put"; put: PutResponse }
  | { kind: "deleteRange"; deleteRange: DeleteRangeResponse }
  | { kind: "txn"; txn: TxnResponse };

export interface TxnResponse {
  /** The header's revision; 0 in a nested transaction, for which etcd sends an empty header. */
  revision: number;
  succeeded: boolean;
  responses: ResponseOp[];
}

export interface CompactionRequest {
  revision: number;
  physical: boolean;
}

export interface LeaseGrantRequest {
  ttlSeconds: number;
  id: bigint;
}

export interface LeaseRevokeRequest {
  id: bigint;
}

/**
 * The response to a grant or a keep-alive. For a keep-alive, `ttlSeconds` 0 means that the lease is
 * unknown or expired (LE-04).
 */
export interface LeaseGrantResponse {
  id: bigint;
  ttlSeconds: number;
}

/** leasepb.Lease, as stored. */
export interface LeaseRecord {
  id: bigint;
  ttlSeconds: number;
  remainingTtlSeconds: number;
}

/** etcdserverpb.LeaseCheckpoint. */
export interface LeaseCheckpoint {
  id: bigint;
  remainingTtlSeconds: number;
}

export const AlarmAction = { GET: 0, ACTIVATE: 1, DEACTIVATE: 2 } as const;
/** TIME_TRAVEL is a Holdfast extension: the member's disk was rolled back. */
export const AlarmType = { NONE: 0, NOSPACE: 1, CORRUPT: 2, TIME_TRAVEL: 2002 } as const;

export interface AlarmRequest {
  action: number;
  memberId: bigint;
  alarm: number;
  /** Whether the alarm affects only member `memberId`, rather than the whole cluster. */
  isScoped?: boolean;
  /**
   * Marks a member-scoped alarm that etcd skips. Members may safely differ in whether they have it,
   * because it affects neither writes nor the hash that members compare. Set only in log entries.
   */
  isOptional?: boolean;
  /** Set in the log entry if a client asked for the alarm, rather than a member. */
  isManual?: boolean;
}

export interface AlarmMember {
  memberId: bigint;
  alarm: number;
  /** Whether the alarm affects only this member. etcd has no such alarms (`isHiddenFromEtcd`). */
  isScoped?: boolean;
}

export interface MemberAttributes {
  name: string;
  clientUrls: string[];
}

/**
 * The header of a proposal. Its 64-bit request ID is `memberPrefix << 48 | sequence`. The two parts
 * are kept as separate numbers, so that the hot path allocates no bigint.
 */
export interface RaftRequestHeader {
  /** Low 16 bits of the proposing member's id. */
  memberPrefix: number;
  /** The proposing member's request counter; below 2^48. */
  sequence: number;
  username: string;
  authRevision: number;
}

/**
 * What a quota log entry does. "count" adds the next batch of keys that already exist under a new
 * quota's prefix to that quota's usage.
 */
export type QuotaAction = "set" | "delete" | "count";

/** A quota for `user`, or for `prefix` if `user` is empty. A limit of 0 means unlimited. */
export interface QuotaSpec {
  readonly prefix: Key;
  readonly user: string;
  readonly bytesMax: number;
  readonly keysMax: number;
  readonly requestsPerSecondMax: number;
  /** If true, requests over a limit are logged and counted, but not refused. */
  readonly isWarnOnly: boolean;
}

/** A write of the v2 API. Times are milliseconds since the Unix epoch, and 0 means none. */
export interface V2Request {
  /** POST creates an in-order key. SYNC expires the keys that are due at `timeMs`. */
  method: "PUT" | "POST" | "DELETE" | "SYNC";
  /** The key's path as the client sees it, without the "/1" prefix that etcd adds internally. */
  key: Key;
  /** The value as a latin1 string, one character per byte. `prevValue` uses the same encoding. */
  value: Key;
  dir: boolean;
  prevValue: Key;
  prevIndex: bigint;
  prevExist: boolean | undefined;
  expiresAtMs: number;
  recursive: boolean;
  refresh: boolean;
  timeMs: number;
}

export const EntryType = { NORMAL: 0, CONF_CHANGE: 1, CONF_CHANGE_V2: 2 } as const;

/** raftpb.Entry. */
export interface Entry {
  type: number;
  term: number;
  index: number;
  data: Buffer;
}

/** raftpb.HardState. */
export interface HardState {
  term: number;
  vote: bigint;
  commit: number;
}

/** raftpb.ConfState; member ids in the order they were sent. */
export interface ConfState {
  voters: bigint[];
  learners: bigint[];
  votersOutgoing: bigint[];
  learnersNext: bigint[];
  autoLeave: boolean;
}

export const ConfChangeType = {
  ADD_NODE: 0,
  REMOVE_NODE: 1,
  UPDATE_NODE: 2,
  ADD_LEARNER: 3,
} as const;

/** raftpb.ConfChange: data of a CONF_CHANGE entry; `context` is JSON or empty. */
export interface ConfChange {
  id: bigint;
  type: number;
  nodeId: bigint;
  context: Buffer;
}

/** raftpb.ConfChangeV2: the data of a CONF_CHANGE_V2 entry. */
export interface ConfChangeV2 {
  transition: number;
  changes: { type: number; nodeId: bigint }[];
  context: Buffer;
}

export interface SnapshotMetadata {
  confState: ConfState;
  index: number;
  term: number;
}

/** raftpb.Snapshot. */
export interface Snapshot {
  data: Buffer;
  metadata: SnapshotMetadata;
}

export const MessageType = {
  HUP: 0,
  BEAT: 1,
  PROP: 2,
  APP: 3,
  APP_RESP: 4,
  VOTE: 5,
  VOTE_RESP: 6,
  SNAP: 7,
  HEARTBEAT: 8,
  HEARTBEAT_RESP: 9,
  UNREACHABLE: 10,
  SNAP_STATUS: 11,
  CHECK_QUORUM: 12,
  TRANSFER_LEADER: 13,
  TIMEOUT_NOW: 14,
  READ_INDEX: 15,
  READ_INDEX_RESP: 16,
  PRE_VOTE: 17,
  PRE_VOTE_RESP: 18,
  STORAGE_APPEND: 19,
  STORAGE_APPEND_RESP: 20,
  STORAGE_APPLY: 21,
  STORAGE_APPLY_RESP: 22,
  FORGET_LEADER: 23,
  /**
   * Holdfast only: the handshake in which members exchange restart counters to detect a disk
   * rollback (peer-note.ts). It is sent with term 0, so that etcd ignores it.
   */
  HELLO: 2002,
  HELLO_RESP: 2003,
  /**
   * Holdfast only: a proposal that may enter the log only in the term `logTerm`. It has its own
   * type, and term 0, so that a member that does not know this restriction ignores the whole
   * message instead of appending it in another term.
   */
  BOUND_PROP: 2004,
  /**
   * Holdfast only: forwards lease renewals to the leader as a Raft message, when the member cannot
   * open a connection to the leader. Sent with term 0.
   */
  RENEW: 2005,
  RENEW_RESP: 2006,
} as const;

/** raftpb.Message as sent between members. Omits `responses` (14), which is never sent. */
export interface Message {
  type: number;
  to: bigint;
  from: bigint;
  term: number;
  logTerm: number;
  index: number;
  entries: Entry[];
  commit: number;
  snapshot: Snapshot | undefined;
  reject: boolean;
  rejectHint: number;
  context: Buffer;
  vote: bigint;
  /** A hash of the sender's applied state. This field and those below are Holdfast extensions. */
  digest: StateDigest | undefined;
  /** Restart counters and log positions that reveal disk rollbacks, encoded by peer-note.ts. */
  note: Buffer | undefined;
  /** The members that the sending follower cannot reach. Sent only if leader priorities differ. */
  disconnected: readonly bigint[] | undefined;
  /** The random ID of the sender's cluster bootstrap (integrity/incarnation-filter.ts). */
  incarnation: string | undefined;
  /** JSON that describes which writes the sender has stored (integrity/fork-filter.ts). */
  timeline: string | undefined;
  /** Set by the leader of `term` to announce that it understands BOUND_PROP messages. */
  takesBound: true | undefined;
  /**
   * Set in a voter's MsgReadIndex: the voter's term at a moment after the read began. It may let
   * the leader confirm the read without a heartbeat round.
   */
  readTerm: number | undefined;
}

/** mvccpb.Event; `kv` of a DELETE holds only key and modRevision. */
export interface WatchEvent {
  type: "put" | "delete";
  kv: EncodedKeyValue;
  prevKv: EncodedKeyValue | undefined;
}

/**
 * The ID of a watch, which may be any int64 because the client can choose it. It is a bigint only
 * if a number would be inexact, so equal IDs are `===` and ordinary IDs need no allocation.
 */
export type WatchId = number | bigint;

export interface WatchCreateRequest {
  key: Key;
  rangeEnd: Key;
  startRevision: number;
  progressNotify: boolean;
  /**
   * The event types to leave out: 0 is NOPUT and 1 is NODELETE. Decoding drops unknown and
   * duplicate values.
   */
  filters: number[];
  prevKv: boolean;
  watchId: WatchId;
  fragment: boolean;
}

export type WatchRequest =
  | { kind: "create"; create: WatchCreateRequest }
  | { kind: "cancel"; watchId: WatchId }
  | { kind: "progress" }
  | { kind: "none" };

export interface WatchResponse {
  header: ResponseHeader;
  watchId: WatchId;
  created: boolean;
  canceled: boolean;
  compactRevision: number;
  cancelReason: string;
  fragment: boolean;
  events: WatchEvent[];
}
