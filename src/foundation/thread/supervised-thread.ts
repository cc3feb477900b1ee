/** A worker thread whose methods can be called. If it throws, exits or hangs, its calls fail. */
import { existsSync, realpathSync } from "node:fs";
import { getAsset, isSea } from "node:sea";
import { fileURLToPath } from "node:url";
import { isMainThread, type Transferable, Worker } from "node:worker_threads";
import { codeOf, errorText, toError } from "#base";
import { backoffMs } from "#io";
import { ThreadCall, CALL_OVER, type ParentMessage, type ThreadMessage } from "./call.ts";
import type { ThreadMonitor } from "./monitor.ts";
import type { ThreadMethods } from "./parent.ts";

/** A thread is considered hung if it neither answers a ping nor reports progress for this long. */
const HANG_MS = 30_000;
/** The delay before the first restart. It doubles with each failure, up to `STABLE_MS`. */
const BACKOFF_MS = 1_000;
/** A failure is forgotten when the thread has not failed again for this long. */
const STABLE_MS = 60_000;
/**
 * A thread is hung after missing this many checks. Counting checks instead of measuring time avoids
 * a false alarm after the whole process was suspended.
 */
const CHECKS_PER_HANG = 6;

/** One promise for each running thread of this process, which resolves when the thread exits. */
const allExits = new Set<Promise<void>>();

/**
 * Whether all threads have exited within `limitMs`. `process.exit` would block on a thread that is
 * stuck in a name lookup or on a hung file system.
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
   * The thread's entry module, which must call `serveCalls` and be listed in
   * tools/build/bundle.mjs. `name` is its file name without the extension, and `beside` is the URL
   * of any module in the same directory.
   */
  readonly entry: readonly [name: string, beside: string];
  /** Returns the worker's `workerData`. Called each time the thread starts. */
  readonly workerData?: () => unknown;
  /** Heap limits in MB: the old generation (default: V8's own) and the young one (default: 4). */
  readonly heapMb?: number;
  readonly youngMb?: number;
  /** If set, failures are reported to this monitor, and the thread is restarted with a backoff. */
  readonly monitor?: ThreadMonitor | undefined;
  /** If true, `stop` lets the thread run its `cleanUp` and exit, instead of terminating it. */
  readonly cleansUp?: boolean;
  /**
   * If true, the thread is never terminated, even after a hang, but only asked to stop. A thread
   * that is terminated inside an LMDB transaction keeps its lock and never exits.
   */
  readonly holdsLocks?: boolean;
  readonly onNotice?: (notice: Notice) => void;
  readonly onFailure?: () => void;
}

export interface ThreadCallOptions {
  /** Buffers in the request that are transferred to the thread instead of copied. */
  readonly moved?: readonly Transferable[] | undefined;
  /**
   * Chunks for the method to `receive`. If the iterable throws, the call rejects with its error.
   */
  readonly input?: AsyncIterable<Uint8Array>;
  /** If true, the buffers of `input` may be transferred to the thread instead of copied. */
  readonly ownsInput?: boolean;
}

/**
 * The error of a call whose thread was stopped or has failed. After a failure, `cause` holds the
 * thread's error.
 */
export class ThreadLost extends Error {}

/** The thread starts with the first call, and keeps the process alive only during calls. */
export class SupervisedThread<Methods extends ThreadMethods, Notice = never> {
  readonly #options: ThreadOptions<Notice>;
  readonly #exits = new Set<Promise<void>>();
  readonly #calls = new Map<number, ThreadCall>();
  #lastId = 0;
  #worker: Worker | undefined;
  /** The error with which the thread failed. Cleared when the thread is restarted. */
  #failure: ThreadLost | undefined;
  #failures = 0;
  /**
   * After a failure, the timer that restarts the thread. After the restart, the timer that clears
   * the failure once the thread is stable.
   */
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: ThreadOptions<Notice>) {
    this.#options = options;
  }

  /**
   * Starts the thread, unless it is already running, has failed or was closed. Returns whether it
   * is now running.
   */
  start(): boolean {
    if (this.#worker !== undefined) return true;
    if (this.#isClosed || this.#failure !== undefined) return false;
    try {
      this.#worker = this.#spawn();
    } catch (error) {
      // When out of threads or memory, Node.js throws instead of emitting an "error" event.
      this.fail(error);
    }
    return this.#worker !== undefined;
  }

  /**
   * Calls a method in the thread. Rejects with the method's error, or with ThreadLost. `onItem`
   * receives each item that the method sends, and can return a promise to apply back-pressure. If
   * that promise rejects, so does the call.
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
          // Reading the input failed. Send the error to the thread's method, so that it can undo
          // its work before the call ends.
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
   * Fails all calls and ends the thread. Resolves when the thread has exited, which may be never if
   * it is stuck in a system call. A later call starts a new thread.
   */
  async stop(): Promise<void> {
    const worker = this.#detach(this.#stopped());
    if (this.#options.cleansUp === true) worker?.ref();
    this.#end(worker, this.#options.cleansUp);
    await Promise.all(this.#exits);
  }

  /** Like `stop`, but permanent: later calls fail instead of starting a new thread. */
  close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#options.monitor?.forget(this);
    return this.stop();
  }

  /** Ends the thread as if it had thrown `error` as an uncaught exception. */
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

  /** Aborts all calls and detaches the worker. Returns the worker, for the caller to end. */
  #detach(reason: ThreadLost): Worker | undefined {
    const worker = this.#worker;
    this.#worker = undefined;
    for (const call of this.#calls.values()) call.abort(reason);
    this.#calls.clear();
    return worker;
  }

  /** Removes a call from the running calls. Returns whether the thread was still working on it. */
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
    const path = fileURLToPath(new URL(`${name}.${beside.endsWith(".ts") ? "ts" : "js"}`, beside));
    const file = detour === undefined ? path : detour.alias + path.slice(detour.directory.length);
    leaveRemovedDirectory();
    // A single executable has no module files, so the worker evaluates the embedded start script,
    // which selects the thread's code by the name in `argv`.
    const worker = new Worker(isSea() ? getAsset("start.js", "utf8") : file, {
      eval: isSea(),
      argv: [name],
      ...(detour && { execArgv: ["--preserve-symlinks", "--preserve-symlinks-main"] }),
      workerData: workerData?.(),
      resourceLimits: { maxYoungGenerationSizeMb: youngMb, maxOldGenerationSizeMb: heapMb },
    });
    // Ignore errors from a worker that has already been detached.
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
    // Wait for the old thread to exit, so that threads stuck in a system call do not pile up.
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

/**
 * Node.js cannot start a worker once the working directory has been removed. This moves to a
 * directory in which nothing can be created, so that relative paths still lead nowhere.
 */
function leaveRemovedDirectory(): void {
  if (!isMainThread || !isWorkingDirectoryRemoved()) return;
  process.chdir(existsSync("/proc/self/task") ? "/proc/self/task" : "/");
}

function isWorkingDirectoryRemoved(): boolean {
  try {
    // `process.cwd` would answer from a cache.
    realpathSync.native(".");
    return false;
  } catch (error) {
    return codeOf(error) === "ENOENT";
  }
}

let detour: { readonly directory: string; readonly alias: string } | undefined;

/** Makes new threads load the code in `directory` by the path `alias`, or again by its own path. */
export function loadThreadsThrough(way: typeof detour): void {
  detour = way;
}
