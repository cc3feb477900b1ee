/**
 * Runs a member that has no fleet agent, and restarts it within the same process whenever it gets a
 * new member ID. That happens after a disk rollback, after a recovery, or when an operator chooses
 * the other side of a fork (docs/internals/integrity.md).
 */
import { assert, errorText, toError } from "#base";
import { markForced, pathsOf } from "#datadir";
import { openOnRequest } from "#disaster/request";
import { hostDisk, lockMemberDirectories } from "#host";
import type { Logger } from "#io";
import type { ServerConfig } from "../config/config.ts";
import { needsInitialCluster, refuseDiscoveryService } from "../config/bootstrap-checks.ts";
import { withDiscoveredCluster } from "../config/srv-discovery.ts";
import { memberHost } from "../recovery/member-host.ts";
import type { RecoveryMonitor } from "../recovery/monitor.ts";
import { serveDisaster } from "../recovery/serve-disaster.ts";
import { type RunningMember, type StartedMember, startMember } from "./start-member.ts";

const STOPPING = "the member is stopping or restarting, and nothing was changed; try again";

/** The cluster has removed this member. This is an orderly end, not a fault. */
export class MemberRemoved extends Error {
  constructor() {
    super("the member has been permanently removed from the cluster");
    this.name = "MemberRemoved";
  }
}

/**
 * On a first start with --discovery-endpoints or --discovery-srv, looks up the initial members and
 * returns a configuration that lists them. Otherwise returns `config` unchanged.
 */
async function withInitialCluster(config: ServerConfig, logger: Logger): Promise<ServerConfig> {
  if (config.flags["discovery-endpoints"].length === 0 || !needsInitialCluster(config)) {
    return await withDiscoveredCluster(config, logger);
  }
  refuseDiscoveryService(config);
  const { discoverMembers } = await import("../config/discovery-service.ts");
  return { ...config, initialCluster: await discoverMembers(config, logger) };
}

/** Resolves once the member has started, whether or not its cluster has a quorum. */
export async function runMember(given: ServerConfig, logger: Logger): Promise<RunningMember> {
  const config = await withInitialCluster(given, logger);
  const member = new RestartingMember(config, logger, await startMember(config, logger));
  member.serveDisaster();
  return {
    get clientUrls() {
      return member.current.clientUrls;
    },
    get metricsUrls() {
      return member.current.metricsUrls;
    },
    get memberId() {
      return member.current.memberId;
    },
    get clusterId() {
      return member.current.clusterId;
    },
    serving: member.serving,
    failed: member.failed,
    close: () => member.close(),
  };
}

class RestartingMember {
  readonly #config: ServerConfig;
  readonly #logger: Logger;
  /**
   * Whether the process was started with --force-new-cluster. If so, the flag is recorded as
   * applied after each in-process restart, so that the next process does not apply it again.
   */
  readonly #wasForced: boolean;
  readonly #serving = Promise.withResolvers<void>();
  readonly #failed = Promise.withResolvers<Error>();
  readonly serving = this.#serving.promise;
  readonly failed = this.#failed.promise;
  current: StartedMember;
  #socket: { close(): void } | undefined;
  #restarting: Promise<unknown> = Promise.resolve();
  #isClosing = false;
  #isStopped = false;

  constructor(config: ServerConfig, logger: Logger, first: StartedMember) {
    const flags = { ...config.flags, "force-new-cluster": false };
    // A restart reuses the bound client ports, even those that the OS chose for port 0.
    this.#config = { ...config, flags, listenClientUrls: first.clientUrls };
    this.#logger = logger;
    this.#wasForced = config.flags["force-new-cluster"];
    this.current = first;
    void this.#follow(first);
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    // Wait for a restart in progress. Its error, if any, is reported through `failed`.
    await Promise.allSettled([this.#restarting]);
    if (!this.#isStopped) await this.current.close();
    // Close the socket for `holdfast disaster` last. It is in the data directory, so closing it
    // blocks the process if the disk hangs.
    this.#socket?.close();
    this.#socket = undefined;
  }

  /**
   * Starts listening for `holdfast disaster`. A failure does not stop the member, since some file
   * systems do not support sockets or watching.
   */
  serveDisaster(): void {
    const [config, logger] = [this.#config, this.#logger];
    const host = memberHost(
      () => this.#monitor,
      (work) => this.#withMemberStopped(work),
      config.flags["election-timeout"],
    );
    const serving = (): Promise<void> => this.current.serving;
    const warn = (error: unknown): void =>
      logger.warn("holdfast disaster cannot reach this member; stop the member to use it", {
        error: errorText(error),
      });
    const open = () => serveDisaster({ host, config, serving, logger });
    try {
      this.#socket = openOnRequest(config.dataDirectory, open, warn);
    } catch (error) {
      warn(error);
    }
  }

  get #monitor(): RecoveryMonitor {
    const { recovery } = this.current;
    assert(recovery !== undefined, "a member without an agent has a recovery monitor");
    return recovery;
  }

  async #follow(started: StartedMember): Promise<void> {
    void started.serving.then(this.#serving.resolve);
    const next = await endOf(started, this.#monitor);
    if (started !== this.current || this.#isStopped) return;
    if (next instanceof Error) return this.#failed.resolve(next);
    if (this.#isClosing) return;
    await this.#withMemberStopped(next).catch((error: unknown) =>
      this.#failed.resolve(toError(error)),
    );
  }

  #withMemberStopped<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isStopped || this.#isClosing) return Promise.reject(new Error(STOPPING));
    const result = this.#restart(work);
    this.#restarting = result;
    return result;
  }

  async #restart<T>(work: () => Promise<T>): Promise<T> {
    const [, ...others] = this.#monitor.hosts();
    this.#isStopped = true;
    let result: Promise<T>;
    try {
      await this.current.close();
      const lock = await lockMemberDirectories(this.#config);
      result = work();
      await Promise.allSettled([result]);
      await lock.release();
      if (!this.#isClosing) {
        this.current = await startMember(this.#config, this.#logger);
        this.#isStopped = false;
        this.#monitor.watch(others);
        void this.#follow(this.current);
        if (this.#wasForced) await markForced(hostDisk, pathsOf(this.#config.dataDirectory));
      }
    } catch (error) {
      this.#failed.resolve(toError(error));
      throw error;
    }
    // A failure of `work` is returned to the caller, and does not end the member.
    return result;
  }
}

/**
 * Waits until the member must stop. Resolves with an error if it is to stay stopped, or else with
 * the function to run before restarting it.
 */
async function endOf(
  { ended }: StartedMember,
  monitor: RecoveryMonitor,
): Promise<Error | (() => Promise<void>)> {
  const ending = await Promise.race([ended, monitor.leaving]);
  if (ending === "replaced") return () => Promise.resolve();
  if (ending !== "removed") return ending;
  // Check whether this removal is part of a rejoin. After a fork, the cluster that the operator
  // kept first removes a member, and then adds its host again.
  await monitor.refresh();
  return monitor.isReplaced ? monitor.leaving : new MemberRemoved();
}
