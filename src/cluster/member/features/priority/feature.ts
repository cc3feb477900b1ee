/** Leader priorities: leadership moves to the healthy voter with the highest one. */
import { STORED_FEATURES } from "#apply";
import { counter, gauge } from "#prometheus";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { type MemberPriorities, Priorities } from "./priorities.ts";
import { PriorityTransfers } from "./priority-transfers.ts";

export function openPriorities(
  core: Core,
): Feature<MemberPriorities> & { readonly port: PriorityTransfers } {
  const priorities = new Priorities(core);
  const transfers = new PriorityTransfers({ ...core, priorities });
  return {
    service: priorities,
    stored: STORED_FEATURES.priorities,
    port: transfers,
    tick: (nowMs) => {
      if (core.lifecycle.isPublished) priorities.tick(nowMs);
      transfers.tick();
    },
    storeReplaced: undefined,
    close: undefined,
    findings: { shownTo: "user", list: () => transfers.findings() },
    metrics: () => [
      gauge("holdfast_leader_priority", "This member's leader priority.", () =>
        priorities.of(core.id),
      ),
      gauge(
        "holdfast_leader_held",
        "1 while this member leads because of move-leader, and priorities do not apply.",
        () => Number(core.raft.isLeader && priorities.isHeld),
      ),
      counter(
        "holdfast_leader_transfers_total",
        "Leadership transfers from this member to one with a higher priority.",
        () => transfers.count,
      ),
    ],
    leaderChanged: () => transfers.leaderChanged(),
    followerAnswered: (message) => transfers.answered(message),
  };
}
