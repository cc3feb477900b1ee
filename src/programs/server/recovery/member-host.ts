/** What `holdfast disaster` needs of a member without an agent, across its restarts. */
import { systemClock, systemTimers } from "#host";
import { waitAtMost } from "#io";
import { promised } from "#member";
import { choiceOf } from "#recovery";
import type { RecoveryMonitor } from "./monitor.ts";
import type { DisasterHost } from "./serve-disaster.ts";

export function memberHost(
  monitor: () => RecoveryMonitor,
  withMemberStopped: DisasterHost["withMemberStopped"],
  electionTimeoutMs: number,
): DisasterHost {
  return {
    withMemberStopped,
    report: () => monitor().report(),
    freshHosts: async () => {
      const peerUrls = await monitor().peerUrls();
      await monitor().refresh();
      // Catch up first, or a follower would mistake its cluster's latest writes for another
      // timeline.
      const caughtUp =
        monitor().report().member?.leader &&
        promised<void>((waiter) => monitor().member.readIndex(waiter));
      await waitAtMost(systemTimers, electionTimeoutMs, Promise.allSettled([caughtUp]));
      const [self, ...others] = monitor().hosts();
      return [{ ...self, peerUrls }, ...others];
    },
    keep: async (plan) => {
      // The operator's choice of timeline is stored in the fleet record, even without agents.
      const { LocalMember } = await import("#fleet");
      await new LocalMember(monitor().member).choose(
        choiceOf(monitor().report(), plan),
        systemClock.wallMs(),
      );
      await monitor().refresh();
    },
  };
}
