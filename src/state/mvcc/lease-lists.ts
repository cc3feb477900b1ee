/**
 * Which keys each lease holds: one circular, doubly linked list per lease, in typed memory.
 *
 * A leased key costs a node of 20 bytes outside the V8 heap. Node 0 means "no lease". Lists are in
 * the order in which the keys were attached.
 */
const CHUNK_BITS = 13;
const CHUNK_NODES = 1 << CHUNK_BITS;
const CHUNK_MASK = CHUNK_NODES - 1;
const NODE_WORDS = 3;
const SLOT = 0;
const PREVIOUS = 1;
const NEXT = 2;

export class LeaseLists {
  readonly #leases: BigInt64Array[] = [];
  readonly #words: Uint32Array[] = [];
  /** Maps the ID of each lease that has keys to the first node of its list. */
  readonly #heads = new Map<bigint, number>();
  #unused = 1;
  #free = 0;
  #count = 0;

  get usedBytes(): number {
    return this.#count * (8 + 4 * NODE_WORDS);
  }

  /** Attaches the key in `slot` to `lease`, and returns its node. */
  add(lease: bigint, slot: number): number {
    const node = this.#allocate();
    this.#count += 1;
    (this.#leases[node >>> CHUNK_BITS] as BigInt64Array)[node & CHUNK_MASK] = lease;
    this.#set(node, SLOT, slot);
    const head = this.#heads.get(lease);
    if (head === undefined) {
      this.#heads.set(lease, node);
      this.#link(node, node);
    } else {
      this.#link(this.#get(head, PREVIOUS), node);
      this.#link(node, head);
    }
    return node;
  }

  remove(node: number): void {
    this.#count -= 1;
    const lease = this.leaseOf(node);
    const next = this.#get(node, NEXT);
    if (next === node) this.#heads.delete(lease);
    else {
      this.#link(this.#get(node, PREVIOUS), next);
      if (this.#heads.get(lease) === node) this.#heads.set(lease, next);
    }
    this.#set(node, NEXT, this.#free);
    this.#free = node;
  }

  leaseOf(node: number): bigint {
    return (this.#leases[node >>> CHUNK_BITS] as BigInt64Array)[node & CHUNK_MASK] as bigint;
  }

  /** The slots of the keys of `lease`. Its list must not change during the iteration. */
  *slotsOf(lease: bigint): Generator<number, void, void> {
    const head = this.#heads.get(lease);
    if (head === undefined) return;
    let node = head;
    do {
      yield this.#get(node, SLOT);
      node = this.#get(node, NEXT);
    } while (node !== head);
  }

  #link(first: number, second: number): void {
    this.#set(first, NEXT, second);
    this.#set(second, PREVIOUS, first);
  }

  #allocate(): number {
    const node = this.#free;
    if (node !== 0) {
      this.#free = this.#get(node, NEXT);
      return node;
    }
    if (this.#unused >>> CHUNK_BITS === this.#words.length) {
      this.#leases.push(new BigInt64Array(CHUNK_NODES));
      this.#words.push(new Uint32Array(CHUNK_NODES * NODE_WORDS));
    }
    return this.#unused++;
  }

  #get(node: number, field: number): number {
    const words = this.#words[node >>> CHUNK_BITS] as Uint32Array;
    return words[(node & CHUNK_MASK) * NODE_WORDS + field] as number;
  }

  #set(node: number, field: number, value: number): void {
    const words = this.#words[node >>> CHUNK_BITS] as Uint32Array;
    words[(node & CHUNK_MASK) * NODE_WORDS + field] = value;
  }
}
