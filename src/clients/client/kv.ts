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
} from "./kv-messages.ts";
import { METHODS, STREAMS } from "./methods.ts";
import { TxnBuilder, type TxnParts, txnRequestOf } from "./txn.ts";
import type {
  Bytes,
  CompactOptions,
  DeleteOptions,
  DeleteResponse,
  GetOptions,
  HeaderResponse,
  IncarnationOptions,
  PutOptions,
  PutResponse,
  RangeResponse,
  TxnResponse,
} from "./types.ts";

/** The key-value API. A namespace is added to keys in requests and removed in responses. */
export class Kv {
  readonly #core: Core;
  readonly #namespace: Key;
  readonly #methods;

  constructor(core: Core, namespace: Key) {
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
    const request = putRequestOf(key, value, options, this.#namespace);
    return this.#core.unary(this.#methods.put, request, options);
  }

  delete(key: Bytes, options: DeleteOptions = {}): Promise<DeleteResponse> {
    const request = deleteRequestOf(key, options, this.#namespace);
    return this.#core.unary(this.#methods.deleteRange, request, options);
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
