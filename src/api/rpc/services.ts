/**
 * All services of the client port in one method table, each handler behind a guard: a request that
 * cannot be decoded is refused, a record that fails its checksum is DataLoss, and neither ends more
 * than its own call.
 */
import { assert, ByteWriter } from "#base";
import { errors } from "#errors";
import { INCARNATION_FIELD, type Method, type ServerStream } from "#grpc";
import { Access } from "./access.ts";
import { AUTH } from "./auth.ts";
import { ClientVersions } from "./client-versions.ts";
import { Failover } from "./failover.ts";
import { Gate } from "./gate.ts";
import { RangeBuffers } from "./range-buffers.ts";
import { CLUSTER } from "./cluster.ts";
import { concurrencyServices } from "./concurrency.ts";
import {
  attempt,
  quarantineErrorOf,
  failCall,
  failThrown,
  type RpcContext,
  type RpcOptions,
} from "./context.ts";
import { HealthService } from "./health.ts";
import { KV } from "./kv.ts";
import { LEADERSHIP } from "./leadership.ts";
import { LEASE } from "./lease.ts";
import { maintenanceService } from "./maintenance.ts";
import { holdOpen } from "./open-calls.ts";
import type { Policy, ServedMethod, ServedMethods } from "./policy.ts";
import { limitRate, QUOTA } from "./quota.ts";
import type { Declaration, Service } from "./service.ts";
import { runInTurn } from "./turns.ts";
import { watchService } from "./watch.ts";

export interface Rpc {
  readonly methods: ServedMethods;
  /** Calls by type and API version of the client: "unary 3.7" -> count. */
  readonly clientRequests: ReadonlyMap<string, { readonly value: number }>;
  /** How many calls and streams were sent to other members. */
  sentOn(): number;
  /** Begins shutdown: reports NOT_SERVING, and ends open-ended streams (FR-13, WA-15). */
  drain(): void;
}

/** `more` are services from outside this module. They get the same guards. */
export function openRpc(options: RpcOptions, more: readonly Service[] = []): Rpc {
  const access = new Access(options.member.auth, options.trustsCertificates);
  const { member } = options;
  const methods = new Map<string, ServedMethod>();
  const failover = new Failover(options, methods);
  const context: RpcContext = {
    ...options,
    failover,
    access,
    writer: new ByteWriter(64 * 1024),
    rangeBuffers: new RangeBuffers(),
  };
  const health = new HealthService({
    isHealthy: () => member.serving.lastingObstacle === undefined || isClusterCorrupt(member),
    isStalled: () => member.serving.isStalled,
    clock: options.clock,
  });
  const versions = new ClientVersions();
  const gate = new Gate(options);
  const unsubscribe = member.onLeaderChange((leader) => failover.leaderChanged(leader));
  // It outlives `drain`, since calls that wait at a stop are sent on too.
  member.serving.onCheck(() => {
    if (!isClusterCorrupt(member)) failover.check();
    gate.checkQuarantine();
    health.refresh();
  });
  const services = [
    KV,
    watchService(context),
    LEASE,
    CLUSTER,
    maintenanceService(),
    AUTH,
    QUOTA,
    LEADERSHIP,
    ...concurrencyServices(methods),
    health,
    ...more,
  ];
  for (const service of services) {
    for (const [name, policy] of Object.entries(service.methods)) {
      const path = `/${service.name}/${name}`;
      assert(!methods.has(path), `${path} is declared twice`);
      const method = guarded(context, { versions, gate }, policy);
      methods.set(path, { ...audited(context, policy, method), policy });
    }
  }
  return {
    methods,
    clientRequests: versions.counts,
    sentOn: () => failover.count,
    drain: () => {
      unsubscribe();
      failover.close();
      gate.close();
      health.stop();
    },
  };
}

/** Under a cluster-wide alarm, no other member serves either. */
function isClusterCorrupt(member: RpcOptions["member"]): boolean {
  return quarantineErrorOf(member) === errors.Corrupt;
}

/** Lets the audit log see how each call of `method` ends. */
function audited({ audit, access }: RpcContext, policy: Policy, method: Method): Method {
  if (audit === undefined) return method;
  const userOf = access.userOf.bind(access);
  const handle = (call: ServerStream, request?: Buffer): void => {
    audit.observeCall(call, policy.audit, request, userOf);
    method.handle(call, request as Buffer);
  };
  return { ...method, handle };
}

interface Guards {
  readonly versions: ClientVersions;
  readonly gate: Gate;
}

function addIncarnation({ member }: RpcContext, call: ServerStream): void {
  if (call.metadata(INCARNATION_FIELD) === undefined) return;
  call.addHeader(INCARNATION_FIELD, member.incarnation ?? "");
}

/** Runs a call's handler after the wait that is needed to resolve its auth token. */
function afterPreparing(
  context: RpcContext,
  call: ServerStream,
  preparing: Promise<void>,
  next: () => void,
): void {
  attempt(context, call, async () => {
    await preparing;
    call.identity = context.access.identityOf(call);
    if (!call.isOver) next();
  });
}

function guarded(context: RpcContext, { versions, gate }: Guards, method: Declaration): Method {
  const { access, failover, member } = context;
  const { caller, isRateLimited, isScheduled } = method;
  if (method.kind !== "stream") {
    const { kind, handle } = method;
    const isUnary = kind === "unary";
    const admit = (call: ServerStream, request: Buffer): void => {
      access.admit(call, caller, request);
      if (isRateLimited) limitRate(context, call);
      if (!isUnary && holdOpen(context, call, request.length) === undefined) return;
      if (!isScheduled) return handle(context, call, request);
      runInTurn(context, call, request.length, () => handle(context, call, request));
    };
    const enter = (call: ServerStream, request: Buffer): void => {
      try {
        call.identity = access.identityOf(call);
        const refusal = isUnary
          ? gate.unary(call, method, request)
          : gate.stream(call, method, request);
        // A client that requires a leader has asked to be told, as on etcd.
        const isFinal = refusal === errors.NoLeader || isClusterCorrupt(member);
        if (!isFinal && failover.takes(call, method, request, enter)) return;
        if (refusal !== undefined) return failCall(call, refusal);
        addIncarnation(context, call);
        const preparing = access.prepare(call);
        if (preparing === undefined) admit(call, request);
        else afterPreparing(context, call, preparing, () => admit(call, request));
      } catch (error) {
        failThrown(context, call, error);
      }
    };
    return {
      kind,
      handle: (call, request) => {
        const refusal = versions.note(call, !isUnary);
        if (refusal === undefined) enter(call, request);
        else failCall(call, refusal);
      },
    };
  }
  const handle = method.handle;
  return {
    kind: "stream",
    handle: (call: ServerStream) => {
      call.identity = access.identityOf(call);
      const refusal = versions.note(call, true) ?? gate.stream(call, method);
      if (refusal !== undefined) return failCall(call, refusal);
      addIncarnation(context, call);
      handle(context, call);
      const onMessage = call.onMessage;
      if (onMessage === undefined) return;
      call.onMessage = (message) =>
        attempt(context, call, () => {
          access.admit(call, caller, message);
          onMessage(message);
        });
      const preparing = access.prepare(call);
      if (preparing === undefined) return;
      call.pauseMessages();
      afterPreparing(context, call, preparing, () => call.resumeMessages());
    },
  };
}
