/**
 * Proposals whose entries may be inside a store that took the place of the member's own: they are
 * never applied here, so nobody would answer whoever waits until his time is up. A joiner that is
 * sent a store right after it has told its name opened its client port seconds late for that.
 */
import { errors } from "../../errors/index.ts";
import type { Timers } from "../../io/index.ts";
import type { Driver } from "./driver.ts";

/**
 * To be called when the store was replaced. Answers what was handed over until now once the log has
 * been applied beyond it: by then whatever is not inside the store has had its turn, or was lost.
 */
export function answerCovered(
  driver: Pick<Driver, "proposals" | "applied" | "committed">,
  timers: Timers,
  heartbeatMs: number,
): void {
  let covered = driver.proposals.underWay;
  const look = (): void => {
    covered = covered.filter((proposal) => driver.proposals.isOpen(proposal));
    if (covered.length === 0) return;
    if (driver.applied < driver.committed) return void timers.after(heartbeatMs, look);
    for (const proposal of covered) driver.proposals.refuse(proposal, errors.Timeout);
  };
  if (covered.length > 0) timers.after(heartbeatMs, look);
}
