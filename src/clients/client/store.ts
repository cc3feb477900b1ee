/** The KV calls of one namespace, for arguments that have been checked. */
import type { Key } from "#base";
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
import { LockLostError } from "./lock-lost.ts";
import { METHODS, STREAMS } from "./methods.ts";
import { op, type TxnParts, txnRequestOf } from "./txn.ts";
import type {
  Bytes,
  CommitOptions,
  DeleteOptions,
  DeleteResponse,
  GetOptions,
  PutOptions,
  PutResponse,
  RangeResponse,
  TxnResponse,
  TxnResult,
} from "./types.ts";
import type { UnaryOptions } from "./unary-call.ts";

export class Store {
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

  get(key: Bytes, options: GetOptions): Promise<RangeResponse> {
    const request = rangeRequestOf(key, options, this.#namespace);
    const { range } = this.#methods;
    if (options.withIncarnation !== true) return this.#core.unary(range, request, options);
    return this.#core.unaryWithIncarnation(range, request, options);
  }

  async getStream(key: Bytes, options: GetOptions): Promise<RangeResponse> {
    const request = rangeRequestOf(key, options, this.#namespace);
    const stream = await this.#core.ask(STREAMS.rangeStream, request, options);
    try {
      const response = this.#methods.range.decode(Buffer.concat(await Array.fromAsync(stream)));
      if (options.withIncarnation !== true) return response;
      return { ...response, incarnation: stream.incarnation || undefined };
    } finally {
      stream.cancel();
    }
  }

  put(key: Bytes, value: Buffer, options: PutOptions): Promise<PutResponse> {
    if (options.fence === undefined) {
      const request = putRequestOf(key, value, options, this.#namespace);
      return this.#core.unary(this.#methods.put, request, options);
    }
    const { lease, prevKv, ignoreValue, ignoreLease } = options;
    const success = [op.put(key, value, { lease, prevKv, ignoreValue, ignoreLease })];
    return this.commit({ compare: [], success, failure: [] }, options).then((response) => {
      return { ...onlyResult(response, "put").put, header: response.header };
    });
  }

  delete(key: Bytes, options: DeleteOptions): Promise<DeleteResponse> {
    if (options.fence === undefined) {
      const request = deleteRequestOf(key, options, this.#namespace);
      return this.#core.unary(this.#methods.deleteRange, request, options);
    }
    const { rangeEnd, prefix, fromKey, prevKv } = options;
    const success = [op.delete(key, { rangeEnd, prefix, fromKey, prevKv })];
    return this.commit({ compare: [], success, failure: [] }, options).then((response) => {
      return { ...onlyResult(response, "deleteRange").deleteRange, header: response.header };
    });
  }

  /** Rejects with LockLostError if the transaction's `fence` is false. Neither branch runs then. */
  commit(parts: TxnParts, options: CommitOptions & UnaryOptions): Promise<TxnResponse> {
    const { fence } = options;
    if (fence === undefined) return this.#send(parts, options);
    const isNested = parts.compare.length > 0;
    const success = isNested ? [op.txn(parts)] : parts.success;
    return this.#send({ compare: [fence], success, failure: [] }, options).then((response) => {
      if (!response.succeeded) {
        throw new LockLostError(fence.key, new Error("the fence refused a write"), fence);
      }
      if (!isNested) return response;
      const { succeeded, responses } = onlyResult(response, "txn").txn;
      return { ...response, succeeded, responses };
    });
  }

  #send(parts: TxnParts, options: CommitOptions): Promise<TxnResponse> {
    const request = txnRequestOf(parts, this.#namespace);
    const { txn } = this.#methods;
    if (options.withIncarnation !== true) return this.#core.unary(txn, request, options);
    return this.#core.unaryWithIncarnation(txn, request, options);
  }
}

function onlyResult<Kind extends TxnResult["kind"]>({ responses }: TxnResponse, kind: Kind) {
  const [result] = responses;
  if (result?.kind === kind) return result as Extract<TxnResult, { kind: Kind }>;
  throw new Error(`the server's response to a transaction lacks the result of its ${kind}`);
}
