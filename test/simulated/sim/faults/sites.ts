/** The loss of a whole site. Half of the time it is the leader's. */
import { siteOf } from "../../cluster/sites.ts";
import { bothWays } from "./links.ts";
import { crash, down } from "./machines.ts";
import { anyNode, type FaultRun, leaderOrAny } from "./run.ts";

function chooseSite(run: FaultRun): (host: string) => boolean {
  const site = siteOf((run.prng.chance(0.5) ? leaderOrAny(run) : anyNode(run)).host);
  return (host) => siteOf(host) === site;
}

export const sites = {
  /** All hosts of a site lose power. */
  crashSite: (run: FaultRun) => {
    const isThere = chooseSite(run);
    const nodes = run.cluster.nodes.filter(({ host }) => isThere(host));
    down(run, nodes, run.lengthMs, crash);
  },

  /** The hosts of a site reach only each other. */
  isolateSite: (run: FaultRun) => {
    const isThere = chooseSite(run);
    const hosts = run.cluster.nodes.map(({ host }) => host);
    const elsewhere = hosts.filter((host) => !isThere(host));
    run.links.cut(run, bothWays(hosts.filter(isThere), elsewhere));
  },
} as const;
