/** What the client library's patterns promise, checked against what their callers were told. */
import type { Problem } from "./history.ts";
import type { Hold } from "./lock-checks.ts";

export type Told = "applied" | "failed" | "unknown";

/** Each update has appended its own name to `log`. */
export function updateProblems(told: ReadonlyMap<string, Told>, log: readonly string[]): Problem[] {
  const allowed = { applied: [1], failed: [0], unknown: [0, 1] };
  return [...told].flatMap(([name, outcome]) => {
    const count = log.filter((entry) => entry === name).length;
    if (allowed[outcome].includes(count)) return [];
    const text = `the update ${name} was reported as ${outcome}, and applied ${count} times`;
    return [{ check: "an update is applied as reported", text }];
  });
}

/** `sums` are the results of increments by one, and `unknown` counts those without a result. */
export function counterProblems(
  sums: readonly number[],
  unknown: number,
  final: number,
): Problem[] {
  const check = "an increment counts once";
  if (new Set(sums).size < sums.length) return [{ check, text: "two increments got the same sum" }];
  const isInRange = final >= sums.length && final <= sums.length + unknown;
  if (isInRange && sums.every((sum) => sum >= 1 && sum <= final)) return [];
  const text = `${sums.length} increments and ${unknown} unknown ones came to ${final}`;
  return [{ check, text }];
}

export interface FencedHold extends Hold {
  readonly token: number;
}

export function tokenProblems(holds: readonly FencedHold[]): Problem[] {
  const latest = new Map<string, number>();
  return holds
    .toSorted((a, b) => a.fromMs - b.fromMs)
    .flatMap(({ name, client, token }) => {
      const before = latest.get(name) ?? 0;
      latest.set(name, token);
      if (token > before) return [];
      const text = `${client} held "${name}" with the token ${token}, after ${before}`;
      return [{ check: "fencing tokens grow", text }];
    });
}
