/**
 * Stores each key's older revisions as a linked list, newest first. A key that was written only
 * once has no list.
 *
 * All lists share large typed arrays, so a revision takes 24 bytes and adds no work for the garbage
 * collector. Each node also has a `jump` pointer further down its list, so that finding an old
 * revision takes O(log n) steps (E. W. Myers, An applicative random-access stack, 1983).
 *
 * A node is: main f64 | sub and tombstone bit u32 | older u32 | jump u32 | depth u32. Node 0 is the
 * end of every list. Any two intervals (jump, node] are nested or disjoint.
 */
const CHUNK_BITS = 13;
const CHUNK_NODES = 1 << CHUNK_BITS;
const CHUNK_MASK = CHUNK_NODES - 1;
const NODE_FLOATS = 3;
const NODE_WORDS = 6;
const SUB = 2;
const OLDER = 3;
const JUMP = 4;
const DEPTH = 5;
const TOMBSTONE_BIT = 0x8000_0000;
const SUB_MASK = 0x7fff_ffff;

/** Result of `cut`. */
export interface Cut {
  /** First node of the list that remains; 0 = none. */
  head: number;
  /** First node of the list of dropped revisions; 0 = none. */
  dropped: number;
}

export class RevisionHistory {
  readonly #floats: Float64Array[] = [];
  readonly #words: Uint32Array[] = [];
  /** The lowest node number that has never been allocated. */
  #unused = 1;
  #free = 0;
  /** The number of revisions held. */
  count = 0;

  constructor() {
    this.#addChunk();
    // The sentinel at the end of every list is older than any revision.
    (this.#floats[0] as Float64Array)[0] = -1;
  }

  get usedBytes(): number {
    return this.count * NODE_FLOATS * 8;
  }

  main(node: number): number {
    const floats = this.#floats[node >>> CHUNK_BITS] as Float64Array;
    return floats[(node & CHUNK_MASK) * NODE_FLOATS] as number;
  }

  sub(node: number): number {
    return this.#word(node, SUB) & SUB_MASK;
  }

  isTombstone(node: number): boolean {
    return (this.#word(node, SUB) & TOMBSTONE_BIT) !== 0;
  }

  older(node: number): number {
    return this.#word(node, OLDER);
  }

  /** Puts a revision in front of the list `head`; returns the new head. */
  push(head: number, main: number, sub: number, isTombstone: boolean): number {
    const node = this.#allocate();
    const jump = this.#word(head, JUMP);
    const step = this.#word(head, DEPTH) - this.#word(jump, DEPTH);
    const nextJump = this.#word(jump, JUMP);
    const isPair = step === this.#word(jump, DEPTH) - this.#word(nextJump, DEPTH);
    const words = this.#words[node >>> CHUNK_BITS] as Uint32Array;
    const floats = this.#floats[node >>> CHUNK_BITS] as Float64Array;
    const at = (node & CHUNK_MASK) * NODE_WORDS;
    floats[(node & CHUNK_MASK) * NODE_FLOATS] = main;
    words[at + SUB] = isTombstone ? sub | TOMBSTONE_BIT : sub;
    words[at + OLDER] = head;
    words[at + JUMP] = isPair ? nextJump : head;
    words[at + DEPTH] = this.#word(head, DEPTH) + 1;
    this.count += 1;
    return node;
  }

  /** The newest revision with main <= `revision`; 0 = none. */
  find(head: number, revision: number): number {
    let node = head;
    while (this.main(node) > revision) {
      const jump = this.#word(node, JUMP);
      node = this.main(jump) > revision ? jump : this.#word(node, OLDER);
    }
    return node;
  }

  /** The oldest revision with main >= `revision`; 0 = none. */
  next(head: number, revision: number): number {
    let found = 0;
    let node = head;
    while (this.main(node) >= revision) {
      const jump = this.#word(node, JUMP);
      if (this.main(jump) < revision) found = node;
      node = found === node ? this.#word(node, OLDER) : jump;
    }
    return found;
  }

  /**
   * Detaches the revisions that a compaction at `revision` drops. A watch may start at `revision`,
   * so every change in it is kept. If there is none, the newest before it is kept, unless that is a
   * tombstone (CP-03).
   */
  cut(head: number, revision: number, result: Cut): void {
    let last = this.find(head, revision);
    while (this.main(this.older(last)) === revision) last = this.older(last);
    result.head = head;
    result.dropped = 0;
    if (last === 0) return;
    const isLastDropped = this.isTombstone(last) && this.main(last) < revision;
    const end = isLastDropped ? 0 : last;
    // Redirect skip pointers that lead to dropped revisions. All lie on the search path to `last`.
    let node = head;
    while (node !== last) {
      const jump = this.#word(node, JUMP);
      if (this.main(jump) > revision) {
        node = jump;
        continue;
      }
      this.#setWord(node, JUMP, end);
      const older = this.#word(node, OLDER);
      if (older === last) this.#setWord(node, OLDER, end);
      node = older;
    }
    if (isLastDropped) {
      if (head === last) result.head = 0;
      result.dropped = last;
      return;
    }
    result.dropped = this.#word(last, OLDER);
    this.#setWord(last, OLDER, 0);
    this.#setWord(last, JUMP, 0);
  }

  /** Makes `next` the successor of a dropped node. */
  relink(node: number, next: number): void {
    this.#setWord(node, OLDER, next);
  }

  /** Frees one node of a dropped list, and returns the next node. */
  release(node: number): number {
    const next = this.#word(node, OLDER);
    this.#setWord(node, OLDER, this.#free);
    this.#free = node;
    this.count -= 1;
    return next;
  }

  #allocate(): number {
    const node = this.#free;
    if (node !== 0) {
      this.#free = this.#word(node, OLDER);
      return node;
    }
    if (this.#unused >>> CHUNK_BITS === this.#words.length) this.#addChunk();
    return this.#unused++;
  }

  #addChunk(): void {
    const memory = new ArrayBuffer(CHUNK_NODES * NODE_FLOATS * 8);
    this.#floats.push(new Float64Array(memory));
    this.#words.push(new Uint32Array(memory));
  }

  #word(node: number, field: number): number {
    const words = this.#words[node >>> CHUNK_BITS] as Uint32Array;
    return words[(node & CHUNK_MASK) * NODE_WORDS + field] as number;
  }

  #setWord(node: number, field: number, value: number): void {
    const words = this.#words[node >>> CHUNK_BITS] as Uint32Array;
    words[(node & CHUNK_MASK) * NODE_WORDS + field] = value;
  }
}
