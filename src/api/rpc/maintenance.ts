/** etcdserverpb.Maintenance: alarms, status, hashes, snapshots and other member operations. */
import { alarmFields, always, denials, targetField } from "#audit/call-fields";
import { Code, EtcdError, errors } from "#errors";
import type { ServerStream } from "#grpc";
import type { SnapshotStream } from "#member";
import {
  AlarmAction,
  type AlarmMember,
  alarmName,
  type AlarmRequest,
  AlarmType,
  decodeAlarmRequest,
  DefragmentResponseSchema,
  decodeMessage,
  encodeAlarmResponse,
  encodeMessage,
  isOtherDiskAlarm,
  HashKVRequestSchema,
  HashKVResponseSchema,
  HashResponseSchema,
  MoveLeaderRequestSchema,
  MoveLeaderResponseSchema,
  SnapshotResponseSchema,
  StatusResponseSchema,
  writeMessage,
} from "#wire";
import {
  answering,
  attempt,
  coldHeader,
  headerOf,
  proposerOf,
  refuseCall,
  type RpcContext,
} from "./context.ts";
import { failCall } from "./status.ts";
import { downgrade, downgradeFields } from "./downgrade.ts";
import { ROOT_ONLY } from "./policy.ts";
import { confirmingRoot, type Handler, type Service } from "./service.ts";
import { checkAlarm } from "./validate.ts";

/**
 * Limit on concurrent snapshots: each may have its own thread, and keeps the store from reusing old
 * pages.
 */
const SNAPSHOTS_MAX = 16;
/** Limit on concurrent hashes: each holds a read transaction, even after its client gives up. */
const HASHES_MAX = 16;

/** A snapshot of this member would be out of date. Take it from another member. */
const SNAPSHOT_BEHIND = new EtcdError(
  "SnapshotBehind",
  Code.FAILED_PRECONDITION,
  "holdfast: this member forwards its clients' calls, and its own store lacks recent writes; " +
    "take the snapshot from another member",
);

/** These methods are served in quarantine, so that an operator can examine the member. */
const POLICY = { ...ROOT_ONLY, inQuarantine: "served", audit: denials() } as const;

export function maintenanceService(): Service {
  let snapshots = 0;
  const limitedSnapshot: Handler = (context, call) => {
    if (snapshots >= SNAPSHOTS_MAX) return failCall(call, errors.TooManyRequests);
    snapshots += 1;
    call.atEnd(() => {
      snapshots -= 1;
    });
    attempt(context, call, () => snapshot(context, call));
  };
  let hashes = 0;
  const limitedHash =
    (answer: typeof hashKv): Handler =>
    (context, call, bytes) => {
      if (hashes >= HASHES_MAX) return failCall(call, errors.TooManyRequests);
      hashes += 1;
      const done = (): void => {
        hashes -= 1;
      };
      attempt(context, call, () => answer(context, call, bytes).finally(done));
    };
  const methods: Service["methods"] = {
    Alarm: {
      ...POLICY,
      caller: (bytes) => (decodeAlarmRequest(bytes).action === AlarmAction.GET ? "user" : "root"),
      scope: (bytes) => (decodeAlarmRequest(bytes).action === AlarmAction.GET ? "read" : "write"),
      handle: alarm,
      audit: denials((bytes) => alarmFields(decodeAlarmRequest(bytes))),
      gateway: ["maintenance/alarm"],
    },
    Status: {
      ...POLICY,
      caller: "user",
      isServedByLearner: true,
      handle: status,
      gateway: ["maintenance/status"],
    },
    Hash: { ...POLICY, handle: limitedHash(hash), gateway: ["maintenance/hash"] },
    HashKV: { ...POLICY, handle: limitedHash(hashKv), gateway: ["maintenance/hashkv"] },
    MoveLeader: {
      ...POLICY,
      handle: moveLeader,
      audit: always((bytes) => targetField(decodeMessage(MoveLeaderRequestSchema, bytes).targetID)),
      gateway: ["maintenance/transfer-leadership"],
    },
    Downgrade: {
      ...POLICY,
      handle: confirmingRoot(downgrade),
      audit: always(downgradeFields),
      gateway: ["maintenance/downgrade"],
    },
    Defragment: {
      ...POLICY,
      handle: defragment,
      audit: always(),
      gateway: ["maintenance/defragment"],
    },
    Snapshot: {
      ...ROOT_ONLY,
      kind: "server_stream",
      isServedByLearner: true,
      duration: "long",
      handle: limitedSnapshot,
      audit: always(),
      gateway: ["maintenance/snapshot"],
    },
  };
  return { name: "etcdserverpb.Maintenance", methods };
}

function alarm(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const request = decodeAlarmRequest(bytes);
  const refusal = checkAlarm(request);
  if (refusal !== undefined) return failCall(call, refusal);
  const propose = (): void => proposeAlarm(context, call, request);
  if (request.action === AlarmAction.GET) propose();
  else confirmingRoot(propose)(context, call, bytes);
}

function proposeAlarm(context: RpcContext, call: ServerStream, request: AlarmRequest): void {
  // Re-raising a CORRUPT alarm that affects only one member must not make it cluster-wide.
  const isRaisedForOne = ({ memberId, alarm: type, isScoped }: AlarmMember): boolean =>
    isScoped === true && memberId === request.memberId && type === AlarmType.CORRUPT;
  if (request.alarm === AlarmType.CORRUPT && context.member.alarms().some(isRaisedForOne)) {
    request.isScoped = true;
  }
  if (request.action === AlarmAction.ACTIVATE && request.alarm === AlarmType.NOSPACE) {
    request.isManual = true;
  }
  context.member.propose(
    { kind: "alarm", alarm: request },
    answering(context, call, (response) => {
      if (response.kind !== "alarm") return failCall(call, errors.Stopped);
      // This member has now applied every change of users that preceded the call.
      if (request.action === AlarmAction.GET) context.access.requireUser(call);
      const { member, writer } = context;
      const { alarms, revision } = response;
      const isList = request.action === AlarmAction.GET;
      const shown = alarms.filter((one) => !isList || !isOtherDiskAlarm(one, member.id));
      writer.reset();
      encodeAlarmResponse(writer, headerOf(member, revision), alarms, shown);
      call.respond(writer.view());
    }),
    proposerOf(context, call),
  );
}

/** Formats an alarm for the `errors` field of Status (MA-03). */
function formatAlarm({ memberId, alarm }: AlarmMember): string {
  return `memberID:${memberId} alarm:${alarmName(alarm)}`;
}

function status(context: RpcContext, call: ServerStream): void {
  const { member, serverVersion } = context;
  const now = member.status();
  // etcd has no alarm for a disk. kubeadm would respond to one by copying its backup over the
  // member's data, on the disk that lacks the space for it.
  const isOfDisk = ({ alarm, memberId, isScoped }: AlarmMember): boolean =>
    alarm === AlarmType.NOSPACE &&
    (isScoped === true || (memberId === member.id && member.capacity.isDiskOnlyCause));
  const problems = member
    .alarms()
    .filter((one) => !isOfDisk(one))
    .map(formatAlarm);
  if (now.leader === 0n) problems.unshift(errors.NoLeader.message);
  call.respond(
    encodeMessage(StatusResponseSchema, {
      header: coldHeader(context),
      version: serverVersion,
      dbSize: BigInt(now.dbSizeBytes),
      leader: now.leader,
      raftIndex: BigInt(now.raftIndex),
      raftTerm: BigInt(now.raftTerm),
      raftAppliedIndex: BigInt(now.raftAppliedIndex),
      errors: problems,
      dbSizeInUse: BigInt(now.dbSizeInUseBytes),
      isLearner: now.isLearner,
      storageVersion: member.clusterVersion ?? "",
      dbSizeQuota: BigInt(now.quotaBytes),
      downgradeInfo: { ...member.downgrade },
    }),
  );
}

async function hash(context: RpcContext, call: ServerStream): Promise<void> {
  const value = await context.member.maintenance.hash();
  call.respond(encodeMessage(HashResponseSchema, { header: coldHeader(context), hash: value }));
}

async function hashKv(context: RpcContext, call: ServerStream, bytes: Buffer): Promise<void> {
  const { revision } = decodeMessage(HashKVRequestSchema, bytes);
  const { maintenance } = context.member;
  const taken = revision > 0n ? maintenance.compactionHash(Number(revision)) : undefined;
  const outcome = taken ?? (await maintenance.hashKv(Number(revision)));
  if ("code" in outcome) return refuseCall(context, call, outcome);
  const header = coldHeader(context);
  // The store may have advanced during hashing, so report the hashed revision.
  if (revision <= 0n) header.revision = BigInt(outcome.hashRevision);
  call.respond(
    encodeMessage(HashKVResponseSchema, {
      header,
      hash: outcome.hash,
      compactRevision: BigInt(outcome.compactRevision),
      hashRevision: BigInt(outcome.hashRevision),
    }),
  );
}

/**
 * Transfers leadership. The request must be sent to the leader, and its target must be a voter
 * (MA-08). The response has no header (FR-28).
 */
function moveLeader(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { member } = context;
  const { targetID } = decodeMessage(MoveLeaderRequestSchema, bytes);
  if (member.leader !== member.id) return failCall(call, errors.NotLeader);
  const target = member.members().find(({ id }) => id === targetID);
  if (target === undefined || target.isLearner) return failCall(call, errors.BadLeaderTransferee);
  const respond = (): void => {
    member.priorities.hold();
    call.respond(encodeMessage(MoveLeaderResponseSchema, {}));
  };
  const move = (): void => {
    if (member.leader !== member.id) failCall(call, errors.NotLeader);
    else if (targetID === member.id) respond();
    else member.cluster.moveLeader(targetID, answering(context, call, respond));
  };
  confirmingRoot(move)(context, call, bytes);
}

/** Defragments the store. As in etcd before 3.8, the response has no header (FR-28). */
function defragment(context: RpcContext, call: ServerStream): void {
  attempt(context, call, async () => {
    await context.member.maintenance.defragment();
    const response = context.member.namesLeader ? { header: coldHeader(context) } : {};
    call.respond(encodeMessage(DefragmentResponseSchema, response));
  });
}

/** Streams the snapshot file in chunks, then its SHA-256 in a message of its own (MA-07). */
async function snapshot(context: RpcContext, call: ServerStream): Promise<void> {
  const { member, failover } = context;
  if (member.currentRevision < failover.forwarder.seen.ofHost(call)) {
    const refusal = await new Promise((resolve) =>
      member.readIndex({ done: resolve, refused: resolve }),
    );
    if (refusal !== undefined) throw SNAPSHOT_BEHIND;
    // Users and roles have advanced with the data.
    context.access.requireRoot(call);
  }
  let resume = () => {};
  call.onDrain = () => resume();
  call.atEnd(() => resume());
  const stream: SnapshotStream = await context.member.maintenance.snapshot();
  for await (const { remainingBytes, blob } of stream.chunks) {
    if (call.isOver) return;
    const { writer } = context;
    writer.reset();
    writeMessage(writer, SnapshotResponseSchema, {
      remainingBytes: BigInt(remainingBytes),
      blob,
      version: stream.version,
    });
    if (call.send(writer.view()) || call.isOver) continue;
    await new Promise<void>((resolve) => {
      resume = resolve;
    });
  }
  call.end();
}
