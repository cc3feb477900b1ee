// Generated from proto/ by tools/generate/cold-schemas.ts (`npm run proto`). Do not edit.
import * as cold from "./cold-schemas.ts";
import type { Description } from "./schema.ts";

const RangeRequestSchema: Description = {
  typeName: "etcdserverpb.RangeRequest",
  fields: {
    key: [1, "bytes"],
    rangeEnd: [2, "bytes"],
    limit: [3, "int64"],
    revision: [4, "int64"],
    sortOrder: [5, "enum"],
    sortTarget: [6, "enum"],
    serializable: [7, "bool"],
    keysOnly: [8, "bool"],
    countOnly: [9, "bool"],
    minModRevision: [10, "int64"],
    maxModRevision: [11, "int64"],
    minCreateRevision: [12, "int64"],
    maxCreateRevision: [13, "int64"],
  },
  enums: {
    sortOrder: { NONE: 0, ASCEND: 1, DESCEND: 2 },
    sortTarget: { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 },
  },
};

const RangeResponseSchema: Description = {
  typeName: "etcdserverpb.RangeResponse",
  fields: {
    header: [1, cold.ResponseHeaderSchema],
    kvs: [2, cold.KeyValueSchema, "list"],
    more: [3, "bool"],
    count: [4, "int64"],
  },
};

const RangeStreamResponseSchema: Description = {
  typeName: "etcdserverpb.RangeStreamResponse",
  fields: {
    rangeResponse: [1, RangeResponseSchema],
  },
};

const PutRequestSchema: Description = {
  typeName: "etcdserverpb.PutRequest",
  fields: {
    key: [1, "bytes"],
    value: [2, "bytes"],
    lease: [3, "int64"],
    prevKv: [4, "bool"],
    ignoreValue: [5, "bool"],
    ignoreLease: [6, "bool"],
  },
};

const PutResponseSchema: Description = {
  typeName: "etcdserverpb.PutResponse",
  fields: {
    header: [1, cold.ResponseHeaderSchema],
    prevKv: [2, cold.KeyValueSchema],
  },
};

const DeleteRangeRequestSchema: Description = {
  typeName: "etcdserverpb.DeleteRangeRequest",
  fields: {
    key: [1, "bytes"],
    rangeEnd: [2, "bytes"],
    prevKv: [3, "bool"],
  },
};

const DeleteRangeResponseSchema: Description = {
  typeName: "etcdserverpb.DeleteRangeResponse",
  fields: {
    header: [1, cold.ResponseHeaderSchema],
    deleted: [2, "int64"],
    prevKvs: [3, cold.KeyValueSchema, "list"],
  },
};

const CompareSchema: Description = {
  typeName: "etcdserverpb.Compare",
  fields: {
    result: [1, "enum"],
    target: [2, "enum"],
    key: [3, "bytes"],
    version: [4, "int64", "oneof"],
    createRevision: [5, "int64", "oneof"],
    modRevision: [6, "int64", "oneof"],
    value: [7, "bytes", "oneof"],
    lease: [8, "int64", "oneof"],
    rangeEnd: [64, "bytes"],
  },
  enums: {
    result: { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 },
    target: { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 },
  },
};

const RequestOpSchema: Description = {
  typeName: "etcdserverpb.RequestOp",
  fields: {
    requestRange: [1, RangeRequestSchema, "oneof"],
    requestPut: [2, PutRequestSchema, "oneof"],
    requestDeleteRange: [3, DeleteRangeRequestSchema, "oneof"],
    requestTxn: [4, () => TxnRequestSchema, "oneof"],
  },
};

const TxnRequestSchema: Description = {
  typeName: "etcdserverpb.TxnRequest",
  fields: {
    compare: [1, CompareSchema, "list"],
    success: [2, RequestOpSchema, "list"],
    failure: [3, RequestOpSchema, "list"],
  },
};

const ResponseOpSchema: Description = {
  typeName: "etcdserverpb.ResponseOp",
  fields: {
    responseRange: [1, RangeResponseSchema, "oneof"],
    responsePut: [2, PutResponseSchema, "oneof"],
    responseDeleteRange: [3, DeleteRangeResponseSchema, "oneof"],
    responseTxn: [4, () => TxnResponseSchema, "oneof"],
  },
};

const TxnResponseSchema: Description = {
  typeName: "etcdserverpb.TxnResponse",
  fields: {
    header: [1, cold.ResponseHeaderSchema],
    succeeded: [2, "bool"],
    responses: [3, ResponseOpSchema, "list"],
  },
};

const CompactionRequestSchema: Description = {
  typeName: "etcdserverpb.CompactionRequest",
  fields: {
    revision: [1, "int64"],
    physical: [2, "bool"],
  },
};

const CompactionResponseSchema: Description = {
  typeName: "etcdserverpb.CompactionResponse",
  fields: {
    header: [1, cold.ResponseHeaderSchema],
  },
};

const LeaseGrantRequestSchema: Description = {
  typeName: "etcdserverpb.LeaseGrantRequest",
  fields: {
    TTL: [1, "int64"],
    ID: [2, "int64"],
  },
  names: { TTL: "TTL", ID: "ID" },
};

const LeaseGrantResponseSchema: Description = {
  typeName: "etcdserverpb.LeaseGrantResponse",
  fields: {
    header: [1, cold.ResponseHeaderSchema],
    ID: [2, "int64"],
    TTL: [3, "int64"],
    error: [4, "string"],
  },
  names: { ID: "ID", TTL: "TTL" },
};

const LeaseRevokeRequestSchema: Description = {
  typeName: "etcdserverpb.LeaseRevokeRequest",
  fields: {
    ID: [1, "int64"],
  },
  names: { ID: "ID" },
};

const LeaseRevokeResponseSchema: Description = {
  typeName: "etcdserverpb.LeaseRevokeResponse",
  fields: {
    header: [1, cold.ResponseHeaderSchema],
  },
};

const LeaseKeepAliveRequestSchema: Description = {
  typeName: "etcdserverpb.LeaseKeepAliveRequest",
  fields: {
    ID: [1, "int64"],
  },
  names: { ID: "ID" },
};

const WatchCreateRequestSchema: Description = {
  typeName: "etcdserverpb.WatchCreateRequest",
  fields: {
    key: [1, "bytes"],
    rangeEnd: [2, "bytes"],
    startRevision: [3, "int64"],
    progressNotify: [4, "bool"],
    filters: [5, "enum", "list"],
    prevKv: [6, "bool"],
    watchId: [7, "int64"],
    fragment: [8, "bool"],
  },
  enums: { filters: { NOPUT: 0, NODELETE: 1 } },
};

const WatchCancelRequestSchema: Description = {
  typeName: "etcdserverpb.WatchCancelRequest",
  fields: {
    watchId: [1, "int64"],
  },
};

const WatchProgressRequestSchema: Description = {
  typeName: "etcdserverpb.WatchProgressRequest",
  fields: {},
};

const WatchRequestSchema: Description = {
  typeName: "etcdserverpb.WatchRequest",
  fields: {
    createRequest: [1, WatchCreateRequestSchema, "oneof"],
    cancelRequest: [2, WatchCancelRequestSchema, "oneof"],
    progressRequest: [3, WatchProgressRequestSchema, "oneof"],
  },
};

const EventSchema: Description = {
  typeName: "mvccpb.Event",
  fields: {
    type: [1, "enum"],
    kv: [2, cold.KeyValueSchema],
    prevKv: [3, cold.KeyValueSchema],
  },
  enums: { type: { PUT: 0, DELETE: 1 } },
};

const WatchResponseSchema: Description = {
  typeName: "etcdserverpb.WatchResponse",
  fields: {
    header: [1, cold.ResponseHeaderSchema],
    watchId: [2, "int64"],
    created: [3, "bool"],
    canceled: [4, "bool"],
    compactRevision: [5, "int64"],
    cancelReason: [6, "string"],
    fragment: [7, "bool"],
    events: [11, EventSchema, "list"],
  },
};

/** The request and the response of each method that the gateway serves, by gRPC path. */
export const METHOD_SCHEMAS: Readonly<Record<string, readonly [Description, Description]>> = {
  "/etcdserverpb.Auth/AuthEnable": [cold.AuthEnableRequestSchema, cold.AuthEnableResponseSchema],
  "/etcdserverpb.Auth/AuthDisable": [cold.AuthDisableRequestSchema, cold.AuthDisableResponseSchema],
  "/etcdserverpb.Auth/AuthStatus": [cold.AuthStatusRequestSchema, cold.AuthStatusResponseSchema],
  "/etcdserverpb.Auth/Authenticate": [
    cold.AuthenticateRequestSchema,
    cold.AuthenticateResponseSchema,
  ],
  "/etcdserverpb.Auth/UserAdd": [cold.AuthUserAddRequestSchema, cold.AuthUserAddResponseSchema],
  "/etcdserverpb.Auth/UserGet": [cold.AuthUserGetRequestSchema, cold.AuthUserGetResponseSchema],
  "/etcdserverpb.Auth/UserList": [cold.AuthUserListRequestSchema, cold.AuthUserListResponseSchema],
  "/etcdserverpb.Auth/UserDelete": [
    cold.AuthUserDeleteRequestSchema,
    cold.AuthUserDeleteResponseSchema,
  ],
  "/etcdserverpb.Auth/UserChangePassword": [
    cold.AuthUserChangePasswordRequestSchema,
    cold.AuthUserChangePasswordResponseSchema,
  ],
  "/etcdserverpb.Auth/UserGrantRole": [
    cold.AuthUserGrantRoleRequestSchema,
    cold.AuthUserGrantRoleResponseSchema,
  ],
  "/etcdserverpb.Auth/UserRevokeRole": [
    cold.AuthUserRevokeRoleRequestSchema,
    cold.AuthUserRevokeRoleResponseSchema,
  ],
  "/etcdserverpb.Auth/RoleAdd": [cold.AuthRoleAddRequestSchema, cold.AuthRoleAddResponseSchema],
  "/etcdserverpb.Auth/RoleGet": [cold.AuthRoleGetRequestSchema, cold.AuthRoleGetResponseSchema],
  "/etcdserverpb.Auth/RoleList": [cold.AuthRoleListRequestSchema, cold.AuthRoleListResponseSchema],
  "/etcdserverpb.Auth/RoleDelete": [
    cold.AuthRoleDeleteRequestSchema,
    cold.AuthRoleDeleteResponseSchema,
  ],
  "/etcdserverpb.Auth/RoleGrantPermission": [
    cold.AuthRoleGrantPermissionRequestSchema,
    cold.AuthRoleGrantPermissionResponseSchema,
  ],
  "/etcdserverpb.Auth/RoleRevokePermission": [
    cold.AuthRoleRevokePermissionRequestSchema,
    cold.AuthRoleRevokePermissionResponseSchema,
  ],
  "/etcdserverpb.Cluster/MemberAdd": [cold.MemberAddRequestSchema, cold.MemberAddResponseSchema],
  "/etcdserverpb.Cluster/MemberRemove": [
    cold.MemberRemoveRequestSchema,
    cold.MemberRemoveResponseSchema,
  ],
  "/etcdserverpb.Cluster/MemberUpdate": [
    cold.MemberUpdateRequestSchema,
    cold.MemberUpdateResponseSchema,
  ],
  "/etcdserverpb.Cluster/MemberList": [cold.MemberListRequestSchema, cold.MemberListResponseSchema],
  "/etcdserverpb.Cluster/MemberPromote": [
    cold.MemberPromoteRequestSchema,
    cold.MemberPromoteResponseSchema,
  ],
  "/etcdserverpb.KV/Range": [RangeRequestSchema, RangeResponseSchema],
  "/etcdserverpb.KV/RangeStream": [RangeRequestSchema, RangeStreamResponseSchema],
  "/etcdserverpb.KV/Put": [PutRequestSchema, PutResponseSchema],
  "/etcdserverpb.KV/DeleteRange": [DeleteRangeRequestSchema, DeleteRangeResponseSchema],
  "/etcdserverpb.KV/Txn": [TxnRequestSchema, TxnResponseSchema],
  "/etcdserverpb.KV/Compact": [CompactionRequestSchema, CompactionResponseSchema],
  "/etcdserverpb.Lease/LeaseGrant": [LeaseGrantRequestSchema, LeaseGrantResponseSchema],
  "/etcdserverpb.Lease/LeaseRevoke": [LeaseRevokeRequestSchema, LeaseRevokeResponseSchema],
  "/etcdserverpb.Lease/LeaseKeepAlive": [
    LeaseKeepAliveRequestSchema,
    cold.LeaseKeepAliveResponseSchema,
  ],
  "/etcdserverpb.Lease/LeaseTimeToLive": [
    cold.LeaseTimeToLiveRequestSchema,
    cold.LeaseTimeToLiveResponseSchema,
  ],
  "/etcdserverpb.Lease/LeaseLeases": [
    cold.LeaseLeasesRequestSchema,
    cold.LeaseLeasesResponseSchema,
  ],
  "/etcdserverpb.Maintenance/Alarm": [cold.AlarmRequestSchema, cold.AlarmResponseSchema],
  "/etcdserverpb.Maintenance/Status": [cold.StatusRequestSchema, cold.StatusResponseSchema],
  "/etcdserverpb.Maintenance/Defragment": [
    cold.DefragmentRequestSchema,
    cold.DefragmentResponseSchema,
  ],
  "/etcdserverpb.Maintenance/Hash": [cold.HashRequestSchema, cold.HashResponseSchema],
  "/etcdserverpb.Maintenance/HashKV": [cold.HashKVRequestSchema, cold.HashKVResponseSchema],
  "/etcdserverpb.Maintenance/Snapshot": [cold.SnapshotRequestSchema, cold.SnapshotResponseSchema],
  "/etcdserverpb.Maintenance/MoveLeader": [
    cold.MoveLeaderRequestSchema,
    cold.MoveLeaderResponseSchema,
  ],
  "/etcdserverpb.Maintenance/Downgrade": [
    cold.DowngradeRequestSchema,
    cold.DowngradeResponseSchema,
  ],
  "/etcdserverpb.Watch/Watch": [WatchRequestSchema, WatchResponseSchema],
  "/holdfastpb.Leadership/PriorityList": [
    cold.PriorityListRequestSchema,
    cold.PriorityResponseSchema,
  ],
  "/holdfastpb.Leadership/PrioritySet": [
    cold.PrioritySetRequestSchema,
    cold.PriorityResponseSchema,
  ],
  "/holdfastpb.Leadership/LeaderRelease": [
    cold.LeaderReleaseRequestSchema,
    cold.PriorityResponseSchema,
  ],
  "/holdfastpb.Quota/QuotaSet": [cold.QuotaSetRequestSchema, cold.QuotaSetResponseSchema],
  "/holdfastpb.Quota/QuotaDelete": [cold.QuotaDeleteRequestSchema, cold.QuotaDeleteResponseSchema],
  "/holdfastpb.Quota/QuotaList": [cold.QuotaListRequestSchema, cold.QuotaListResponseSchema],
  "/v3electionpb.Election/Campaign": [cold.CampaignRequestSchema, cold.CampaignResponseSchema],
  "/v3electionpb.Election/Proclaim": [cold.ProclaimRequestSchema, cold.ProclaimResponseSchema],
  "/v3electionpb.Election/Leader": [cold.LeaderRequestSchema, cold.LeaderResponseSchema],
  "/v3electionpb.Election/Observe": [cold.LeaderRequestSchema, cold.LeaderResponseSchema],
  "/v3electionpb.Election/Resign": [cold.ResignRequestSchema, cold.ResignResponseSchema],
  "/v3lockpb.Lock/Lock": [cold.LockRequestSchema, cold.LockResponseSchema],
  "/v3lockpb.Lock/Unlock": [cold.UnlockRequestSchema, cold.UnlockResponseSchema],
};
