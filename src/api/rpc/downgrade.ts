/** Maintenance.Downgrade (MA-09): validates, enables or cancels a minor version downgrade. */
import { clip, type AuditLineFields } from "#audit/call-fields";
import { EtcdError, errors } from "#errors";
import type { ServerStream } from "#grpc";
import { checkDowngrade, parseDowngradeTarget } from "#member";
import {
  decodeMessage,
  DowngradeRequestSchema,
  DowngradeResponseSchema,
  encodeMessage,
} from "#wire";
import { answering, coldHeader, type RpcContext } from "./context.ts";
import { failCall } from "./status.ts";

const VALIDATE = 0;
const ENABLE = 1;
const CANCEL = 2;

/** Call it after a ReadIndex round, to notice a downgrade that another member has just enabled. */
export function downgrade(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { action, version } = decodeMessage(DowngradeRequestSchema, bytes);
  switch (action as number) {
    case VALIDATE:
      return validated(context, call, version, () => respond(context, call));
    case ENABLE:
      return validated(context, call, version, (target) => enable(context, call, target));
    case CANCEL:
      return cancel(context, call);
    default:
      return failCall(call, errors.UnknownMethod);
  }
}

function validated(
  context: RpcContext,
  call: ServerStream,
  version: string,
  proceed: (target: string) => void,
): void {
  const { member } = context;
  const target = parseDowngradeTarget(version);
  if (target instanceof EtcdError) return failCall(call, target);
  const refusal = checkDowngrade(target, member.clusterVersion, member.downgrade);
  if (refusal !== undefined) failCall(call, refusal);
  else proceed(target);
}

function enable(context: RpcContext, call: ServerStream, target: string): void {
  const { member, logger } = context;
  logger.info("starting downgrade", { "target-version": target });
  const waiter = answering(context, call, () => respond(context, call));
  member.propose({ kind: "downgradeInfoSet", enabled: true, version: target }, waiter);
}

/** Cancels the downgrade. It succeeds if none is in progress, so that a client can repeat it. */
function cancel(context: RpcContext, call: ServerStream): void {
  const { member } = context;
  if (!member.downgrade.enabled) return respond(context, call);
  const waiter = answering(context, call, () => respond(context, call));
  member.propose({ kind: "downgradeInfoSet", enabled: false, version: "" }, waiter);
}

function respond(context: RpcContext, call: ServerStream): void {
  const version = (context.member.clusterVersion ?? "").split(".").slice(0, 2).join(".");
  call.respond(encodeMessage(DowngradeResponseSchema, { header: coldHeader(context), version }));
}

export function downgradeFields(bytes: Buffer): AuditLineFields {
  const { action, version } = decodeMessage(DowngradeRequestSchema, bytes);
  return { action: ["validate", "enable", "cancel"][action], version: clip(version) };
}
