/**
 * The gate that prevents accidental loss of writes. Code that moves a member's data aside, installs
 * a store or starts a new timeline needs a `Permit`, which only this file can create. Pure.
 *
 * 1. Data may be replaced only by data that holds its writes, or records them as discarded.
 * 2. A new timeline must hold the writes of all reachable hosts and backups, except those that an
 *    operator was shown and agreed to discard.
 * 3. An operator's consent applies to specific writes, and never extends to later writes.
 * 4. If two lineages cannot be compared, the caller must specify the outcome.
 * 5. A permit records which data it covers, and code that moves data must call `assertCovers`.
 */
import { assert } from "#base";
import { coverage, spansToDiscard } from "./compare.ts";
import { EMPTY_LINEAGE, type Lineage, type LineageSpan } from "./lineage.ts";

class Permit {
  readonly #covered: readonly (Lineage | undefined)[];
  /**
   * The runs of writes that an operator agreed to discard. The caller must record them in the
   * lineage of the data that is kept, with `withDecision`.
   */
  readonly waived: readonly LineageSpan[];
  /** Whether acknowledged writes are discarded. Such data is never deleted by automation. */
  readonly losesWrites: boolean;

  constructor(
    covered: readonly (Lineage | undefined)[],
    losesWrites: boolean,
    waived: readonly LineageSpan[] = [],
  ) {
    this.#covered = covered;
    this.losesWrites = losesWrites;
    this.waived = waived;
  }

  /**
   * Asserts that this permit covers the data about to be moved. `data` is the lineage of that data,
   * or undefined if it cannot be read.
   */
  assertCovers(data: Lineage | undefined): void {
    const mark = data?.spans.at(-1);
    const isCovered = this.#covered.some((one) => coverage(one, data) !== "lacks");
    assert(mark === undefined || isCovered, "a permit covers the data that is moved", mark);
  }
}
export type { Permit };

/**
 * Returns a permit to replace the data `own` with `successor`, or undefined if that would lose
 * writes without consent. `ifUnknown` decides if the two cannot be compared; pass "allow" only with
 * other evidence, such as a decision by Raft or an operator.
 */
export function permitToDiscard(
  own: Lineage | undefined,
  successor: Lineage | undefined,
  ifUnknown: "allow" | "refuse",
): Permit | undefined {
  const found = coverage(successor, own);
  if (found === "holds" || found === "discarded")
    return new Permit([own, successor], found === "discarded");
  const isAllowed = found === "unknown" && ifUnknown === "allow";
  return isAllowed ? new Permit([own, successor], false) : undefined;
}

/**
 * Returns a permit that does not allow discarding any known write. Use it for a member that never
 * stored a write, or whose files are unreadable.
 */
export function permitWithoutData(): Permit {
  return new Permit([EMPTY_LINEAGE], false);
}

/**
 * Returns a permit to move data aside after the caller has saved its lineage (the record of which
 * writes it holds) elsewhere. The writes are not discarded yet: replacing the member later requires
 * another permit, which is checked against the saved lineage.
 */
export function permitOnRecord(recorded: Lineage | undefined): Permit {
  return new Permit([recorded], false);
}

/**
 * Returns a permit to make `own` the cluster's timeline, or undefined if that would lose writes
 * without consent. `reachable` are the lineages of the cluster's other hosts and backups, and
 * `shown` are the lineages whose writes an operator has agreed to discard.
 */
export function permitToBegin(
  own: Lineage | undefined,
  reachable: readonly (Lineage | undefined)[],
  shown: readonly Lineage[] = [],
): Permit | undefined {
  const lacked = reachable.filter((other) => coverage(own, other) === "lacks");
  const isShown = (other: Lineage | undefined): boolean =>
    shown.some((one) => coverage(one, other) === "holds");
  return lacked.every(isShown) ? permitByConsent(own, shown) : undefined;
}

/** Like `permitToBegin`, when the operator was shown every reachable host and backup. */
export function permitByConsent(own: Lineage | undefined, shown: readonly Lineage[]): Permit {
  const waived = own === undefined ? [] : spansToDiscard(own, shown);
  return new Permit([own, ...shown], waived.length > 0, waived);
}

/** A permit to restore a single snapshot file, where there is no host or backup to compare with. */
export function permitToBeginAlone(): Permit {
  return new Permit([], false);
}
