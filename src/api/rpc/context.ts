/**
 * What all services share: the member, a scratch writer, the limits and the reported version.
 * Encoding and `call.respond` happen in one synchronous step, so one writer serves all calls.
 */
import type { Audit } from "#audit";
import type { Caller } from "#auth";
import { type ByteWriter, MalformedError, toError, type Wait } from "#base";
import { Code, EtcdError, errors } from "#errors";
import type { ServerCall } from "#grpc";
import { isDamage } from "#integrity";
import type { Member, Waiter } from "#member";
import type { Logger, Timers } from "#io";
import type { ClientMemory, Job } from "#scheduler";
import { type AlarmMember, AlarmType, type ResponseHeader } from "#wire";
import type { Access } from "./access.ts";
import type { RangeBuffers } from "./range-buffers.ts";

export interface RpcOptions {
  readonly member: Member;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly txnOpsMax: number;
  readonly requestBytesMax: number;
  /** The etcd version that Status reports, such as "3.7.1". */
  readonly serverVersion: string;
  /** Streams that require a leader end after three election timeouts without one (FR-21). */
  readonly electionTimeoutMs: number;
  /** A verified client certificate's common name counts as a user (`--client-cert-auth`). */
  readonly trustsCertificates: boolean;
  /** Limits the streams, watches and waiting calls of each client. Undefined: no limit. */
  readonly clientMemory?: ClientMemory | undefined;
  /** Undefined while the audit log is off. */
  readonly audit?: Audit | undefined;
}

export interface RpcContext extends RpcOptions {
  readonly writer: ByteWriter;
  readonly access: Access;
  readonly rangeBuffers: RangeBuffers;
}

export function headerOf(member: Member, revision: number): ResponseHeader {
  return {
    clusterId: member.clusterId,
    memberId: member.id,
    revision,
    raftTerm: member.raftTerm,
  };
}

/** The header at the current revision, for messages that use the generated codecs. */
export function coldHeader({ member }: RpcContext) {
  return {
    clusterId: member.clusterId,
    memberId: member.id,
    revision: BigInt(member.currentRevision),
    raftTerm: BigInt(member.raftTerm),
  };
}

/** The caller to propose a change with. It carries the address that the audit log records. */
export function proposerOf(
  { access, audit }: RpcContext,
  call: ServerCall,
  caller = access.callerOf(call),
): Caller {
  return audit === undefined ? caller : audit.attribute(caller, call.peer);
}

export function failCall(call: ServerCall, error: EtcdError): void {
  call.fail(error.code, error.message);
}

/**
 * The error for requests to a member quarantined for corruption, or undefined. It is Unavailable if
 * only this member is affected, so clients try another, and otherwise DataLoss, so they give up.
 */
export function quarantineErrorOf(member: Member): EtcdError | undefined {
  if (!member.isQuarantined) return undefined;
  const isClusterWide = ({ alarm, isScoped }: AlarmMember): boolean =>
    alarm === AlarmType.CORRUPT && isScoped !== true;
  return member.alarms().some(isClusterWide) ? errors.Corrupt : errors.MemberQuarantined;
}

/** Fails the call with `error`. On a quarantined member, `quarantineErrorOf` replaces Corrupt. */
export function refuseCall({ member }: RpcContext, call: ServerCall, error: EtcdError): void {
  failCall(call, error === errors.Corrupt ? (quarantineErrorOf(member) ?? error) : error);
}

/** About what one slice of a large read allocates. */
const SLICE_BYTES = 256 * 1024;

/** Fails a read that is built in memory, and returns true, if the member is short of memory. */
export function refuseIfShort(
  { member }: RpcContext,
  call: ServerCall,
  sliceBytes = SLICE_BYTES,
): boolean {
  const refusal = member.memory?.refusalOf(sliceBytes);
  if (refusal !== undefined) failCall(call, refusal);
  return refusal !== undefined;
}

/**
 * Runs one step of a call, so that an exception fails only that call. Every step must be guarded
 * like this: handlers by services.ts, and later steps by the code that schedules them.
 */
export function attempt(context: RpcContext, call: ServerCall, step: () => void): void {
  try {
    step();
  } catch (error) {
    failThrown(context, call, error);
  }
}

/**
 * Runs the next step of a long response, so that an exception fails only this call. Fails the call
 * instead if the member has been quarantined for corruption meanwhile.
 */
export function attemptNext(context: RpcContext, call: ServerCall, step: () => void): void {
  attempt(context, call, () => {
    const quarantine = quarantineErrorOf(context.member);
    if (quarantine === undefined) step();
    else failCall(call, quarantine);
  });
}

/** Runs `step`, guarded like `attemptNext`, when the client's next share of the thread comes. */
export function attemptLater(context: RpcContext, call: ServerCall, step: () => void): void {
  context.member.memory?.allocates(SLICE_BYTES);
  context.member.scheduler.later(call, () => attemptNext(context, call, step));
}

/** Runs `step` like `attemptLater` after `wait`. Returns false, and does nothing, without one. */
export function attemptAfter(
  context: RpcContext,
  call: ServerCall,
  wait: Wait,
  step: () => void,
): boolean {
  void wait?.then(() => {
    if (!call.isOver) attemptLater(context, call, step);
  });
  return wait !== undefined;
}

/** Runs `step` like `attemptNext`: at once, or in the client's turn if the member is busy. */
export function attemptInTurn(
  context: RpcContext,
  call: ServerCall,
  requestBytes: number,
  step: () => void,
): void {
  call.trace?.enter("queue");
  context.member.scheduler.submit(call, requestBytes, new CallJob(context, call, step));
}

class CallJob implements Job {
  readonly #context: RpcContext;
  readonly #call: ServerCall;
  readonly #step: () => void;

  constructor(context: RpcContext, call: ServerCall, step: () => void) {
    this.#context = context;
    this.#call = call;
    this.#step = step;
  }

  run(): void {
    this.#call.trace?.leave();
    if (!this.#call.isOver) attemptNext(this.#context, this.#call, this.#step);
  }

  refuse(): void {
    failCall(this.#call, errors.TooManyRequests);
  }
}

/** Runs `read` once it is linearizable. A round confirms many at once, so each takes a turn. */
export function readInTurn(context: RpcContext, call: ServerCall, read: () => void): void {
  const waiter: Waiter<void> = {
    done: () => attemptInTurn(context, call, 0, read),
    refused: (error) => refuseCall(context, call, error),
  };
  context.member.readIndex(waiter, call);
}

/** Like `readInTurn`, for a step that is too small to need a turn. */
export function afterReadIndex(context: RpcContext, call: ServerCall, step: () => void): void {
  context.member.readIndex(answering(context, call, step), call);
}

/**
 * Wraps `done`, the callback that answers a call, so that an exception in it fails only that call.
 * The callback runs inside the member's loops, where an uncaught exception would stop the member.
 */
export function answering<T>(
  context: RpcContext,
  call: ServerCall,
  done: (outcome: T) => void,
): Waiter<T> {
  return {
    done: (outcome) => attempt(context, call, () => done(outcome)),
    refused: (error) => refuseCall(context, call, error),
  };
}

export function failThrown(context: RpcContext, call: ServerCall, error: unknown): void {
  if (error instanceof EtcdError) return refuseCall(context, call, error);
  if (error instanceof MalformedError) {
    call.fail(Code.INTERNAL, `grpc: error unmarshalling request: ${error.message}`);
    return;
  }
  const cause = toError(error);
  context.logger.error("request failed", {
    path: call.path,
    error: cause.message,
    stack: cause.stack,
  });
  if (isDamage(error)) {
    context.member.reportCorruption(cause);
    return refuseCall(context, call, errors.Corrupt);
  }
  call.fail(Code.INTERNAL, `etcdserver: ${cause.message}`);
}

/** Like `attempt`, for an asynchronous step. */
export function attemptAsync(
  context: RpcContext,
  call: ServerCall,
  step: () => Promise<void>,
): void {
  step().catch((error: unknown) => failThrown(context, call, error));
}
