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
  limitArguments,
  listOf,
  oneOf,
  optionsReader,
  readBytes,
  reader,
  type Reader,
  readId,
  readInteger,
  readKey,
} from "./arguments.ts";
import { deleteRequestOf, putRequestOf, rangeRequestOf, spanOf } from "./kv-messages.ts";
import { checkSpan, DELETE, GET, PUT, SPAN } from "./option-rules.ts";
import type {
  Bytes,
  CommitOptions,
  Compare,
  DeleteRequest,
  GetRequest,
  KeySpan,
  PutRequest,
  Relation,
  TxnResponse,
} from "./types.ts";

/** One operation; made by `op`. */
export type Op = {
  /** @internal Shows that the arguments have been checked and copied. */
  readonly madeBy: "op";
} & (
  | { readonly kind: "get"; readonly key: Bytes; readonly get: GetRequest }
  | { readonly kind: "put"; readonly key: Bytes; readonly value: Buffer; readonly put: PutRequest }
  | { readonly kind: "delete"; readonly key: Bytes; readonly request: DeleteRequest }
  | { readonly kind: "txn"; readonly txn: TxnParts }
);

/** A transaction as data. All compares must hold for `success` to run, else `failure` does. */
export interface TxnParts {
  /** The conditions. An empty list always holds. */
  readonly compare: readonly Compare[];
  /** The operations that run if all conditions hold. */
  readonly success: readonly Op[];
  /** The operations that run if any condition fails. */
  readonly failure: readonly Op[];
}

const readSpan = optionsReader<KeySpan>(SPAN, checkSpan);
const readGet = optionsReader<GetRequest>(GET, checkSpan);
const readPut = optionsReader<PutRequest>(PUT);
const readDelete = optionsReader<DeleteRequest>(DELETE, checkSpan);
const readRelation = oneOf("=", "!=", ">", "<");

const readCompares = listOf(
  reader<Compare>("made by `compare`", (given?: Compare) => given?.madeBy === "compare"),
);
const readOps = listOf(reader<Op>("made by `op`", (given?: Op) => given?.madeBy === "op"));
const readLists = optionsReader<TxnParts>({
  compare: readCompares,
  success: readOps,
  failure: readOps,
});

export const readParts: Reader<TxnParts> = (given, method) => {
  const builder = given as TxnBuilder | undefined;
  if (typeof builder?.andThen === "function") {
    return {
      compare: readCompares(builder.compare, "each condition"),
      success: readOps(builder.success, "each operation"),
      failure: readOps(builder.failure, "each operation"),
    };
  }
  const parts = readLists(given, method);
  if (parts.compare && parts.success && parts.failure) return parts;
  throw new TypeError(`${method} needs the three arrays compare, success and failure`);
};

export const readFence = reader<Compare>(
  "the `fence` of a lock or leadership",
  (given?: Compare) => given?.madeBy === "compare" && given.operand.kind === "createRevision",
);

function compared(
  key: Bytes,
  relation: Relation,
  operand: Compare["operand"],
  span?: KeySpan,
): Compare {
  return {
    madeBy: "compare",
    key: readKey(key),
    span: readSpan(span, "compare"),
    relation: readRelation(relation, "the relation"),
    operand,
  };
}

/** Conditions of a transaction: `compare.version("key", "=", 0)` = the key does not exist. */
export const compare = {
  /** Tests the number of writes since the key was created, which is 0 for a missing key. */
  version: (key: Bytes, relation: Relation, value: number, span?: KeySpan): Compare => {
    const operand = { kind: "version", value: readInteger(value, "the version") } as const;
    return compared(key, relation, operand, span);
  },
  /** Tests the revision at which the key was created, which is 0 for a missing key. */
  createRevision: (key: Bytes, relation: Relation, value: number, span?: KeySpan): Compare => {
    const operand = { kind: "createRevision", value: readInteger(value, "the revision") } as const;
    return compared(key, relation, operand, span);
  },
  /** Tests the revision of the key's last write, which is 0 for a missing key. */
  modRevision: (key: Bytes, relation: Relation, value: number, span?: KeySpan): Compare => {
    const operand = { kind: "modRevision", value: readInteger(value, "the revision") } as const;
    return compared(key, relation, operand, span);
  },
  /** Compares the key's value byte by byte. Every relation is false for a missing key. */
  value: (key: Bytes, relation: Relation, value: Bytes, span?: KeySpan): Compare => {
    const operand = { kind: "value", value: readBytes(value, "the value") } as const;
    return compared(key, relation, operand, span);
  },
  /** Tests the ID of the key's lease, which is 0n if it has none. */
  lease: (key: Bytes, relation: Relation, value: bigint, span?: KeySpan): Compare => {
    const operand = { kind: "lease", value: readId(value, "the lease") } as const;
    return compared(key, relation, operand, span);
  },
};

/** Operations of a transaction. */
export const op = {
  /** Reads a key or a range of keys. */
  get: (key: Bytes, get?: GetRequest): Op => ({
    madeBy: "op",
    kind: "get",
    key: readKey(key),
    get: readGet(get, "op.get"),
  }),
  /** Writes a key. To make the key expire, pass a `lease`; `ttlSeconds` is not accepted. */
  put: (key: Bytes, value: Bytes, put?: PutRequest): Op => ({
    madeBy: "op",
    kind: "put",
    key: readKey(key),
    value: readBytes(value, "the value"),
    put: readPut(put, "op.put"),
  }),
  /** Deletes a key or a range of keys. */
  delete: (key: Bytes, request?: DeleteRequest): Op => ({
    madeBy: "op",
    kind: "delete",
    key: readKey(key),
    request: readDelete(request, "op.delete"),
  }),
  /** Runs a nested transaction. */
  txn: (txn: TxnParts): Op => ({ madeBy: "op", kind: "txn", txn: readParts(txn, "op.txn") }),
};

limitArguments("compare", compare);
limitArguments("op", op);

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
    compare: parts.compare.map((part) => compareOf(part, part.namespace ?? namespace)),
    success: parts.success.map((part) => requestOpOf(part, namespace)),
    failure: parts.failure.map((part) => requestOpOf(part, namespace)),
  };
}

function compareOf({ key, span, relation, operand }: Compare, namespace: Key): WireCompare {
  const target = TARGETS[operand.kind];
  return { ...spanOf(key, span, namespace), result: RESULTS[relation], target, operand };
}

function requestOpOf(part: Op, namespace: Key): RequestOp {
  switch (part.kind) {
    case "get":
      return { kind: "range", range: rangeRequestOf(part.key, part.get, namespace) };
    case "put":
      return { kind: "put", put: putRequestOf(part.key, part.value, part.put, namespace) };
    case "delete": {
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
  readonly #commit: (parts: TxnParts, options?: CommitOptions) => Promise<TxnResponse>;

  /** Creates a builder that sends its transaction through `commit`. See {@link Kv.txn}. */
  constructor(commit: (parts: TxnParts, options?: CommitOptions) => Promise<TxnResponse>) {
    this.#commit = commit;
  }

  /** Adds conditions, which must all hold. */
  if(...compares: readonly Compare[]): this {
    this.compare.push(...readCompares(compares, "each condition"));
    return this;
  }

  /** Adds operations that run if all compares hold. */
  andThen(...ops: readonly Op[]): this {
    this.success.push(...readOps(ops, "each operation"));
    return this;
  }

  /** Adds operations that run if any compare fails. */
  orElse(...ops: readonly Op[]): this {
    this.failure.push(...readOps(ops, "each operation"));
    return this;
  }

  /** Runs the transaction atomically. A failed condition is not an error: check `succeeded`. */
  commit(options?: CommitOptions): Promise<TxnResponse> {
    return this.#commit(this, options);
  }
}

limitArguments("txn", TxnBuilder.prototype, { only: ["commit"] });

// `await` on a builder would otherwise succeed without running the transaction.
// oxlint-disable-next-line unicorn/no-thenable
Object.defineProperty(TxnBuilder.prototype, "then", {
  value: (): never => {
    throw new TypeError("a transaction is no promise: add operations by andThen, and call commit");
  },
});
