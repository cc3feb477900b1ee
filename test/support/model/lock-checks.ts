/** Mutual exclusion of locks and elections, as their clients see it. */
import type { Problem } from "./history.ts";

/** The time during which a client may believe that it holds a lock or leads an election. */
export interface Hold {
  readonly name: string;
  readonly client: string;
  /** When the grant arrived. */
  readonly fromMs: number;
  /** When the client first asked to release it or to revoke its lease. */
  readonly untilMs: number;
}

export function lockProblems(holds: readonly Hold[]): Problem[] {
  const problems: Problem[] = [];
  /** Lock name -> the holding period that ends last, of those checked so far. */
  const latest = new Map<string, Hold>();
  for (const hold of holds.toSorted((a, b) => a.fromMs - b.fromMs || a.untilMs - b.untilMs)) {
    const other = latest.get(hold.name);
    if (other !== undefined && other.untilMs > hold.fromMs) {
      const text =
        `${hold.client} was granted "${hold.name}" at ${hold.fromMs} ms, ` +
        `while ${other.client} held it from ${other.fromMs} to ${other.untilMs} ms`;
      problems.push({ check: "mutual exclusion", text });
    }
    if (other === undefined || hold.untilMs > other.untilMs) latest.set(hold.name, hold);
  }
  return problems;
}
