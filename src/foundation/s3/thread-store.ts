/** Runs store.ts and its credential services on a supervised thread (store-thread.ts). */
import { on, once } from "node:events";
import { MessageChannel, type MessagePort } from "node:worker_threads";
import { type ObjectListing, type ObjectStore, yieldToLoop } from "#io";
import { receiveChunks, sendChunks, SupervisedThread, type ThreadMonitor } from "#thread";
import { holdingTimers } from "#host";
import { describeObject, parseS3Url, type S3Location } from "./location.ts";
import type { S3Options } from "./store.ts";
import type {
  CallReply,
  LogLine,
  StoreCall,
  StoreRequest,
  StoreThreadData,
} from "./store-thread.ts";

/** A little more than the store itself waits for the service to abort its uploads. */
const CLOSE_MS_MAX = 1_200;
const HEAP_MB = 256;

/**
 * As `openS3Store`. The thread starts with the first call. If it fails, so do the calls in
 * progress, and those that are made before its restart.
 */
export function openThreadS3Store(
  url: string,
  options: Omit<S3Options, "clock">,
  monitor: ThreadMonitor,
): ObjectStore {
  return new ThreadStore(url, options, monitor);
}

interface Running {
  /** Gets the replies. */
  readonly port: MessagePort;
  /** Why the port closed without a result. A dying thread closes it before that is known. */
  readonly lost: PromiseWithResolvers<Error>;
}

class ThreadStore implements ObjectStore {
  readonly #location: S3Location;
  readonly #thread: SupervisedThread<StoreRequest, LogLine>;
  readonly #running = new Set<Running>();
  #isUsed = false;
  #isClosed = false;

  constructor(url: string, { log, ...rest }: Omit<S3Options, "clock">, monitor: ThreadMonitor) {
    this.#location = parseS3Url(url);
    const suffix = import.meta.url.endsWith(".ts") ? "ts" : "js";
    this.#thread = new SupervisedThread({
      feature: "S3 client",
      url: new URL(`./store-thread.${suffix}`, import.meta.url),
      workerData: (): StoreThreadData => ({ url, options: { ...rest, env: { ...rest.env } } }),
      heapMb: HEAP_MB,
      monitor,
      onMessage: ({ level, message, fields }) => log?.[level](message, fields),
      onFailure: () => this.#loseCalls(),
    });
  }

  describe(name: string): string {
    return describeObject(this.#location, name);
  }

  list(name: string, after?: string): Promise<ObjectListing> {
    return this.#call({ method: "list", name, after }) as Promise<ObjectListing>;
  }

  async *read(name: string, offset?: number): AsyncGenerator<Uint8Array> {
    const running = this.#begin({ method: "read", name, offset });
    try {
      yield* receiveChunks(running.port);
    } catch (error) {
      throw (error as Error).cause === undefined
        ? await running.lost.promise
        : restored(error as Error);
    } finally {
      this.#end(running);
    }
  }

  async write(
    name: string,
    source: AsyncIterable<Uint8Array>,
    expectedBytes?: number,
    onProgress?: () => void,
  ): Promise<void> {
    const { port1, port2: chunks } = new MessageChannel();
    const written = this.#call({ method: "write", name, chunks, expectedBytes }, onProgress);
    const closed = once(port1, "close");
    let sourceError: unknown;
    sendChunks(port1, source, false).catch((error: unknown) => {
      sourceError = error;
      // The thread then abandons the upload.
      port1.close();
    });
    try {
      await written;
    } catch (error) {
      throw sourceError ?? error;
    } finally {
      port1.close();
      // This releases the source, unless it hangs.
      await closed;
      await yieldToLoop(holdingTimers);
    }
  }

  async remove(name: string): Promise<void> {
    await this.#call({ method: "remove", name });
  }

  async removeUnfinished(name: string): Promise<void> {
    await this.#call({ method: "removeUnfinished", name });
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    // A thread that has failed or hangs cannot abort its uploads.
    const aborted = Promise.allSettled(this.#isUsed ? [this.#call({ method: "close" })] : []);
    this.#isClosed = true;
    const limit = setTimeout(() => this.#loseCalls(), CLOSE_MS_MAX);
    await aborted;
    clearTimeout(limit);
    this.#loseCalls();
    // The thread may be in a name lookup, which nothing can interrupt.
    void this.#thread.close();
  }

  async #call(call: StoreCall, onProgress?: () => void): Promise<unknown> {
    const running = this.#begin(call);
    try {
      const replies = on(running.port, "message", { close: ["close"] });
      for await (const [reply] of replies as AsyncIterable<[CallReply]>) {
        if (reply === "progress") onProgress?.();
        else if ("value" in reply) return reply.value;
        else throw restored(reply);
      }
      throw await running.lost.promise;
    } finally {
      this.#end(running);
    }
  }

  #begin(call: StoreCall): Running {
    const { port1, port2: port } = new MessageChannel();
    const running = { port: port1, lost: Promise.withResolvers<Error>() };
    const ports = "chunks" in call ? [port, call.chunks] : [port];
    this.#isUsed = true;
    this.#running.add(running);
    if (this.#isClosed || !this.#thread.post({ ...call, port }, ports)) this.#lose(running);
    this.#thread.keepAlive(true);
    return running;
  }

  #end(running: Running): void {
    running.port.close();
    this.#running.delete(running);
    this.#thread.keepAlive(this.#running.size > 0);
  }

  #loseCalls(): void {
    for (const running of this.#running) this.#lose(running);
  }

  #lose({ port, lost }: Running): void {
    const url = this.describe("");
    const [code, reason] = this.#isClosed
      ? ["ECANCELED", "the store was closed"]
      : ["EIO", this.#thread.failure?.message];
    lost.resolve(Object.assign(new Error(`cannot use ${url}: ${reason}`), { code, url }));
    port.close();
  }
}

/** The store's own error, with the properties that it had in the thread. */
function restored({ message, cause }: Error): Error {
  return Object.assign(new Error(message), cause);
}
