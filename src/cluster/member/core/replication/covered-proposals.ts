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
 * Call it after the store was replaced. Once all committed entries are applied, fails the proposals
 * that were submitted before the call and are still open: they are in the snapshot or were lost.
 * `waitMs` is the time in which a proposal that is still on its way would be applied.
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
