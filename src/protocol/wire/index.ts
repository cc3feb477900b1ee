export * from "./alarm.ts";
export { entryForEtcd, raisesHiddenAlarm } from "./alarm-entry.ts";
export { decodeMessage, encodeMessage, writeMessage } from "./cold.ts";
export * from "./cold-schemas.ts";
export { METHOD_SCHEMAS } from "./method-schemas.ts";
export {
  type Description,
  type Fields,
  type MessageShape,
  type Schema,
  snakeCase,
} from "./schema.ts";
export {
  decodeHeaderOf,
  encodeHeader,
  encodeHeaderField,
  encodeHeaderField as encodeCompactionResponse,
  encodeHeaderField as encodeLeaseRevokeResponse,
  sizeHeaderField,
} from "./header.ts";
export {
  decodeRaftRequest,
  encodeRaftRequest,
  marshalRaftRequest,
  readRaftRequestHeader,
} from "./internal-raft.ts";
export {
  decodeKeyValue,
  encodeKeyValue,
  keyValueCreateRevision,
  keyValueKey,
  keyValueLease,
  keyValueModRevision,
  keyValueValue,
  keyValueVersion,
  sizeKeyOnlyPair,
  readKeyValue,
  valueBytesOf,
  marshalKeyValue,
  borrowKeyValue,
} from "./key-value.ts";
export {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodeDeleteRangeResponse,
  decodePutRequest,
  decodePutResponse,
  decodeRangeRequest,
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encodeDeleteRangeResponse,
  encodePutRequest,
  encodePutResponse,
  encodeRangeRequest,
} from "./kv.ts";
export {
  decodeLeaseGrantRequest,
  decodeLeaseGrantResponse,
  decodeLeaseRevokeRequest as decodeLeaseKeepAliveRequest,
  decodeLeaseGrantResponse as decodeLeaseKeepAliveResponse,
  decodeLeaseRecord,
  decodeHiddenLease,
  decodeLeaseRevokeRequest,
  encodeLeaseGrantRequest,
  encodeLeaseGrantResponse,
  encodeLeaseRevokeRequest as encodeLeaseKeepAliveRequest,
  encodeLeaseGrantResponse as encodeLeaseKeepAliveResponse,
  encodeLeaseRecord,
  encodeHiddenLease,
  encodeLeaseRevokeRequest,
} from "./lease.ts";
export { RECORD_NAMES, type RecordName, RECORDS, revisionOfRecord } from "./records.ts";
export { emptyV2Request } from "./v2-request.ts";
export { marshal } from "./marshal.ts";
export * from "./messages.ts";
export type { OperationOf, RaftOperation, RaftRequest } from "./operations.ts";
export { decodeQuota, EMPTY_QUOTA, type QuotaMessage, quotaMessageOf } from "./quota.ts";
export {
  decodeConfChange,
  decodeConfChangeV2,
  decodeConfState,
  decodeEntry,
  decodeRaftMessage,
  decodeSnapshot,
  emptyConfState,
  emptyRaftMessage,
  encodeConfChange,
  encodeConfChangeV2,
  encodeConfState,
  encodeEntry,
  encodeEntryHead,
  encodeHardState,
  encodeRaftMessage,
  encodeSnapshot,
  encodeSnapshotMetadata,
  sizeEntry,
} from "./raft.ts";
export {
  decodeRangeResponse,
  encodePair,
  encodeRangeHead,
  encodeRangeResponse,
  encodeRangeStreamHead,
  encodeRangeTail,
  type PairList,
  readRangeWith,
  sizeFramedPair,
  sizeFramedPairs,
  sizeRangeResponse,
} from "./range-response.ts";
export {
  decodeTxnRequest,
  decodeTxnResponse,
  encodeTxnRequest,
  encodeTxnResponse,
  sizeTxnResponseBody,
} from "./txn.ts";
export {
  decodeWatchRequest,
  decodeWatchResponse,
  encodeEventField,
  encodeEvents,
  encodeWatchRequest,
  encodeWatchResponse,
  encodeWatchResponseHead,
} from "./watch.ts";
export {
  decodeStateDigest,
  encodeStateDigest,
  readEntryDigest,
  ENTRY_DIGEST_BYTES,
  type StateDigest,
  withEntryDigest,
} from "./state-digest.ts";
export {
  decodePeerNote,
  encodePeerNote,
  type Watermark,
  type BootEpoch,
  type MemberEpoch,
  type PeerNote,
} from "./peer-note.ts";
export {
  type AuthRequest,
  type AuthRequestType,
  AuthRoleRowSchema,
  AuthUserRowSchema,
  decodeAuthRequest,
  encodeAuthRequest,
} from "./auth-operations.ts";
