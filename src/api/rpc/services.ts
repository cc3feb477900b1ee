/**
 * All services of the client port in one method table, each handler behind a guard: a request that
 * cannot be decoded is refused, a record that fails its checksum is DataLoss, and neither ends more
 * than its own call.
 */
import { ByteWriter } from "#base";
import { errors } from "#errors";
import { INCARNATION_FIELD, type Method, type MethodTable, type ServerStream } from "#grpc";
import { Access } from "./access.ts";
import { authMethods } from "./auth.ts";
import { ClientVersions } from "./client-versions.ts";
import { Gate } from "./gate.ts";
import { RangeBuffers } from "./range-buffers.ts";
import { clusterMethods } from "./cluster.ts";
import { concurrencyMethods } from "./concurrency.ts";
import {
  attempt,
  attemptAsync,
  attemptInTurn,
  quarantineErrorOf,
  failCall,
  failThrown,
  type RpcContext,
  type RpcOptions,
} from "./context.ts";
import { HealthService } from "./health.ts";
import { kvMethods } from "./kv.ts";
import { leadershipMethods } from "./leadership.ts";
import { leaseMethods } from "./lease.ts";
import { maintenanceMethods } from "./maintenance.ts";
import { holdOpen } from "./open-calls.ts";
import { limitRate, quotaMethods } from "./quota.ts";
import { watchMethods } from "./watch.ts";

/** How often open streams and health watchers are checked for a change in quarantine. */
const QUARANTINE_CHECK_MS = 1_000;

/**
 * The methods that wait for their client's turn. Lease renewals, probes and administration do not.
 * Locks and elections do through the KV calls that they make, and logins in the password queue.
 */
const SCHEDULED = /^\/etcdserverpb\.(KV\/(?!Compact)|Lease\/)/;

export interface Rpc {
  readonly methods: MethodTable;
  /** Calls by type and API version of the client: "unary 3.7" -> count. */
  readonly clientRequests: ReadonlyMap<string, { readonly value: number }>;
  /** Begins shutdown: reports NOT_SERVING, and ends open-ended streams (FR-13, WA-15). */
  drain(): void;
}

export function openRpc(options: RpcOptions): Rpc {
  const access = new Access(options.member.auth, options.trustsCertificates);
  const context: RpcContext = {
    ...options,
    access,
    writer: new ByteWriter(64 * 1024),
    rangeBuffers: new RangeBuffers(),
  };
  const health = new HealthService(
    () => quarantineErrorOf(options.member) !== errors.MemberQuarantined,
  );
  const versions = new ClientVersions();
  const gate = new Gate(options);
  const quarantineCheck = options.timers.every(QUARANTINE_CHECK_MS, () => {
    gate.checkQuarantine();
    health.refresh();
  });
  const methods = new Map<string, Method>();
  const tables = [
    kvMethods(context),
    watchMethods(context),
    leaseMethods(context),
    clusterMethods(context),
    maintenanceMethods(context),
    authMethods(context),
    quotaMethods(context),
    leadershipMethods(context),
    concurrencyMethods(context, methods),
    health.methods(),
    options.moreMethods ?? [],
  ];
  for (const table of tables) {
    for (const [path, method] of table)
      methods.set(path, audited(context, guarded(context, { versions, gate }, path, method)));
  }
  return {
    methods,
    clientRequests: versions.counts,
    drain: () => {
      quarantineCheck.cancel();
      gate.close();
      health.stop();
    },
  };
}

/** Lets the audit log see how each call of `method` ends. */
function audited({ audit, access }: RpcContext, method: Method): Method {
  if (audit === undefined) return method;
  const userOf = access.userOf.bind(access);
  const handle = (call: ServerStream, request?: Buffer): void => {
    audit.observeCall(call, request, userOf);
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
  attemptAsync(context, call, async () => {
    await preparing;
    call.identity = context.access.identityOf(call);
    if (!call.isOver) next();
  });
}

function guarded(
  context: RpcContext,
  { versions, gate }: Guards,
  path: string,
  method: Method,
): Method {
  const { access } = context;
  if (method.kind !== "stream") {
    const { kind, handle } = method;
    const isUnary = kind === "unary";
    const isScheduled = SCHEDULED.test(path);
    const admit = (call: ServerStream, request: Buffer): void => {
      access.admit(call, request);
      limitRate(context, call);
      if (!isUnary && holdOpen(context, call, request.length) === undefined) return;
      if (isScheduled) attemptInTurn(context, call, request.length, () => handle(call, request));
      else handle(call, request);
    };
    return {
      kind,
      handle: (call, request) => {
        try {
          call.identity = access.identityOf(call);
          const refusal =
            versions.note(call, !isUnary) ??
            (isUnary ? gate.unary(call, request) : gate.stream(call));
          if (refusal !== undefined) return failCall(call, refusal);
          addIncarnation(context, call);
          const preparing = access.prepare(call);
          if (preparing === undefined) admit(call, request);
          else afterPreparing(context, call, preparing, () => admit(call, request));
        } catch (error) {
          failThrown(context, call, error);
        }
      },
    };
  }
  const handle = method.handle;
  return {
    ...method,
    handle: (call: ServerStream) => {
      call.identity = access.identityOf(call);
      const refusal = versions.note(call, true) ?? gate.stream(call);
      if (refusal !== undefined) return failCall(call, refusal);
      addIncarnation(context, call);
      handle(call);
      const onMessage = call.onMessage;
      if (onMessage === undefined) return;
      call.onMessage = (message) =>
        attempt(context, call, () => {
          access.admit(call, undefined);
          onMessage(message);
        });
      const preparing = access.prepare(call);
      if (preparing === undefined) return;
      call.pauseMessages();
      afterPreparing(context, call, preparing, () => call.resumeMessages());
    },
  };
}
