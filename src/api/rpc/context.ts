/**
 * The context that all gRPC handlers share, and helpers for responding to calls and failing them.
 *
 * One scratch `writer` is enough for all calls, because a handler encodes its response and calls
 * `call.respond` in one synchronous step.
 */
import type { Caller } from "#auth";
import { type ByteWriter, MalformedError, toError } from "#base";
import { Code, EtcdError, errors } from "#errors";
import type { ServerCall } from "#grpc";
import { isDamage } from "#integrity";
import type { Member, Waiter } from "#member";
import type { ResponseHeader } from "#wire";
import type { AccessControl } from "./access.ts";
import type { Failover } from "./failover/failover.ts";
import type { Gate } from "./gate.ts";
import type { RangeBuffers } from "./range-buffers.ts";
import type { RpcOptions } from "./options.ts";
import { failCall, quarantineErrorOf, WITHDRAWN } from "./status.ts";

export interface RpcContext extends RpcOptions {
  readonly writer: ByteWriter;
  readonly access: AccessControl;
  readonly failover: Failover;
  readonly gate: Gate;
  readonly rangeBuffers: RangeBuffers;
}

export function leaderIdOf(member: Member): bigint {
  return member.namesLeader ? member.leader : 0n;
}

export function headerOf(member: Member, revision: number): ResponseHeader {
  return {
    clusterId: member.clusterId,
    memberId: member.id,
    revision,
    raftTerm: member.raftTerm,
    leaderId: leaderIdOf(member),
  };
}

/** Returns a response header with the current revision, in the form that `encodeMessage` takes. */
export function coldHeader({ member }: RpcContext) {
  return {
    clusterId: member.clusterId,
    memberId: member.id,
    revision: BigInt(member.currentRevision),
    raftTerm: BigInt(member.raftTerm),
    leaderId: leaderIdOf(member),
  };
}

/**
 * Returns the caller to attach to a proposed change. If the audit log is on, the result includes
 * the client's address, for the change's audit line.
 */
export function proposerOf(
  { access, audit }: RpcContext,
  call: ServerCall,
  caller = access.writerOf(call),
): Caller {
  return audit === undefined ? caller : audit.attribute(caller, call.peer);
}

/**
 * Fails the call with `error`, unless failover can route the call again. On a quarantined member, a
 * Corrupt error is replaced by the result of `quarantineErrorOf`.
 */
export function refuseCall(
  { member, failover }: RpcContext,
  call: ServerCall,
  error: EtcdError,
): void {
  if (error === WITHDRAWN) return failover.restart(call);
  if (error === errors.Corrupt && failover.takesBackRead(call)) return;
  failCall(call, error === errors.Corrupt ? (quarantineErrorOf(member) ?? error) : error);
}

/**
 * Runs one step of a call, which may be asynchronous, so that an exception fails only that call.
 * Handlers are guarded by services.ts, and later steps by the code that schedules them.
 */
export function attempt(
  context: RpcContext,
  call: ServerCall,
  step: () => void | Promise<void>,
): void {
  try {
    const result = step();
    if (result instanceof Promise) result.catch((error) => failThrown(context, call, error));
  } catch (error) {
    failThrown(context, call, error);
  }
}

/** Runs a short `step` after a ReadIndex round. Reads of keys use `serveRead` instead. */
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
    call,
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
