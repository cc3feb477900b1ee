/** The findings of the whole cluster, as this member last collected them. */
import type { MetricSource } from "#prometheus";
import { STATE_NAMES } from "#runbook";

/** `findings` returns undefined until they have been collected once. */
export function healthMetrics(
  findings: () => readonly { readonly state: string }[] | undefined,
): MetricSource[] {
  const samples = () => {
    const found = findings();
    if (found === undefined) return [];
    const byCode = Map.groupBy(found, ({ state }) => state);
    // Every code has a sample, so that an alert does not depend on a series that comes and goes.
    return Array.from(new Set<string>([...STATE_NAMES, ...byCode.keys()]), (code) => ({
      labels: { code },
      value: byCode.get(code)?.length ?? 0,
    }));
  };
  const help = "Findings of holdfast health in the whole cluster, by code. Renewed every 10 s.";
  return [{ name: "holdfast_health_findings", help, type: "gauge", samples }];
}
