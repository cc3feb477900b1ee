/** The kinds of log entry. To add a kind, extend both `CodecOperation` and `CODECS`. */
import { ALARM_CODEC } from "./alarm-entry.ts";
import { AUTH_CODEC, type AuthOperation } from "./auth-operations.ts";
import {
  CLUSTER_VERSION_CODEC,
  type ClusterVersionSet,
  DOWNGRADE_CODEC,
  MEMBER_ATTRIBUTES_CODEC,
  type MemberAttributesSet,
} from "./cluster-operations.ts";
import type { EntryCodec } from "./entry-codec.ts";
import { COMPACTION_CODEC } from "./kv.ts";
import { LEASE_CHECKPOINT_CODEC, LEASE_GRANT_CODEC, LEASE_REVOKE_CODEC } from "./lease.ts";
import type * as M from "./messages.ts";
import { QUOTA_CODEC, type QuotaOperation } from "./quota.ts";

/** The operations that are off the hot path. */
export type CodecOperation =
  | { kind: "compaction"; compaction: M.CompactionRequest }
  | { kind: "leaseGrant"; leaseGrant: M.LeaseGrantRequest }
  | { kind: "leaseRevoke"; leaseRevoke: M.LeaseRevokeRequest; isExpiry?: boolean }
  | { kind: "leaseCheckpoint"; checkpoints: M.LeaseCheckpoint[] }
  | { kind: "alarm"; alarm: M.AlarmRequest }
  | ClusterVersionSet
  | MemberAttributesSet
  | { kind: "downgradeInfoSet"; enabled: boolean; version: string }
  | AuthOperation
  | QuotaOperation;

export const CODECS: { readonly [Kind in CodecOperation["kind"]]: EntryCodec<OperationOf<Kind>> } =
  {
    compaction: COMPACTION_CODEC,
    leaseGrant: LEASE_GRANT_CODEC,
    leaseRevoke: LEASE_REVOKE_CODEC,
    leaseCheckpoint: LEASE_CHECKPOINT_CODEC,
    alarm: ALARM_CODEC,
    clusterVersionSet: CLUSTER_VERSION_CODEC,
    memberAttributesSet: MEMBER_ATTRIBUTES_CODEC,
    downgradeInfoSet: DOWNGRADE_CODEC,
    auth: AUTH_CODEC,
    quota: QUOTA_CODEC,
  };

/** The operations of InternalRaftRequest that Holdfast knows. */
export type RaftOperation =
  | Exclude<M.RequestOp, { kind: "none" }>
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
