/** The error for a write that a prefix quota refuses. */
import type { Key } from "#base";
import { Code, EtcdError, PREFIX_QUOTA_EXCEEDED } from "#errors";
import { describeQuota } from "./definition.ts";
import { rangeEndOf, spanOfPrefix } from "./spans.ts";
import type { Excess } from "./types.ts";

/**
 * Builds the error for a write that exceeds a prefix quota. The usage, the write's net growth and
 * the exceeded limit all reveal information about stored keys and values, so the message includes
 * them only if the caller may read the whole prefix.
 *
 * The code is not RESOURCE_EXHAUSTED, because NOSPACE has that code too, and as HTTP 429 it invites
 * retries.
 */
export function quotaRefusalOf(
  { spec, text }: Excess,
  mayRead: (key: Key, rangeEnd: Key) => boolean,
): EtcdError {
  const span = spanOfPrefix(spec.prefix);
  const problem = mayRead(span.lo, rangeEndOf(span))
    ? text
    : `${describeQuota(spec)} has no space for the write`;
  /**
   * The write would exceed the quota of a key prefix. The message starts with
   * `holdfast: prefix quota exceeded`. See [Access control](docs/operating/access.md).
   */
  return new EtcdError(
    "PrefixQuotaExceeded",
    Code.FAILED_PRECONDITION,
    `${PREFIX_QUOTA_EXCEEDED}: ${problem}; delete keys under the prefix, or raise the limit ` +
      "with `holdfast ctl quota set`",
  );
}
