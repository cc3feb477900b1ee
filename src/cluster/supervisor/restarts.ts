/**
 * Restarts a member without an agent within its process, whenever it gets a new member ID. That
 * happens after a disk rollback, after a recovery, or when an operator chooses the other side of a
 * fork. All I/O is injected.
 */
import { assert, toError } from "#base";
import type { PlainHost } from "./plain-host.ts";

const STOPPING = "the member is stopping or restarting, and nothing was changed; try again";

/** The cluster has removed this member. This is an orderly end, not a fault. */
export class MemberRemoved extends Error {
  constructor() {
    super("the member has been permanently removed from the cluster");
    this.name = "MemberRemoved";
  }
}

/** One run of the member, from its start to its stop. */
export interface MemberRun {
  readonly recovery: PlainHost | undefined;
  readonly serving: Promise<void>;
  readonly ended: Promise<"removed" | "replaced" | Error>;
  close(): Promise<void>;
}

export interface RestartOptions<Run> {
  start(): Promise<Run>;
  /** Keeps other processes away from the data while the member is stopped. */
  lock(): Promise<{ release(): Promise<void> }>;
  /** Runs after each restart. */
  restarted(): Promise<void>;
}

export class RestartingMember<Run extends MemberRun> {
  readonly #options: RestartOptions<Run>;
  readonly #serving = Promise.withResolvers<void>();
  readonly #failed = Promise.withResolvers<Error>();
  readonly serving = this.#serving.promise;
  readonly failed = this.#failed.promise;
  current: Run;
  #restarting: Promise<unknown> = Promise.resolve();
  #isClosing = false;
  #isStopped = false;

  constructor(first: Run, options: RestartOptions<Run>) {
    this.#options = options;
    this.current = first;
    void this.#follow(first);
  }

  get host(): PlainHost {
    const { recovery } = this.current;
    assert(recovery !== undefined, "a member without an agent has its own supervisor");
    return recovery;
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    // Wait for a restart in progress. Its error, if any, is reported through `failed`.
    await Promise.allSettled([this.#restarting]);
    if (!this.#isStopped) await this.current.close();
  }

  /** Stops the member, runs `work` on its data, and starts the member, even if `work` fails. */
  withMemberStopped<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isStopped || this.#isClosing) return Promise.reject(new Error(STOPPING));
    const result = this.#restart(work);
    this.#restarting = result;
    return result;
  }

  async #follow(started: Run): Promise<void> {
    void started.serving.then(this.#serving.resolve);
    const next = await endOf(started, this.host);
    if (started !== this.current || this.#isStopped) return;
    if (next instanceof Error) return this.#failed.resolve(next);
    if (this.#isClosing) return;
    await this.withMemberStopped(next).catch((error: unknown) =>
      this.#failed.resolve(toError(error)),
    );
  }

  async #restart<T>(work: () => Promise<T>): Promise<T> {
    const [, ...others] = this.host.hosts();
    this.#isStopped = true;
    let result: Promise<T>;
    try {
      await this.current.close();
      const lock = await this.#options.lock();
      result = work();
      await Promise.allSettled([result]);
      await lock.release();
      if (!this.#isClosing) {
        this.current = await this.#options.start();
        this.#isStopped = false;
        this.host.watch(others);
        void this.#follow(this.current);
        await this.#options.restarted();
      }
    } catch (error) {
      this.#failed.resolve(toError(error));
      throw error;
    }
    return result;
  }
}

/**
 * Waits until the member must stop. Resolves with an error if it is to stay stopped, or else with
 * the function to run before restarting it.
 */
async function endOf(
  { ended }: MemberRun,
  host: PlainHost,
): Promise<Error | (() => Promise<void>)> {
  const ending = await Promise.race([ended, host.leaving]);
  if (ending === "replaced") return () => Promise.resolve();
  if (ending !== "removed") return ending;
  return (await host.rejoinsAfterRemoval()) ? host.leaving : new MemberRemoved();
}
