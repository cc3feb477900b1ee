/**
 * The main thread's handle on one prefetch thread. It queues jobs for that thread, and looks up the
 * records that the thread has recently read into shared memory.
 */
import type { Wait } from "#base";
import { SupervisedThread, type ThreadMonitor } from "#thread";
import type { PackedSlice, PackJob } from "./packed-rows.ts";
import type {
  PrefetchJob,
  PrefetchMethods,
  PrefetchReply,
  PrefetchRequest,
  PrefetchThreadOptions,
} from "./prefetch-thread.ts";

/** The largest fraction of the shared ring buffer that one request may fill. */
const REQUEST_SHARE = 1 / 4;
/** Queued requests for rows are merged into one request of at most this many keys. */
const JOINED_KEYS_MAX = 128;
const RECORDS_MAX = 16_384;
/**
 * The interval of the idle check. A thread exits and frees its memory after it has been idle for
 * one to two intervals.
 */
const IDLE_MS = 60_000;
const HEAP_MB = 64;

export interface PrefetchLaneOptions extends Omit<PrefetchThreadOptions, "memory"> {
  readonly memoryBytes: number;
  readonly commits: () => number;
  /** Called with the number of rows requested, and the reads that missed the page cache. */
  readonly onRead: (rows: number, misses: number) => void;
  readonly threads: ThreadMonitor;
}

interface Queued {
  job: PrefetchJob;
  readonly done: PromiseWithResolvers<void>;
  slice?: PackedSlice | undefined;
}

export class PrefetchLane {
  readonly #options: PrefetchLaneOptions;
  /** Maps the key of each prefetched record to its byte range in `#memory`, oldest first. */
  readonly #records = new Map<string, { readonly start: number; readonly end: number }>();
  /** The pending jobs. The thread is working on the first. */
  readonly #queue: Queued[] = [];
  readonly #thread: SupervisedThread<PrefetchMethods>;
  /**
   * The ring buffer of prefetched records, shared with the running thread. Each request overwrites
   * the oldest records.
   */
  #memory: Buffer | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  #head = 0;
  #wasUsed = false;

  constructor(options: PrefetchLaneOptions) {
    this.#options = options;
    this.#thread = new SupervisedThread({
      feature: "prefetch",
      entry: ["prefetch-thread", import.meta.url],
      workerData: () => this.#prepare(),
      heapMb: HEAP_MB,
      monitor: options.threads,
      cleansUp: true,
      onFailure: () => this.#release(),
    });
  }

  get isEmpty(): boolean {
    return this.#records.size === 0;
  }

  /**
   * Returns a prefetched record, if present. The buffer is valid only until the next call of
   * `read`, or until the event loop runs.
   */
  record(key: string): Buffer | undefined {
    const place = this.#records.get(key);
    return place && this.#memory?.subarray(place.start, place.end);
  }

  /**
   * Queues a prefetch job. Never rejects. Does nothing while the thread is down; the main thread
   * then reads the records itself.
   */
  read(job: PrefetchJob): Wait {
    if (!this.#thread.start()) return undefined;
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

  /**
   * Has the thread read the next slice of records. Never rejects: resolves with undefined at the
   * end of the range, or if the thread cannot deliver the slice.
   */
  async pack(job: PackJob): Promise<PackedSlice | undefined> {
    if (!this.#thread.start()) return undefined;
    const queued: Queued = { job, done: Promise.withResolvers<void>() };
    if (this.#queue.push(queued) === 1) this.#send();
    await queued.done.promise;
    return queued.slice;
  }

  /** Resolves when no thread uses the file any more. */
  close(): Promise<void> {
    this.#release();
    return this.#thread.close();
  }

  #release(): void {
    this.#memory = undefined;
    this.#records.clear();
    for (const { done } of this.#queue.splice(0)) done.resolve();
    clearInterval(this.#idleTimer);
  }

  #send(): void {
    const { memoryBytes } = this.#options;
    const queued = this.#queue[0];
    if (queued === undefined) return;
    this.#wasUsed = true;
    let bytes = 0;
    if (queued.job.kind === "rows") {
      queued.job = { kind: "rows", keys: [...new Set(queued.job.keys)].sort() };
      bytes = memoryBytes * REQUEST_SHARE;
      this.#makeSpace(bytes, memoryBytes);
    }
    const place = { start: this.#head, end: this.#head + bytes };
    const request: PrefetchRequest = {
      job: queued.job,
      commits: this.#options.commits(),
      ...place,
    };
    const memory = queued.job.kind === "pack" ? queued.job.memory : undefined;
    // Ignore the reply if the job has left the queue, which happens if the thread fails or closes.
    this.#thread.call("read", request, { moved: memory && [memory] }).then(
      (reply) => this.#queue[0] === queued && this.#receive(reply),
      (error: unknown) => this.#queue[0] === queued && this.#thread.fail(error),
    );
  }

  /** Frees the next `bytes` of the ring buffer, by dropping the records stored there. */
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

  #receive({ misses, found, slice }: PrefetchReply): void {
    const queued = this.#queue.shift() as Queued;
    const { job, done } = queued;
    queued.slice = slice;
    const keys = job.kind === "rows" ? job.keys : [];
    for (let at = 0; at < found.length; at += 2) {
      const key = keys[found[at] as number] as string;
      const start = this.#head;
      this.#head += found[at + 1] as number;
      // Delete before setting, so that the map's order matches the order in the ring buffer.
      this.#records.delete(key);
      this.#records.set(key, { start, end: this.#head });
    }
    this.#options.onRead(keys.length, misses);
    done.resolve();
    this.#send();
  }

  /**
   * Returns the options for a new thread. It gets fresh shared memory, because an abandoned thread
   * may still write to the old memory.
   */
  #prepare(): PrefetchThreadOptions {
    const { descriptor, pageBytes, isCompressed, memoryBytes } = this.#options;
    const memory = new SharedArrayBuffer(memoryBytes);
    this.#memory = Buffer.from(memory);
    this.#head = 0;
    this.#idleTimer = setInterval(() => {
      if (!this.#wasUsed && this.#queue.length === 0) {
        this.#release();
        void this.#thread.stop();
      }
      this.#wasUsed = false;
    }, IDLE_MS).unref();
    return { descriptor, pageBytes, isCompressed, memory };
  }
}
