/** A worker thread that is started again, with a backoff, after it throws, exits or hangs. */
import { type Transferable, Worker } from "node:worker_threads";
import { errorText } from "#base";
import { backoffMs } from "#io";
import type { ThreadMonitor } from "./monitor.ts";
import { PING } from "./parent.ts";

export interface ThreadTiming {
  /** A thread whose event loop does not run for this long is ended. */
  readonly hangMs: number;
  /** The delay before the first restart. It doubles with each failure, up to `stableMs`. */
  readonly backoffMs: number;
  /** A failure is forgotten when the thread has not failed again for this long. */
  readonly stableMs: number;
}

const TIMING: ThreadTiming = { hangMs: 30_000, backoffMs: 1_000, stableMs: 60_000 };
/** Checks are counted, not timed, so that a pause of the whole process is no hang. */
const CHECKS_PER_HANG = 6;

/** The exits of all threads of this process that still run. */
const allExits = new Set<Promise<void>>();

/**
 * Whether all threads have exited within `limitMs`. `process.exit` waits for one that is stuck in a
 * name lookup or on a hung file system.
 */
export async function haveThreadsEnded(limitMs: number): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const limit = setTimeout(resolve, limitMs, false);
  void Promise.all(allExits).then(() => resolve(true));
  return promise.finally(() => clearTimeout(limit));
}

export interface ThreadOptions<Reply> {
  /** What the thread does, for the log and `health`. */
  readonly feature: string;
  /** A module that calls `serveParent`. tools/bundle.mjs must list it. */
  readonly url: URL;
  /** Called for each start. */
  readonly workerData: () => unknown;
  readonly heapMb: number;
  readonly monitor: ThreadMonitor;
  readonly timing?: Partial<ThreadTiming>;
  readonly onMessage: (reply: Reply) => void;
  /** No message that was posted so far will get a reply. */
  readonly onFailure: (failure: Error) => void;
}

/** Starts with the first message. It keeps the process alive only while `keepAlive` says so. */
export class SupervisedThread<Request, Reply> {
  /** Set from a failure until the restart. */
  failure: Error | undefined;
  readonly #options: ThreadOptions<Reply>;
  readonly #timing: ThreadTiming;
  readonly #exits = new Set<Promise<void>>();
  #worker: Worker | undefined;
  #failures = 0;
  /** Restarts the thread, or later forgets its failure. */
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: ThreadOptions<Reply>) {
    this.#options = options;
    this.#timing = { ...TIMING, ...options.timing };
  }

  /** Starts the thread, unless it runs, has failed or is closed. Returns whether it now runs. */
  start(): boolean {
    if (this.#worker !== undefined) return true;
    if (this.#isClosed || this.failure !== undefined) return false;
    try {
      this.#worker = this.#spawn();
    } catch (error) {
      // At the limit of threads or memory, Node.js throws instead of emitting an error.
      this.#fail(error);
    }
    return this.#worker !== undefined;
  }

  /** Returns false, and drops the message, if the thread cannot be started now. */
  post(request: Request, transferred: readonly Transferable[] = []): boolean {
    if (!this.start()) return false;
    this.#worker?.postMessage(request, transferred);
    return true;
  }

  keepAlive(isNeeded: boolean): void {
    if (isNeeded) this.#worker?.ref();
    else this.#worker?.unref();
  }

  /**
   * Ends the thread, by `last` if there is a message that makes it exit. Resolves when it has
   * exited, which a system call can put off for ever. A later message starts a new thread.
   */
  async stop(last?: Request): Promise<void> {
    const worker = this.#worker;
    this.#worker = undefined;
    if (last === undefined) void worker?.terminate();
    else {
      worker?.ref();
      worker?.postMessage(last);
    }
    await Promise.all(this.#exits);
  }

  /** As `stop`, but for good. */
  close(last?: Request): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#options.monitor.forget(this);
    return this.stop(last);
  }

  #spawn(): Worker {
    const { url, workerData, heapMb, onMessage } = this.#options;
    const { hangMs } = this.#timing;
    const worker = new Worker(url, {
      workerData: workerData(),
      resourceLimits: { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: heapMb },
    });
    // What a thread does after it was given up concerns nobody.
    const fail = (error: unknown): void => {
      if (this.#worker === worker) this.#fail(error);
    };
    let silentChecks = 0;
    const check = setInterval(() => {
      if (silentChecks === 0) worker.postMessage(PING);
      silentChecks += 1;
      if (silentChecks <= CHECKS_PER_HANG) return;
      clearInterval(check);
      fail(`it did not respond for ${hangMs / 1000} s`);
      void worker.terminate();
    }, hangMs / CHECKS_PER_HANG).unref();
    worker.on("message", (reply: Reply | typeof PING) => {
      silentChecks = 0;
      if (reply !== PING && this.#worker === worker) onMessage(reply);
    });
    worker.on("error", fail);
    const exit = Promise.withResolvers<void>();
    for (const exits of [this.#exits, allExits]) exits.add(exit.promise);
    worker.once("exit", (code) => {
      clearInterval(check);
      fail(`it exited with code ${code}`);
      for (const exits of [this.#exits, allExits]) exits.delete(exit.promise);
      exit.resolve();
    });
    worker.unref();
    return worker;
  }

  #fail(error: unknown): void {
    const { feature, monitor, onFailure } = this.#options;
    const cause = errorText(error);
    const restartMs = backoffMs(this.#failures, this.#timing.backoffMs, this.#timing.stableMs);
    this.#worker = undefined;
    this.#failures += 1;
    this.failure = new Error(`the ${feature} thread failed, and will be restarted: ${cause}`);
    const stack = error instanceof Error ? error.stack : undefined;
    monitor.failed(this, { feature, cause, failures: this.#failures }, restartMs, stack);
    this.#after(restartMs, () => void this.#restart());
    onFailure(this.failure);
  }

  async #restart(): Promise<void> {
    // Threads that are stuck in a system call must not pile up.
    await Promise.all(this.#exits);
    this.failure = undefined;
    if (!this.start()) return;
    this.#after(this.#timing.stableMs, () => {
      this.#failures = 0;
      this.#options.monitor.forget(this);
    });
  }

  #after(delayMs: number, action: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(action, delayMs).unref();
  }
}
