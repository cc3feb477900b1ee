/**
 * Fails proposals whose entries may have arrived inside an installed snapshot. Such entries are
 * never applied locally, so the clients would otherwise wait for the full request timeout. For
 * example, a joining member that gets a snapshot just after publishing its attributes would open
 * its client port late.
 */
import { errors } from "#errors";
import type { Timers } from "#io";
import type { Proposals } from "./proposals.ts";
import type { RaftStatus } from "./raft-status.ts";

/**
 * Times out the proposals that were submitted before this call and are still unanswered once all
 * committed entries are applied. Such proposals are in the snapshot or were lost. Call it after the
 * store was replaced.
 *
 * `waitMs` is the delay before each check, which gives a proposal in transit time to be applied.
 */
export function answerCovered(
  proposals: Proposals,
  status: Pick<RaftStatus, "applied" | "committed">,
  timers: Timers,
  waitMs: number,
): void {
  let covered = proposals.underWay;
  const check = (): void => {
    covered = covered.filter((proposal) => proposals.isOpen(proposal));
    if (covered.length === 0) return;
    if (status.applied < status.committed) return void timers.after(waitMs, check);
    for (const proposal of covered) proposals.refuse(proposal, errors.Timeout);
  };
  if (covered.length > 0) timers.after(waitMs, check);
}
