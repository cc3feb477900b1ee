/** Problems of prefixes and users that have a quota. */
import { related, VOTER_EFFECTS } from "./relations.ts";
import { error, withCommands, type Facts, warning } from "./row.ts";

/**
 * The facts for a quota finding. `quota` identifies the prefix or user, and `usage` says how much
 * of the limit is in use. `raise` holds the command that raises the limit, or is empty if no such
 * command can be printed.
 */
type QuotaFacts = Facts<{
  quota: string;
  usage: string;
  isWarnOnly: boolean;
  raise: readonly string[];
}>;

const RAISE_QUOTA = "raise the limit with `holdfast ctl quota set`";
const WARN_ONLY_RISK = "nothing is refused while the quota is warn-only";

export const QUOTA_STATES = {
  /**
   * A member runs etcd, and so cannot enforce prefix and user quotas. It does not receive log
   * entries while such a quota is set.
   */
  "member-lacks-quotas": related(
    { explains: VOTER_EFFECTS },
    ({ release }: Facts<{ release: string }>) =>
      error(
        `it runs ${release}, which lacks the quotas that this cluster uses`,
        "the leader does not replicate to it, so it cannot serve clients",
        "run Holdfast on it, remove it, or delete all quotas with " + "`holdfast ctl quota delete`",
      ),
  ),
  /**
   * The keys under a prefix have reached 90% of their quota. See
   * [Access control](docs/operating/access.md).
   */
  "prefix-quota-nearly-full": ({ quota, usage, isWarnOnly, raise }: QuotaFacts) =>
    withCommands(
      warning(
        `the quota of ${quota} is nearly full: ${usage}`,
        isWarnOnly ? WARN_ONLY_RISK : "writes that grow the prefix will be refused at the limit",
        `delete keys under the prefix, or ${RAISE_QUOTA}`,
      ),
      ...raise,
    ),
  /**
   * The keys under a prefix have reached their quota. See
   * [Access control](docs/operating/access.md).
   */
  "prefix-quota-full": ({ quota, usage, isWarnOnly, raise }: QuotaFacts) =>
    withCommands(
      warning(
        `the quota of ${quota} is used up: ${usage}`,
        isWarnOnly ? WARN_ONLY_RISK : "writes that grow the prefix are refused",
        `delete keys under the prefix, or ${RAISE_QUOTA}`,
      ),
      ...raise,
    ),
  /**
   * A user recently exceeded their request rate quota. See
   * [Access control](docs/operating/access.md).
   */
  "rate-quota-exceeded": ({ quota, usage, isWarnOnly, raise }: QuotaFacts) =>
    withCommands(
      warning(
        `${quota} recently went over its request rate quota: ${usage}`,
        isWarnOnly ? WARN_ONLY_RISK : "the user's requests over the limit are refused",
        `slow the client down, or ${RAISE_QUOTA}`,
      ),
      ...raise,
    ),
};
