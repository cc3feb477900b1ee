/**
 * Prefix and user quotas as metrics and as findings. Anyone may read the metrics, so they do not
 * contain prefixes or user names. The findings do, so only root may read them.
 */
import { bytesFromLatin1, humanBytes, shellLine } from "#base";
import type { MetricSource } from "#prometheus";
import { describeQuota } from "#quotas";
import { diagnose, type Finding } from "#runbook";
import type { MemberQuotas, QuotaStatus } from "./quota-service.ts";

/** The share of its limit at which a prefix is nearly full. The alert rule uses the same value. */
const NEARLY_FULL = 0.9;
/** Limit on findings of each kind, fullest first. `holdfast ctl quota list` shows the rest. */
const FINDINGS_MAX = 10;

type Mode = "enforced" | "warn_only";
const MODES: readonly Mode[] = ["enforced", "warn_only"];

function modeOf({ spec }: QuotaStatus): Mode {
  return spec.isWarnOnly ? "warn_only" : "enforced";
}

function shareOf(used: number, limit: number): number {
  return limit === 0 ? 0 : used / limit;
}

/**
 * The fraction of a prefix quota that is used, by bytes or by keys, whichever is higher. 0 for a
 * user quota.
 */
function fullnessOf({ spec, bytes, keys }: QuotaStatus): number {
  return Math.max(shareOf(bytes, spec.bytesMax), shareOf(keys, spec.keysMax));
}

export function quotaMetrics(quotas: MemberQuotas): MetricSource[] {
  const all = quotas.list();
  const byMode = (value: (inMode: QuotaStatus[]) => number) => () =>
    MODES.map((mode) => ({
      labels: { mode },
      value: value(all.filter((one) => modeOf(one) === mode)),
    }));
  return [
    {
      name: "holdfast_quotas",
      help: "Prefix and user quotas that are set, by mode.",
      type: "gauge",
      samples: byMode((inMode) => inMode.length),
    },
    {
      name: "holdfast_quota_prefix_usage_max_ratio",
      help: "The share of its byte or key limit that the fullest prefix uses, by mode.",
      type: "gauge",
      samples: byMode((inMode) => Math.max(0, ...inMode.map(fullnessOf))),
    },
    {
      name: "holdfast_quota_exceeded_total",
      help: "Requests over a prefix or user quota, by limit and by action taken.",
      type: "counter",
      samples: () =>
        Object.entries(quotas.exceeded).flatMap(([action, counts]) =>
          Object.entries(counts).map(([limit, value]) => ({ labels: { action, limit }, value })),
        ),
    },
  ];
}

/**
 * Builds the health findings about quotas. Findings about prefixes apply to the whole cluster.
 * Findings about request rates apply only to this member, whose name is `name`.
 */
export function quotaFindings(all: readonly QuotaStatus[], name: string): Finding[] {
  const factsOf = (status: QuotaStatus, usage: string) => {
    const { isWarnOnly } = status.spec;
    const quota = describeQuota(status.spec);
    return { name: "", quota, usage, isWarnOnly, raise: raiseCommands(status) };
  };
  const prefixes = all
    .filter((one) => fullnessOf(one) >= NEARLY_FULL)
    .sort((a, b) => fullnessOf(b) - fullnessOf(a))
    .map((one) => {
      const state = fullnessOf(one) >= 1 ? "prefix-quota-full" : "prefix-quota-nearly-full";
      return diagnose(state, factsOf(one, usageOf(one)));
    });
  const users = all
    .filter(({ spec, requestsPerSecond }) => requestsPerSecond > spec.requestsPerSecondMax)
    .sort((a, b) => b.requestsPerSecond - a.requestsPerSecond)
    .map((one) => {
      const usage = `${one.requestsPerSecond} of ${one.spec.requestsPerSecondMax} per second`;
      return diagnose("rate-quota-exceeded", { ...factsOf(one, usage), name });
    });
  return [...prefixes.slice(0, FINDINGS_MAX), ...users.slice(0, FINDINGS_MAX)];
}

/**
 * The suggested command for raising a quota. It sets each nearly reached limit to twice the limit
 * or twice the usage, whichever is higher, and keeps the other limits.
 */
function raiseCommands({ spec, bytes, keys, requestsPerSecond }: QuotaStatus): string[] {
  const { user, prefix, isWarnOnly } = spec;
  const name = user === "" ? bytesFromLatin1(prefix).toString() : user;
  // Suggest no command if the name has control characters or invalid UTF-8: nobody can type it.
  if (/[\p{C}\ufffd]/u.test(name)) return [];
  const limits = [
    ["bytes", bytes, spec.bytesMax],
    ["keys", keys, spec.keysMax],
    ["rate", requestsPerSecond, spec.requestsPerSecondMax],
  ] as const;
  const flags = limits
    .filter(([, , limit]) => limit > 0)
    .map(([flag, used, limit]) => {
      return `--${flag}=${used / limit < NEARLY_FULL ? limit : 2 * Math.max(used, limit)}`;
    });
  if (isWarnOnly) flags.push("--warn-only");
  const subject = `${user === "" ? "prefix" : "user"} ${shellLine(name)}`;
  return [
    `holdfast ctl quota set ${flags.join(" ")} ${name.startsWith("-") ? "-- " : ""}${subject}`,
  ];
}

function usageOf({ spec, bytes, keys }: QuotaStatus): string {
  return shareOf(bytes, spec.bytesMax) > shareOf(keys, spec.keysMax)
    ? `${humanBytes(bytes)} of ${humanBytes(spec.bytesMax)}`
    : `${keys} of ${spec.keysMax} keys`;
}
