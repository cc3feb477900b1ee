/**
 * Quotas that an operator sets for a key prefix or a user. They are replicated state, unlike the
 * backend quota (--quota-backend-bytes), which limits one member's store file.
 */
import type { Key } from "#base";
import type { QuotaSpec } from "#wire";

/**
 * The number of live keys under a prefix, and the total bytes of their keys and values. Also used
 * for a change in these two numbers.
 */
export interface Usage {
  bytes: number;
  keys: number;
}

export interface PrefixQuota extends Usage {
  spec: QuotaSpec;
  /**
   * The first key not counted yet, while a new quota's existing keys are being counted. Until that
   * count ends, the usage covers only lower keys, and the limits are not enforced. Undefined
   * afterwards.
   */
  uncountedFrom: Key | undefined;
}

export type LimitKind = "bytes" | "keys" | "rate";

/** A request that goes over a limit. It is refused, unless the quota is warn-only. */
export interface Excess {
  readonly spec: QuotaSpec;
  readonly kind: LimitKind;
  /** A description of the usage and the limit, for messages. */
  readonly text: string;
}
