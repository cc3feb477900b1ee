/** The etcd API methods that this library calls, with their retry policies (FR-34). */
import { ByteReader } from "#base";
import {
  type AlarmRequest,
  AlarmType,
  AuthenticateRequestSchema,
  AuthenticateResponseSchema,
  type CompactionRequest,
  decodeAlarmResponse,
  decodeHeaderOf,
  decodeLeaseGrantResponse,
  decodeLeaseKeepAliveResponse,
  decodeMessage,
  decodeWatchResponse,
  DefragmentResponseSchema,
  type DeleteRangeRequest,
  DowngradeRequestSchema,
  DowngradeResponseSchema,
  encodeAlarmRequest,
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encodeLeaseGrantRequest,
  encodeLeaseKeepAliveRequest,
  encodeLeaseRevokeRequest,
  encodeMessage,
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  encodeWatchRequest,
  HashKVRequestSchema,
  HashKVResponseSchema,
  HashResponseSchema,
  HealthCheckRequestSchema,
  HealthCheckResponseSchema,
  type LeaseGrantRequest,
  LeaseLeasesResponseSchema,
  type LeaseRevokeRequest,
  LeaseTimeToLiveRequestSchema,
  LeaseTimeToLiveResponseSchema,
  marshal,
  MemberAddRequestSchema,
  MemberAddResponseSchema,
  MemberListRequestSchema,
  MemberListResponseSchema,
  MemberPromoteRequestSchema,
  MemberRemoveRequestSchema,
  MemberUpdateRequestSchema,
  MoveLeaderRequestSchema,
  MoveLeaderResponseSchema,
  type PutRequest,
  type RangeRequest,
  SnapshotResponseSchema,
  StatusResponseSchema,
  type TxnRequest,
  type WatchRequest,
  type WatchResponse,
} from "#wire";
import {
  decodeDelete,
  decodeHeaderAlone,
  decodePut,
  decodeRange,
  decodeTxn,
} from "./kv-messages.ts";
import type { Repeat, StreamMethod, UnaryMethod } from "./method.ts";
import type * as t from "./types.ts";

const NOTHING = Buffer.alloc(0);

function unary<Q, R>(
  path: string,
  repeat: Repeat,
  encode: (request: Q) => Buffer,
  decode: (bytes: Buffer) => R,
): UnaryMethod<Q, R> {
  return { path: `/etcdserverpb.${path}`, repeat, encode, decode };
}

interface GeneratedHeader {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly revision: bigint;
  readonly raftTerm: bigint;
  readonly leaderId: bigint;
}

function optionalHeader(header: GeneratedHeader | undefined): t.ResponseHeader | undefined {
  if (header === undefined) return undefined;
  const { clusterId, memberId, revision, raftTerm, leaderId } = header;
  const numbers = { revision: Number(revision), raftTerm: Number(raftTerm) };
  return { clusterId, memberId, ...numbers, ...(leaderId !== 0n && { leaderId }) };
}

function headerOf(header: GeneratedHeader | undefined): t.ResponseHeader {
  return optionalHeader(header) ?? { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };
}

function bufferOf(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes)) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

interface GeneratedMember {
  readonly ID: bigint;
  readonly name: string;
  readonly peerURLs: readonly string[];
  readonly clientURLs: readonly string[];
  readonly isLearner: boolean;
}

function memberOf(member: GeneratedMember): t.ClusterMember {
  const { ID: id, name, peerURLs: peerUrls, clientURLs: clientUrls, isLearner } = member;
  return { id, name, peerUrls, clientUrls, isLearner };
}

const NO_MEMBER: GeneratedMember = {
  ID: 0n,
  name: "",
  peerURLs: [],
  clientURLs: [],
  isLearner: false,
};

/** Decodes the list, remove, update and promote responses, which have the same fields. */
function decodeMembers(bytes: Buffer): t.MemberListResponse {
  const response = decodeMessage(MemberListResponseSchema, bytes);
  return { header: headerOf(response.header), members: response.members.map(memberOf) };
}

export const ALARM_NUMBERS: Readonly<Record<t.AlarmKind, number>> = {
  none: AlarmType.NONE,
  nospace: AlarmType.NOSPACE,
  corrupt: AlarmType.CORRUPT,
  time_travel: AlarmType.TIME_TRAVEL,
};
const ALARM_KINDS = Object.keys(ALARM_NUMBERS) as t.AlarmKind[];

const HEALTH: readonly t.HealthStatus[] = ["unknown", "serving", "notServing", "serviceUnknown"];

function decodeHealth(bytes: Buffer): t.HealthStatus {
  return HEALTH[decodeMessage(HealthCheckResponseSchema, bytes).status] ?? "unknown";
}

function decodeStatus(bytes: Buffer): t.StatusResponse {
  const status = decodeMessage(StatusResponseSchema, bytes);
  return {
    header: headerOf(status.header),
    version: status.version,
    dbSizeBytes: Number(status.dbSize),
    dbSizeInUseBytes: Number(status.dbSizeInUse),
    dbSizeQuotaBytes: Number(status.dbSizeQuota),
    leader: status.leader,
    raftIndex: Number(status.raftIndex),
    raftTerm: Number(status.raftTerm),
    raftAppliedIndex: Number(status.raftAppliedIndex),
    errors: status.errors,
    isLearner: status.isLearner,
    storageVersion: status.storageVersion,
    downgradeEnabled: status.downgradeInfo?.enabled ?? false,
    downgradeTargetVersion: status.downgradeInfo?.targetVersion ?? "",
  };
}

function decodeTimeToLive(bytes: Buffer): t.LeaseTimeToLiveResponse {
  const response = decodeMessage(LeaseTimeToLiveResponseSchema, bytes);
  return {
    header: headerOf(response.header),
    id: response.ID,
    ttlSeconds: Number(response.TTL),
    grantedTtlSeconds: Number(response.grantedTTL),
    keys: response.keys.map(bufferOf),
  };
}

/** Methods for {@link Client.unary}. KV requests are wire messages, with Latin-1 string keys. */
export const METHODS = {
  /** Reads a range of keys. */
  range: unary(
    "KV/Range",
    "read",
    (request: RangeRequest) => marshal(encodeRangeRequest, request),
    (bytes) => decodeRange(bytes, 0),
  ),
  /** Writes a key. */
  put: unary(
    "KV/Put",
    "write",
    (request: PutRequest) => marshal(encodePutRequest, request),
    (bytes) => decodePut(bytes, 0),
  ),
  /** Deletes a range of keys. */
  deleteRange: unary(
    "KV/DeleteRange",
    "write",
    (request: DeleteRangeRequest) => marshal(encodeDeleteRangeRequest, request),
    (bytes) => decodeDelete(bytes, 0),
  ),
  /** Runs a transaction. */
  txn: unary(
    "KV/Txn",
    "write",
    (request: TxnRequest) => marshal(encodeTxnRequest, request),
    (bytes) => decodeTxn(bytes, 0),
  ),
  /** Discards old revisions. */
  compact: unary(
    "KV/Compact",
    "write",
    (request: CompactionRequest) => marshal(encodeCompactionRequest, request),
    decodeHeaderAlone,
  ),

  /** Creates a lease. */
  leaseGrant: unary(
    "Lease/LeaseGrant",
    "write",
    (request: LeaseGrantRequest) => marshal(encodeLeaseGrantRequest, request),
    (bytes): t.LeaseGrantResponse => {
      return { header: decodeHeaderOf(bytes), ...decodeLeaseGrantResponse(bytes) };
    },
  ),
  /** Ends a lease and deletes its keys. */
  leaseRevoke: unary(
    "Lease/LeaseRevoke",
    "write",
    (request: LeaseRevokeRequest) => marshal(encodeLeaseRevokeRequest, request),
    decodeHeaderAlone,
  ),
  /** Reads a lease's remaining TTL. */
  leaseTimeToLive: unary(
    "Lease/LeaseTimeToLive",
    "read",
    ({ id, keys }: { id: bigint; keys: boolean }) =>
      encodeMessage(LeaseTimeToLiveRequestSchema, { ID: id, keys }),
    decodeTimeToLive,
  ),
  /** Lists the leases. */
  leaseLeases: unary(
    "Lease/LeaseLeases",
    "read",
    (_: Record<never, never>) => NOTHING,
    (bytes): t.LeaseLeasesResponse => {
      const response = decodeMessage(LeaseLeasesResponseSchema, bytes);
      return { header: headerOf(response.header), leases: response.leases.map(({ ID }) => ID) };
    },
  ),

  /** Lists the members. */
  memberList: unary(
    "Cluster/MemberList",
    "read",
    (request: { linearizable: boolean }) => encodeMessage(MemberListRequestSchema, request),
    decodeMembers,
  ),
  /** Adds a member. */
  memberAdd: unary(
    "Cluster/MemberAdd",
    "write",
    ({ peerUrls, isLearner }: { peerUrls: readonly string[]; isLearner: boolean }) =>
      encodeMessage(MemberAddRequestSchema, { peerURLs: [...peerUrls], isLearner }),
    (bytes): t.MemberAddResponse => {
      const { header, member, members } = decodeMessage(MemberAddResponseSchema, bytes);
      return {
        header: headerOf(header),
        member: memberOf(member ?? NO_MEMBER),
        members: members.map(memberOf),
      };
    },
  ),
  /** Removes a member. */
  memberRemove: unary(
    "Cluster/MemberRemove",
    "write",
    ({ id }: { id: bigint }) => encodeMessage(MemberRemoveRequestSchema, { ID: id }),
    decodeMembers,
  ),
  /** Replaces a member's peer URLs. */
  memberUpdate: unary(
    "Cluster/MemberUpdate",
    "write",
    ({ id, peerUrls }: { id: bigint; peerUrls: readonly string[] }) =>
      encodeMessage(MemberUpdateRequestSchema, { ID: id, peerURLs: [...peerUrls] }),
    decodeMembers,
  ),
  /** Makes a learner a voting member. */
  memberPromote: unary(
    "Cluster/MemberPromote",
    "write",
    ({ id }: { id: bigint }) => encodeMessage(MemberPromoteRequestSchema, { ID: id }),
    decodeMembers,
  ),

  /** Lists, raises or clears alarms. */
  alarm: unary(
    "Maintenance/Alarm",
    // Raising or clearing an alarm twice has the same effect as doing it once.
    "idempotent",
    (request: AlarmRequest) => marshal(encodeAlarmRequest, request),
    (bytes): t.AlarmResponse => {
      const alarms = decodeAlarmResponse(bytes).map((one) => {
        const kind = ALARM_KINDS.find((name) => ALARM_NUMBERS[name] === one.alarm);
        return { ...one, alarm: kind ?? "none" };
      });
      return { header: decodeHeaderOf(bytes), alarms };
    },
  ),
  /** Reads a member's status. */
  status: unary("Maintenance/Status", "read", (_: Record<never, never>) => NOTHING, decodeStatus),
  /** Releases the free space in a member's database file. */
  defragment: unary(
    "Maintenance/Defragment",
    "write",
    (_: Record<never, never>) => NOTHING,
    (bytes): t.MaybeHeaderResponse => {
      return { header: optionalHeader(decodeMessage(DefragmentResponseSchema, bytes).header) };
    },
  ),
  /** Hashes a member's whole store. */
  hash: unary(
    "Maintenance/Hash",
    "read",
    (_: Record<never, never>) => NOTHING,
    (bytes): t.HashResponse => {
      const { header, hash } = decodeMessage(HashResponseSchema, bytes);
      return { header: headerOf(header), hash };
    },
  ),
  /** Hashes a member's key-value history. */
  hashKv: unary(
    "Maintenance/HashKV",
    "read",
    ({ revision }: { revision: number }) =>
      encodeMessage(HashKVRequestSchema, { revision: BigInt(revision) }),
    (bytes): t.HashKvResponse => {
      const response = decodeMessage(HashKVResponseSchema, bytes);
      return {
        header: headerOf(response.header),
        hash: response.hash,
        compactRevision: Number(response.compactRevision),
        hashRevision: Number(response.hashRevision),
      };
    },
  ),
  /** Transfers the cluster's leadership. */
  moveLeader: unary(
    "Maintenance/MoveLeader",
    "write",
    ({ targetId }: { targetId: bigint }) =>
      encodeMessage(MoveLeaderRequestSchema, { targetID: targetId }),
    (bytes): t.MaybeHeaderResponse => {
      return { header: optionalHeader(decodeMessage(MoveLeaderResponseSchema, bytes).header) };
    },
  ),
  /** Validates, enables or cancels a downgrade. */
  downgrade: unary(
    "Maintenance/Downgrade",
    "write",
    (request: { action: 0 | 1 | 2; version: string }) =>
      encodeMessage(DowngradeRequestSchema, request),
    (bytes): t.DowngradeResponse => {
      const { header, version } = decodeMessage(DowngradeResponseSchema, bytes);
      return { header: headerOf(header), version };
    },
  ),

  /** Exchanges a user name and password for a token. */
  authenticate: unary(
    "Auth/Authenticate",
    "write",
    (request: { name: string; password: string }) =>
      encodeMessage(AuthenticateRequestSchema, request),
    (bytes) => decodeMessage(AuthenticateResponseSchema, bytes).token,
  ),
  /** Calls the standard gRPC health check. */
  health: {
    path: "/grpc.health.v1.Health/Check",
    repeat: "read",
    encode: (request: { service: string }) => encodeMessage(HealthCheckRequestSchema, request),
    decode: decodeHealth,
  },
} as const satisfies Record<string, UnaryMethod<never, unknown>>;

/** Methods for {@link Client.stream}. */
export const STREAMS = {
  /** Yields chunks that concatenate to one encoded RangeResponse. */
  rangeStream: {
    path: "/etcdserverpb.KV/RangeStream",
    encode: (request: RangeRequest) => marshal(encodeRangeRequest, request),
    decode: (bytes: Buffer): Buffer => rangeChunk(bytes),
  },
  /** Creates and cancels watches, and yields their events. */
  watch: {
    path: "/etcdserverpb.Watch/Watch",
    encode: (request: WatchRequest) => marshal(encodeWatchRequest, request),
    decode: (bytes: Buffer): WatchResponse => decodeWatchResponse(bytes),
  },
  /** Renews one lease for each request. */
  leaseKeepAlive: {
    path: "/etcdserverpb.Lease/LeaseKeepAlive",
    encode: (request: { id: bigint }) => marshal(encodeLeaseKeepAliveRequest, request),
    decode: (bytes: Buffer): t.LeaseKeepAliveResponse => {
      return { header: decodeHeaderOf(bytes), ...decodeLeaseKeepAliveResponse(bytes) };
    },
  },
  /** Yields a snapshot of a member's store in chunks. */
  snapshot: {
    path: "/etcdserverpb.Maintenance/Snapshot",
    isBulk: true,
    encode: (_: Record<never, never>) => NOTHING,
    decode: (bytes: Buffer): t.SnapshotChunk => {
      const chunk = decodeMessage(SnapshotResponseSchema, bytes);
      return {
        header: optionalHeader(chunk.header),
        remainingBytes: Number(chunk.remainingBytes),
        blob: bufferOf(chunk.blob),
        version: chunk.version,
      };
    },
  },
} as const satisfies Record<string, StreamMethod<never, unknown>>;

/** Returns field 1 of a RangeStreamResponse, still encoded. */
function rangeChunk(bytes: Buffer): Buffer {
  const reader = new ByteReader(bytes);
  const chunks: Buffer[] = [];
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) chunks.push(reader.bytes());
    else reader.skip(tag);
  }
  return Buffer.concat(chunks);
}
