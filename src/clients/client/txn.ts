/**
 * Describes a transaction's conditions and operations as plain values, and provides a builder that
 * combines them.
 */
import type { Key } from "#base";
import {
  type Compare as WireCompare,
  CompareResult,
  CompareTarget,
  type RequestOp,
  type TxnRequest,
} from "#wire";
import {
  deleteRequestOf,
  putRequestOf,
  rangeRequestOf,
  shown,
  spanOf,
  valueOf,
} from "./kv-messages.ts";
import { DELETE, GET, NUMBER, PUT, SPAN } from "./option-rules.ts";
import type {
  Bytes,
  CallOptions,
  DeleteRequest,
  GetRequest,
  KeySpan,
  PutRequest,
  TxnResponse,
} from "./types.ts";

/** The operator of a condition. The stored field is on its left, and the operand on its right. */
export type Relation = "=" | "!=" | ">" | "<";

/** One condition; made by `compare`. */
export interface Compare {
  /** The key to test, or the start of the range. */
  readonly key: Bytes;
  /** If this selects a range, the condition must hold for every key in it. */
  readonly span: KeySpan;
  /** The comparison operator. */
  readonly relation: Relation;
  /** The field to test, and the value to compare it with. */
  readonly operand: NonNullable<WireCompare["operand"]>;
}

/** One operation; made by `op`. */
export type Op =
  | { readonly kind: "get"; readonly key: Bytes; readonly get: GetRequest }
  | {
      readonly kind: "put";
      readonly key: Bytes;
      readonly value: Bytes;
      readonly put: PutRequest;
    }
  | { readonly kind: "delete"; readonly key: Bytes; readonly request: DeleteRequest }
  | { readonly kind: "txn"; readonly txn: TxnParts };

/** A transaction as data. All compares must hold for `success` to run, else `failure` does. */
export interface TxnParts {
  /** The conditions. An empty list always holds. */
  readonly compare: readonly Compare[];
  /** The operations that run if all conditions hold. */
  readonly success: readonly Op[];
  /** The operations that run if any condition fails. */
  readonly failure: readonly Op[];
}

/** Conditions of a transaction: `compare.version("key", "=", 0)` = the key does not exist. */
export const compare = {
  /** Tests the number of writes since the key was created, which is 0 for a missing key. */
  version: (key: Bytes, relation: Relation, value: number, span: KeySpan = {}): Compare => {
    return { key, span, relation, operand: { kind: "version", value } };
  },
  /** Tests the revision at which the key was created, which is 0 for a missing key. */
  createRevision: (key: Bytes, relation: Relation, value: number, span: KeySpan = {}): Compare => {
    return { key, span, relation, operand: { kind: "createRevision", value } };
  },
  /** Tests the revision of the key's last write, which is 0 for a missing key. */
  modRevision: (key: Bytes, relation: Relation, value: number, span: KeySpan = {}): Compare => {
    return { key, span, relation, operand: { kind: "modRevision", value } };
  },
  /** Compares the key's value byte by byte. Every relation is false for a missing key. */
  value: (key: Bytes, relation: Relation, value: Bytes, span: KeySpan = {}): Compare => {
    return { key, span, relation, operand: { kind: "value", value: valueOf(value) } };
  },
  /** Tests the ID of the key's lease, which is 0n if it has none. */
  lease: (key: Bytes, relation: Relation, value: bigint, span: KeySpan = {}): Compare => {
    return { key, span, relation, operand: { kind: "lease", value } };
  },
};

/** Operations of a transaction. */
export const op = {
  /** Reads a key or a range of keys. */
  get: (key: Bytes, get: GetRequest = {}): Op => ({ kind: "get", key, get }),
  /** Writes a key. To make the key expire, pass a `lease`; `ttlSeconds` is not accepted. */
  put: (key: Bytes, value: Bytes, put: PutRequest = {}): Op => ({ kind: "put", key, value, put }),
  /** Deletes a key or a range of keys. */
  delete: (key: Bytes, request: DeleteRequest = {}): Op => ({ kind: "delete", key, request }),
  /** Runs a nested transaction. */
  txn: (txn: TxnParts): Op => ({ kind: "txn", txn }),
};

const RESULTS: Readonly<Record<Relation, number>> = {
  "=": CompareResult.EQUAL,
  "!=": CompareResult.NOT_EQUAL,
  ">": CompareResult.GREATER,
  "<": CompareResult.LESS,
};
const TARGETS = {
  version: CompareTarget.VERSION,
  createRevision: CompareTarget.CREATE,
  modRevision: CompareTarget.MOD,
  value: CompareTarget.VALUE,
  lease: CompareTarget.LEASE,
} as const;

export function txnRequestOf(parts: TxnParts, namespace: Key): TxnRequest {
  return {
    compare: parts.compare.map((part) => compareOf(part, namespace)),
    success: parts.success.map((part) => requestOpOf(part, namespace)),
    failure: parts.failure.map((part) => requestOpOf(part, namespace)),
  };
}

function compareOf({ key, span, relation, operand }: Compare, namespace: Key): WireCompare {
  SPAN.check(span);
  const { kind, value } = operand;
  // Null has always counted as 0. Undefined would be sent as the smallest integer.
  if (kind !== "value" && kind !== "lease" && value !== null && !NUMBER.accepts(value)) {
    throw new TypeError(`compare.${kind} takes a number, not ${shown(value)}`);
  }
  const target = TARGETS[kind];
  return { ...spanOf(key, span, namespace), result: resultOf(relation), target, operand };
}

function requestOpOf(part: Op, namespace: Key): RequestOp {
  switch (part.kind) {
    case "get":
      GET.check(part.get);
      return { kind: "range", range: rangeRequestOf(part.key, part.get, namespace) };
    case "put":
      PUT.check(part.put);
      if ("ttlSeconds" in part.put && part.put.ttlSeconds !== undefined) {
        throw new TypeError("a put in a transaction takes no ttlSeconds: give it a lease");
      }
      return { kind: "put", put: putRequestOf(part.key, part.value, part.put, namespace) };
    case "delete": {
      DELETE.check(part.request);
      const deleteRange = deleteRequestOf(part.key, part.request, namespace);
      return { kind: "deleteRange", deleteRange };
    }
    case "txn":
      return { kind: "txn", txn: txnRequestOf(part.txn, namespace) };
  }
}

/**
 * Builds a transaction: `kv.txn().if(...).andThen(...).orElse(...).commit()`. Repeated calls append
 * to the same list.
 */
export class TxnBuilder implements TxnParts {
  /** The conditions added by `if`. */
  readonly compare: Compare[] = [];
  /** The operations added by `andThen`. */
  readonly success: Op[] = [];
  /** The operations added by `orElse`. */
  readonly failure: Op[] = [];
  readonly #commit: (parts: TxnParts, options: CallOptions) => Promise<TxnResponse>;

  /** Creates a builder that sends its transaction through `commit`. See {@link Kv.txn}. */
  constructor(commit: (parts: TxnParts, options: CallOptions) => Promise<TxnResponse>) {
    this.#commit = commit;
  }

  /** Adds conditions, which must all hold. */
  if(...compares: readonly Compare[]): this {
    this.compare.push(...compares);
    return this;
  }

  /** Adds operations that run if all compares hold. */
  andThen(...ops: readonly Op[]): this {
    this.success.push(...ops);
    return this;
  }

  /** Adds operations that run if any compare fails. */
  orElse(...ops: readonly Op[]): this {
    this.failure.push(...ops);
    return this;
  }

  /** Runs the transaction atomically. A failed condition is not an error: check `succeeded`. */
  commit(options: CallOptions = {}): Promise<TxnResponse> {
    return this.#commit(this, options);
  }
}

/**
 * Converts an operator to its wire value. Throws for an unknown operator, which a JavaScript caller
 * could pass and the server would treat as "=".
 */
function resultOf(relation: Relation): number {
  if (Object.hasOwn(RESULTS, relation)) return RESULTS[relation];
  throw new TypeError(`a compare takes "=", "!=", ">" or "<", not ${JSON.stringify(relation)}`);
}
