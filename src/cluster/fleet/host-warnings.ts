/** Logs the problems among a fleet's hosts that only an operator can resolve. */
import type { Logger } from "#io";
import { areRivals, type ClusterRef, isSameCluster, succeeds } from "#recovery";
import { duplicatesAmong, duplicateText } from "./duplicate-ids.ts";
import type { ObserverInput } from "./observer.ts";

/** Logs each problem once, and again if it comes back. */
export class HostWarnings {
  readonly #logger: Logger;
  /**
   * How long a problem must last before it is logged. A host that has moved appears at both its
   * addresses for this long, and must not be reported as a clone.
   */
  readonly #delayMs: number;
  #problems = new Map<string, { readonly sinceMs: number; isLogged: boolean }>();

  constructor(logger: Logger, delayMs: number) {
    this.#logger = logger;
    this.#delayMs = delayMs;
  }

  /** The problems that have lasted long enough to be logged. */
  get texts(): string[] {
    return [...this.#problems].filter(([, { isLogged }]) => isLogged).map(([text]) => text);
  }

  update(hosts: ObserverInput["hosts"], nowMs: number): void {
    const before = this.#problems;
    this.#problems = new Map();
    for (const text of [...duplicatesAmong(hosts).map(duplicateText), ...foreignTexts(hosts)]) {
      const problem = before.get(text) ?? { sinceMs: nowMs, isLogged: false };
      this.#problems.set(text, problem);
      if (problem.isLogged || nowMs - problem.sinceMs <= this.#delayMs) continue;
      problem.isLogged = true;
      this.#logger.warn(text);
    }
  }
}

/**
 * Returns a warning for each host that belongs to another cluster. Skips a host if `holdfast
 * disaster` has replaced its cluster with ours, or ours with its cluster.
 */
function foreignTexts(hosts: ObserverInput["hosts"]): string[] {
  const [{ cluster: own }] = hosts;
  if (own === undefined) return [];
  const isReplaced = (old: ClusterRef, by: ClusterRef): boolean =>
    hosts.some((host) => isSameCluster(host.cluster, by) && succeeds(host, old));
  return hosts.flatMap((host) => {
    const { name, peerUrls, cluster } = host;
    if (cluster === undefined || isSameCluster(cluster, own)) return [];
    if (isReplaced(cluster, own) || isReplaced(own, cluster)) return [];
    return (
      `${name} (${peerUrls[0]}) belongs to another cluster: ${clusterText(cluster)}, while this ` +
      `host belongs to ${clusterText(own)}. Writes to one cluster do not reach the other. ` +
      (areRivals(hosts[0], host)
        ? "Run `holdfast disaster` on a host of the cluster to keep"
        : "Choose the cluster to keep; on each host of the other, stop the agent, move its data " +
          "directory aside and start it again")
    );
  });
}

function clusterText({ id, incarnation }: ClusterRef): string {
  return incarnation === undefined ? id : `${id} (incarnation ${incarnation})`;
}
