/**
 * Lets `holdfast disaster` inspect, stop and restart a member that runs without a fleet agent. The
 * object that it returns stays valid when the member restarts within this process.
 */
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
      // Wait until this member has applied the latest writes. Otherwise a follower would see writes
      // on its peers that it lacks, and conclude that the cluster has forked.
      const caughtUp =
        monitor().report().member?.leader &&
        promised<void>((waiter) => monitor().member.readIndex(waiter));
      await waitAtMost(systemTimers, electionTimeoutMs, Promise.allSettled([caughtUp]));
      const [self, ...others] = monitor().hosts();
      return [{ ...self, peerUrls }, ...others];
    },
    keep: async (plan) => {
      // Store which side of the fork the operator chose to keep. The choice goes into the
      // replicated fleet record, even in a cluster that has no fleet agents.
      const { LocalMember } = await import("#fleet");
      await new LocalMember(monitor().member).choose(
        choiceOf(monitor().report(), plan),
        systemClock.wallMs(),
      );
      await monitor().refresh();
    },
  };
}
