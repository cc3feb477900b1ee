/**
 * What every service shares: the member, one scratch writer, the limits and the version that we
 * answer as. Encoding into the scratch writer and `call.respond` happen in one go, so one writer
 * is enough for all calls.
 */
import { type ByteWriter, MalformedError, toError } from "../base/index.ts";
import { Code, EtcdError, errors } from "../errors/index.ts";
import type { MethodTable, ServerCall } from "../grpc/index.ts";
import { isDamage } from "../integrity/index.ts";
import type { Member, Waiter } from "../member/index.ts";
import type { Logger, Timers } from "../io/index.ts";
import { type AlarmMember, AlarmType, type ResponseHeader } from "../wire/index.ts";
import type { Access } from "./access.ts";
import type { RangePieces } from "./range-pieces.ts";

export interface RpcOptions {
  readonly member: Member;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly txnOpsMax: number;
  readonly requestBytesMax: number;
  /** "3.7.1": the version that Status answers. */
  readonly serverVersion: string;
  /** Answers to keys_only hold the lease, as before 3.7 (KV-06). */
  readonly keysOnlyWithLease: boolean;
  /** Streams that want a leader are ended after three of it without one (FR-21). */
  readonly electionTimeoutMs: number;
  /** A verified client certificate's common name counts as a user (`--client-cert-auth`). */
  readonly trustsCertificates: boolean;
  /** Served behind the same guards. With authentication on they need root. */
  readonly moreMethods?: MethodTable | undefined;
}

export interface RpcContext extends RpcOptions {
  readonly writer: ByteWriter;
  readonly access: Access;
  readonly rangePieces: RangePieces;
}

export function headerOf(member: Member, revision: number): ResponseHeader {
  return {
    clusterId: member.clusterId,
    memberId: member.id,
    revision,
    raftTerm: member.raftTerm,
  };
}

/** The same for messages of the generated codecs, at the current revision. */
export function coldHeader({ member }: RpcContext) {
  return {
    clusterId: member.clusterId,
    memberId: member.id,
    revision: BigInt(member.currentRevision),
    raftTerm: BigInt(member.raftTerm),
  };
}

export function failCall(call: ServerCall, error: EtcdError): void {
  call.fail(error.code, error.message);
}

/**
 * Why nobody is told of the member's state; undefined = it is sound. When it alone is in doubt that
 * is Unavailable, at which clients ask another member; at DataLoss they give up.
 */
export function quarantineErrorOf(member: Member): EtcdError | undefined {
  if (!member.isQuarantined) return undefined;
  const isOfAll = ({ alarm, isScoped }: AlarmMember): boolean =>
    alarm === AlarmType.CORRUPT && isScoped !== true;
  return member.alarms().some(isOfAll) ? errors.Corrupt : errors.MemberQuarantined;
}

/** Passes on what the member refused. */
export function refuseCall({ member }: RpcContext, call: ServerCall, error: EtcdError): void {
  failCall(call, error === errors.Corrupt ? (quarantineErrorOf(member) ?? error) : error);
}

/**
 * Runs one step of a call; what it throws ends the call and nothing else. Every step goes through
 * here: handlers by services.ts, and what runs later by its own file.
 */
export function attempt(context: RpcContext, call: ServerCall, step: () => void): void {
  try {
    step();
  } catch (error) {
    failThrown(context, call, error);
  }
}

/**
 * The same for the next part of an answer that takes many turns: a member whose state has come into
 * doubt since hands out no more of it.
 */
export function attemptNext(context: RpcContext, call: ServerCall, step: () => void): void {
  attempt(context, call, () => {
    const doubt = quarantineErrorOf(context.member);
    if (doubt === undefined) step();
    else failCall(call, doubt);
  });
}

/**
 * Answers a call when its outcome is there. What `done` throws ends the call and nothing else: it
 * runs inside the member's own loops, which would take the error for theirs and stop.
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

/** A call that answers by a promise. */
export function attemptAsync(
  context: RpcContext,
  call: ServerCall,
  step: () => Promise<void>,
): void {
  step().catch((error: unknown) => failThrown(context, call, error));
}
