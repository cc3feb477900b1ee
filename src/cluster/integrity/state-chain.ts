/**
 * The state digest: a rolling checksum of the rows that applied entries write. Members that applied
 * the same entries with the same effects have equal digests at each index. After one entry with a
 * different effect, their digests stay different.
 *
 * D(i) = D(i-1) * M + e(i) modulo 2^32, on two lanes, where e(i) is derived from the rows of entry
 * i. M is odd and thus invertible, so a difference never fades. Because the chain is linear, a
 * member that lacks its start (its store came from etcd) can adopt a peer's digest at some index
 * and carry it forward over the entries that it has applied since.
 *
 * It detects faults, not tampering. Rows enter by their CRC-32C, which catches every burst error of
 * up to 32 bits, and misses other differences once in four billion.
 *
 * See docs/internals/integrity.md.
 */
import { assert } from "#base";
import type { StateDigest } from "#wire";

/** Number of recent entries whose digests are kept: about a second under load. */
export const CHAIN_ENTRIES = 65_536;
const SLOT_MASK = CHAIN_ENTRIES - 1;

const MULTIPLIER_A = 0x9e3779b1 | 0;
const MULTIPLIER_B = 0x85ebca6b | 0;

export class StateChain {
  /**
   * Whether this member knows its state digest, and so can compare it with other members' digests.
   * It is unknown if the store has none, as when the store came from etcd.
   */
  isKnown: boolean;
  #index: number;
  #a: number;
  #b: number;
  /** Accumulators for the rows of the entry being applied. */
  #entryA = 0;
  #entryB = 0;
  readonly #indexes = new Float64Array(CHAIN_ENTRIES).fill(-1);
  readonly #ringA = new Int32Array(CHAIN_ENTRIES);
  readonly #ringB = new Int32Array(CHAIN_ENTRIES);

  /** Starts the digest chain at log index `index`. If `digest` is undefined, `isKnown` is false. */
  constructor(index: number, digest: StateDigest | undefined) {
    assert(
      digest === undefined || digest.index === index,
      "the digest must belong to the applied index",
    );
    this.#index = index;
    this.isKnown = digest !== undefined || index === 0;
    this.#a = digest?.a ?? 0;
    this.#b = digest?.b ?? 0;
    this.#remember();
  }

  get index(): number {
    return this.#index;
  }

  /** Adds a row that the entry being applied wrote or deleted. */
  row(checksum: number, bytes: number): void {
    this.#entryA = (Math.imul(this.#entryA, MULTIPLIER_B) + checksum) | 0;
    this.#entryB = (Math.imul(this.#entryB, MULTIPLIER_A) + (checksum ^ (bytes << 7))) | 0;
  }

  /** Advances the chain: all entries up to `index` are applied. */
  applied(index: number, term: number): void {
    const steps = index - this.#index;
    assert(steps > 0, "entries must be applied in order");
    const entry = spread(this.#entryA ^ Math.imul(term, MULTIPLIER_A));
    this.#a = (Math.imul(this.#a, power(MULTIPLIER_A, steps)) + entry) | 0;
    this.#b = (Math.imul(this.#b, power(MULTIPLIER_B, steps)) + (entry ^ this.#entryB)) | 0;
    this.#entryA = 0;
    this.#entryB = 0;
    this.#index = index;
    this.#remember();
  }

  get current(): StateDigest {
    return { index: this.#index, a: this.#a, b: this.#b };
  }

  /** The digest at `index`; undefined if it is no longer kept or not yet applied. */
  at(index: number): StateDigest | undefined {
    const slot = index & SLOT_MASK;
    if (this.#indexes[slot] !== index) return undefined;
    return { index, a: this.#ringA[slot] as number, b: this.#ringB[slot] as number };
  }

  /** Whether `other` matches the local digest at `other.index`; undefined if that is unknown. */
  agrees(other: StateDigest): boolean | undefined {
    if (!this.isKnown) return undefined;
    const slot = other.index & SLOT_MASK;
    if (this.#indexes[slot] !== other.index) return undefined;
    return this.#ringA[slot] === other.a && this.#ringB[slot] === other.b;
  }

  /**
   * Adopts a peer's digest at `digest.index` and carries it forward to the applied index. Returns
   * false if that index is not among the recent ones kept; the caller must then wait for another
   * digest.
   */
  adopt(digest: StateDigest): boolean {
    const slot = digest.index & SLOT_MASK;
    if (this.#indexes[slot] !== digest.index) return false;
    const steps = this.#index - digest.index;
    const missingA = (digest.a - (this.#ringA[slot] as number)) | 0;
    const missingB = (digest.b - (this.#ringB[slot] as number)) | 0;
    this.#a = (this.#a + Math.imul(missingA, power(MULTIPLIER_A, steps))) | 0;
    this.#b = (this.#b + Math.imul(missingB, power(MULTIPLIER_B, steps))) | 0;
    // Drop the digests kept for earlier indexes. They were computed before the peer's digest was
    // adopted, so they are invalid.
    this.#indexes.fill(-1);
    this.#remember();
    this.isKnown = true;
    return true;
  }

  #remember(): void {
    const slot = this.#index & SLOT_MASK;
    this.#indexes[slot] = this.#index;
    this.#ringA[slot] = this.#a;
    this.#ringB[slot] = this.#b;
  }
}

export function sameDigest(one: StateDigest, other: StateDigest): boolean {
  return one.index === other.index && one.a === other.a && one.b === other.b;
}

/** Formats a digest as 16 hex digits. */
export function formatDigest({ a, b }: StateDigest): string {
  return (a >>> 0).toString(16).padStart(8, "0") + (b >>> 0).toString(16).padStart(8, "0");
}

/** Mixes the bits of `value`, so that every bit of the result depends on every input bit. */
function spread(value: number): number {
  let mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}

function power(base: number, exponent: number): number {
  let result = 1;
  let square = base;
  for (let left = exponent; left > 0; left = Math.floor(left / 2)) {
    if (left % 2 === 1) result = Math.imul(result, square);
    square = Math.imul(square, square);
  }
  return result;
}
