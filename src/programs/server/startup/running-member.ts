/**
 * Keeps a member running. After a disk rollback it is closed and restarted in the same process,
 * under the new ID that the cluster has added for it (docs/design/integrity.md).
 */
import type { Logger } from "#io";
import type { ServerConfig } from "../config/config.ts";
import { withDiscoveredCluster } from "./srv-discovery.ts";
import { MemberReplaced, type RunningMember, startOnce } from "./start-member.ts";

/** Resolves once the member has started, whether or not its cluster has a quorum. */
export async function startMember(given: ServerConfig, logger: Logger): Promise<RunningMember> {
  const config = await withDiscoveredCluster(given, logger);
  const serving = Promise.withResolvers<void>();
  const failed = Promise.withResolvers<Error>();
  let current = await startOnce(config, logger);
  // A restart reuses the bound client ports, even those that the OS chose for port 0.
  const same = { ...config, listenClientUrls: current.clientUrls };
  let restarting: Promise<void> = Promise.resolve();
  let isClosing = false;
  let isClosed = false;

  const restart = async (): Promise<void> => {
    isClosed = true;
    await current.close();
    if (isClosing) return;
    current = await startOnce(same, logger);
    isClosed = false;
    follow(current);
  };
  const follow = (member: RunningMember): void => {
    void member.serving.then(serving.resolve);
    void member.failed.then((error) => {
      if (!(error instanceof MemberReplaced)) return failed.resolve(error);
      if (!isClosing) restarting = restart().catch(failed.resolve);
    });
  };
  follow(current);

  return {
    get clientUrls() {
      return current.clientUrls;
    },
    get metricsUrls() {
      return current.metricsUrls;
    },
    get memberId() {
      return current.memberId;
    },
    get clusterId() {
      return current.clusterId;
    },
    serving: serving.promise,
    failed: failed.promise,
    close: async () => {
      isClosing = true;
      await restarting;
      if (!isClosed) await current.close();
    },
  };
}
