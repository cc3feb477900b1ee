/** Validates quota definitions, and formats a quota's prefix or user for error messages. */
import { bytesFromLatin1, quote } from "#base";
import { Code, EtcdError } from "#errors";
import type { QuotaSpec } from "#wire";

/** Limit on the number of quotas, for prefixes and users together. */
export const QUOTAS_MAX = 1_000;
/** Limit on a prefix or a user name, which is part of a store key. */
export const NAME_BYTES_MAX = 1_024;

/** The cluster already has the maximum number of prefix and user quotas. */
export const TOO_MANY_QUOTAS = new EtcdError(
  "TooManyQuotas",
  Code.FAILED_PRECONDITION,
  `holdfast: the cluster has ${QUOTAS_MAX} quotas, which is the limit; delete one first`,
);

/** For example `prefix "/registry/"` or `user "alice"`. */
export function describeQuota({ prefix, user }: QuotaSpec): string {
  return user === "" ? `prefix ${quote(bytesFromLatin1(prefix))}` : `user ${quote(user)}`;
}

export function quotaNotFound(spec: QuotaSpec): EtcdError {
  /** The prefix or user has no quota to delete. */
  return new EtcdError(
    "QuotaNotFound",
    Code.NOT_FOUND,
    `holdfast: ${describeQuota(spec)} has no quota; see \`holdfast ctl quota list\``,
  );
}

/** Returns the error for a quota that cannot be set. */
export function checkQuota(spec: QuotaSpec): EtcdError | undefined {
  const problem = problemOf(spec);
  if (problem === undefined) return undefined;
  /** The quota cannot be set, for the reason in the message. */
  return new EtcdError(
    "InvalidQuota",
    Code.INVALID_ARGUMENT,
    `holdfast: invalid quota: ${problem}`,
  );
}

function problemOf(spec: QuotaSpec): string | undefined {
  const { prefix, user, bytesMax, keysMax, requestsPerSecondMax: rate } = spec;
  if (prefix !== "" && user !== "") return "it names both a prefix and a user";
  if (prefix.length + Buffer.byteLength(user) > NAME_BYTES_MAX) {
    return `a prefix or user name can have at most ${NAME_BYTES_MAX} bytes`;
  }
  if (![bytesMax, keysMax, rate].every((limit) => Number.isSafeInteger(limit) && limit >= 0)) {
    return "a limit must not be negative, and must be below 2^53";
  }
  const limitsSize = bytesMax > 0 || keysMax > 0;
  if (user !== "") {
    return rate > 0 && !limitsSize ? undefined : "a user takes a request rate, and no other limit";
  }
  return limitsSize && rate === 0 ? undefined : "a prefix takes a limit on bytes, keys or both";
}
