/**
 * An in-memory copy of the keys under a prefix. A watch keeps it up to date, and the keys are
 * listed again if the watch ends.
 */
import { assert, endOfPrefix } from "#base";
import { isRevisionGone, ResetDetector } from "../cluster-reset.ts";
import { keyOf } from "../kv-messages.ts";
import { LIST_PAGE_KEYS } from "../limits.ts";
import type { Bytes, KeySpan, ResponseHeader } from "../types.ts";
import { WAIT } from "../option-rules.ts";
import type { RecipeClient } from "../recipe-client.ts";
import { scopeOf, watchAfter } from "./context.ts";

/** Options of {@link Client.liveMap}. */
export interface LiveMapOptions {
  /** Closes the map. During the first listing, it fails the call with "context canceled". */
  readonly signal?: AbortSignal | undefined;
}

interface Listing {
  readonly values: Map<string, Buffer>;
  readonly header: ResponseHeader;
  readonly incarnation: string | undefined;
}

/** The state of one `for await` loop over a live map. */
interface Reader {
  /** Maps each key changed since the loop's last iteration to whether it existed at that time. */
  readonly changed: Map<string, boolean>;
  isDue: boolean;
  wake: (() => void) | undefined;
}

/**
 * The keys under a prefix, with their values. Between two `await`s it shows the store as it was at
 * one revision. It is read like a Map, and `for await` follows its changes.
 */
export class LiveMap implements Iterable<[string, Buffer]>, AsyncIterable<ReadonlySet<string>> {
  readonly #context: RecipeClient;
  readonly #prefix: Buffer;
  readonly #scope: AbortController;
  readonly #values = new Map<string, Buffer>();
  readonly #readers = new Set<Reader>();
  #revision = 0;
  #error: Error | undefined = undefined;

  private constructor(context: RecipeClient, prefix: Bytes, { signal }: LiveMapOptions) {
    this.#context = context;
    this.#prefix = Buffer.from(keyOf(prefix), "latin1");
    this.#scope = scopeOf(context.core, signal);
    this.#scope.signal.addEventListener("abort", () => this.#notify());
  }

  /** @internal Use `Client.liveMap`. */
  static async open(
    context: RecipeClient,
    prefix: Bytes,
    options: LiveMapOptions,
  ): Promise<LiveMap> {
    WAIT.check(options);
    const map = new LiveMap(context, prefix, options);
    try {
      map.#scope.signal.throwIfAborted();
      void map.#follow(map.#replace(await map.#list()));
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
   * succeeds. A lost connection alone does not set it.
   */
  get error(): Error | undefined {
    return this.#error;
  }

  /** The number of keys. */
  get size(): number {
    return this.#values.size;
  }

  /** Returns a key's value, or undefined if the key is missing. `key` includes the prefix. */
  get(key: string): Buffer | undefined {
    return this.#values.get(key);
  }

  /** Returns whether a key exists. `key` includes the prefix. */
  has(key: string): boolean {
    return this.#values.has(key);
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
    const reader: Reader = { changed, isDue: true, wake: undefined };
    this.#readers.add(reader);
    try {
      while (!this.#scope.signal.aborted) {
        if (reader.isDue) {
          const keys = new Set(changed.keys());
          changed.clear();
          reader.isDue = false;
          yield keys;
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
  async #list(): Promise<Listing> {
    const { core, kv } = this.#context;
    const { signal } = this.#scope;
    const end = this.#prefix.length === 0 ? "\0" : endOfPrefix(keyOf(this.#prefix));
    const span: KeySpan = { rangeEnd: Buffer.from(end, "latin1") };
    const options = { ...span, limit: LIST_PAGE_KEYS, withIncarnation: true, signal };
    const backoff = core.backoff();
    for (; ; await backoff.take(signal)) {
      try {
        let page = await kv.get(this.#prefix, options);
        const { header, incarnation } = page;
        const resetDetector = new ResetDetector();
        const values = new Map<string, Buffer>();
        for (;;) {
          const reset = resetDetector.checkIdentity(page.header, page.incarnation);
          if (reset !== undefined) throw reset;
          for (const { key, value } of page.kvs) values.set(textOf(key), Buffer.from(value));
          const last = page.kvs.at(-1);
          if (!page.more || last === undefined) return { values, header, incarnation };
          const from = Buffer.concat([last.key, Buffer.of(0)]);
          page = await kv.get(from, { ...options, revision: header.revision });
        }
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
        const read = listed ?? this.#replace(await this.#list());
        const watch = watchAfter(this.#context, this.#prefix, read, { prefix: true, signal });
        await watch.created;
        this.#report(undefined);
        for await (const { events } of watch) {
          if (signal.aborted) return;
          backoff.reset();
          for (const { type, kv } of events) {
            this.#set(textOf(kv.key), type === "put" ? Buffer.from(kv.value) : undefined);
            assert(kv.modRevision >= this.#revision, "a live map got an event from its past");
            this.#revision = kv.modRevision;
          }
          this.#notify();
        }
      } catch (error) {
        if (!signal.aborted && !isRevisionGone(error)) this.#report(error as Error);
      }
      listed = undefined;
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
    for (const { changed } of this.#readers) {
      const existed = changed.get(key) ?? this.#values.has(key);
      // Do not report a key that was created and deleted between two iterations of the reader's
      // loop. Otherwise `changed` could grow without limit for a slow reader.
      if (value === undefined && !existed) changed.delete(key);
      else changed.set(key, existed);
    }
    if (value === undefined) this.#values.delete(key);
    else this.#values.set(key, value);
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
