/** Exports the whole cluster's health findings as metrics, as this member last collected them. */
import type { MetricSource } from "#prometheus";
import { type Finding, STATE_NAMES } from "#runbook";

/** Metrics that count findings. `findings` returns undefined until the first collection. */
export function healthMetrics(
  findings: () => readonly Pick<Finding, "state" | "causedBy">[] | undefined,
): MetricSource[] {
  const samples = () => {
    const found = findings();
    if (found === undefined) return [];
    const byCode = Map.groupBy(found, ({ state }) => state);
    // Emit a sample for every finding code, even at zero, so that alerts never see a missing
    // series.
    return Array.from(new Set<string>([...STATE_NAMES, ...byCode.keys()]), (code) => ({
      labels: { code },
      value: byCode.get(code)?.length ?? 0,
    }));
  };
  const symptoms = () => {
    const found = findings() ?? [];
    const pairs = found.flatMap(({ state: code, causedBy = -1 }) => {
      const cause = found[causedBy]?.state;
      return cause === undefined ? [] : { code, cause };
    });
    const byPair = Map.groupBy(pairs, ({ code, cause }) => `${code} ${cause}`);
    return Array.from(byPair.values(), (same) => ({ labels: { ...same[0] }, value: same.length }));
  };
  return [
    {
      name: "holdfast_health_findings",
      help: "Findings of holdfast health in the whole cluster, by code. Renewed every 10 s.",
      type: "gauge",
      samples,
    },
    {
      name: "holdfast_health_symptoms",
      help: "Findings that are symptoms of another finding, by code and cause.",
      type: "gauge",
      samples: symptoms,
    },
  ];
}
