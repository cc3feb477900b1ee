/** The error for a write that a prefix quota refuses. */
import type { Key } from "#base";
import { Code, EtcdError, PREFIX_QUOTA_EXCEEDED } from "#errors";
import { describeQuota } from "./definition.ts";
import { rangeEndOf, spanOfPrefix } from "./spans.ts";
import type { Excess } from "./types.ts";

/**
 * The usage, the write's net growth and the limit that it hits all reveal stored keys and values,
 * so only a caller who may read the whole prefix learns them.
 *
 * Not RESOURCE_EXHAUSTED: that is also the code of NOSPACE, and as HTTP 429 it invites retries.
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
