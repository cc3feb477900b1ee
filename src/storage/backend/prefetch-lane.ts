/** One prefetch thread, its queue, and the records that it has read lately. */
import { Worker } from "node:worker_threads";
import type {
  PrefetchJob,
  PrefetchReply,
  PrefetchRequest,
  PrefetchThreadOptions,
} from "./prefetch-thread.ts";

/** One request may fill this share of the lane's memory. */
const REQUEST_SHARE = 1 / 4;
/** Waiting requests for rows are joined up to this many keys. */
const JOINED_KEYS_MAX = 128;
const RECORDS_MAX = 16_384;
/** A thread that has been idle for one or two of these periods ends, and frees its memory. */
const IDLE_MS = 60_000;

export interface PrefetchLaneOptions extends Omit<PrefetchThreadOptions, "memory"> {
  readonly memoryBytes: number;
  readonly commits: () => number;
  /** Called with the number of rows requested, and the reads that missed the page cache. */
  readonly onRead: (rows: number, misses: number) => void;
  readonly onFailure: (error: Error) => void;
}

interface Queued {
  job: PrefetchJob;
  readonly done: PromiseWithResolvers<void>;
}

interface Thread {
  readonly worker: Worker;
  /** A ring: each request overwrites the oldest records. */
  readonly memory: Buffer;
  readonly timer: NodeJS.Timeout;
}

export class PrefetchLane {
  readonly #options: PrefetchLaneOptions;
  /** Where records are in the thread's memory, oldest first. */
  readonly #records = new Map<string, { readonly start: number; readonly end: number }>();
  /** The first one is being served. */
  readonly #queue: Queued[] = [];
  readonly #exits = new Set<Promise<void>>();
  #thread: Thread | undefined;
  #head = 0;
  #wasUsed = false;

  constructor(options: PrefetchLaneOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#records.size === 0;
  }

  /** A view that is valid until the next call of `read`, or until the event loop runs. */
  record(key: string): Buffer | undefined {
    const place = this.#records.get(key);
    return place && this.#thread?.memory.subarray(place.start, place.end);
  }

  /** Never rejects. */
  read(job: PrefetchJob): Promise<void> {
    const last = this.#queue.length > 1 ? this.#queue.at(-1) : undefined;
    if (job.kind === "rows" && last?.job.kind === "rows") {
      const keys = [...last.job.keys, ...job.keys];
      if (keys.length <= JOINED_KEYS_MAX) {
        last.job = { kind: "rows", keys };
        return last.done.promise;
      }
    }
    const done = Promise.withResolvers<void>();
    if (this.#queue.push({ job, done }) === 1) this.#send();
    return done.promise;
  }

  /** Resolves when no thread uses the file any more. A later `read` starts a new one. */
  async stop(): Promise<void> {
    const thread = this.#thread;
    this.#thread = undefined;
    this.#records.clear();
    for (const { done } of this.#queue.splice(0)) done.resolve();
    clearInterval(thread?.timer);
    thread?.worker.ref();
    thread?.worker.postMessage("close");
    await Promise.all(this.#exits);
  }

  #send(): void {
    try {
      this.#thread ??= this.#start();
    } catch (error) {
      // At the limit of threads or memory, Node.js throws instead of emitting an error.
      void this.stop();
      return this.#options.onFailure(error as Error);
    }
    const { worker, memory } = this.#thread;
    const queued = this.#queue[0];
    if (queued === undefined) return worker.unref();
    this.#wasUsed = true;
    let bytes = 0;
    if (queued.job.kind === "rows") {
      queued.job = { kind: "rows", keys: [...new Set(queued.job.keys)].sort() };
      bytes = memory.length * REQUEST_SHARE;
      this.#makeSpace(bytes, memory.length);
    }
    const place = { start: this.#head, end: this.#head + bytes };
    const request: PrefetchRequest = {
      job: queued.job,
      commits: this.#options.commits(),
      ...place,
    };
    worker.ref();
    worker.postMessage(request);
  }

  /** Forgets the records in the next `bytes` of the ring. */
  #makeSpace(bytes: number, memoryBytes: number): void {
    const before = this.#head;
    const wraps = before + bytes > memoryBytes;
    if (wraps) this.#head = 0;
    for (const [key, { start, end }] of this.#records) {
      const isInTheWay = start < this.#head + bytes && end > this.#head;
      const isSkipped = wraps && start >= before;
      if (!isInTheWay && !isSkipped && this.#records.size <= RECORDS_MAX) return;
      this.#records.delete(key);
    }
  }

  #receive({ misses, found }: PrefetchReply): void {
    const { job, done } = this.#queue.shift() as Queued;
    const keys = job.kind === "rows" ? job.keys : [];
    for (let at = 0; at < found.length; at += 2) {
      const key = keys[found[at] as number] as string;
      const start = this.#head;
      this.#head += found[at + 1] as number;
      // The map must stay in the order of the ring.
      this.#records.delete(key);
      this.#records.set(key, { start, end: this.#head });
    }
    this.#options.onRead(keys.length, misses);
    done.resolve();
    this.#send();
  }

  #start(): Thread {
    const { descriptor, pageBytes, isCompressed, memoryBytes, onFailure } = this.#options;
    const memory = new SharedArrayBuffer(memoryBytes);
    const workerData: PrefetchThreadOptions = { descriptor, pageBytes, isCompressed, memory };
    const suffix = import.meta.url.endsWith(".ts") ? "ts" : "js";
    const worker = new Worker(new URL(`./prefetch-thread.${suffix}`, import.meta.url), {
      workerData,
      resourceLimits: { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 64 },
    });
    const isCurrent = (): boolean => this.#thread?.worker === worker;
    worker.on("message", (reply: PrefetchReply) => {
      if (isCurrent()) this.#receive(reply);
    });
    worker.on("error", (error) => {
      if (isCurrent()) void this.stop();
      onFailure(error as Error);
    });
    const exit = new Promise<void>((resolve) => worker.once("exit", () => resolve()));
    this.#exits.add(exit);
    void exit.then(() => this.#exits.delete(exit));
    const timer = setInterval(() => {
      if (!this.#wasUsed && this.#queue.length === 0) void this.stop();
      this.#wasUsed = false;
    }, IDLE_MS).unref();
    this.#head = 0;
    return { worker, memory: Buffer.from(memory), timer };
  }
}
