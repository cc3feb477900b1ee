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
import type { PatternContext } from "./patterns/context.ts";
import { putExpiring } from "./patterns/expiring-put.ts";
import { Counters } from "./patterns/increment.ts";
import { type Change, Updater } from "./patterns/update.ts";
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

  get(key: Bytes, options: GetOptions = {}): Promise<RangeResponse> {
    const request = rangeRequestOf(key, options, this.#namespace);
    const { range } = this.#methods;
    if (options.withIncarnation !== true) return this.#core.unary(range, request, options);
    return this.#core.unaryWithIncarnation(range, request, options);
  }

  /**
   * Like `get`, but the server streams a large range in chunks instead of buffering it. Servers
   * before 3.7 return UNIMPLEMENTED. Revision filters and sorting other than by key are rejected.
   * Without `timeoutMs` there is no timeout, and the call fails fast if no server can be reached.
   */
  async getStream(key: Bytes, options: GetOptions = {}): Promise<RangeResponse> {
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

  put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<PutResponse> {
    if (options.ttlSeconds !== undefined) {
      // The bytes are sent only after the grant, when the caller may have reused them.
      const [name, bytes] = [Buffer.from(valueOf(key)), Buffer.from(valueOf(value))];
      return putExpiring(this.#context, name, options, (leased) => this.put(name, bytes, leased));
    }
    const request = putRequestOf(key, value, options, this.#namespace);
    return this.#core.unary(this.#methods.put, request, options);
  }

  delete(key: Bytes, options: DeleteOptions = {}): Promise<DeleteResponse> {
    const request = deleteRequestOf(key, options, this.#namespace);
    return this.#core.unary(this.#methods.deleteRange, request, options);
  }

  /**
   * Replaces a key's value by what `change` makes of it, atomically. `change` runs again if another
   * client writes the key first, so it should have no side effects. Rejects with
   * OutcomeUnknownError if the write may have been applied. After any other error it was not.
   */
  update(
    key: Bytes,
    change: (value: Buffer | undefined) => Awaitable<NewValue>,
    options?: UpdateOptions,
  ): Promise<UpdateResponse<Buffer | undefined>>;
  /** The same for several keys, which are read at one revision and written in one transaction. */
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
    const each: Change = async (values) =>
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
   * sum. It fails like `update`, with TypeError for any other value, and with RangeError beyond
   * the safe integers. One client's concurrent increments of a key share a transaction.
   */
  async increment(key: Bytes, amount = 1, options: UpdateOptions = {}): Promise<number> {
    return await this.#counters.add(key, amount, options);
  }

  /** Discards the history before `revision`. */
  compact(revision: number, options: CompactOptions = {}): Promise<HeaderResponse> {
    const request = { revision, physical: options.physical ?? false };
    return this.#core.unary(METHODS.compact, request, options);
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

  commit(parts: TxnParts, options: IncarnationOptions = {}): Promise<TxnResponse> {
    const request = txnRequestOf(parts, this.#namespace);
    const { txn } = this.#methods;
    if (options.withIncarnation !== true) return this.#core.unary(txn, request, options);
    return this.#core.unaryWithIncarnation(txn, request, options);
  }
}
