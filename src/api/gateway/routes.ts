/** The gateway's URL paths and the gRPC methods behind them. */

/** For each gRPC service, its methods by URL path. Paths omit the version prefix, such as /v3/. */
const PATHS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "etcdserverpb.KV": {
    "kv/range": "Range",
    "kv/put": "Put",
    "kv/deleterange": "DeleteRange",
    "kv/txn": "Txn",
    "kv/compaction": "Compact",
  },
  "etcdserverpb.Watch": { watch: "Watch" },
  "etcdserverpb.Lease": {
    "lease/grant": "LeaseGrant",
    "lease/revoke": "LeaseRevoke",
    "kv/lease/revoke": "LeaseRevoke",
    "lease/keepalive": "LeaseKeepAlive",
    "lease/timetolive": "LeaseTimeToLive",
    "kv/lease/timetolive": "LeaseTimeToLive",
    "lease/leases": "LeaseLeases",
    "kv/lease/leases": "LeaseLeases",
  },
  "etcdserverpb.Cluster": {
    "cluster/member/add": "MemberAdd",
    "cluster/member/remove": "MemberRemove",
    "cluster/member/update": "MemberUpdate",
    "cluster/member/list": "MemberList",
    "cluster/member/promote": "MemberPromote",
  },
  "etcdserverpb.Maintenance": {
    "maintenance/alarm": "Alarm",
    "maintenance/status": "Status",
    "maintenance/defragment": "Defragment",
    "maintenance/hash": "Hash",
    "maintenance/hashkv": "HashKV",
    "maintenance/snapshot": "Snapshot",
    "maintenance/transfer-leadership": "MoveLeader",
    "maintenance/downgrade": "Downgrade",
  },
  "etcdserverpb.Auth": {
    "auth/enable": "AuthEnable",
    "auth/disable": "AuthDisable",
    "auth/status": "AuthStatus",
    "auth/authenticate": "Authenticate",
    "auth/user/add": "UserAdd",
    "auth/user/get": "UserGet",
    "auth/user/list": "UserList",
    "auth/user/delete": "UserDelete",
    "auth/user/changepw": "UserChangePassword",
    "auth/user/grant": "UserGrantRole",
    "auth/user/revoke": "UserRevokeRole",
    "auth/role/add": "RoleAdd",
    "auth/role/get": "RoleGet",
    "auth/role/list": "RoleList",
    "auth/role/delete": "RoleDelete",
    "auth/role/grant": "RoleGrantPermission",
    "auth/role/revoke": "RoleRevokePermission",
  },
  "holdfastpb.Leadership": {
    "leadership/priority/list": "PriorityList",
    "leadership/priority/set": "PrioritySet",
    "leadership/release": "LeaderRelease",
  },
  "holdfastpb.Quota": {
    "quota/set": "QuotaSet",
    "quota/delete": "QuotaDelete",
    "quota/list": "QuotaList",
  },
  "v3lockpb.Lock": { "lock/lock": "Lock", "lock/unlock": "Unlock" },
  "v3electionpb.Election": {
    "election/campaign": "Campaign",
    "election/proclaim": "Proclaim",
    "election/leader": "Leader",
    "election/observe": "Observe",
    "election/resign": "Resign",
  },
};

/** gRPC paths by gateway path: "kv/put" -> "/etcdserverpb.KV/Put". */
export const ROUTES: ReadonlyMap<string, string> = new Map(
  Object.entries(PATHS).flatMap(([service, paths]) =>
    Object.entries(paths).map(([path, method]) => [path, `/${service}/${method}`] as const),
  ),
);

/** Unary methods that wait without a time limit, and so must notice a client that left. */
export const BLOCKING_METHODS: ReadonlySet<string> = new Set([
  "/v3lockpb.Lock/Lock",
  "/v3electionpb.Election/Campaign",
]);

/** The path without its version prefix; undefined if it is not a gateway path. */
export function routeOf(path: string): string | undefined {
  for (const prefix of ["/v3/", "/v3beta/", "/v3alpha/"]) {
    if (path.startsWith(prefix)) return path.slice(prefix.length);
  }
  return undefined;
}
