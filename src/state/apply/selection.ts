/**
 * Selects the first `limit` records by a sort target other than the key (KV-04). It is a heap with
 * the last record on top, so adding or taking a record costs only a few comparisons, and the work
 * can be split into slices anywhere.
 */
import { Heap } from "#base";
import {
  type EncodedKeyValue,
  keyValueCreateRevision,
  keyValueModRevision,
  keyValueValue,
  keyValueVersion,
  SortTarget,
} from "#wire";

interface Ranked<T> {
  readonly item: T;
  readonly field: number | Buffer;
  /** The position in key order, which breaks ties, even when descending. */
  readonly number: number;
  position: number;
}

/** `T` is what the caller keeps for each record. */
export class Ranking<T> {
  readonly #target: number;
  readonly #limit: number;
  readonly #heap: Heap<Ranked<T>>;
  #numbers = 0;

  constructor(target: number, isDescending: boolean, limit: number) {
    this.#target = target;
    this.#limit = limit;
    const sign = isDescending ? -1 : 1;
    this.#heap = new Heap<Ranked<T>>({
      before: (a, b) => (compareFields(a.field, b.field) * sign || a.number - b.number) > 0,
      positionOf: (item) => item.position,
      place: (item, position) => {
        item.position = position;
      },
    });
  }

  /** Adds a record; call in key order. Returns the record that falls outside the limit, if any. */
  add(kv: EncodedKeyValue, item: T): T | undefined {
    const field = fieldOf(kv, this.#target);
    this.#heap.push({ item, field, number: this.#numbers, position: -1 });
    this.#numbers += 1;
    return this.#heap.size > this.#limit ? this.#heap.pop()?.item : undefined;
  }

  /** Removes and returns the last remaining record. */
  takeLast(): T | undefined {
    return this.#heap.pop()?.item;
  }
}

function fieldOf(kv: EncodedKeyValue, target: number): number | Buffer {
  switch (target) {
    case SortTarget.VERSION:
      return keyValueVersion(kv);
    case SortTarget.CREATE:
      return keyValueCreateRevision(kv);
    case SortTarget.MOD:
      return keyValueModRevision(kv);
    default:
      return keyValueValue(kv);
  }
}

function compareFields(a: number | Buffer, b: number | Buffer): number {
  if (typeof a === "number") return a - (b as number);
  return Buffer.compare(a, b as Buffer);
}
