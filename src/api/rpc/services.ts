/**
 * Builds one method table from all services of the client port. Each handler is wrapped so that an
 * error fails only its own call: a malformed request is refused, and a record with a bad checksum
 * yields DataLoss.
 */
import { assert, ByteWriter } from "#base";
import type { Method, ServerStream } from "#grpc";
import type { HttpRequest } from "#io";
import { isReady, isStall } from "#member";
import { AccessControl } from "./access.ts";
import { AUTH } from "./auth.ts";
import { ClientVersions } from "./client-versions.ts";
import { Failover, type LocalMethod } from "./failover/failover.ts";
import { forwardHttp } from "./failover/forwarded-http.ts";
import { PeerServer } from "./failover/peer-server.ts";
import { Gate } from "./gate.ts";
import { RangeBuffers } from "./range-buffers.ts";
import { CLUSTER } from "./cluster.ts";
import { concurrencyServices } from "./concurrency.ts";
import { attempt, failThrown, type RpcContext } from "./context.ts";
import type { RpcOptions } from "./options.ts";
import { addIncarnation, isClusterCorrupt, failCall } from "./status.ts";
import { HealthService } from "./health.ts";
import { KV } from "./kv.ts";
import { LEADERSHIP } from "./leadership.ts";
import { LEASE } from "./lease.ts";
import { maintenanceService } from "./maintenance.ts";
import { holdOpen } from "./open-calls.ts";
import type { Policy, Scope, ServedMethod, ServedMethods } from "./policy.ts";
import { limitRate, QUOTA } from "./quota.ts";
import type { Declaration, Service } from "./service.ts";
import { runInTurn } from "./turns.ts";
import { watchService } from "./watch.ts";

export interface Rpc {
  readonly methods: ServedMethods;
  /** Calls by type and API version of the client: "unary 3.7" -> count. */
  readonly clientRequests: ReadonlyMap<string, { readonly value: number }>;
  /** How many calls and streams were forwarded or redirected. */
  forwardedOrRedirected(): number;
  readonly forwardHttp: (request: HttpRequest, scope: Scope) => ReturnType<typeof forwardHttp>;
  /**
   * Begins shutdown: reports NOT_SERVING, and ends open-ended streams (FR-13, WA-15). Calls
   * `onIdle` when the calls that other members forwarded here have ended.
   */
  drain(onIdle?: () => void): void;
  /** Closes the connections for forwarded calls, in both directions. */
  close(): void;
}

/** Builds the gRPC services. `more` adds services from other modules, with the same checks. */
export function openRpc(options: RpcOptions, more: readonly Service[] = []): Rpc {
  const access = new AccessControl(options.member.auth, options.trustsCertificates);
  const { member } = options;
  const methods = new Map<string, ServedMethod>();
  const failover = new Failover(options);
  const gate = new Gate({ ...options, failover });
  const context: RpcContext = {
    ...options,
    failover,
    gate,
    access,
    writer: new ByteWriter(64 * 1024),
    rangeBuffers: new RangeBuffers(),
  };
  const health = new HealthService({
    isHealthy: () => isReady(member.serving) || isClusterCorrupt(member),
    isStalled: () => isStall(member.serving.state),
    clock: options.clock,
  });
  const versions = new ClientVersions();
  const peerServer = new PeerServer(options, methods);
  member.serving.onCheck((isHeartbeat) => {
    failover.check(isHeartbeat);
    peerServer.check();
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
      const method = guarded(context, versions, path, policy);
      methods.set(path, { ...audited(context, policy, method), policy });
    }
  }
  return {
    methods,
    clientRequests: versions.counts,
    forwardedOrRedirected: () => failover.forwarder.count + failover.redirected,
    forwardHttp: (request, scope) => forwardHttp(failover, request, scope),
    drain: (onIdle = () => undefined) => {
      failover.drain();
      gate.close();
      health.stop();
      peerServer.drain(onIdle);
    },
    close: () => {
      failover.close();
      peerServer.close();
    },
  };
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

const NO_REQUEST: Buffer = Buffer.alloc(0);

function guarded(
  context: RpcContext,
  versions: ClientVersions,
  path: string,
  policy: Declaration,
): Method {
  const { access, failover } = context;
  const { kind } = policy;
  const serve =
    policy.kind === "stream" ? streamServer(context, policy) : callServer(context, policy);
  const local = { policy, serve };
  failover.methods.set(path, local);
  const handle = (call: ServerStream, request = NO_REQUEST): void => {
    const refusal = versions.note(call, kind !== "unary");
    if (refusal !== undefined) return failCall(call, refusal);
    call.identity = access.identityOf(call);
    failover.enter(call, local, request);
    if (kind === "stream" && call.onMessage === undefined && !call.isOver) call.pauseMessages();
  };
  return { kind, handle };
}

/** Creates the local handler for a method that takes a single request. */
function callServer(
  context: RpcContext,
  method: Exclude<Declaration, { kind: "stream" }>,
): LocalMethod["serve"] {
  const { access, gate } = context;
  const { caller, handle, isRateLimited, isScheduled } = method;
  const isUnary = method.kind === "unary";
  const admit = (call: ServerStream, request: Buffer): void => {
    access.admit(call, caller, request);
    if (isRateLimited) limitRate(context, call);
    if (!isUnary && holdOpen(context, call, request.length) === undefined) return;
    if (!isScheduled) return handle(context, call, request);
    runInTurn(context, call, request.length, () => handle(context, call, request));
  };
  return (call, request) => {
    try {
      const refusal = isUnary
        ? gate.unary(call, method, request)
        : gate.stream(call, method, request);
      if (refusal !== undefined) return failCall(call, refusal);
      addIncarnation(context, call);
      const preparing = access.prepare(call, gate.isForwarded(call, method));
      if (preparing === undefined) admit(call, request);
      else afterPreparing(context, call, preparing, () => admit(call, request));
    } catch (error) {
      failThrown(context, call, error);
    }
  };
}

function streamServer(
  context: RpcContext,
  method: Extract<Declaration, { kind: "stream" }>,
): LocalMethod["serve"] {
  const { access, gate } = context;
  return (call) => {
    // If the stream already has a handler, it was paused while waiting for its token's log entry,
    // and failover has routed it again. Just resume it: the peer will resolve the token.
    if (call.onMessage !== undefined) return call.resumeMessages();
    const refusal = gate.stream(call, method);
    if (refusal !== undefined) return failCall(call, refusal);
    addIncarnation(context, call);
    method.handle(context, call);
    const { onMessage } = call as ServerStream;
    if (onMessage === undefined) return;
    call.onMessage = (message) =>
      attempt(context, call, () => {
        access.admit(call, method.caller, message);
        onMessage(message);
      });
    const preparing = access.prepare(call);
    if (preparing === undefined) return call.resumeMessages();
    call.pauseMessages();
    afterPreparing(context, call, preparing, () => call.resumeMessages());
  };
}
