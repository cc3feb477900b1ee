/** Runs steady-client.go, which shows what an unchanged client notices. */
import assert from "node:assert/strict";
import { goProgram } from "./go-program.ts";
import { Background } from "./process.ts";

/** `interval` in steady-client.go. */
export const INTERVAL_MS = 500;
export type Outcomes = Record<"prompt" | "slow" | "failed", number>;

export interface Noticed {
  requests: number;
  /** Requests that succeeded after more than 0.5 s. */
  slow: number;
  /** The number of failed requests, by error. */
  failures: Record<string, number>;
  /** The longest time for which a watch got no event. */
  watchGapMs?: number;
  lostLocks?: number;
  lockErrors?: string[];
  /** What became of the requests that were sent in each interval, apart from a flood's. */
  timeline?: Outcomes[];
}

/** Resolves once the load runs, with a function that ends it. */
export async function startSteadyClient(flags: readonly string[]): Promise<() => Promise<Noticed>> {
  const child = new Background(await goProgram("steady-client"), flags);
  await child.until((output) => output.startsWith("ready\n"), 60_000);
  return async () => {
    child.write("\n");
    assert.equal(await child.exited, 0, child.stderr);
    return JSON.parse(child.stdout.slice("ready\n".length)) as Noticed;
  };
}
