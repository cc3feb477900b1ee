/** holdfastpb.Quota, and the request rate limit that the other services are subject to. */
import { denials } from "#audit/call-fields";
import type { ServerCall } from "#grpc";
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
import { originOf } from "./failover/protocol.ts";
import { ROOT_ONLY } from "./policy.ts";
import { asRoot, type Handler, type Service } from "./service.ts";

export const QUOTA: Service = {
  name: "holdfastpb.Quota",
  methods: {
    QuotaSet: { ...ROOT_ONLY, handle: change("set"), audit: denials(), gateway: ["quota/set"] },
    QuotaDelete: {
      ...ROOT_ONLY,
      handle: change("delete"),
      audit: denials(),
      gateway: ["quota/delete"],
    },
    QuotaList: { ...ROOT_ONLY, handle: asRoot(list), audit: denials(), gateway: ["quota/list"] },
  },
};

/** Counts a call toward its user's request rate. Throws if it is over an enforced limit. */
export function limitRate({ member, access }: RpcContext, call: ServerCall): void {
  if (!member.quotas.limitsUsers || call instanceof InternalCall || originOf(call)?.isStep) return;
  deny(member.quotas.admit(access.rateLimitedUserOf(call)));
}

function change(action: "set" | "delete"): Handler {
  return asRoot(async (context, request, caller, call) => {
    await context.member.quotas[action](decodeQuota(request), caller, call);
    // This schema also serves for QuotaDeleteResponse, which has the same layout.
    return encodeMessage(QuotaSetResponseSchema, { header: coldHeader(context) });
  });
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
