/**
 * Handles proposals whose entries may be covered by an installed snapshot. They are never applied
 * locally, so their clients would wait for the full request timeout. For example, a joining member
 * that gets a snapshot just after publishing its attributes would open its client port late.
 */
import { errors } from "#errors";
import type { Timers } from "#io";
import type { Driver } from "./driver.ts";

/**
 * Call it after the store was replaced. Once all committed entries are applied, fails the proposals
 * that were submitted before the call and are still open: they are in the snapshot or were lost.
 * `waitMs` is the time in which a proposal that is still on its way would be applied.
 */
export function answerCovered(
  driver: Pick<Driver, "proposals" | "applied" | "committed">,
  timers: Timers,
  waitMs: number,
): void {
  let covered = driver.proposals.underWay;
  const check = (): void => {
    covered = covered.filter((proposal) => driver.proposals.isOpen(proposal));
    if (covered.length === 0) return;
    if (driver.applied < driver.committed) return void timers.after(waitMs, check);
    for (const proposal of covered) driver.proposals.refuse(proposal, errors.Timeout);
  };
  if (covered.length > 0) timers.after(waitMs, check);
}
