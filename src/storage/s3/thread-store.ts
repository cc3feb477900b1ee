/**
 * An `ObjectStore` that forwards every call to an S3 client on a worker thread (store-thread.ts).
 * Credentials are fetched on that thread too. The thread is restarted if it fails.
 */
import { type ObjectListing, type ObjectStore, yieldToLoop } from "#io";
import { SupervisedThread, ThreadLost, type ThreadMonitor } from "#thread";
import { holdingTimers } from "#host";
import { describeObject, parseS3Url, type S3Location } from "./location.ts";
import type { S3Options } from "./store.ts";
import type { LogLine, StoreMethods, StoreThreadData } from "./store-thread.ts";

/**
 * How long `close` waits for the thread: a little longer than the thread waits to abort uploads.
 */
const CLOSE_MS_MAX = 1_200;
const HEAP_MB = 256;

/**
 * Like `openS3Store`. The thread starts with the first call. If the thread fails, calls in progress
 * and new calls fail until it has restarted.
 */
export function openThreadS3Store(
  url: string,
  options: Omit<S3Options, "clock">,
  monitor: ThreadMonitor,
): ObjectStore {
  return new ThreadStore(url, options, monitor);
}

type StoreThread = SupervisedThread<StoreMethods, LogLine>;

class ThreadStore implements ObjectStore {
  readonly #location: S3Location;
  readonly #thread: StoreThread;
  #isUsed = false;
  #isClosed = false;

  constructor(url: string, { log, ...rest }: Omit<S3Options, "clock">, monitor: ThreadMonitor) {
    this.#location = parseS3Url(url);
    this.#thread = new SupervisedThread({
      feature: "S3 client",
      entry: ["store-thread", import.meta.url],
      workerData: (): StoreThreadData => ({ url, options: { ...rest, env: { ...rest.env } } }),
      heapMb: HEAP_MB,
      monitor,
      onNotice: ({ level, message, fields }) => log?.[level](message, fields),
    });
  }

  describe(name: string): string {
    return describeObject(this.#location, name);
  }

  list(name: string, after?: string): Promise<ObjectListing> {
    return this.#use((thread) => thread.call("list", [name, after]));
  }

  pause(): Promise<void> {
    return yieldToLoop(holdingTimers);
  }

  async *read(name: string, offset?: number): AsyncGenerator<Uint8Array> {
    try {
      yield* this.#open().stream("read", [name, offset]);
    } catch (error) {
      throw this.#errorOf(error);
    }
  }

  async write(
    name: string,
    input: AsyncIterable<Uint8Array>,
    expectedBytes?: number,
    onProgress?: () => void,
  ): Promise<void> {
    const options = { input, onItem: onProgress };
    try {
      await this.#use((thread) => thread.call("write", [name, expectedBytes], options));
    } finally {
      // Yield to the event loop once, so that the iterator of `input` can run its cleanup. Do not
      // wait for that cleanup to finish, since it may hang.
      await yieldToLoop(holdingTimers);
    }
  }

  remove(name: string): Promise<void> {
    return this.#use((thread) => thread.call("remove", name));
  }

  async removeUnfinished(name: string): Promise<void> {
    await this.#use((thread) => thread.call("removeUnfinished", name));
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const limit = setTimeout(() => void this.#thread.close(), CLOSE_MS_MAX);
    // Ask the thread to abort its uploads. Ignore errors: a failed or hung thread cannot do so.
    if (this.#isUsed) await Promise.allSettled([this.#thread.call("close", undefined)]);
    clearTimeout(limit);
    // Do not wait for the thread to exit: it may be in a DNS lookup, which nothing can interrupt.
    void this.#thread.close();
  }

  #open(): StoreThread {
    if (this.#isClosed) throw new ThreadLost();
    this.#isUsed = true;
    return this.#thread;
  }

  async #use<T>(call: (thread: StoreThread) => Promise<T>): Promise<T> {
    try {
      return await call(this.#open());
    } catch (error) {
      throw this.#errorOf(error);
    }
  }

  #errorOf(error: unknown): unknown {
    if (!(error instanceof ThreadLost)) return error;
    const url = this.describe("");
    const [code, reason] = this.#isClosed
      ? ["ECANCELED", "the store was closed"]
      : ["EIO", error.message];
    return Object.assign(new Error(`cannot use ${url}: ${reason}`), { code, url });
  }
}
