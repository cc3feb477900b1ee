/** Helpers that fail a gRPC call, choose its error from the member's state, and add headers. */
import { Code, EtcdError, errors } from "#errors";
import { INCARNATION_FIELD, type ServerCall } from "#grpc";
import type { Member } from "#member";
import { type AlarmMember, AlarmType } from "#wire";
import type { RpcOptions } from "./options.ts";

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

/**
 * Whether a cluster-wide CORRUPT alarm is active, so that no other member serves clients either.
 */
export function isClusterCorrupt(member: Member): boolean {
  return quarantineErrorOf(member) === errors.Corrupt;
}

/**
 * Internal: the member withdraws a queued call with this error, so that the call is routed again.
 * No client sees it.
 */
export const WITHDRAWN = new EtcdError("Withdrawn", Code.UNAVAILABLE, errors.NoConnection.message);

/** Adds the cluster's incarnation to the response headers, if the client asked for it. */
export function addIncarnation({ member }: RpcOptions, call: ServerCall): void {
  if (call.metadata(INCARNATION_FIELD) === undefined) return;
  call.addHeader(INCARNATION_FIELD, member.incarnation ?? "");
}
