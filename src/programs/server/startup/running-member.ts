/**
 * Keeps a member without an agent running. After a disk rollback it starts again in the same
 * process, under the new ID that the cluster has added for it (docs/design/integrity.md).
 */
import { assert, toError } from "#base";
import type { Logger } from "#io";
import type { ServerConfig } from "../config/config.ts";
import { withDiscoveredCluster } from "../config/srv-discovery.ts";
import { type RunningMember, startMember } from "./start-member.ts";

/** The cluster has removed this member. This is an orderly end, not a fault. */
export class MemberRemoved extends Error {
  constructor() {
    super("the member has been permanently removed from the cluster");
    this.name = "MemberRemoved";
  }
}

/** Resolves once the member has started, whether or not its cluster has a quorum. */
export async function runMember(given: ServerConfig, logger: Logger): Promise<RunningMember> {
  const config = await withDiscoveredCluster(given, logger);
  const serving = Promise.withResolvers<void>();
  let current = await startMember(config, logger);
  // A restart reuses the bound client ports, even those that the OS chose for port 0.
  const same = { ...config, listenClientUrls: current.clientUrls };
  let restarting: Promise<void> = Promise.resolve();
  let isClosing = false;
  let isClosed = false;

  const restart = async (): Promise<void> => {
    assert(!isClosed, "only a running member may restart");
    isClosed = true;
    await current.close();
    if (isClosing) return;
    current = await startMember(same, logger);
    isClosed = false;
  };
  const follow = async (): Promise<Error> => {
    while (!isClosed) {
      void current.serving.then(serving.resolve);
      const ending = await current.ended;
      if (ending !== "replaced") return ending === "removed" ? new MemberRemoved() : ending;
      if (isClosing) break;
      await (restarting = restart());
    }
    // A member that was closed has not failed.
    return new Promise(() => undefined);
  };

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
    failed: follow().catch(toError),
    close: async () => {
      isClosing = true;
      // `failed` reports the error of a restart.
      await Promise.allSettled([restarting]);
      if (!isClosed) await current.close();
    },
  };
}
