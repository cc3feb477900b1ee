/** Schemas of the Quota service's messages. Names and numbers match proto/. */
import { ResponseHeaderSchema } from "./header-schema.ts";
import { message } from "./schema.ts";

export const QuotaSetRequestSchema = message("holdfastpb.QuotaSetRequest", {
  prefix: [1, "bytes"],
  user: [2, "string"],
  maxBytes: [3, "int64"],
  maxKeys: [4, "int64"],
  maxRequestsPerSecond: [5, "int64"],
  warnOnly: [6, "bool"],
});

/** Also the layout of QuotaDeleteResponse. */
export const QuotaSetResponseSchema = message("holdfastpb.QuotaSetResponse", {
  header: [1, ResponseHeaderSchema],
});

export const QuotaDeleteRequestSchema = message("holdfastpb.QuotaDeleteRequest", {
  prefix: [1, "bytes"],
  user: [2, "string"],
});

const QuotaStatusSchema = message("holdfastpb.QuotaStatus", {
  quota: [1, QuotaSetRequestSchema],
  usedBytes: [2, "int64"],
  usedKeys: [3, "int64"],
  counting: [4, "bool"],
  requestsPerSecond: [5, "int64"],
});

export const QuotaListResponseSchema = message("holdfastpb.QuotaListResponse", {
  header: [1, ResponseHeaderSchema],
  quotas: [2, QuotaStatusSchema, "list"],
});
