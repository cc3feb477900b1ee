/** A worker thread whose methods can be called. If it throws, exits or hangs, its calls fail. */
import { getAsset, isSea } from "node:sea";
import { type Transferable, Worker } from "node:worker_threads";
import { errorText, toError } from "#base";
import { backoffMs } from "#io";
import { ThreadCall, CALL_OVER, type ParentMessage, type ThreadMessage } from "./call.ts";
import type { ThreadMonitor } from "./monitor.ts";
import type { ThreadMethods } from "./parent.ts";

/** A thread is ended if, for this long, its event loop does not run and it notes no progress. */
const HANG_MS = 30_000;
/** The delay before the first restart. It doubles with each failure, up to `STABLE_MS`. */
const BACKOFF_MS = 1_000;
/** A failure is forgotten when the thread has not failed again for this long. */
const STABLE_MS = 60_000;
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

export interface ThreadOptions<Notice> {
  /** What the thread does, for errors, the log and `health`. */
  readonly feature: string;
  /**
   * A module that calls `serveCalls`: its name without a suffix, and the URL of a module beside it.
   * tools/build/bundle.mjs must list it.
   */
  readonly entry: readonly [name: string, beside: string];
  /** Called for each start. */
  readonly workerData?: () => unknown;
  /** Limits of the old and the young generation. Defaults: V8's limit, and 4. */
  readonly heapMb?: number;
  readonly youngMb?: number;
  /** With it, a failure is reported there, and the thread is restarted with a backoff. */
  readonly monitor?: ThreadMonitor | undefined;
  /** The thread is not terminated when it is stopped, but runs its `cleanUp` and exits. */
  readonly cleansUp?: boolean;
  /**
   * Even after a hang it is only asked to clean up. A thread that is terminated inside an LMDB
   * transaction keeps its lock and never exits.
   */
  readonly holdsLocks?: boolean;
  readonly onNotice?: (notice: Notice) => void;
  readonly onFailure?: () => void;
}

export interface ThreadCallOptions {
  /** What the request moves to the thread, instead of copying it. */
  readonly moved?: readonly Transferable[] | undefined;
  /** Chunks for the method to `receive`. If they throw, the call rejects with that error. */
  readonly input?: AsyncIterable<Uint8Array>;
  /** The input's chunks may be moved. */
  readonly ownsInput?: boolean;
}

/** A call got no result, because the thread was stopped, or has failed with `cause`. */
export class ThreadLost extends Error {}

/** Starts with the first call, and keeps the process alive only while there are calls. */
export class SupervisedThread<Methods extends ThreadMethods, Notice = never> {
  readonly #options: ThreadOptions<Notice>;
  readonly #exits = new Set<Promise<void>>();
  readonly #calls = new Map<number, ThreadCall>();
  #lastId = 0;
  #worker: Worker | undefined;
  /** Set from a failure until the restart. */
  #failure: ThreadLost | undefined;
  #failures = 0;
  /** Restarts the thread, or later forgets its failure. */
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: ThreadOptions<Notice>) {
    this.#options = options;
  }

  /** Starts the thread, unless it runs, has failed or is closed. Returns whether it now runs. */
  start(): boolean {
    if (this.#worker !== undefined) return true;
    if (this.#isClosed || this.#failure !== undefined) return false;
    try {
      this.#worker = this.#spawn();
    } catch (error) {
      // At the limit of threads or memory, Node.js throws instead of emitting an error.
      this.fail(error);
    }
    return this.#worker !== undefined;
  }

  /**
   * Rejects with the method's error, or with ThreadLost. `onItem` gets what the method sends, and
   * holds the method back while it is pending. If it rejects, so does the call.
   */
  async call<Name extends keyof Methods & string>(
    method: Name,
    request: Parameters<Methods[Name]>[0],
    options: ThreadCallOptions & { readonly onItem?: ((item: never) => unknown) | undefined } = {},
  ): Promise<Awaited<ReturnType<Methods[Name]>>> {
    const items = this.stream(method, request, options);
    try {
      for (;;) {
        const { done, value } = await items.next();
        if (done === true) return value as Awaited<ReturnType<Methods[Name]>>;
        await options.onItem?.(value as never);
      }
    } finally {
      await items.return(undefined);
    }
  }

  /** As `call`, but yields the chunks that the method sends. Leaving early cancels the call. */
  async *stream<Name extends keyof Methods & string>(
    method: Name,
    request: Parameters<Methods[Name]>[0],
    { moved, input, ownsInput = false }: ThreadCallOptions = {},
  ): AsyncGenerator<Uint8Array, unknown> {
    if (!this.start()) throw this.#failure ?? this.#stopped();
    const worker = this.#worker as Worker;
    const id = (this.#lastId += 1);
    const call = new ThreadCall(worker, id);
    worker.postMessage({ kind: "start", id, method, request }, moved);
    this.#calls.set(id, call);
    worker.ref();
    let inputError: Error | undefined;
    if (input !== undefined) {
      call.sendChunks(input, ownsInput).then(
        () => call.end(),
        (error: unknown) => {
          // The method gets the error too, so that it can undo its work before the call ends.
          inputError = toError(error);
          call.fail(error);
        },
      );
    }
    try {
      return yield* call.receive();
    } catch (error) {
      throw inputError ?? error;
    } finally {
      if (this.#forget(id)) worker.postMessage({ kind: "cancel", id } satisfies ParentMessage);
      call.abort(CALL_OVER);
    }
  }

  /**
   * Fails the calls and ends the thread. Resolves when it has exited, which a system call can put
   * off for ever. A later call starts a new thread.
   */
  async stop(): Promise<void> {
    const worker = this.#detach(this.#stopped());
    if (this.#options.cleansUp === true) worker?.ref();
    this.#end(worker, this.#options.cleansUp);
    await Promise.all(this.#exits);
  }

  /** As `stop`, but for good. */
  close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#options.monitor?.forget(this);
    return this.stop();
  }

  /** Ends the thread as if `error` had been uncaught there. */
  fail(error: unknown): void {
    const { feature, monitor, onFailure } = this.#options;
    const cause = errorText(error);
    const outlook = monitor === undefined ? "" : ", and will be restarted";
    const message = `the ${feature} thread failed${outlook}: ${cause}`;
    this.#failure = new ThreadLost(message, { cause: error });
    this.#end(this.#detach(this.#failure));
    if (monitor !== undefined) {
      const restartMs = backoffMs(this.#failures, BACKOFF_MS, STABLE_MS);
      this.#failures += 1;
      const stack = error instanceof Error ? error.stack : undefined;
      monitor.failed(this, { feature, cause, failures: this.#failures }, restartMs, stack);
      this.#after(restartMs, () => void this.#restart());
    }
    onFailure?.();
  }

  #stopped(): ThreadLost {
    return new ThreadLost(`the ${this.#options.feature} thread was closed`);
  }

  #end(worker: Worker | undefined, asks = false): void {
    if (!asks && this.#options.holdsLocks !== true) void worker?.terminate();
    else worker?.postMessage({ kind: "stop" } satisfies ParentMessage);
  }

  /** Gives the thread up, and returns it. */
  #detach(reason: ThreadLost): Worker | undefined {
    const worker = this.#worker;
    this.#worker = undefined;
    for (const call of this.#calls.values()) call.abort(reason);
    this.#calls.clear();
    return worker;
  }

  /** Returns whether the thread was still working on the call. */
  #forget(id: number): boolean {
    const wasRunning = this.#calls.delete(id);
    if (this.#calls.size === 0) this.#worker?.unref();
    return wasRunning;
  }

  #receive(message: ThreadMessage): void {
    if (message.kind === "alive") return;
    if (message.kind === "notice") return this.#options.onNotice?.(message.notice);
    this.#calls.get(message.id)?.accept(message);
    if (message.kind === "end" || message.kind === "error") this.#forget(message.id);
  }

  #spawn(): Worker {
    const { entry, workerData, heapMb, youngMb = 4 } = this.#options;
    const [name, beside] = entry;
    const file = new URL(`${name}.${beside.endsWith(".ts") ? "ts" : "js"}`, beside);
    // A single executable has no files. Its start script runs the thread that `argv` names.
    const worker = new Worker(isSea() ? getAsset("start.js", "utf8") : file, {
      eval: isSea(),
      argv: [name],
      workerData: workerData?.(),
      resourceLimits: { maxYoungGenerationSizeMb: youngMb, maxOldGenerationSizeMb: heapMb },
    });
    // What a thread does after it was given up concerns nobody.
    const fail = (error: unknown): void => {
      if (this.#worker === worker) this.fail(error);
    };
    let silentChecks = 0;
    const check = setInterval(() => {
      if (silentChecks === 0) worker.postMessage({ kind: "ping" } satisfies ParentMessage);
      silentChecks += 1;
      if (silentChecks <= CHECKS_PER_HANG) return;
      clearInterval(check);
      fail(`it did not respond for ${HANG_MS / 1000} s`);
      this.#end(worker);
    }, HANG_MS / CHECKS_PER_HANG).unref();
    worker.on("message", (message: ThreadMessage) => {
      silentChecks = 0;
      if (this.#worker === worker) this.#receive(message);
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

  async #restart(): Promise<void> {
    // Threads that are stuck in a system call must not pile up.
    await Promise.all(this.#exits);
    this.#failure = undefined;
    if (!this.start()) return;
    this.#after(STABLE_MS, () => {
      this.#failures = 0;
      this.#options.monitor?.forget(this);
    });
  }

  #after(delayMs: number, action: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(action, delayMs).unref();
  }
}
