/**
 * An in-memory copy of the keys under a prefix. A watch keeps it up to date, and the keys are
 * listed again if the watch ends.
 */
import { assert } from "#base";
import { borrowBytes, limitArguments, optionsReader, readFunction } from "../arguments.ts";
import { isRevisionGone } from "../cluster-reset.ts";
import { FIRST_WATCH_MS_MAX } from "../limits.ts";
import { WAIT } from "../option-rules.ts";
import type { Bytes, WaitOptions } from "../types.ts";
import { type PatternContext, scopeOf, watchAfter, within } from "./context.ts";
import { type Page, pagesOf } from "./pages.ts";

/** Options of {@link Client.liveMap}. */
export interface LiveMapOptions {
  /** Closes the map. During the first listing, it fails the call with "context canceled". */
  readonly signal?: AbortSignal | undefined;
  /** Limits the first listing. By default each of its pages gets the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Called when {@link LiveMap.isStale} changes, until the map is closed. */
  readonly onStaleChange?: ((isStale: boolean) => void) | undefined;
}

export const readLiveMapOptions = optionsReader<LiveMapOptions>({
  ...WAIT,
  onStaleChange: readFunction,
});

interface Listing extends Omit<Page, "kvs"> {
  readonly values: Map<string, Buffer>;
}

/** The state of one `for await` loop over a live map. */
interface Reader {
  /** Maps each key changed since the last iteration to whether the loop may believe it to exist. */
  readonly changed: Map<string, boolean>;
  /** The keys of the last iteration. The loop may look them up at any time before the next. */
  inHand: ReadonlySet<string>;
  isDue: boolean;
  wake: (() => void) | undefined;
}

/**
 * The keys under a prefix, with their values. Between two `await`s it shows the store as it was at
 * one revision. It is read like a Map, and `for await` follows its changes.
 */
export class LiveMap implements Iterable<[string, Buffer]>, AsyncIterable<ReadonlySet<string>> {
  readonly #context: PatternContext;
  readonly #prefix: Buffer;
  readonly #scope: AbortController;
  readonly #values = new Map<string, Buffer>();
  readonly #readers = new Set<Reader>();
  readonly #onStaleChange: LiveMapOptions["onStaleChange"];
  #revision = 0;
  #isStale = false;
  #error: Error | undefined = undefined;

  private constructor(context: PatternContext, prefix: Buffer, options: LiveMapOptions) {
    this.#context = context;
    this.#prefix = prefix;
    this.#onStaleChange = options.onStaleChange;
    this.#scope = scopeOf(context.core, options.signal);
    this.#scope.signal.addEventListener("abort", () => this.#notify());
  }

  /** @internal Use `Client.liveMap`. */
  static async open(
    context: PatternContext,
    prefix: Buffer,
    options: LiveMapOptions,
  ): Promise<LiveMap> {
    const map = new LiveMap(context, prefix, options);
    try {
      const list = (signal: AbortSignal) => map.#list({ signal, timeoutMs: options.timeoutMs });
      const awaited = `the keys under "${String(prefix)}"`;
      void map.#follow(
        map.#replace(await within(context.core, options, awaited, list, () => undefined)),
      );
      return map;
    } catch (error) {
      map.close();
      throw error;
    }
  }

  /** The revision that the contents show. It can go back when the cluster is restored. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * The error that keeps the map from listing or watching its keys. It is cleared when a retry
   * succeeds. A lost connection alone does not set it, but sets `isStale`.
   */
  get error(): Error | undefined {
    return this.#error;
  }

  /**
   * Whether the contents may be out of date: the map's member has no leader or does not respond,
   * the map is catching up after that, it has an `error`, or it is closed.
   */
  get isStale(): boolean {
    return this.#isStale || this.#scope.signal.aborted;
  }

  /** The number of keys. */
  get size(): number {
    return this.#values.size;
  }

  /**
   * Returns a key's value, or undefined if the key is missing. Throws TypeError if `key` does not
   * start with the prefix, since the map knows nothing about such a key.
   */
  get(key: Bytes): Buffer | undefined {
    const value = this.#values.get(key as string);
    // A string that is not well-formed is the map's name for a key that is not UTF-8.
    if (value !== undefined || (typeof key === "string" && !key.isWellFormed())) return value;
    const bytes = borrowBytes(key, "the key");
    if (bytes.subarray(0, this.#prefix.length).equals(this.#prefix)) {
      return this.#values.get(textOf(bytes));
    }
    throw new TypeError(
      `the key "${String(bytes)}" must start with the map's prefix, "${String(this.#prefix)}"`,
    );
  }

  /** Returns whether a key exists. Throws like `get`. */
  has(key: Bytes): boolean {
    return this.get(key) !== undefined;
  }

  /** Iterates over the keys, which include the prefix. They are not sorted. */
  keys(): IterableIterator<string> {
    return this.#values.keys();
  }

  /** Iterates over the values. */
  values(): IterableIterator<Buffer> {
    return this.#values.values();
  }

  /** Iterates over `[key, value]` pairs. */
  entries(): IterableIterator<[string, Buffer]> {
    return this.#values.entries();
  }

  /** Iterates over `[key, value]` pairs, like `entries`. */
  [Symbol.iterator](): IterableIterator<[string, Buffer]> {
    return this.entries();
  }

  /**
   * Yields the set of all keys, and then each time the keys that were put or deleted since the last
   * iteration, until the map is closed. A slow reader gets several changes in one set. The set is
   * empty if only `error` or `revision` has changed. Leaving the loop does not close the map.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<ReadonlySet<string>, void, void> {
    const changed = new Map([...this.keys()].map((key) => [key, false]));
    const reader: Reader = { changed, inHand: new Set(), isDue: true, wake: undefined };
    this.#readers.add(reader);
    try {
      while (!this.#scope.signal.aborted) {
        if (reader.isDue) {
          reader.inHand = new Set(changed.keys());
          changed.clear();
          reader.isDue = false;
          yield reader.inHand;
        } else await new Promise<void>((resolve) => (reader.wake = resolve));
      }
    } finally {
      this.#readers.delete(reader);
    }
  }

  /** Stops following the store, and ends all loops. The contents stay readable. */
  close(): void {
    this.#scope.abort();
  }

  /** Closes the map at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * Reads all keys under the prefix in pages, at one revision. Starts over if a compaction or
   * restore removes that revision.
   */
  async #list(wait: WaitOptions): Promise<Listing> {
    const { core, store } = this.#context;
    const backoff = core.backoff();
    for (; ; await backoff.take(wait.signal)) {
      try {
        const values = new Map<string, Buffer>();
        let listing: Listing | undefined;
        for await (const { kvs, ...read } of pagesOf(store, this.#prefix, wait)) {
          for (const { key, value } of kvs) values.set(textOf(key), Buffer.from(value));
          listing ??= { ...read, values };
        }
        assert(listing !== undefined, "a listing had no page");
        return listing;
      } catch (error) {
        if (!isRevisionGone(error)) throw error;
      }
    }
  }

  async #follow(first: Omit<Listing, "values">): Promise<void> {
    const { core } = this.#context;
    const { signal } = this.#scope;
    const backoff = core.backoff();
    let listed: typeof first | undefined = first;
    for (; !signal.aborted; await backoff.take(signal)) {
      try {
        const read = listed ?? this.#replace(await this.#list({ signal }));
        await this.#watch(read, () => backoff.reset());
      } catch (error) {
        this.#setStale(true);
        if (!signal.aborted && !isRevisionGone(error)) this.#report(error as Error);
      }
      listed = undefined;
    }
  }

  async #watch(read: Omit<Listing, "values">, onEvents: () => void): Promise<void> {
    const { signal } = this.#scope;
    // The map is current only once it has applied all that its watch has received.
    const checkStale = (): void => {
      if (watch.isStale) this.#setStale(true);
      else if (this.#revision >= watch.lastEventRevision) this.#setStale(false);
    };
    const options = { prefix: true, signal, onStaleChange: checkStale };
    const watch = watchAfter(this.#context, this.#prefix, read, options);
    const timer = this.#context.core.timers.after(FIRST_WATCH_MS_MAX, checkStale);
    try {
      await watch.created;
      this.#report(undefined);
      for await (const { events } of watch) {
        if (signal.aborted) return;
        onEvents();
        for (const { type, kv } of events) {
          this.#set(textOf(kv.key), type === "put" ? Buffer.from(kv.value) : undefined);
          assert(kv.modRevision >= this.#revision, "a live map got an event from its past");
          this.#revision = kv.modRevision;
        }
        this.#notify();
        if (this.#isStale) checkStale();
      }
    } finally {
      timer.cancel();
      watch.cancel();
    }
  }

  #replace({ values, ...listed }: Listing): Omit<Listing, "values"> {
    for (const key of this.#values.keys()) if (!values.has(key)) this.#set(key, undefined);
    for (const [key, value] of values) {
      if (this.#values.get(key)?.equals(value) !== true) this.#set(key, value);
    }
    this.#revision = listed.header.revision;
    this.#notify();
    return listed;
  }

  #set(key: string, value: Buffer | undefined): void {
    for (const { changed, inHand } of this.#readers) {
      const existed = changed.get(key) ?? (this.#values.has(key) || inHand.has(key));
      // Do not report a key that was created and deleted between two iterations of the reader's
      // loop. Otherwise `changed` could grow without limit for a slow reader.
      if (value === undefined && !existed) changed.delete(key);
      else changed.set(key, existed);
    }
    if (value === undefined) this.#values.delete(key);
    else this.#values.set(key, value);
  }

  #setStale(isStale: boolean): void {
    if (this.#isStale === isStale) return;
    this.#isStale = isStale;
    // Deferred, so that an exception in the callback cannot stop the map.
    queueMicrotask(() => this.#scope.signal.aborted || this.#onStaleChange?.(isStale));
  }

  #report(error: Error | undefined): void {
    if (error?.message === this.#error?.message) return;
    this.#error = error;
    this.#notify();
  }

  #notify(): void {
    for (const reader of this.#readers) {
      reader.isDue = true;
      reader.wake?.();
    }
  }
}

limitArguments("liveMap", LiveMap.prototype);

/**
 * Decodes a key as text. If it is not valid UTF-8, bytes from 0x80 are mapped to U+DC80 and up, so
 * that different keys stay distinct.
 */
function textOf(key: Buffer): string {
  const text = key.toString();
  if (!text.includes("\ufffd") || key.equals(Buffer.from(text))) return text;
  return Array.from(key, (byte) => String.fromCharCode(byte < 0x80 ? byte : 0xdc00 + byte)).join(
    "",
  );
}
