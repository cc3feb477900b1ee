/** holdfastpb.Quota, and the request rate limit that the other services are subject to. */
import type { Caller } from "#auth";
import type { Method, ServerCall } from "#grpc";
import {
  decodeQuota,
  encodeMessage,
  QuotaListResponseSchema,
  quotaMessageOf,
  QuotaSetResponseSchema,
} from "#wire";
import { deny } from "./access.ts";
import { InternalCall } from "./caller-client.ts";
import { coldHeader, type RpcContext } from "./context.ts";
import { rootMethod } from "./root-method.ts";

/**
 * The methods that count toward a user's request rate. Left out are those that keep or release
 * what a client holds (lease renewal and revocation, unlock, resign), administration, and watches,
 * which etcd's clients do not reopen after a refusal.
 */
const RATE_LIMITED: ReadonlySet<string> = new Set([
  "/etcdserverpb.KV/Range",
  "/etcdserverpb.KV/RangeStream",
  "/etcdserverpb.KV/Put",
  "/etcdserverpb.KV/DeleteRange",
  "/etcdserverpb.KV/Txn",
  "/etcdserverpb.Lease/LeaseGrant",
  "/etcdserverpb.Lease/LeaseTimeToLive",
  "/etcdserverpb.Lease/LeaseLeases",
  "/v3lockpb.Lock/Lock",
  "/v3electionpb.Election/Campaign",
  "/v3electionpb.Election/Proclaim",
  "/v3electionpb.Election/Leader",
]);

/** Counts a call toward its user's request rate. Throws if it is over an enforced limit. */
export function limitRate({ member, access }: RpcContext, call: ServerCall): void {
  if (!member.quotas.limitsUsers || !RATE_LIMITED.has(call.path)) return;
  if (call instanceof InternalCall) return;
  deny(member.quotas.admit(access.rateLimitedUserOf(call)));
}

/** With authentication on, these need root, as does every method that access.ts does not list. */
export function quotaMethods(context: RpcContext): [string, Method][] {
  const { member } = context;
  const unary = (name: string, respond: Parameters<typeof rootMethod>[1]): [string, Method] => [
    `/holdfastpb.Quota/${name}`,
    rootMethod(context, respond),
  ];
  const change = (action: "set" | "delete") => async (request: Buffer, caller: Caller) => {
    await member.quotas[action](decodeQuota(request), caller);
    return encodeMessage(QuotaSetResponseSchema, { header: coldHeader(context) });
  };
  return [
    unary("QuotaSet", change("set")),
    unary("QuotaDelete", change("delete")),
    unary("QuotaList", () => list(context)),
  ];
}

function list(context: RpcContext): Buffer {
  const quotas = context.member.quotas.list().map((status) => ({
    quota: quotaMessageOf(status.spec),
    usedBytes: BigInt(status.bytes),
    usedKeys: BigInt(status.keys),
    counting: status.isCounting,
    requestsPerSecond: BigInt(status.requestsPerSecond),
  }));
  return encodeMessage(QuotaListResponseSchema, { header: coldHeader(context), quotas });
}
