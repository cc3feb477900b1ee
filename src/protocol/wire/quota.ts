/** A quota's definition, as holdfastpb.QuotaSetRequest. Log entries hold the same message. */
import { bytesFromLatin1, latin1FromBytes } from "#base";
import { decodeMessage, encodeMessage } from "./cold.ts";
import type { EntryCodec } from "./entry-codec.ts";
import type { QuotaAction, QuotaSpec } from "./messages.ts";
import { QuotaSetRequestSchema } from "./cold-schemas.ts";
import type { MessageShape } from "./schema.ts";

export type QuotaMessage = MessageShape<typeof QuotaSetRequestSchema.fields>;

/** A quota with no limits, from which "delete" and "count" operations are built. */
export const EMPTY_QUOTA: QuotaSpec = {
  prefix: "",
  user: "",
  bytesMax: 0,
  keysMax: 0,
  requestsPerSecondMax: 0,
  isWarnOnly: false,
};

export function quotaMessageOf(quota: QuotaSpec): QuotaMessage {
  return {
    prefix: bytesFromLatin1(quota.prefix),
    user: quota.user,
    maxBytes: BigInt(quota.bytesMax),
    maxKeys: BigInt(quota.keysMax),
    maxRequestsPerSecond: BigInt(quota.requestsPerSecondMax),
    warnOnly: quota.isWarnOnly,
  };
}

/**
 * Decodes a QuotaSetRequest, or a QuotaDeleteRequest, which shares its first two fields. Throws
 * MalformedError.
 */
export function decodeQuota(bytes: Buffer): QuotaSpec {
  const message = decodeMessage(QuotaSetRequestSchema, bytes);
  return {
    prefix: latin1FromBytes(message.prefix),
    user: message.user,
    bytesMax: Number(message.maxBytes),
    keysMax: Number(message.maxKeys),
    requestsPerSecondMax: Number(message.maxRequestsPerSecond),
    isWarnOnly: message.warnOnly,
  };
}

export type QuotaOperation = { kind: "quota"; action: QuotaAction; quota: QuotaSpec };

const FIELD_OF = { set: 2010, delete: 2011, count: 2012 } as const;

export const QUOTA_CODEC: EntryCodec<QuotaOperation> = {
  fields: Object.values(FIELD_OF),
  fieldOf: ({ action }) => FIELD_OF[action],
  write: (writer, { quota }) =>
    writer.raw(encodeMessage(QuotaSetRequestSchema, quotaMessageOf(quota))),
  read({ buffer, pos, end }, field) {
    const action = field === FIELD_OF.set ? "set" : field === FIELD_OF.delete ? "delete" : "count";
    return { kind: "quota", action, quota: decodeQuota(buffer.subarray(pos, end)) };
  },
};
