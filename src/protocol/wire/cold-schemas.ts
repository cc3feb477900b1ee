// Generated from proto/ by tools/generate/cold-schemas.ts (`npm run proto`). Do not edit.
import { message } from "./schema.ts";

export const ServingStatus = {
  UNKNOWN: 0,
  SERVING: 1,
  NOT_SERVING: 2,
  SERVICE_UNKNOWN: 3,
} as const;
export type ServingStatus = (typeof ServingStatus)[keyof typeof ServingStatus];

export const AuthEnableRequestSchema = message("etcdserverpb.AuthEnableRequest", {});

export const ResponseHeaderSchema = message("etcdserverpb.ResponseHeader", {
  clusterId: [1, "uint64"],
  memberId: [2, "uint64"],
  revision: [3, "int64"],
  raftTerm: [4, "uint64"],
  leaderId: [5, "uint64"],
});

export const AuthEnableResponseSchema = message("etcdserverpb.AuthEnableResponse", {
  header: [1, ResponseHeaderSchema],
});

export const AuthDisableRequestSchema = message("etcdserverpb.AuthDisableRequest", {});

export const AuthDisableResponseSchema = message("etcdserverpb.AuthDisableResponse", {
  header: [1, ResponseHeaderSchema],
});

export const AuthStatusRequestSchema = message("etcdserverpb.AuthStatusRequest", {});

export const AuthStatusResponseSchema = message(
  "etcdserverpb.AuthStatusResponse",
  {
    header: [1, ResponseHeaderSchema],
    enabled: [2, "bool"],
    authRevision: [3, "uint64"],
  },
  { names: { authRevision: "authRevision" } },
);

export const AuthenticateRequestSchema = message("etcdserverpb.AuthenticateRequest", {
  name: [1, "string"],
  password: [2, "string"],
});

export const AuthenticateResponseSchema = message("etcdserverpb.AuthenticateResponse", {
  header: [1, ResponseHeaderSchema],
  token: [2, "string"],
});

export const UserAddOptionsSchema = message("authpb.UserAddOptions", {
  noPassword: [1, "bool"],
});

export const AuthUserAddRequestSchema = message(
  "etcdserverpb.AuthUserAddRequest",
  {
    name: [1, "string"],
    password: [2, "string"],
    options: [3, UserAddOptionsSchema],
    hashedPassword: [4, "string"],
  },
  { names: { hashedPassword: "hashedPassword" } },
);

export const AuthUserAddResponseSchema = message("etcdserverpb.AuthUserAddResponse", {
  header: [1, ResponseHeaderSchema],
});

export const AuthUserGetRequestSchema = message("etcdserverpb.AuthUserGetRequest", {
  name: [1, "string"],
});

export const AuthUserGetResponseSchema = message("etcdserverpb.AuthUserGetResponse", {
  header: [1, ResponseHeaderSchema],
  roles: [2, "string", "list"],
});

export const AuthUserListRequestSchema = message("etcdserverpb.AuthUserListRequest", {});

export const AuthUserListResponseSchema = message("etcdserverpb.AuthUserListResponse", {
  header: [1, ResponseHeaderSchema],
  users: [2, "string", "list"],
});

export const AuthUserDeleteRequestSchema = message("etcdserverpb.AuthUserDeleteRequest", {
  name: [1, "string"],
});

export const AuthUserDeleteResponseSchema = message("etcdserverpb.AuthUserDeleteResponse", {
  header: [1, ResponseHeaderSchema],
});

export const AuthUserChangePasswordRequestSchema = message(
  "etcdserverpb.AuthUserChangePasswordRequest",
  {
    name: [1, "string"],
    password: [2, "string"],
    hashedPassword: [3, "string"],
  },
  { names: { hashedPassword: "hashedPassword" } },
);

export const AuthUserChangePasswordResponseSchema = message(
  "etcdserverpb.AuthUserChangePasswordResponse",
  {
    header: [1, ResponseHeaderSchema],
  },
);

export const AuthUserGrantRoleRequestSchema = message("etcdserverpb.AuthUserGrantRoleRequest", {
  user: [1, "string"],
  role: [2, "string"],
});

export const AuthUserGrantRoleResponseSchema = message("etcdserverpb.AuthUserGrantRoleResponse", {
  header: [1, ResponseHeaderSchema],
});

export const AuthUserRevokeRoleRequestSchema = message("etcdserverpb.AuthUserRevokeRoleRequest", {
  name: [1, "string"],
  role: [2, "string"],
});

export const AuthUserRevokeRoleResponseSchema = message("etcdserverpb.AuthUserRevokeRoleResponse", {
  header: [1, ResponseHeaderSchema],
});

export const AuthRoleAddRequestSchema = message("etcdserverpb.AuthRoleAddRequest", {
  name: [1, "string"],
});

export const AuthRoleAddResponseSchema = message("etcdserverpb.AuthRoleAddResponse", {
  header: [1, ResponseHeaderSchema],
});

export const AuthRoleGetRequestSchema = message("etcdserverpb.AuthRoleGetRequest", {
  role: [1, "string"],
});

export const PermissionSchema = message(
  "authpb.Permission",
  {
    permType: [1, "enum"],
    key: [2, "bytes"],
    rangeEnd: [3, "bytes"],
  },
  { names: { permType: "permType" }, enums: { permType: { READ: 0, WRITE: 1, READWRITE: 2 } } },
);

export const AuthRoleGetResponseSchema = message("etcdserverpb.AuthRoleGetResponse", {
  header: [1, ResponseHeaderSchema],
  perm: [2, PermissionSchema, "list"],
});

export const AuthRoleListRequestSchema = message("etcdserverpb.AuthRoleListRequest", {});

export const AuthRoleListResponseSchema = message("etcdserverpb.AuthRoleListResponse", {
  header: [1, ResponseHeaderSchema],
  roles: [2, "string", "list"],
});

export const AuthRoleDeleteRequestSchema = message("etcdserverpb.AuthRoleDeleteRequest", {
  role: [1, "string"],
});

export const AuthRoleDeleteResponseSchema = message("etcdserverpb.AuthRoleDeleteResponse", {
  header: [1, ResponseHeaderSchema],
});

export const AuthRoleGrantPermissionRequestSchema = message(
  "etcdserverpb.AuthRoleGrantPermissionRequest",
  {
    name: [1, "string"],
    perm: [2, PermissionSchema],
  },
);

export const AuthRoleGrantPermissionResponseSchema = message(
  "etcdserverpb.AuthRoleGrantPermissionResponse",
  {
    header: [1, ResponseHeaderSchema],
  },
);

export const AuthRoleRevokePermissionRequestSchema = message(
  "etcdserverpb.AuthRoleRevokePermissionRequest",
  {
    role: [1, "string"],
    key: [2, "bytes"],
    rangeEnd: [3, "bytes"],
  },
);

export const AuthRoleRevokePermissionResponseSchema = message(
  "etcdserverpb.AuthRoleRevokePermissionResponse",
  {
    header: [1, ResponseHeaderSchema],
  },
);

export const MemberAddRequestSchema = message(
  "etcdserverpb.MemberAddRequest",
  {
    peerURLs: [1, "string", "list"],
    isLearner: [2, "bool"],
  },
  { names: { peerURLs: "peerURLs", isLearner: "isLearner" } },
);

export const MemberSchema = message(
  "etcdserverpb.Member",
  {
    ID: [1, "uint64"],
    name: [2, "string"],
    peerURLs: [3, "string", "list"],
    clientURLs: [4, "string", "list"],
    isLearner: [5, "bool"],
  },
  { names: { ID: "ID", peerURLs: "peerURLs", clientURLs: "clientURLs", isLearner: "isLearner" } },
);

export const MemberAddResponseSchema = message("etcdserverpb.MemberAddResponse", {
  header: [1, ResponseHeaderSchema],
  member: [2, MemberSchema],
  members: [3, MemberSchema, "list"],
});

export const MemberRemoveRequestSchema = message(
  "etcdserverpb.MemberRemoveRequest",
  {
    ID: [1, "uint64"],
  },
  { names: { ID: "ID" } },
);

export const MemberRemoveResponseSchema = message("etcdserverpb.MemberRemoveResponse", {
  header: [1, ResponseHeaderSchema],
  members: [2, MemberSchema, "list"],
});

export const MemberUpdateRequestSchema = message(
  "etcdserverpb.MemberUpdateRequest",
  {
    ID: [1, "uint64"],
    peerURLs: [2, "string", "list"],
  },
  { names: { ID: "ID", peerURLs: "peerURLs" } },
);

export const MemberUpdateResponseSchema = message("etcdserverpb.MemberUpdateResponse", {
  header: [1, ResponseHeaderSchema],
  members: [2, MemberSchema, "list"],
});

export const MemberListRequestSchema = message("etcdserverpb.MemberListRequest", {
  linearizable: [1, "bool"],
});

export const MemberListResponseSchema = message("etcdserverpb.MemberListResponse", {
  header: [1, ResponseHeaderSchema],
  members: [2, MemberSchema, "list"],
});

export const MemberPromoteRequestSchema = message(
  "etcdserverpb.MemberPromoteRequest",
  {
    ID: [1, "uint64"],
  },
  { names: { ID: "ID" } },
);

export const MemberPromoteResponseSchema = message("etcdserverpb.MemberPromoteResponse", {
  header: [1, ResponseHeaderSchema],
  members: [2, MemberSchema, "list"],
});

export const AlarmRequestSchema = message(
  "etcdserverpb.AlarmRequest",
  {
    action: [1, "enum"],
    memberID: [2, "uint64"],
    alarm: [3, "enum"],
  },
  {
    names: { memberID: "memberID" },
    enums: {
      action: { GET: 0, ACTIVATE: 1, DEACTIVATE: 2 },
      alarm: { NONE: 0, NOSPACE: 1, CORRUPT: 2 },
    },
  },
);

export const AlarmMemberSchema = message(
  "etcdserverpb.AlarmMember",
  {
    memberID: [1, "uint64"],
    alarm: [2, "enum"],
  },
  { names: { memberID: "memberID" }, enums: { alarm: { NONE: 0, NOSPACE: 1, CORRUPT: 2 } } },
);

export const AlarmResponseSchema = message("etcdserverpb.AlarmResponse", {
  header: [1, ResponseHeaderSchema],
  alarms: [2, AlarmMemberSchema, "list"],
});

export const StatusRequestSchema = message("etcdserverpb.StatusRequest", {});

export const DowngradeInfoSchema = message(
  "etcdserverpb.DowngradeInfo",
  {
    enabled: [1, "bool"],
    targetVersion: [2, "string"],
  },
  { names: { targetVersion: "targetVersion" } },
);

export const StatusResponseSchema = message(
  "etcdserverpb.StatusResponse",
  {
    header: [1, ResponseHeaderSchema],
    version: [2, "string"],
    dbSize: [3, "int64"],
    leader: [4, "uint64"],
    raftIndex: [5, "uint64"],
    raftTerm: [6, "uint64"],
    raftAppliedIndex: [7, "uint64"],
    errors: [8, "string", "list"],
    dbSizeInUse: [9, "int64"],
    isLearner: [10, "bool"],
    storageVersion: [11, "string"],
    dbSizeQuota: [12, "int64"],
    downgradeInfo: [13, DowngradeInfoSchema],
  },
  {
    names: {
      dbSize: "dbSize",
      raftIndex: "raftIndex",
      raftTerm: "raftTerm",
      raftAppliedIndex: "raftAppliedIndex",
      dbSizeInUse: "dbSizeInUse",
      isLearner: "isLearner",
      storageVersion: "storageVersion",
      dbSizeQuota: "dbSizeQuota",
      downgradeInfo: "downgradeInfo",
    },
  },
);

export const DefragmentRequestSchema = message("etcdserverpb.DefragmentRequest", {});

export const DefragmentResponseSchema = message("etcdserverpb.DefragmentResponse", {
  header: [1, ResponseHeaderSchema],
});

export const HashRequestSchema = message("etcdserverpb.HashRequest", {});

export const HashResponseSchema = message("etcdserverpb.HashResponse", {
  header: [1, ResponseHeaderSchema],
  hash: [2, "uint32"],
});

export const HashKVRequestSchema = message("etcdserverpb.HashKVRequest", {
  revision: [1, "int64"],
});

export const HashKVResponseSchema = message("etcdserverpb.HashKVResponse", {
  header: [1, ResponseHeaderSchema],
  hash: [2, "uint32"],
  compactRevision: [3, "int64"],
  hashRevision: [4, "int64"],
});

export const SnapshotRequestSchema = message("etcdserverpb.SnapshotRequest", {});

export const SnapshotResponseSchema = message("etcdserverpb.SnapshotResponse", {
  header: [1, ResponseHeaderSchema],
  remainingBytes: [2, "uint64"],
  blob: [3, "bytes"],
  version: [4, "string"],
});

export const MoveLeaderRequestSchema = message(
  "etcdserverpb.MoveLeaderRequest",
  {
    targetID: [1, "uint64"],
  },
  { names: { targetID: "targetID" } },
);

export const MoveLeaderResponseSchema = message("etcdserverpb.MoveLeaderResponse", {
  header: [1, ResponseHeaderSchema],
});

export const DowngradeRequestSchema = message(
  "etcdserverpb.DowngradeRequest",
  {
    action: [1, "enum"],
    version: [2, "string"],
  },
  { enums: { action: { VALIDATE: 0, ENABLE: 1, CANCEL: 2 } } },
);

export const DowngradeResponseSchema = message("etcdserverpb.DowngradeResponse", {
  header: [1, ResponseHeaderSchema],
  version: [2, "string"],
});

export const HealthCheckRequestSchema = message("grpc.health.v1.HealthCheckRequest", {
  service: [1, "string"],
});

export const HealthCheckResponseSchema = message(
  "grpc.health.v1.HealthCheckResponse",
  {
    status: [1, "enum"],
  },
  { enums: { status: { UNKNOWN: 0, SERVING: 1, NOT_SERVING: 2, SERVICE_UNKNOWN: 3 } } },
);

export const HealthListRequestSchema = message("grpc.health.v1.HealthListRequest", {});

export const HealthListResponseSchema = message("grpc.health.v1.HealthListResponse", {
  statuses: [1, HealthCheckResponseSchema, "map"],
});

export const PriorityListRequestSchema = message("holdfastpb.PriorityListRequest", {});

export const MemberPrioritySchema = message(
  "holdfastpb.MemberPriority",
  {
    ID: [1, "uint64"],
    name: [2, "string"],
    priority: [3, "uint32"],
    flag: [4, "uint32"],
    overridden: [5, "bool"],
  },
  { names: { ID: "ID" } },
);

export const PriorityResponseSchema = message("holdfastpb.PriorityResponse", {
  header: [1, ResponseHeaderSchema],
  members: [2, MemberPrioritySchema, "list"],
  leader: [3, "uint64"],
  held: [4, "bool"],
});

export const PrioritySetRequestSchema = message(
  "holdfastpb.PrioritySetRequest",
  {
    ID: [1, "uint64"],
    priority: [2, "uint32"],
    reset: [3, "bool"],
  },
  { names: { ID: "ID" } },
);

export const LeaderReleaseRequestSchema = message("holdfastpb.LeaderReleaseRequest", {});

export const QuotaSetRequestSchema = message("holdfastpb.QuotaSetRequest", {
  prefix: [1, "bytes"],
  user: [2, "string"],
  maxBytes: [3, "int64"],
  maxKeys: [4, "int64"],
  maxRequestsPerSecond: [5, "int64"],
  warnOnly: [6, "bool"],
});

export const QuotaSetResponseSchema = message("holdfastpb.QuotaSetResponse", {
  header: [1, ResponseHeaderSchema],
});

export const QuotaDeleteRequestSchema = message("holdfastpb.QuotaDeleteRequest", {
  prefix: [1, "bytes"],
  user: [2, "string"],
});

export const QuotaDeleteResponseSchema = message("holdfastpb.QuotaDeleteResponse", {
  header: [1, ResponseHeaderSchema],
});

export const QuotaListRequestSchema = message("holdfastpb.QuotaListRequest", {});

export const QuotaStatusSchema = message("holdfastpb.QuotaStatus", {
  quota: [1, QuotaSetRequestSchema],
  usedBytes: [2, "int64"],
  usedKeys: [3, "int64"],
  counting: [4, "bool"],
  requestsPerSecond: [5, "int64"],
});

export const QuotaListResponseSchema = message("holdfastpb.QuotaListResponse", {
  header: [1, ResponseHeaderSchema],
  quotas: [2, QuotaStatusSchema, "list"],
});

export const CampaignRequestSchema = message("v3electionpb.CampaignRequest", {
  name: [1, "bytes"],
  lease: [2, "int64"],
  value: [3, "bytes"],
});

export const LeaderKeySchema = message("v3electionpb.LeaderKey", {
  name: [1, "bytes"],
  key: [2, "bytes"],
  rev: [3, "int64"],
  lease: [4, "int64"],
});

export const CampaignResponseSchema = message("v3electionpb.CampaignResponse", {
  header: [1, ResponseHeaderSchema],
  leader: [2, LeaderKeySchema],
});

export const ProclaimRequestSchema = message("v3electionpb.ProclaimRequest", {
  leader: [1, LeaderKeySchema],
  value: [2, "bytes"],
});

export const ProclaimResponseSchema = message("v3electionpb.ProclaimResponse", {
  header: [1, ResponseHeaderSchema],
});

export const LeaderRequestSchema = message("v3electionpb.LeaderRequest", {
  name: [1, "bytes"],
});

export const KeyValueSchema = message("mvccpb.KeyValue", {
  key: [1, "bytes"],
  createRevision: [2, "int64"],
  modRevision: [3, "int64"],
  version: [4, "int64"],
  value: [5, "bytes"],
  lease: [6, "int64"],
});

export const LeaderResponseSchema = message("v3electionpb.LeaderResponse", {
  header: [1, ResponseHeaderSchema],
  kv: [2, KeyValueSchema],
});

export const ResignRequestSchema = message("v3electionpb.ResignRequest", {
  leader: [1, LeaderKeySchema],
});

export const ResignResponseSchema = message("v3electionpb.ResignResponse", {
  header: [1, ResponseHeaderSchema],
});

export const LockRequestSchema = message("v3lockpb.LockRequest", {
  name: [1, "bytes"],
  lease: [2, "int64"],
});

export const LockResponseSchema = message("v3lockpb.LockResponse", {
  header: [1, ResponseHeaderSchema],
  key: [2, "bytes"],
});

export const UnlockRequestSchema = message("v3lockpb.UnlockRequest", {
  key: [1, "bytes"],
});

export const UnlockResponseSchema = message("v3lockpb.UnlockResponse", {
  header: [1, ResponseHeaderSchema],
});

export const LeaseKeepAliveResponseSchema = message(
  "etcdserverpb.LeaseKeepAliveResponse",
  {
    header: [1, ResponseHeaderSchema],
    ID: [2, "int64"],
    TTL: [3, "int64"],
  },
  { names: { ID: "ID", TTL: "TTL" } },
);

export const LeaseLeasesRequestSchema = message("etcdserverpb.LeaseLeasesRequest", {});

export const LeaseStatusSchema = message(
  "etcdserverpb.LeaseStatus",
  {
    ID: [1, "int64"],
  },
  { names: { ID: "ID" } },
);

export const LeaseLeasesResponseSchema = message("etcdserverpb.LeaseLeasesResponse", {
  header: [1, ResponseHeaderSchema],
  leases: [2, LeaseStatusSchema, "list"],
});

export const LeaseTimeToLiveRequestSchema = message(
  "etcdserverpb.LeaseTimeToLiveRequest",
  {
    ID: [1, "int64"],
    keys: [2, "bool"],
  },
  { names: { ID: "ID" } },
);

export const LeaseInternalRequestSchema = message(
  "leasepb.LeaseInternalRequest",
  {
    LeaseTimeToLiveRequest: [1, LeaseTimeToLiveRequestSchema],
  },
  { names: { LeaseTimeToLiveRequest: "LeaseTimeToLiveRequest" } },
);

export const LeaseTimeToLiveResponseSchema = message(
  "etcdserverpb.LeaseTimeToLiveResponse",
  {
    header: [1, ResponseHeaderSchema],
    ID: [2, "int64"],
    TTL: [3, "int64"],
    grantedTTL: [4, "int64"],
    keys: [5, "bytes", "list"],
  },
  { names: { ID: "ID", TTL: "TTL", grantedTTL: "grantedTTL" } },
);

export const LeaseInternalResponseSchema = message(
  "leasepb.LeaseInternalResponse",
  {
    LeaseTimeToLiveResponse: [1, LeaseTimeToLiveResponseSchema],
  },
  { names: { LeaseTimeToLiveResponse: "LeaseTimeToLiveResponse" } },
);
