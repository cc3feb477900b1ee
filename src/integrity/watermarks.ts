/**
 * What the members of a cluster are known to have promised, and whether one of them still has it on
 * its disk (pure).
 *
 * A floor is a set of facts of the past that only grow; so what several members know is merged by
 * taking the higher of each. An acknowledgement alone may be taken back by a leader of a later
 * term, and counts only in its own; what was acknowledged and is committed counts for ever.
 */
import type { BootRecord } from "../datadir/index.ts";
import type { Watermark, BootEpoch, MemberEpoch } from "../wire/index.ts";

/** A promise that was seen; what is missing was not part of it. */
export interface Promised {
  readonly term: number;
  readonly isVote?: boolean;
  /** Acknowledged to the leader of `term`. */
  readonly match?: number;
  /** Of it, what is committed. */
  readonly stable?: number;
}

/** What a member has on its disk now. */
export interface Holdings {
  readonly life: BootEpoch;
  readonly term: number;
  readonly votedTerm: number;
  readonly lastIndex: number;
}

/** A message of another life of its sender: of an earlier one, or of a copy that runs as well. */
export type Sighting = "known" | "new" | "stale";

/** Of whom something is kept. Beyond: those that come are not members of any real cluster. */
export const MEMBERS_MAX = 255;

const NO_BOOT_EPOCH: BootEpoch = { epoch: 0, nonce: 0, base: 0 };
const NO_PROMISE = { term: 0, votedTerm: 0, ackTerm: 0, match: 0, stable: 0 };

export class Watermarks {
  readonly #rows = new Map<bigint, Watermark>();
  /** Something changed since it was last set to false. */
  isDirty = false;
  /** Counts up whenever a member turns out to have been started with its loss accepted. */
  acceptedLosses = 0;
  /** For each member, its row as it was before its epoch rose; see `superseded`. */
  readonly #superseded = new Map<bigint, Watermark>();
  /** Members that have been shown their superseded row. */
  readonly #shown = new Set<bigint>();
  /** Counts up with each change of who is known, and in which life. */
  livesVersion = 0;

  constructor(rows: readonly Watermark[] = []) {
    for (const row of rows) this.#rows.set(row.id, row);
  }

  /** Of a member that nothing is known of: one that says so. */
  of(id: bigint): Watermark {
    return this.#rows.get(id) ?? { id, ...NO_BOOT_EPOCH, ...NO_PROMISE };
  }

  all(): Watermark[] {
    return [...this.#rows.values()];
  }

  epochs(): MemberEpoch[] {
    return this.all().map(({ id, epoch }) => ({ id, epoch }));
  }

  #set(row: Watermark): void {
    const before = this.#rows.get(row.id);
    if (before === undefined && this.#rows.size >= MEMBERS_MAX) return;
    if (before?.epoch !== row.epoch || before.nonce !== row.nonce) this.livesVersion += 1;
    if (row.base > (before?.base ?? 0)) this.acceptedLosses += 1;
    if (before !== undefined && row.epoch > before.epoch) {
      const isReplaced = this.#shown.delete(row.id) || !this.#superseded.has(row.id);
      if (isReplaced) this.#superseded.set(row.id, before);
    }
    this.#rows.set(row.id, row);
    this.isDirty = true;
  }

  /**
   * What was known of a member before its later epochs were. Only this row still says in which
   * epoch the promises were made, which `earlierLossOf` needs.
   */
  superseded(id: bigint): Watermark | undefined {
    return this.#superseded.get(id);
  }

  /** The member has checked itself against `superseded(id)`, so a newer row may take its place. */
  shown(id: bigint): void {
    if (this.#rows.has(id)) this.#shown.add(id);
  }

  /** A member speaks. Promises from before the base of its life are forgotten. */
  sighted(id: bigint, life: BootEpoch): Sighting {
    const row = this.of(id);
    if (life.epoch === row.epoch && life.nonce === row.nonce) return "known";
    // Told by others already, without its nonce.
    const isNamed = life.epoch === row.epoch && row.nonce === 0;
    if (life.epoch <= row.epoch && !isNamed) return "stale";
    this.#set({ ...row, ...(life.base > row.base ? NO_PROMISE : {}), ...life });
    return "new";
  }

  promised(id: bigint, { term, isVote = false, match = 0, stable = 0 }: Promised): void {
    const row = this.of(id);
    const isNewer =
      match > 0 && (term > row.ackTerm || (term === row.ackTerm && match > row.match));
    const votedTerm = isVote ? Math.max(term, row.votedTerm) : row.votedTerm;
    const isNews = isNewer || term > row.term || votedTerm > row.votedTerm || stable > row.stable;
    if (!isNews) return;
    this.#set({
      id,
      epoch: row.epoch,
      nonce: row.nonce,
      base: row.base,
      term: Math.max(term, row.term),
      votedTerm,
      ackTerm: isNewer ? term : row.ackTerm,
      match: isNewer ? match : row.match,
      stable: Math.max(stable, row.stable),
    });
  }

  /** What another member knows of a third one. Whether that has a later life than was known. */
  merge(other: Watermark): boolean {
    const row = this.of(other.id);
    const merged = merge(row, other);
    if (sameWatermark(row, merged)) return false;
    this.#set(merged);
    return merged.epoch > row.epoch;
  }

  /** As merge, when nothing but the epoch is told. */
  raise({ id, epoch }: MemberEpoch): boolean {
    const row = this.of(id);
    if (epoch <= row.epoch) return false;
    this.#set({ ...row, epoch, nonce: 0 });
    return true;
  }

  /** Forgets members that are no more. */
  forget(isGone: (id: bigint) => boolean): void {
    for (const id of this.#rows.keys()) {
      if (!isGone(id)) continue;
      this.#rows.delete(id);
      this.#superseded.delete(id);
      this.#shown.delete(id);
      this.livesVersion += 1;
      this.isDirty = true;
    }
  }
}

function merge(one: Watermark, other: Watermark): Watermark {
  const later = other.epoch > one.epoch || (other.epoch === one.epoch && one.nonce === 0);
  const { epoch, nonce } = later ? other : one;
  const life = { epoch, nonce };
  if (other.base < one.base) return { ...one, ...life };
  if (other.base > one.base) return { ...other, ...life };
  const acked =
    other.ackTerm > one.ackTerm || (other.ackTerm === one.ackTerm && other.match > one.match)
      ? other
      : one;
  return {
    ...one,
    ...life,
    term: Math.max(one.term, other.term),
    votedTerm: Math.max(one.votedTerm, other.votedTerm),
    ackTerm: acked.ackTerm,
    match: acked.match,
    stable: Math.max(one.stable, other.stable),
  };
}

function sameWatermark(one: Watermark, other: Watermark): boolean {
  return (
    one.epoch === other.epoch &&
    one.nonce === other.nonce &&
    one.base === other.base &&
    one.term === other.term &&
    one.votedTerm === other.votedTerm &&
    one.ackTerm === other.ackTerm &&
    one.match === other.match &&
    one.stable === other.stable
  );
}

/** Why a member with `holdings` cannot be all that made the promises of `floor`; for operators. */
export function lossOf(holdings: Holdings, floor: Watermark): string | undefined {
  const { life, term, votedTerm, lastIndex } = holdings;
  // Promises that an operator took back.
  const isCurrent = floor.base >= life.base;
  if (floor.epoch > life.epoch) {
    return `peers saw boot epoch ${floor.epoch}, its local epoch is ${life.epoch}`;
  }
  if (floor.epoch === life.epoch && floor.nonce !== 0 && floor.nonce !== life.nonce) {
    return `boot epoch ${life.epoch} was used twice, by two copies of its disk`;
  }
  if (!isCurrent) return undefined;
  if (floor.stable > lastIndex) {
    return `it acknowledged index ${floor.stable}, but its log ends at ${lastIndex}`;
  }
  if (floor.ackTerm === term && floor.match > lastIndex) {
    return `it acknowledged index ${floor.match} in term ${term}, but its log ends at ${lastIndex}`;
  }
  if (floor.term > term) return `peers saw term ${floor.term}, its local term is ${term}`;
  if (floor.votedTerm > votedTerm) {
    return `it voted in term ${floor.votedTerm}, but its last recorded vote is in term ${votedTerm}`;
  }
  return undefined;
}

/**
 * As `lossOf`, for a rollback that later restarts and writes have covered up: compares `floor` with
 * the member's starts. The promises of `floor` were all made in its epoch or before.
 */
export function earlierLossOf(
  life: BootEpoch & { readonly boots?: readonly BootRecord[] },
  floor: Watermark,
): string | undefined {
  if (floor.base < life.base) return undefined;
  for (const { epoch, nonce, lastIndex } of life.boots ?? []) {
    if (epoch === floor.epoch && floor.nonce !== 0 && floor.nonce !== nonce) {
      return `boot epoch ${epoch} was used twice, by two copies of its disk`;
    }
    if (epoch > floor.epoch && lastIndex < floor.stable) {
      return `it acknowledged index ${floor.stable}, but later started with its log ending at ${lastIndex}`;
    }
  }
  return undefined;
}
