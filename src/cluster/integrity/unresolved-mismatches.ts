/**
 * Members whose digest differed from this member's, with no majority to decide which is right. The
 * record survives restarts and loss of leadership: if this member leads again while those members
 * are unreachable, its state may still be the wrong one.
 *
 * Stored as one row of table `local`, so it goes away when the store is replaced. Each mismatch
 * takes 16 bytes, big-endian: the member ID and the first index that differed. A crash before the
 * row is durable is equivalent to a crash before the report arrived.
 */
import type { Backend } from "#backend";

/** Placeholder member ID for the unknown leader that attached a mismatching digest to an entry. */
export const SOME_LEADER = 0n;

const KEY = Buffer.from("doubts");
const ROW_BYTES = 16;

export class UnresolvedMismatches {
  /** For each peer, the first index at which its digest differed. */
  readonly #differedAt = new Map<bigint, number>();
  readonly #backend: Pick<Backend, "get" | "put" | "delete">;
  readonly #commit: () => void;

  /** Loads the mismatches stored in `backend`. `commit` makes the backend's writes durable. */
  constructor(backend: Pick<Backend, "get" | "put" | "delete">, commit: () => void) {
    this.#backend = backend;
    this.#commit = commit;
    const row = backend.get("local", KEY) ?? Buffer.alloc(0);
    for (let at = 0; at + ROW_BYTES <= row.length; at += ROW_BYTES) {
      this.#differedAt.set(row.readBigUInt64BE(at), Number(row.readBigUInt64BE(at + 8)));
    }
  }

  differs(id: bigint, index: number): void {
    if (this.#differedAt.has(id)) return;
    this.#differedAt.set(id, index);
    this.#save();
  }

  /**
   * Drops the recorded mismatch with member `id`. Call it when the member's digest matches again,
   * or when the member is found divergent or is removed.
   */
  forget(id: bigint): void {
    if (this.#differedAt.delete(id)) this.#save();
  }

  settle(isSettled: (id: bigint, index: number) => boolean): void {
    for (const [id, index] of this.#differedAt) if (isSettled(id, index)) this.forget(id);
  }

  get ids(): bigint[] {
    return [...this.#differedAt.keys()];
  }

  #save(): void {
    if (this.#differedAt.size === 0) return this.#backend.delete("local", KEY);
    const row = Buffer.alloc(this.#differedAt.size * ROW_BYTES);
    let at = 0;
    for (const [id, index] of this.#differedAt) {
      row.writeBigUInt64BE(id, at);
      row.writeBigUInt64BE(BigInt(index), at + 8);
      at += ROW_BYTES;
    }
    this.#backend.put("local", KEY, row);
    this.#commit();
  }
}
