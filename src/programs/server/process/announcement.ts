/** Logs the startup messages by which tools written for etcd detect that a member is ready. */
import type { Logger, Timer, Timers } from "#io";

export function announce(clientUrls: readonly string[], logger: Logger): void {
  logger.info("ready to serve client requests");
  for (const url of clientUrls) {
    const how = url.startsWith("https") || url.startsWith("unixs") ? "securely" : "insecurely";
    logger.info(`serving client traffic ${how}`, { address: url });
  }
}

/** The polling period until the cluster version is decided, shortly after the first election. */
const UNDECIDED_PERIOD_MS = 10;
const DECIDED_PERIOD_MS = 1_000;

/** Logs the cluster version once it is decided and whenever it changes, until closed. */
export function announceVersion(
  member: { readonly clusterVersion: string | undefined },
  timers: Timers,
  logger: Logger,
): { close(): void } {
  let logged: string | undefined;
  let timer: Timer;
  const poll = (): void => {
    const { clusterVersion } = member;
    if (clusterVersion !== undefined && clusterVersion !== logged) {
      logged = clusterVersion;
      logger.info("enabled capabilities for version", { "cluster-version": clusterVersion });
    }
    timer = timers.after(logged === undefined ? UNDECIDED_PERIOD_MS : DECIDED_PERIOD_MS, poll);
  };
  poll();
  return {
    close: () => {
      timer.cancel();
      poll();
      timer.cancel();
    },
  };
}
