/** The Quota service's methods. Each response includes its raw bytes, for `-w protobuf`. */
import type { UnaryMethod } from "#client";
import {
  decodeHeaderOf,
  decodeMessage,
  encodeMessage,
  type MessageShape,
  QuotaDeleteRequestSchema,
  QuotaListResponseSchema,
  type QuotaMessage,
  QuotaSetRequestSchema,
} from "#wire";
import type { Answer } from "#auth-methods";

/** What a quota applies to: a user if `user` is not empty, and otherwise a prefix. */
export type Subject = Pick<QuotaMessage, "prefix" | "user">;

type Status = MessageShape<typeof QuotaListResponseSchema.fields>["quotas"][number];
/** A quota's limits and its usage. */
export type QuotaRow = QuotaMessage & Omit<Status, "quota">;

export interface QuotasAnswer extends Answer {
  readonly quotas: readonly QuotaRow[];
}

const decode = (bytes: Buffer): Answer => ({ header: decodeHeaderOf(bytes), bytes });

export const QUOTA_SET: UnaryMethod<QuotaMessage, Answer> = {
  path: "/holdfastpb.Quota/QuotaSet",
  repeat: "write",
  encode: (quota) => encodeMessage(QuotaSetRequestSchema, quota),
  decode,
};

export const QUOTA_DELETE: UnaryMethod<Subject, Answer> = {
  path: "/holdfastpb.Quota/QuotaDelete",
  repeat: "write",
  encode: (subject) => encodeMessage(QuotaDeleteRequestSchema, subject),
  decode,
};

export const QUOTA_LIST: UnaryMethod<undefined, QuotasAnswer> = {
  path: "/holdfastpb.Quota/QuotaList",
  repeat: "read",
  encode: () => Buffer.alloc(0),
  decode: (bytes) => ({
    ...decode(bytes),
    quotas: decodeMessage(QuotaListResponseSchema, bytes).quotas.flatMap(({ quota, ...usage }) =>
      quota === undefined ? [] : [{ ...quota, ...usage }],
    ),
  }),
};
