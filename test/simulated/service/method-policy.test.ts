/**
 * The policy of each released gRPC method, as found by calling it. Clients and operators rely on
 * these rows. A new method needs none until it is released: its declaration cannot be incomplete.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Audit } from "#audit";
import { Code, type EtcdError, errors } from "#errors";
import { fakeLogger, httpRequest, ManualTime } from "#fakes";
import { JsonGateway } from "#gateway";
import { LocalCall, wholeMessages } from "#grpc";
import { ClientLoad, meteredMethods } from "#load";
import { openRpc } from "#rpc";
import { fleetService } from "../../../src/programs/server/agent/fleet-service.ts";
import { FakeMember } from "../../support/fixtures/rpc.ts";

/**
 * Columns: the method; whom it admits; the members in a special state that admit it; whether it
 * counts toward a rate, waits for a turn and is timed; whether a stop ends it; the ends that are
 * audited, with the fields of the line; its gateway paths, with "*" if a client's leaving cancels
 * the call. Checks that a handler makes after a wait are not shown.
 */
const POLICIES = `
etcdserverpb.KV/Range | anyone | - | rate turn timed | - | denials Range(keys) | kv/range
etcdserverpb.KV/Range(serializable) | anyone | learner | rate turn timed | - | denials Range(keys) | kv/range
etcdserverpb.KV/Put | anyone | - | rate turn timed | - | denials Put(keys) | kv/put
etcdserverpb.KV/DeleteRange | anyone | - | rate turn timed | - | denials DeleteRange(keys) | kv/deleterange
etcdserverpb.KV/Txn | anyone | - | rate turn timed | - | denials Txn(keys) | kv/txn
etcdserverpb.KV/Compact | root | - | timed | - | denials Compact(compactRevision) | kv/compaction
etcdserverpb.KV/RangeStream | anyone | - | rate turn timed | - | denials RangeStream(keys) | -
etcdserverpb.Watch/Watch | anyone | - | - | stop | denials Watch() | watch*
etcdserverpb.Lease/LeaseGrant | user | - | rate turn timed | - | denials LeaseGrant() | lease/grant
etcdserverpb.Lease/LeaseRevoke | user | - | turn timed | - | denials LeaseRevoke(lease) | lease/revoke kv/lease/revoke
etcdserverpb.Lease/LeaseTimeToLive | user | - | rate turn timed | - | denials LeaseTimeToLive() | lease/timetolive kv/lease/timetolive
etcdserverpb.Lease/LeaseLeases | user | - | rate turn timed | - | denials LeaseLeases() | lease/leases kv/lease/leases
etcdserverpb.Lease/LeaseKeepAlive | anyone | - | - | stop | denials LeaseKeepAlive() | lease/keepalive*
etcdserverpb.Cluster/MemberAdd | root | quarantined | timed | - | always MemberAdd(peerUrls,isLearner) | cluster/member/add
etcdserverpb.Cluster/MemberRemove | root | quarantined | timed | - | always MemberRemove(targetMember) | cluster/member/remove
etcdserverpb.Cluster/MemberUpdate | root | quarantined | timed | - | always MemberUpdate(targetMember,peerUrls) | cluster/member/update
etcdserverpb.Cluster/MemberPromote | root | quarantined | timed | - | always MemberPromote(targetMember) | cluster/member/promote
etcdserverpb.Cluster/MemberList | user | quarantined | timed | - | denials MemberList() | cluster/member/list
etcdserverpb.Maintenance/Alarm | root | quarantined | timed | - | denials Alarm(action,alarm) | maintenance/alarm
etcdserverpb.Maintenance/Alarm(get) | user | quarantined | timed | - | denials Alarm(action,alarm) | maintenance/alarm
etcdserverpb.Maintenance/Status | user | learner quarantined | timed | - | denials Status() | maintenance/status
etcdserverpb.Maintenance/Hash | root | quarantined | timed | - | denials Hash() | maintenance/hash
etcdserverpb.Maintenance/HashKV | root | quarantined | timed | - | denials HashKV() | maintenance/hashkv
etcdserverpb.Maintenance/MoveLeader | root | quarantined | timed | - | always MoveLeader(targetMember) | maintenance/transfer-leadership
etcdserverpb.Maintenance/Downgrade | root | quarantined | timed | - | always Downgrade(action) | maintenance/downgrade
etcdserverpb.Maintenance/Defragment | root | quarantined | timed | - | always Defragment() | maintenance/defragment
etcdserverpb.Maintenance/Snapshot | root | learner | - | - | always Snapshot() | maintenance/snapshot*
etcdserverpb.Auth/Authenticate | anyone | quarantined | timed | - | always Authenticate() | auth/authenticate
etcdserverpb.Auth/AuthEnable | anyone | - | timed | - | denials AuthEnable() | auth/enable
etcdserverpb.Auth/AuthDisable | anyone | - | timed | - | denials AuthDisable() | auth/disable
etcdserverpb.Auth/UserAdd | anyone | - | timed | - | denials UserAdd(targetUser) | auth/user/add
etcdserverpb.Auth/UserDelete | anyone | - | timed | - | denials UserDelete(targetUser) | auth/user/delete
etcdserverpb.Auth/UserChangePassword | anyone | - | timed | - | denials UserChangePassword(targetUser) | auth/user/changepw
etcdserverpb.Auth/UserGrantRole | anyone | - | timed | - | denials UserGrantRole(targetUser) | auth/user/grant
etcdserverpb.Auth/UserRevokeRole | anyone | - | timed | - | denials UserRevokeRole(targetUser) | auth/user/revoke
etcdserverpb.Auth/RoleAdd | anyone | - | timed | - | denials RoleAdd(role) | auth/role/add
etcdserverpb.Auth/RoleDelete | anyone | - | timed | - | denials RoleDelete(role) | auth/role/delete
etcdserverpb.Auth/RoleGrantPermission | anyone | - | timed | - | denials RoleGrantPermission(role) | auth/role/grant
etcdserverpb.Auth/RoleRevokePermission | anyone | - | timed | - | denials RoleRevokePermission(role,permission) | auth/role/revoke
etcdserverpb.Auth/AuthStatus | anyone | quarantined | timed | - | denials AuthStatus() | auth/status
etcdserverpb.Auth/UserGet | anyone | - | timed | - | denials UserGet() | auth/user/get
etcdserverpb.Auth/UserList | anyone | - | timed | - | denials UserList() | auth/user/list
etcdserverpb.Auth/RoleGet | anyone | - | timed | - | denials RoleGet() | auth/role/get
etcdserverpb.Auth/RoleList | anyone | - | timed | - | denials RoleList() | auth/role/list
holdfastpb.Quota/QuotaSet | root | - | timed | - | denials QuotaSet() | quota/set
holdfastpb.Quota/QuotaDelete | root | - | timed | - | denials QuotaDelete() | quota/delete
holdfastpb.Quota/QuotaList | root | - | timed | - | denials QuotaList() | quota/list
holdfastpb.Leadership/PriorityList | root | - | timed | - | denials PriorityList() | leadership/priority/list
holdfastpb.Leadership/PrioritySet | root | - | timed | - | always PrioritySet(targetMember,priority) | leadership/priority/set
holdfastpb.Leadership/LeaderRelease | root | - | timed | - | always LeaderRelease() | leadership/release
v3lockpb.Lock/Lock | anyone | quarantined | rate | - | own-denials Lock() | lock/lock*
v3lockpb.Lock/Unlock | anyone | quarantined | timed | - | own-denials Unlock() | lock/unlock
v3electionpb.Election/Campaign | anyone | quarantined | rate | - | own-denials Campaign() | election/campaign*
v3electionpb.Election/Proclaim | anyone | quarantined | rate timed | - | own-denials Proclaim() | election/proclaim
v3electionpb.Election/Leader | anyone | quarantined | rate timed | - | own-denials Leader() | election/leader
v3electionpb.Election/Observe | anyone | quarantined | - | - | own-denials Observe() | election/observe*
v3electionpb.Election/Resign | anyone | quarantined | timed | - | own-denials Resign() | election/resign
grpc.health.v1.Health/Check | anyone | quarantined | timed | - | denials Check() | -
grpc.health.v1.Health/List | anyone | quarantined | timed | - | denials List() | -
grpc.health.v1.Health/Watch | anyone | quarantined | - | - | denials Watch() | -
holdfast.Fleet/Command | root | quarantined | timed | - | always FleetCommand(command) | -
`;

/** Requests on which a method's policy depends. Others have "a" and 1 in their first fields. */
const REQUESTS: Readonly<Record<string, string>> = {
  "etcdserverpb.KV/Range(serializable)": "0a01613801",
  "etcdserverpb.KV/Txn": "",
  "etcdserverpb.Maintenance/Alarm(get)": "",
};
const PEER = { address: "127.0.0.1:1", isTls: false };
const never = () => new Promise<never>(() => undefined);

/** All services on a member that answers nothing for which a call has to wait. */
class Probe {
  readonly time = new ManualTime();
  readonly member = new FakeMember(this.time);
  readonly warnings: string[] = [];
  readonly audited: Record<string, unknown>[] = [];
  readonly rpc;
  readonly methods;

  constructor() {
    const { member, time } = this;
    const silent = { readIndex() {}, propose() {}, snapshot: never, hashKv: never };
    Object.assign(member, silent);
    Object.assign(member.auth, { login: never });
    Object.assign(member.leases, { effectiveTtlSeconds: Number, newId: () => 1n });
    const warn = (text: string) => this.warnings.push(text);
    const logger = fakeLogger({ warn });
    const sink = { write: (line: string) => this.audited.push(JSON.parse(line)) > 0 };
    const world = { clock: time, timers: time, logger };
    const options = {
      ...world,
      member,
      audit: new Audit(member, { ...world, sink: sink as never }),
      trustsCertificates: true,
      txnOpsMax: 128,
      requestBytesMax: 1_000,
      serverVersion: "3.7.1",
      electionTimeoutMs: 1_000,
      heartbeatMs: 100,
    };
    this.rpc = openRpc(options, [fleetService(undefined as never)]);
    this.methods = meteredMethods(this.rpc.methods, new ClientLoad({ ...world, slowMs: 1 }));
  }

  /** Starts a call that arrived a second ago. */
  start(name: string, user?: string) {
    const path = `/${name.replace(/\(.*/, "")}`;
    const method = this.methods.get(path);
    assert.ok(method !== undefined, `${path} is not served`);
    const peer = { ...PEER, ...(user && { certificateCommonName: user }) };
    let status = "";
    const receiver = wholeMessages(Boolean, (code, text) => void (status = `${code} ${text}`));
    const origin = { peer, metadata: [], deadlineMs: Number.POSITIVE_INFINITY };
    const call = new LocalCall({ path, method }, origin, receiver);
    Object.assign(call, { startMs: this.time.monotonicMs() - 1_000 });
    call.start();
    if (method.kind !== "stream") call.request(Buffer.from(REQUESTS[name] ?? "0a01610801", "hex"));
    return { call, endedWith: (error: EtcdError) => status === `${error.code} ${error.message}` };
  }
}

function callerOf(name: string): string {
  const probe = new Probe();
  const { store, authorizer } = probe.member.auth;
  Object.defineProperty(store, "isEnabled", { value: true });
  Object.assign(authorizer, {
    checkRoot: ({ username }: { username: string }) =>
      username === "" ? errors.UserEmpty : errors.PermissionDenied,
    checkRange: () => undefined,
    checkKeys: () => undefined,
  });
  if (probe.start(name, "ann").endedWith(errors.PermissionDenied)) return "root";
  return probe.start(name).endedWith(errors.UserEmpty) ? "user" : "anyone";
}

function servedBy(name: string): string[] {
  const serves = (state: object, refusal: EtcdError): boolean => {
    const probe = new Probe();
    Object.assign(probe.member, state);
    return !probe.start(name).endedWith(refusal);
  };
  return [
    serves({ isLearner: true }, errors.NotSupportedForLearner) ? "learner" : "",
    serves({ isQuarantined: true }, errors.MemberQuarantined) ? "quarantined" : "",
  ];
}

function limitsOf(name: string): string[] {
  const rated = new Probe();
  Object.assign(rated.member.quotas, { limitsUsers: true, admit: () => errors.TooManyRequests });
  const queued = new Probe();
  const waiting: unknown[] = [];
  Object.assign(queued.member.scheduler, { submit: (call: unknown) => waiting.push(call) });
  const { call } = queued.start(name);
  call.cancel();
  return [
    rated.start(name).endedWith(errors.TooManyRequests) ? "rate" : "",
    waiting.includes(call) ? "turn" : "",
    queued.warnings.includes("request stats") ? "timed" : "",
  ];
}

function isEndedByStop(name: string): boolean {
  const probe = new Probe();
  const { endedWith } = probe.start(name);
  probe.rpc.drain();
  return endedWith(errors.Stopped);
}

/** Which ends of a call are recorded, and the operation and fields of the line for a denial. */
function auditOf(name: string): string {
  const probe = new Probe();
  const { call } = probe.start(name);
  const lineFor = (code: Code, text: string) => {
    probe.audited.length = 0;
    call.onStatus?.(code, text);
    return probe.audited[0];
  };
  const { code, message } = errors.PermissionDenied;
  const line = lineFor(code, message) ?? {};
  const common = /^(time|member|seq|address|operation|revision|result|error)$/;
  const fields = Object.keys(line).filter((field) => !common.test(field));
  const denials = lineFor(Code.UNKNOWN, message) === undefined ? "own-denials" : "denials";
  const when = lineFor(Code.OK, "") === undefined ? denials : "always";
  return `${when} ${String(line["operation"])}(${fields.join()})`;
}

/** Checks that the route reaches the method. Adds "*" if the gateway sees its client leave. */
async function throughGateway(name: string, route: string): Promise<string> {
  const { methods, time, member } = new Probe();
  const reached: string[] = [];
  const handle = (call: LocalCall): void => {
    reached.push(call.path);
    call.fail(Code.ABORTED, "");
  };
  const gateway = new JsonGateway({
    methods: new Map(Array.from(methods, ([key, method]) => [key, { ...method, handle }])) as never,
    stats: new Map(),
    clock: time,
    timers: time,
    scheduler: member.scheduler,
    messageBytesMax: 1_000,
    minorVersion: 7,
    hasCertificateUsers: () => false,
  });
  let isWatched = false;
  await gateway.handle(
    httpRequest({
      method: "POST",
      path: `/v3/${route}`,
      headers: {},
      body: Buffer.from("{}"),
      peer: PEER,
      onGone: () => void (isWatched = true),
    }),
  );
  assert.deepEqual(reached, [`/${name.replace(/\(.*/, "")}`], route);
  return isWatched ? `${route}*` : route;
}

async function rowOf(name: string, routes: readonly string[]): Promise<string> {
  const words = (list: readonly string[]) => list.filter(Boolean).join(" ") || "-";
  return [
    name,
    callerOf(name),
    words(servedBy(name)),
    words(limitsOf(name)),
    isEndedByStop(name) ? "stop" : "-",
    auditOf(name),
    words(await Promise.all(routes.map((route) => throughGateway(name, route)))),
  ].join(" | ");
}

test("method policies: every released method is admitted, limited, audited and routed as listed", async () => {
  for (const row of POLICIES.trim().split("\n")) {
    const [name = "", ...columns] = row.split(" | ");
    assert.equal(await rowOf(name, columns.at(-1)?.match(/[a-z][\w/-]+/g) ?? []), row);
  }
});
