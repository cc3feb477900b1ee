/**
 * Groups health findings into incidents for display. An incident is a root cause together with its
 * symptoms.
 */
import { printable } from "#base";
import { type Finding, findingText } from "#runbook";

const LEVELS = ["error", "warning", "progress"] as const;
/** The symptoms that are not shown under a cause, because they would only retell it. */
const RETOLD: Readonly<Record<string, readonly string[]>> = {
  partition: ["peer-disconnected"],
  "history-fork": [
    "fleet-blocked",
    "fleet-host-conflict",
    "incarnation-conflict",
    "peer-disconnected",
  ],
};

export interface Incident {
  /** The level is "error" if the cause or any symptom is an error. */
  readonly level: (typeof LEVELS)[number];
  /**
   * The finding for the root cause. If several hosts have this finding, `member` lists them all.
   */
  readonly cause: Finding;
  /** One line per symptom, listing the affected hosts. Omits the symptom's advice. */
  readonly symptoms: readonly string[];
}

/** Groups the findings of one assessment by cause. Errors come first, and work in progress last. */
export function incidentsOf(findings: readonly Finding[]): Incident[] {
  const causes = findings.filter(({ causedBy }) => causedBy === undefined);
  const alike = Map.groupBy(causes, ({ state, member, problem, risk, action }) =>
    JSON.stringify([state, member === undefined, problem, risk, action]),
  );
  const incidents = [...alike.values()].flatMap((same): Incident[] => {
    const first = same[0] as Finding;
    const names = same.flatMap(({ member }) => member ?? []).sort();
    const cause = names.length < 2 ? first : { ...first, member: names.join(", ") };
    const symptoms = findings.filter(({ causedBy = -1 }) =>
      same.some((one) => one === findings[causedBy]),
    );
    const isError = [cause, ...symptoms].some(({ severity }) => severity === "error");
    const level = isError ? "error" : cause.isProgress === true ? "progress" : "warning";
    const shown = symptoms.filter(({ state }) => RETOLD[cause.state]?.includes(state) !== true);
    return [{ level, cause, symptoms: symptomLines(shown) }];
  });
  return incidents.sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level));
}

function symptomLines(symptoms: readonly Finding[]): string[] {
  return Array.from(
    Map.groupBy(symptoms, ({ problem }) => problem),
    ([problem, same]) => {
      const names = same.flatMap(({ member }) => member ?? []).sort();
      return printable(names.length === 0 ? problem : `${names.join(", ")}: ${problem}`);
    },
  );
}

/** Formats an incident as lines of text. "!" marks a problem and "~" work in progress. */
export function incidentLines({ level, cause, symptoms }: Incident): string[] {
  const head = `${level === "progress" ? "~" : "!"} ${findingText(cause)}`;
  return [head, ...symptoms.map((symptom) => `    - ${symptom}`)];
}
