/**
 * Lets `holdfast disaster` inspect, stop and restart a member that runs without a fleet agent. The
 * object that it returns stays valid when the member restarts within this process.
 */
import type { Clock } from "#io";
import { choiceOf } from "#recovery";
import type { MemberRun, RestartingMember } from "#supervisor";
import type { DisasterHost } from "./serve-disaster.ts";

export function memberHost(member: RestartingMember<MemberRun>, clock: Clock): DisasterHost {
  return {
    withMemberStopped: (work) => member.withMemberStopped(work),
    report: () => member.host.report(),
    freshHosts: () => member.host.freshHosts(),
    errorAt: (url) => member.host.errorAt(url),
    keep: async (plan) => {
      // Store which side of the fork the operator chose to keep. The choice goes into the
      // replicated fleet record, even in a cluster that has no fleet agents.
      const { LocalMember } = await import("#fleet");
      const { host } = member;
      await new LocalMember(host.member).choose(choiceOf(host.report(), plan), clock.wallMs());
      await member.host.refresh();
    },
  };
}
