/**
 * Generates requests from the whole schema of the KV service: every field and enum value, empty
 * lists, nesting, and open and inverted ranges. Some are invalid on purpose.
 */
import type { Prng } from "#base";
import {
  type Compare,
  type Delete,
  type KvRequest,
  type Operation,
  OPERATORS,
  type Put,
  type Range,
  SORT_ORDERS,
  SORT_TARGETS,
  TARGETS,
  type Transaction,
} from "./history.ts";
import { mayBeStale, OPEN_END } from "./specification.ts";

/** These sort after the keys of all other clients, which an open-ended delete therefore spares. */
export const SCHEMA_KEYS = ["y", "y\0", "y/1", "y/2", "y/3", "y0", "y\x7f", "y\xff"];
const DEPTH_MAX = 3;

export interface SchemaSource {
  readonly prng: Prng;
  /** The highest revision that any client has seen. */
  revision(): number;
  /** A lease that was granted, but may have ended. */
  lease(): string;
  newValue(): string;
}

export class SchemaRequests {
  readonly #source: SchemaSource;
  readonly #prng: Prng;
  /** The share of the current request's reads that are serializable. */
  #serializableShare = 0;

  constructor(source: SchemaSource) {
    this.#source = source;
    this.#prng = source.prng;
  }

  next(): KvRequest {
    this.#serializableShare = this.#prng.pick([0, 0, 0.5, 1]);
    const txn = this.#prng.chance(0.4)
      ? { compares: [], success: [this.#operation(DEPTH_MAX)], failure: [] }
      : this.#transaction(0, this.#prng.chance(0.3));
    return { kind: "kv", ...txn, isSerializable: mayBeStale(txn) };
  }

  #transaction(depth: number, isReadOnly = false): Transaction {
    const list = <T>(lengths: number[], make: () => T): T[] =>
      Array.from({ length: this.#prng.pick(lengths) }, make);
    const operation = (): Operation => (isReadOnly ? this.#range() : this.#operation(depth));
    return {
      compares: list([0, 0, 1, 1, 1, 2], () => this.#compare()),
      success: list(isReadOnly ? [0, 0, 1, 2] : [0, 1, 1, 2, 2, 3], operation),
      failure: list([0, 0, 0, 1, 2], operation),
    };
  }

  #operation(depth: number): Operation {
    if (depth < DEPTH_MAX && this.#prng.chance(0.3 - depth * 0.1)) {
      return { kind: "txn", ...this.#transaction(depth + 1) };
    }
    const dice = this.#prng.below(10);
    if (dice < 5) return this.#put();
    return dice < 8 ? this.#range() : this.#delete();
  }

  #put(): Put {
    const prng = this.#prng;
    const keepsValue = prng.chance(0.12);
    const keepsLease = prng.chance(0.12);
    const hasValue = prng.chance(keepsValue ? 0.05 : 0.95);
    const hasLease = prng.chance(keepsLease ? 0.05 : 0.15);
    return {
      kind: "put",
      key: this.#key(),
      value: hasValue ? this.#value() : "",
      lease: hasLease ? this.#source.lease() : "0",
      wantsPrevious: prng.chance(0.3),
      keepsValue,
      keepsLease,
    };
  }

  #delete(): Delete {
    const rangeEnd = this.#prng.chance(0.5) ? "" : this.#rangeEnd();
    return { kind: "delete", key: this.#key(), rangeEnd, wantsPrevious: this.#prng.chance(0.4) };
  }

  #range(): Range {
    const prng = this.#prng;
    const bound = (): number => (prng.chance(0.08) ? this.#revision() : 0);
    const isWhole = prng.chance(0.4);
    return {
      kind: "range",
      key: isWhole ? "y" : this.#key(),
      rangeEnd: isWhole ? OPEN_END : this.#rangeEnd(),
      revision: prng.chance(0.25) ? this.#revision() : 0,
      limit: prng.pick([0, 0, 1, 1, 2, 3, 100, -1]),
      sortOrder: this.#enum(SORT_ORDERS),
      sortTarget: prng.chance(0.4) ? "key" : this.#enum(SORT_TARGETS),
      isSerializable: prng.chance(this.#serializableShare),
      isKeysOnly: prng.chance(0.15),
      isCountOnly: prng.chance(0.08),
      modRevisions: [bound(), bound()],
      createRevisions: [bound(), bound()],
    };
  }

  #compare(): Compare {
    const prng = this.#prng;
    const target = this.#enum(TARGETS);
    const operand = typeof target === "number" || prng.chance(0.04) ? prng.pick(TARGETS) : target;
    const values = {
      version: () => prng.below(3),
      createRevision: () => this.#revision(),
      modRevision: () => this.#revision(),
      value: () => prng.pick(["", "b", "b~"]),
      lease: () => prng.pick(["0", this.#source.lease()]),
    };
    return {
      key: this.#key(),
      rangeEnd: prng.chance(0.7) ? "" : this.#rangeEnd(),
      operator: this.#enum(OPERATORS),
      target,
      operand,
      value: values[operand as keyof typeof values](),
    };
  }

  /** One of the names, or rarely a number that the schema does not have. */
  #enum<Name>(names: readonly Name[]): Name | number {
    return this.#prng.chance(0.01) ? this.#prng.pick([-1, names.length]) : this.#prng.pick(names);
  }

  #key(): string {
    return this.#prng.chance(0.005) ? "" : this.#prng.pick(SCHEMA_KEYS);
  }

  /** An end from `SCHEMA_KEYS` makes the range empty or inverted about half of the time. */
  #rangeEnd(): string {
    return this.#prng.pick(["", OPEN_END, "z", this.#key(), this.#key()]);
  }

  /** Mostly unique, so that the checker can tell who wrote it. The letter varies the order. */
  #value(): string {
    const letter = this.#prng.pick(["a", "b", "c"]);
    return this.#prng.chance(0.1) ? letter : `${letter}-${this.#source.newValue()}`;
  }

  #revision(): number {
    const prng = this.#prng;
    const newest = this.#source.revision();
    const recent = Math.max(1, newest - prng.below(30));
    return prng.pick([0, -1, -2, 1, newest, newest + 1, recent, recent, recent, recent]);
  }
}
