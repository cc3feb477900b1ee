/** Steps through sorted lists of key-value pairs side by side, without holding them in memory. */
import type { Key } from "#base";
import type { Pair } from "./types.ts";

type Pairs<P> = AsyncIterable<P> | Iterable<P>;

/** Joins two sorted lists by key. Yields every key in order, with its pair from each list. */
export async function* joinPairs<P extends Pair>(
  earlierPairs: Pairs<P>,
  nowPairs: Pairs<Pair>,
): AsyncGenerator<{ key: Key; earlier: P | undefined; now: Pair | undefined }, undefined> {
  const earlier = await Cursor.open(earlierPairs);
  const now = await Cursor.open(nowPairs);
  for (;;) {
    const key = smaller(earlier.key, now.key);
    if (key === undefined) return;
    yield { key, earlier: await earlier.take(key), now: await now.take(key) };
  }
}

function smaller(a: Key | undefined, b: Key | undefined): Key | undefined {
  return a === undefined || (b !== undefined && b < a) ? b : a;
}

/** A forward-only cursor over key-value pairs that are sorted by key. */
export class Cursor<P extends Pair> {
  readonly #pairs: AsyncIterator<P, undefined> | Iterator<P, undefined>;
  #next: P | undefined;

  private constructor(pairs: Pairs<P>) {
    this.#pairs =
      Symbol.iterator in pairs ? pairs[Symbol.iterator]() : pairs[Symbol.asyncIterator]();
  }

  static async open<P extends Pair>(pairs: Pairs<P>): Promise<Cursor<P>> {
    const cursor = new Cursor(pairs);
    cursor.#next = (await cursor.#pairs.next()).value;
    return cursor;
  }

  get key(): Key | undefined {
    return this.#next?.key;
  }

  /** Moves past `key`, and returns its pair if there is one. */
  async take(key: Key): Promise<P | undefined> {
    let last: P | undefined;
    while (this.#next !== undefined && this.#next.key <= key) {
      last = this.#next;
      this.#next = (await this.#pairs.next()).value;
    }
    return last?.key === key ? last : undefined;
  }
}
