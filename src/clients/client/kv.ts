import { type Key } from "#base";
import type { Core } from "./core.ts";
import {
  decodeDelete,
  decodePut,
  decodeRange,
  decodeTxn,
  deleteRequestOf,
  putRequestOf,
  rangeRequestOf,
  valueOf,
} from "./kv-messages.ts";
import { METHODS, STREAMS } from "./methods.ts";
import { COMMIT, COMPACT, DELETE, GET, PUT } from "./option-rules.ts";
import type { PatternContext } from "./patterns/context.ts";
import { putExpiring } from "./patterns/expiring-put.ts";
import { Counters } from "./patterns/increment.ts";
import { type UpdateFunction, Updater } from "./patterns/update.ts";
import { TxnBuilder, type TxnParts, txnRequestOf } from "./txn.ts";
import type {
  Bytes,
  CompactOptions,
  DeleteOptions,
  DeleteResponse,
  GetOptions,
  HeaderResponse,
  IncarnationOptions,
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

/** The key-value API. A namespace is added to keys in requests and removed in responses. */
export class Kv {
  readonly #core: Core;
  readonly #namespace: Key;
  readonly #methods;
  readonly #context: PatternContext;
  readonly #updater: Updater;
  readonly #counters: Counters;

  /** @internal Use `Client.kv`. */
  constructor(context: PatternContext) {
    const { core, namespace } = context;
    this.#context = context;
    this.#updater = new Updater(context, this);
    this.#counters = new Counters(core, this.#updater);
    this.#core = core;
    this.#namespace = namespace;
    const strip = namespace.length;
    this.#methods = {
      range: { ...METHODS.range, decode: (bytes: Buffer) => decodeRange(bytes, strip) },
      put: { ...METHODS.put, decode: (bytes: Buffer) => decodePut(bytes, strip) },
      deleteRange: {
        ...METHODS.deleteRange,
        decode: (bytes: Buffer) => decodeDelete(bytes, strip),
      },
      txn: { ...METHODS.txn, decode: (bytes: Buffer) => decodeTxn(bytes, strip) },
    };
  }

  /** Reads a key or a range of keys. The read is linearizable unless `serializable` is set. */
  get(key: Bytes, options: GetOptions = {}): Promise<RangeResponse> {
    const request = rangeRequestOf(key, options, this.#namespace);
    const { range } = this.#methods;
    if (options.withIncarnation !== true) return this.#core.unary(range, request, options, GET);
    return this.#core.unaryWithIncarnation(range, request, options, GET);
  }

  /**
   * Like `get`, but the server streams a large range in chunks instead of buffering it. Servers
   * before 3.7 return UNIMPLEMENTED. Revision filters and sorting other than by key are rejected.
   * Without `timeoutMs` there is no timeout, and the call fails fast if no server can be reached.
   */
  async getStream(key: Bytes, options: GetOptions = {}): Promise<RangeResponse> {
    GET.check(options);
    const request = rangeRequestOf(key, options, this.#namespace);
    const stream = await this.#core.ask(STREAMS.rangeStream, request, options);
    try {
      const chunks: Buffer[] = [];
      for await (const chunk of stream) chunks.push(chunk);
      return this.#methods.range.decode(Buffer.concat(chunks));
    } finally {
      stream.cancel();
    }
  }

  /** Creates a key, or replaces its value. */
  put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<PutResponse> {
    if (options.ttlSeconds !== undefined) {
      // Copy the key and value: they are sent only after a lease is granted, and the caller may
      // have reused its buffers by then.
      const [name, bytes] = [Buffer.from(valueOf(key)), Buffer.from(valueOf(value))];
      return putExpiring(this.#context, name, options, (leased) => this.put(name, bytes, leased));
    }
    const request = putRequestOf(key, value, options, this.#namespace);
    return this.#core.unary(this.#methods.put, request, options, PUT);
  }

  /** Deletes a key or a range of keys. A missing key is not an error. */
  delete(key: Bytes, options: DeleteOptions = {}): Promise<DeleteResponse> {
    const request = deleteRequestOf(key, options, this.#namespace);
    return this.#core.unary(this.#methods.deleteRange, request, options, DELETE);
  }

  /**
   * Atomically replaces a key's value with the result of `change`. `change` runs again if another
   * client writes the key first, so it should have no side effects. One client's updates of a key
   * run one at a time; an update that times out in that queue never calls `change`.
   *
   * Rejects with {@link OutcomeUnknownError} if the write may have been applied. After any other
   * error, nothing was written.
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
    options: UpdateOptions = {},
  ): Promise<UpdateResponse<unknown>> {
    const isOne = !Array.isArray(keys);
    const each: UpdateFunction = async (values) =>
      isOne ? [await change(values[0] as never)] : await change(values as never);
    const { values, revision } = await this.#updater.update(
      isOne ? [keys as Bytes] : keys,
      each,
      options,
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
  async increment(key: Bytes, amount = 1, options: UpdateOptions = {}): Promise<number> {
    return await this.#counters.add(key, amount, options);
  }

  /** Discards the history before `revision`. */
  compact(revision: number, options: CompactOptions = {}): Promise<HeaderResponse> {
    const request = { revision, physical: options.physical ?? false };
    return this.#core.unary(METHODS.compact, request, options, COMPACT);
  }

  /** Returns a transaction builder, initialized from `parts` if given. */
  txn(parts?: TxnParts): TxnBuilder {
    const builder = new TxnBuilder((whole, options) => this.commit(whole, options));
    if (parts === undefined) return builder;
    return builder
      .if(...parts.compare)
      .andThen(...parts.success)
      .orElse(...parts.failure);
  }

  /** Runs a transaction that is given as data. {@link Kv.txn} builds one step by step. */
  commit(parts: TxnParts, options: IncarnationOptions = {}): Promise<TxnResponse> {
    const request = txnRequestOf(parts, this.#namespace);
    const { txn } = this.#methods;
    if (options.withIncarnation !== true) return this.#core.unary(txn, request, options, COMMIT);
    return this.#core.unaryWithIncarnation(txn, request, options, COMMIT);
  }
}
