/** The kinds of log entry. */
import { AUTH_CODEC, type AuthOperation } from "./auth-operations.ts";
import type * as M from "./messages.ts";
import { QUOTA_CODEC, type QuotaOperation } from "./quota.ts";
import type { RecordName } from "./records.ts";
import type { EntryCodec } from "./schema.ts";

/** The kinds of entry that bring their own codec. A new kind goes here and into `CODECS`. */
export type CodecOperation = AuthOperation | QuotaOperation;

export const CODECS: Readonly<Record<CodecOperation["kind"], EntryCodec<CodecOperation>>> = {
  auth: AUTH_CODEC,
  quota: QUOTA_CODEC,
};

type Records = Partial<Record<RecordName, string>>;

/** The operations of InternalRaftRequest that Holdfast knows. */
export type RaftOperation =
  | { kind: "put"; put: M.PutRequest }
  | { kind: "deleteRange"; deleteRange: M.DeleteRangeRequest }
  | { kind: "txn"; txn: M.TxnRequest }
  | { kind: "range"; range: M.RangeRequest }
  | { kind: "compaction"; compaction: M.CompactionRequest }
  | { kind: "leaseGrant"; leaseGrant: M.LeaseGrantRequest }
  | { kind: "leaseRevoke"; leaseRevoke: M.LeaseRevokeRequest }
  | { kind: "leaseCheckpoint"; checkpoints: M.LeaseCheckpoint[] }
  | { kind: "alarm"; alarm: M.AlarmRequest }
  /** `incarnation` (Holdfast only) is 16 random hex digits identifying the cluster's bootstrap. */
  | { kind: "clusterVersionSet"; version: string; incarnation?: string }
  | ({ kind: "memberAttributesSet"; memberId: bigint; attributes: M.MemberAttributes } & Records)
  | { kind: "downgradeInfoSet"; enabled: boolean; version: string }
  | CodecOperation
  | { kind: "v2"; request: M.V2Request }
  /** A v2 request written by an etcd member. Ignored, because etcd's v2 store is not imported. */
  | { kind: "v2FromEtcd"; isWrite: boolean }
  /** An operation that this version does not know; see apply/decode-entry.ts. */
  | { kind: "unknown"; tag: number };

export type OperationOf<Kind> = Extract<RaftOperation, { kind: Kind }>;

export interface RaftRequest {
  header: M.RaftRequestHeader;
  operation: RaftOperation;
}
