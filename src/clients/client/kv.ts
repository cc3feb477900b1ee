import {
  borrowBytes,
  limitArguments,
  listOf,
  optionsReader,
  readBytes,
  readCount,
  reader,
  readFlag,
  readFunction,
  readId,
  readKey,
  readPositive,
  refuseTogether,
} from "./arguments.ts";
import { METHODS } from "./methods.ts";
import { CALL, checkSpan, DELETE, GET, PUT, WRITE } from "./option-rules.ts";
import type { PatternContext } from "./patterns/context.ts";
import { putExpiring } from "./patterns/expiring-put.ts";
import { Counters } from "./patterns/increment.ts";
import { write } from "./patterns/outcome.ts";
import { type Page, pagesOf, type PagesOptions, readPagesOptions } from "./patterns/pages.ts";
import { type UpdateFunction, Updater } from "./patterns/update.ts";
import type { Store } from "./store.ts";
import { readFence, readParts, TxnBuilder, type TxnParts } from "./txn.ts";
import type {
  Bytes,
  CommitOptions,
  CompactOptions,
  DeleteOptions,
  DeleteResponse,
  FenceOptions,
  GetOptions,
  HeaderResponse,
  NewValue,
  PutOptions,
  PutResponse,
  RangeResponse,
  TxnResponse,
  UpdateOptions,
  UpdateResponse,
} from "./types.ts";

type Awaitable<T> = T | Promise<T>;
/** An array with a `V` for each of the keys `K`. */
type Each<K extends readonly Bytes[], V> = { -readonly [I in keyof K]: V };

const FENCED = { ...WRITE, fence: readFence };
const readGet = optionsReader<GetOptions>(
  { ...GET, withIncarnation: readFlag, ...CALL },
  checkSpan,
);
const readPut = optionsReader<PutOptions>(
  { ...PUT, ttlSeconds: readPositive, ...FENCED },
  (put) => {
    if (put.ttlSeconds !== undefined) refuseTogether(put, "ttlSeconds", "lease", "ignoreLease");
  },
);
const readDelete = optionsReader<DeleteOptions>({ ...DELETE, ...FENCED }, checkSpan);
const readUpdate = optionsReader<UpdateOptions>({ lease: readId, ...FENCED });
const readCommit = optionsReader<CommitOptions>({ withIncarnation: readFlag, ...FENCED });
const readCompact = optionsReader<CompactOptions>({ physical: readFlag, ...WRITE });
const readKeys = listOf(readBytes);
const readAmount = reader<number>("a safe integer", Number.isSafeInteger);

/** The key-value API. A namespace is added to keys in requests and removed in responses. */
export class Kv {
  readonly #store: Store;
  readonly #context: PatternContext;
  readonly #updater: Updater;
  readonly #counters: Counters;

  /** @internal Use `Client.kv`. */
  constructor(context: PatternContext) {
    this.#context = context;
    this.#store = context.store;
    this.#updater = new Updater(context);
    this.#counters = new Counters(context.core, this.#updater);
  }

  /** Reads a key or a range of keys. The read is linearizable unless `serializable` is set. */
  async get(key: Bytes, options?: GetOptions): Promise<RangeResponse> {
    return await this.#store.get(readKey(key), readGet(options, "kv.get"));
  }

  /**
   * Reads all keys that start with `prefix`, a page at a time and all at one revision. There is
   * always a first page. The loop throws {@link CompactedError} or {@link ClusterResetError} if
   * that revision is gone before the last page is read.
   */
  pages(prefix: Bytes, options?: PagesOptions): AsyncGenerator<Page, void, void> {
    const read = readPagesOptions(options, "kv.pages");
    return pagesOf(this.#store, readBytes(prefix, "the prefix"), read);
  }

  /**
   * Like `get`, but the server streams a large range in chunks instead of buffering it. Servers
   * before 3.7 return UNIMPLEMENTED. Revision filters and sorting other than by key are rejected.
   * Without `timeoutMs` there is no timeout, and the call fails fast if no server can be reached.
   */
  async getStream(key: Bytes, options?: GetOptions): Promise<RangeResponse> {
    const read = readGet(options, "kv.getStream");
    return await this.#store.getStream(readKey(key), read);
  }

  /** Creates a key, or replaces its value. */
  async put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResponse> {
    const put = readPut(options, "kv.put");
    if (put.ttlSeconds !== undefined) {
      return await putExpiring(
        this.#context,
        readBytes(key, "the key"),
        readBytes(value, "the value"),
        put,
      );
    }
    const name = readKey(key);
    const bytes = borrowBytes(value, "the value");
    return await fenced(put, (call) => this.#store.put(name, bytes, call));
  }

  /** Deletes a key or a range of keys. A missing key is not an error. */
  async delete(key: Bytes, options?: DeleteOptions): Promise<DeleteResponse> {
    const name = readKey(key);
    return await fenced(readDelete(options, "kv.delete"), (call) => this.#store.delete(name, call));
  }

  /**
   * Atomically replaces a key's value with the result of `change`. `change` runs again if another
   * client writes the key first, so it should have no side effects. One client's updates of a key
   * run one at a time; an update that times out in that queue never calls `change`.
   *
   * Rejects with {@link OutcomeUnknownError} if the write may have been applied. After any other
   * error, nothing was written.
   *
   * A change is detected by the key's revision. A restore that does not bump the revision reuses
   * revisions, so an update that runs during such a restore can overwrite a later write.
   */
  update(
    key: Bytes,
    change: (value: Buffer | undefined) => Awaitable<NewValue>,
    options?: UpdateOptions,
  ): Promise<UpdateResponse<Buffer | undefined>>;
  /** Updates several keys, which are read at one revision and written in one transaction. */
  update<const K extends readonly Bytes[]>(
    keys: K,
    change: (values: Each<K, Buffer | undefined>) => Awaitable<readonly NewValue[] | undefined>,
    options?: UpdateOptions,
  ): Promise<UpdateResponse<Each<K, Buffer | undefined>>>;
  async update(
    keys: Bytes | readonly Bytes[],
    change: (values: never) => unknown,
    options?: UpdateOptions,
  ): Promise<UpdateResponse<unknown>> {
    readFunction(change, "the update function");
    const isOne = !Array.isArray(keys);
    const each: UpdateFunction = async (values) =>
      isOne ? [await change(values[0] as never)] : await change(values as never);
    const { values, revision } = await this.#updater.update(
      isOne ? [readBytes(keys, "the key")] : readKeys(keys, "the keys"),
      each,
      readUpdate(options, "kv.update"),
    );
    return { value: isOne ? values[0] : values, revision };
  }

  /**
   * Adds `amount` to a counter, which is stored as decimal text and begins at 0, and returns the
   * sum. One client's concurrent increments of a key share a transaction, but each keeps its own
   * sum, timeout and signal. If the response is lost, all of them have an unknown outcome.
   *
   * Fails like {@link Kv.update}. Also rejects with TypeError if the key does not hold an integer,
   * and with RangeError if the sum is not a safe integer.
   */
  async increment(key: Bytes, amount = 1, options?: UpdateOptions): Promise<number> {
    return await this.#counters.add(
      borrowBytes(key, "the key").toString("latin1"),
      readAmount(amount, "the amount"),
      readUpdate(options, "kv.increment"),
    );
  }

  /** Discards the history before `revision`. */
  async compact(revision: number, options?: CompactOptions): Promise<HeaderResponse> {
    const { physical = false, ...call } = readCompact(options, "kv.compact");
    const request = { revision: readCount(revision, "the revision"), physical };
    return await this.#context.core.unary(METHODS.compact, request, call);
  }

  /** Returns a transaction builder, initialized from `parts` if given. */
  txn(parts?: TxnParts): TxnBuilder {
    const builder = new TxnBuilder((whole, options) => this.commit(whole, options));
    if (parts === undefined) return builder;
    const { compare, success, failure } = readParts(parts, "kv.txn");
    return builder
      .if(...compare)
      .andThen(...success)
      .orElse(...failure);
  }

  /** Runs a transaction that is given as data. {@link Kv.txn} builds one step by step. */
  async commit(parts: TxnParts, options?: CommitOptions): Promise<TxnResponse> {
    const txn = readParts(parts, "a transaction");
    return await fenced(readCommit(options, "commit"), (call) => this.#store.commit(txn, call));
  }
}

limitArguments("kv", Kv.prototype, { counts: { increment: 3 } });

/** Sends a write. If a fence refuses its repetition, the first attempt may still have passed. */
function fenced<O extends FenceOptions, R>(
  options: O,
  send: (options: O) => Promise<R>,
): Promise<R> {
  if (options.fence === undefined) return send(options);
  return write(options, send).then(({ response }) => response);
}
