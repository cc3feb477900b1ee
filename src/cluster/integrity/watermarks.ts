/**
 * Tracks the highest term, vote and log index that each member is known to have made durable, and
 * checks a member's disk against them (pure).
 *
 * Watermarks only rise, so two are merged by taking the maximum of each field. An uncommitted
 * acknowledgement counts only within its term, since a later leader may overwrite the entries. A
 * committed one counts forever.
 */
import { assert } from "#base";
import type { BootRecord } from "#datadir";
import type { Watermark, BootEpoch, MemberEpoch } from "#wire";

/** What one message shows its sender to have made durable. */
export interface Promised {
  readonly term: number;
  readonly isVote?: boolean;
  /** The index acknowledged to the leader of `term`. */
  readonly match?: number;
  /** The highest acknowledged index that is also committed. */
  readonly stable?: number;
}

/** What a member has on its disk now. */
export interface DurableState {
  readonly bootEpoch: BootEpoch;
  readonly term: number;
  readonly votedTerm: number;
  readonly lastIndex: number;
}

/**
 * How a message's boot epoch compares with the sender's last known epoch. A `stale` message was
 * sent before the sender's latest restart, or by a running clone of the sender.
 */
export type EpochComparison = "known" | "new" | "stale";

/** Limit on tracked members, far above the size of any real cluster. */
export const MEMBERS_MAX = 255;

const NO_BOOT_EPOCH: BootEpoch = { epoch: 0, nonce: 0, base: 0 };
const NO_PROMISE = { term: 0, votedTerm: 0, ackTerm: 0, match: 0, stable: 0 };

export class Watermarks {
  readonly #rows = new Map<bigint, Watermark>();
  /** Set whenever a watermark changes, and reset by the code that persists them. */
  isDirty = false;
  /** Each member's watermark from before its latest restart; see `superseded`. */
  readonly #superseded = new Map<bigint, Watermark>();
  /** Members that have checked their disk against their pre-restart watermark in `#superseded`. */
  readonly #shown = new Set<bigint>();
  /** Incremented whenever a member is added or dropped, or its boot epoch changes. */
  epochsVersion = 0;

  constructor(rows: readonly Watermark[] = []) {
    for (const row of rows) this.#rows.set(row.id, row);
  }

  /**
   * Returns the highest term, vote and log index that a member is known to have made durable. All
   * are zero if nothing is known about the member.
   */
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
    assert(before === undefined || !hasFallen(before, row), "a watermark must only rise");
    if (before?.epoch !== row.epoch || before.nonce !== row.nonce) this.epochsVersion += 1;
    if (before !== undefined && row.epoch > before.epoch) {
      const isReplaced = this.#shown.delete(row.id) || !this.#superseded.has(row.id);
      if (isReplaced) this.#superseded.set(row.id, before);
    }
    this.#rows.set(row.id, row);
    this.isDirty = true;
  }

  /**
   * Returns a member's watermark from before its latest restart. `earlierLossOf` needs it because,
   * unlike the current watermark, it still has the boot epoch in which the member voted and
   * acknowledged entries.
   */
  superseded(id: bigint): Watermark | undefined {
    return this.#superseded.get(id);
  }

  /**
   * Records that the member has checked its disk against its pre-restart watermark, so its next
   * restart may overwrite that watermark.
   */
  shown(id: bigint): void {
    if (this.#rows.has(id)) this.#shown.add(id);
  }

  /**
   * Records the boot epoch (start counter) in a message from member `id`, and returns how it
   * compares with the last known epoch. If an operator has accepted that the member lost data, its
   * earlier votes and acknowledgements are forgotten.
   */
  observeEpoch(id: bigint, bootEpoch: BootEpoch): EpochComparison {
    const row = this.of(id);
    if (bootEpoch.epoch === row.epoch && bootEpoch.nonce === row.nonce) return "known";
    // A boot epoch that we learned indirectly from other peers may lack its random nonce (0). In
    // that case, do not treat a message with the same epoch number as stale.
    const isNamed = bootEpoch.epoch === row.epoch && row.nonce === 0;
    if (bootEpoch.epoch <= row.epoch && !isNamed) return "stale";
    this.#set({ ...row, ...(bootEpoch.base > row.base ? NO_PROMISE : {}), ...bootEpoch });
    return "new";
  }

  promised(id: bigint, { term, isVote = false, match = 0, stable = 0 }: Promised): void {
    const row = this.of(id);
    const isNewer =
      match > 0 && (term > row.ackTerm || (term === row.ackTerm && match > row.match));
    const votedTerm = isVote ? Math.max(term, row.votedTerm) : row.votedTerm;
    const hasRisen = isNewer || term > row.term || votedTerm > row.votedTerm || stable > row.stable;
    if (!hasRisen) return;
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

  /**
   * Records that the leader of `term` has committed the log up to `index`. This raises each
   * member's `stable` index, which is the highest committed index that the member has acknowledged.
   * The leader must do this itself, because followers do not acknowledge commits.
   */
  committed(term: number, index: number): void {
    for (const { id, ackTerm, match, stable } of this.#rows.values()) {
      if (ackTerm !== term || stable >= match) continue;
      this.promised(id, { term, stable: Math.min(match, index) });
    }
  }

  /** Merges a watermark received from a peer. Returns whether the member's boot epoch rose. */
  merge(other: Watermark): boolean {
    const row = this.of(other.id);
    const merged = merge(row, other);
    if (sameWatermark(row, merged)) return false;
    this.#set(merged);
    return merged.epoch > row.epoch;
  }

  /**
   * Raises a member's known boot epoch to the epoch that a peer reported. Returns whether it rose.
   */
  raise({ id, epoch }: MemberEpoch): boolean {
    const row = this.of(id);
    if (epoch <= row.epoch) return false;
    this.#set({ ...row, epoch, nonce: 0 });
    return true;
  }

  /** Forgets removed members. */
  forget(isGone: (id: bigint) => boolean): void {
    for (const id of this.#rows.keys()) {
      if (!isGone(id)) continue;
      this.#rows.delete(id);
      this.#superseded.delete(id);
      this.#shown.delete(id);
      this.epochsVersion += 1;
      this.isDirty = true;
    }
  }
}

/**
 * Whether a watermark has decreased. Terms and indexes may decrease if `base` has risen, which
 * means that an operator has accepted the member's data loss.
 */
function hasFallen(before: Watermark, after: Watermark): boolean {
  if (after.epoch < before.epoch) return true;
  if (after.base > before.base) return false;
  const { term, votedTerm, stable } = before;
  return (
    after.term < term ||
    after.votedTerm < votedTerm ||
    after.stable < stable ||
    acksMore(before, after)
  );
}

function acksMore(one: Watermark, other: Watermark): boolean {
  return one.ackTerm > other.ackTerm || (one.ackTerm === other.ackTerm && one.match > other.match);
}

function merge(one: Watermark, other: Watermark): Watermark {
  const later = other.epoch > one.epoch || (other.epoch === one.epoch && one.nonce === 0);
  const { epoch, nonce } = later ? other : one;
  const boot = { epoch, nonce };
  if (other.base < one.base) return { ...one, ...boot };
  if (other.base > one.base) return { ...other, ...boot };
  const acked = acksMore(other, one) ? other : one;
  return {
    ...one,
    ...boot,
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

/**
 * Checks a member's disk against its watermark. Returns the evidence of a rollback as text for
 * operators, or undefined if the disk has lost nothing.
 */
export function lossOf(durable: DurableState, watermark: Watermark): string | undefined {
  const { bootEpoch, term, votedTerm, lastIndex } = durable;
  // Ignore votes and acknowledgements from before a data loss that an operator accepted.
  const isCurrent = watermark.base >= bootEpoch.base;
  if (watermark.epoch > bootEpoch.epoch) {
    return (
      "its disk was wiped or reverted: " +
      `its start counter went back from ${watermark.epoch} to ${bootEpoch.epoch}`
    );
  }
  if (
    watermark.epoch === bootEpoch.epoch &&
    watermark.nonce !== 0 &&
    watermark.nonce !== bootEpoch.nonce
  ) {
    return (
      "its disk was wiped, reverted or cloned: " +
      `start number ${bootEpoch.epoch} also ran from another copy of the disk`
    );
  }
  if (!isCurrent) return undefined;
  if (watermark.stable > lastIndex) {
    return (
      `entries are missing: it acknowledged index ${watermark.stable}, ` +
      `but its log ends at ${lastIndex}`
    );
  }
  if (watermark.ackTerm === term && watermark.match > lastIndex) {
    return (
      `entries are missing: it acknowledged index ${watermark.match} in term ${term}, but its ` +
      `log ends at ${lastIndex}`
    );
  }
  if (watermark.term > term)
    return `it had reached Raft term ${watermark.term}, but its disk has only term ${term}`;
  if (watermark.votedTerm > votedTerm) {
    return (
      `it voted in term ${watermark.votedTerm}, ` +
      `but the last vote on its disk is from term ${votedTerm}`
    );
  }
  return undefined;
}

/**
 * Detects a disk rollback that `lossOf` misses because the member has restarted and written more
 * since. Checks the watermark against the records of the member's earlier starts, from the
 * watermark's boot epoch onward.
 */
export function earlierLossOf(
  bootEpoch: BootEpoch & { readonly boots?: readonly BootRecord[] },
  watermark: Watermark,
): string | undefined {
  if (watermark.base < bootEpoch.base) return undefined;
  for (const { epoch, nonce, lastIndex } of bootEpoch.boots ?? []) {
    if (epoch === watermark.epoch && watermark.nonce !== 0 && watermark.nonce !== nonce) {
      return (
        "its disk was wiped, reverted or cloned: " +
        `start number ${epoch} also ran from another copy of the disk`
      );
    }
    if (epoch > watermark.epoch && lastIndex < watermark.stable) {
      return (
        `entries were lost: it acknowledged index ${watermark.stable}, but at a later start its ` +
        `log ended at ${lastIndex}`
      );
    }
  }
  return undefined;
}
