/** The integrity and repair events that a member reports. */
import { parseJsonObject } from "#base";

export interface RepairEventRow {
  readonly member: string;
  readonly at: string;
  readonly kind: string;
  readonly found: string;
  readonly why: string;
  readonly done: string;
}

/** Parses a member's /health/details page. Returns undefined if it holds no event log. */
export function parseRepairEvents(page: string, member: string): RepairEventRow[] | undefined {
  const log = parseJsonObject(page)?.["log"];
  if (!Array.isArray(log)) return undefined;
  return (log as (Record<string, unknown> | null)[]).map((row) => {
    const text = (name: string): string => {
      const value = row?.[name];
      return typeof value === "string" ? value : "";
    };
    const [at, kind, found] = [text("at"), text("kind"), text("found")];
    return { member, at, kind, found, why: text("why"), done: text("done") };
  });
}
