/**
 * Request and response types of the client library. Field names are etcd's, in camelCase. Lease,
 * member and cluster IDs are bigint (0n = none); revisions, terms, indexes and counts are numbers.
 * Names of durations include their unit.
 */
import type { Compare as WireCompare, ResponseHeader } from "#wire";

export type { ResponseHeader };

/** A key or value. Strings are encoded as UTF-8; bytes are read before the call returns. */
export type Bytes = string | Uint8Array;

/** Options of every call that waits. */
export interface WaitOptions {
  /** Ends the wait with "context canceled". Many calls can share one signal. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Timeout in milliseconds, including retries and waiting for a connection. The call then fails
   * with DEADLINE_EXCEEDED. Infinity = none. The default is the client's `timeoutMs`, but streams
   * and the waits for a lock or an election have none.
   */
  readonly timeoutMs?: number | undefined;
}

/** Options of a request to a member. */
export interface CallOptions extends WaitOptions {
  /** Pins the call to this endpoint, which need not be one of the client's. */
  readonly endpoint?: string | undefined;
  /** If false, the call may go to any endpoint, however far away. Default true. */
  readonly preferNearest?: boolean | undefined;
  /** Makes a member that has no leader reject the call at once. */
  readonly requireLeader?: boolean | undefined;
  /**
   * Fails with UNAVAILABLE as soon as all endpoints have failed to connect, instead of retrying
   * until `timeoutMs`.
   */
  readonly failFast?: boolean | undefined;
}

/** Options of a request that the client does not repeat if it may have been applied. */
export interface WriteOptions extends CallOptions {
  /** Marks the write as idempotent, so that it is retried like a read. */
  readonly isRepeatable?: boolean | undefined;
}

/** Options of the calls that write keys. */
export interface FenceOptions extends WriteOptions {
  /**
   * The `fence` of a lock or leadership. The write happens only while that is held, and otherwise
   * rejects with {@link LockLostError}. If the response is lost, it rejects with
   * {@link OutcomeUnknownError}.
   */
  readonly fence?: Compare | undefined;
}

/**
 * A key-value pair. `value` shares its memory with the whole response, so copy it if you keep it
 * for long.
 */
export interface KeyValue {
  /** The key, without the client's namespace. */
  readonly key: Buffer;
  /** The revision at which the key was created. */
  readonly createRevision: number;
  /** The revision at which the key was last written. */
  readonly modRevision: number;
  /** The number of writes since the key was created, starting at 1. */
  readonly version: number;
  /** The value. It is empty if the read set `keysOnly`. */
  readonly value: Buffer;
  /** The ID of the key's lease, or 0n if it has none. */
  readonly lease: bigint;
}

/** Selects a range of keys. Set at most one field; with none, only `key` is selected. */
export interface KeySpan {
  /** All keys from `key` up to, but excluding, this one. */
  readonly rangeEnd?: Bytes | undefined;
  /** All keys that begin with `key`; with an empty key all keys. */
  readonly prefix?: boolean | undefined;
  /** All keys from `key` on. */
  readonly fromKey?: boolean | undefined;
}

/** The operator of a condition. The stored field is on its left, and the operand on its right. */
export type Relation = "=" | "!=" | ">" | "<";

/** One condition; made by `compare`. */
export interface Compare {
  /** The key to test, or the start of the range. */
  readonly key: Bytes;
  /** If this selects a range, the condition must hold for every key in it. */
  readonly span: KeySpan;
  /** The comparison operator. */
  readonly relation: Relation;
  /** The field to test, and the value to compare it with. */
  readonly operand: NonNullable<WireCompare["operand"]>;
  /** @internal A fence has the namespace of its lock, which replaces that of the writer. */
  readonly namespace?: string;
  /** @internal Shows that the arguments have been checked and copied. */
  readonly madeBy: "compare";
}

/** What a read selects and returns, alone or in a transaction. */
export interface GetRequest extends KeySpan {
  /** The maximum number of pairs to return; 0 = no limit. */
  readonly limit?: number | undefined;
  /** The revision to read at; 0 = the current one. */
  readonly revision?: number | undefined;
  /** If true, the member responds from its local state, which may be stale. */
  readonly serializable?: boolean | undefined;
  /** The direction in which to sort by `sortTarget`. Results ascend by default. */
  readonly sortOrder?: "none" | "ascend" | "descend" | undefined;
  /** The field to sort by. Default "key". */
  readonly sortTarget?: "key" | "version" | "create" | "mod" | "value" | undefined;
  /** Returns the keys without their values. */
  readonly keysOnly?: boolean | undefined;
  /** Returns only `count`, and no keys. */
  readonly countOnly?: boolean | undefined;
  /** Omits keys that were last written before this revision. */
  readonly minModRevision?: number | undefined;
  /** Omits keys that were last written after this revision. */
  readonly maxModRevision?: number | undefined;
  /** Omits keys that were created before this revision. */
  readonly minCreateRevision?: number | undefined;
  /** Omits keys that were created after this revision. */
  readonly maxCreateRevision?: number | undefined;
}

/** How a put writes its key, alone or in a transaction. */
export interface PutRequest {
  /** Attaches the key to this lease, so that the key is deleted when the lease ends. */
  readonly lease?: bigint | undefined;
  /** Returns the key-value pair that the put replaced. */
  readonly prevKv?: boolean | undefined;
  /** Keeps the key's current value. The value given must be empty. */
  readonly ignoreValue?: boolean | undefined;
  /** Keeps the key's current lease. */
  readonly ignoreLease?: boolean | undefined;
}

/** What a delete selects and returns, alone or in a transaction. */
export interface DeleteRequest extends KeySpan {
  /** Returns the deleted key-value pairs. */
  readonly prevKv?: boolean | undefined;
}

/** Options of the calls that can report the cluster's {@link Client.incarnation}. */
export interface IncarnationOptions extends CallOptions {
  /** Adds the cluster's incarnation ID to the response. */
  readonly withIncarnation?: boolean | undefined;
}

/** Options of {@link Kv.get}. */
export interface GetOptions extends GetRequest, IncarnationOptions {}
/** Options of {@link Kv.put}. */
export interface PutOptions extends PutRequest, FenceOptions {
  /**
   * Deletes the key after this time, unless it is put again. The key gets a lease of its own; a
   * lease that the key no longer uses is revoked or expires. If the response is lost, the put
   * rejects with {@link OutcomeUnknownError}.
   */
  readonly ttlSeconds?: number | undefined;
}
/** Options of {@link Kv.delete}. */
export interface DeleteOptions extends DeleteRequest, FenceOptions {}
/** Options of {@link Kv.commit} and {@link TxnBuilder.commit}. */
export interface CommitOptions extends FenceOptions, IncarnationOptions {}
/** Options of {@link Kv.compact}. */
export interface CompactOptions extends WriteOptions {
  /** Waits until the compacted revisions are removed from the database file. */
  readonly physical?: boolean | undefined;
}

/** The result of an update function: a value to write, null to delete, undefined for no change. */
export type NewValue = Bytes | null | undefined;

/** Options of {@link Kv.update} and {@link Kv.increment}. */
export interface UpdateOptions extends FenceOptions {
  /**
   * No new attempt begins after this time. Each request within an attempt also gets this full
   * timeout, so that a write is not abandoned just after it was sent. So does the update function:
   * if it takes longer, the update rejects without writing. Default: the client's `timeoutMs`.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Calls the update function again if the response to its write is lost. Set this only if applying
   * the update twice is safe.
   */
  readonly isRepeatable?: boolean | undefined;
  /** The lease for the written keys, or 0n for none. By default each key keeps its lease. */
  readonly lease?: bigint | undefined;
}

/** The result of {@link Kv.update}. */
export interface UpdateResponse<V> {
  /** The key's value after the update, undefined if it is absent. For several keys, an array. */
  readonly value: V;
  /** The revision of the write, or of the read if nothing was written. */
  readonly revision: number;
}

/** The result of a read. */
export interface RangeResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The matching key-value pairs. Empty if no key matches. */
  readonly kvs: readonly KeyValue[];
  /** Whether the range has more pairs than `limit` allowed to return. */
  readonly more: boolean;
  /** The number of keys in the range, regardless of `limit`. */
  readonly count: number;
  /** The cluster's incarnation ID, if `withIncarnation` was set. See `Client.incarnation`. */
  readonly incarnation?: string | undefined;
}

/** The result of a put. */
export interface PutResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The replaced pair, if the `prevKv` option was set and the key existed. */
  readonly prevKv: KeyValue | undefined;
}

/** The result of a delete. */
export interface DeleteResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The number of deleted keys. */
  readonly deleted: number;
  /** The deleted pairs, if the `prevKv` option was set. */
  readonly prevKvs: readonly KeyValue[];
}

/** The response of compact and revoke. */
export interface HeaderResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
}

/** The response to one operation of a transaction. Its header holds only the revision. */
export type TxnResult =
  | { readonly kind: "range"; readonly range: RangeResponse }
  | { readonly kind: "put"; readonly put: PutResponse }
  | { readonly kind: "deleteRange"; readonly deleteRange: DeleteResponse }
  | { readonly kind: "txn"; readonly txn: TxnResponse };

/** The result of a transaction. */
export interface TxnResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** Whether the compares held, so that the `success` operations ran. */
  readonly succeeded: boolean;
  /** One result for each operation of the branch that ran, in order. */
  readonly responses: readonly TxnResult[];
  /** The cluster's incarnation ID, if `withIncarnation` was set. See `Client.incarnation`. */
  readonly incarnation?: string | undefined;
}

/** The result of {@link Lease.grant}. */
export interface LeaseGrantResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The ID of the new lease. */
  readonly id: bigint;
  /** The granted TTL, which may differ from the requested one. */
  readonly ttlSeconds: number;
}

/** The result of renewing a lease. */
export interface LeaseKeepAliveResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The ID of the lease. */
  readonly id: bigint;
  /** The TTL after the renewal, or 0 if the lease is unknown or has expired. */
  readonly ttlSeconds: number;
}

/** The result of {@link Lease.timeToLive}. */
export interface LeaseTimeToLiveResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The ID of the lease. */
  readonly id: bigint;
  /** Seconds left; -1 = the lease is unknown. */
  readonly ttlSeconds: number;
  /** The full TTL, which each renewal restores. */
  readonly grantedTtlSeconds: number;
  /** The attached keys, if the `keys` option was set. */
  readonly keys: readonly Buffer[];
}

/** The result of {@link Lease.leases}. */
export interface LeaseLeasesResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The IDs of the leases. */
  readonly leases: readonly bigint[];
}

/** An entry of the cluster's member list. */
export interface ClusterMember {
  /** The member's ID. Command-line tools print it in hexadecimal. */
  readonly id: bigint;
  /** The member's name, or "" if the member has never started. */
  readonly name: string;
  /** The URLs at which other members reach this member. */
  readonly peerUrls: readonly string[];
  /** The URLs that the member advertises to clients. */
  readonly clientUrls: readonly string[];
  /** Whether the member replicates the data without voting. */
  readonly isLearner: boolean;
}

/** The response of member list, remove, update and promote. */
export interface MemberListResponse {
  /** The member that responded. The revision is not set. */
  readonly header: ResponseHeader;
  /** All members of the cluster, after the change if the call made one. */
  readonly members: readonly ClusterMember[];
}

/** The result of {@link Cluster.memberAdd}. */
export interface MemberAddResponse extends MemberListResponse {
  /** The added member. */
  readonly member: ClusterMember;
}

/**
 * The type of an alarm. "nospace": the store has reached its quota. "corrupt": a member's data is
 * damaged. "time_travel" (Holdfast only): a member's disk was rolled back to an earlier state.
 * "none" selects all types in {@link Maintenance.alarms}.
 */
export type AlarmKind = "none" | "nospace" | "corrupt" | "time_travel";

/** An alarm on one member. */
export interface MemberAlarm {
  /** The ID of the affected member. */
  readonly memberId: bigint;
  /** The type of the alarm. */
  readonly alarm: AlarmKind;
  /** @internal Set if the other members are not affected. */
  readonly isScoped?: boolean;
}

/** The result of listing, raising or clearing alarms. */
export interface AlarmResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The alarms that were listed, raised or cleared. */
  readonly alarms: readonly MemberAlarm[];
}

/** The result of {@link MemberClient.status}. */
export interface StatusResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The etcd version that the member reports. */
  readonly version: string;
  /** The size of the database, including free space. */
  readonly dbSizeBytes: number;
  /** The part of `dbSizeBytes` that holds data. */
  readonly dbSizeInUseBytes: number;
  /** The space quota, or 0 if the server does not report it. */
  readonly dbSizeQuotaBytes: number;
  /** The leader's member ID, or 0n if the member knows of no leader. */
  readonly leader: bigint;
  /** The index of the last log entry that the member knows to be committed. */
  readonly raftIndex: number;
  /** The member's Raft term. */
  readonly raftTerm: number;
  /** The index of the last log entry that the member has applied. */
  readonly raftAppliedIndex: number;
  /** Current problems, such as active alarms or a missing leader. */
  readonly errors: readonly string[];
  /** Whether the member replicates the data without voting. */
  readonly isLearner: boolean;
  /** The version of the storage schema, or "" if the server does not report it. */
  readonly storageVersion: string;
  /** Whether a downgrade is in progress. False if the server does not report it. */
  readonly downgradeEnabled: boolean;
  /** The target version of a downgrade in progress, or "". */
  readonly downgradeTargetVersion: string;
}

/** The result of {@link MemberClient.hash}. */
export interface HashResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** A 32-bit checksum of the data. */
  readonly hash: number;
}

/** The result of {@link MemberClient.hashKv}. */
export interface HashKvResponse extends HashResponse {
  /** The revision of the last compaction. Hashes are comparable only if this is equal. */
  readonly compactRevision: number;
  /** The last revision that the hash covers, or 0 if the server does not report it. */
  readonly hashRevision: number;
}

/** A response in which some servers omit the header. */
export interface MaybeHeaderResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader | undefined;
}

/** The result of {@link Maintenance.downgrade}. */
export interface DowngradeResponse {
  /** The member that responded, and the store's revision. */
  readonly header: ResponseHeader;
  /** The cluster's version now, "X.Y". */
  readonly version: string;
}

/** One part of the stream from {@link MemberClient.snapshot}. */
export interface SnapshotChunk {
  /** Undefined if the server omits the header from this snapshot chunk. */
  readonly header: ResponseHeader | undefined;
  /** The number of snapshot bytes after this chunk, not counting the final digest. */
  readonly remainingBytes: number;
  /** The chunk's bytes. Concatenate all chunks to get the snapshot file. */
  readonly blob: Buffer;
  /** The storage version; "" if the server does not report it. */
  readonly version: string;
}

/** The result of the standard gRPC health check. A healthy member reports "serving". */
export type HealthStatus = "unknown" | "serving" | "notServing" | "serviceUnknown";

/** A bidirectional or server stream. The caller must read it to its end or cancel it. */
export interface Duplex<Q, R> extends AsyncIterableIterator<R> {
  /** The URL of the member that serves the stream. */
  readonly endpoint: string;
  /** Sends one message; resolves when more may be sent. Rejects when the stream is over. */
  send(request: Q): Promise<void>;
  /** Tells the server that no more messages will be sent. */
  halfClose(): void;
  /** Cancels the stream. A pending read rejects with "context canceled". */
  cancel(): void;
}
