/** The findings of `holdfast health`, from the doc comments in the runbook's tables. */
import { STATE_NAMES } from "#runbook";
import { description, sources } from "./source.ts";

export function findings(): string[] {
  const tables = sources("src/health/runbook/*.ts")
    .flatMap((source) => source.match(/^export const \w+_STATES = \{.*?^\};/gms) ?? [])
    .join("\n");
  return STATE_NAMES.toSorted().flatMap((code) => [
    `### \`${code}\``,
    description(code, tables, tables.search(new RegExp(`^  "?${code}"?:`, "m"))),
  ]);
}
