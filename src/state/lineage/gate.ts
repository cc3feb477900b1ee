/**
 * The gate. Whatever moves a member's data aside, installs a store or begins a history takes a
 * `Permit`, and only this file makes one. Pure.
 *
 * 1. Data is given up only for a side that holds its writes, or has waived them.
 * 2. A new history holds all writes in sight, or waives those that an operator was shown.
 * 3. Consent names writes, and never extends to later ones.
 * 4. Where nothing can be compared, the caller must say what happens.
 * 5. A permit names the data that it covers, and whatever moves data asserts that.
 */
import { assert } from "#base";
import { coverage, spansToDiscard } from "./compare.ts";
import { EMPTY_LINEAGE, type Lineage, type LineageSpan } from "./lineage.ts";

class Permit {
  readonly #covered: readonly (Lineage | undefined)[];
  /** What a new history must record with `withDecision`. */
  readonly waived: readonly LineageSpan[];
  /** Whether acknowledged writes are given up. Such data is never deleted by automation. */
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

  /** `data` is what is about to be moved. Undefined if it cannot be read. */
  assertCovers(data: Lineage | undefined): void {
    const mark = data?.spans.at(-1);
    const isCovered = this.#covered.some((one) => coverage(one, data) !== "lacks");
    assert(mark === undefined || isCovered, "a permit covers the data that is moved", mark);
  }
}
export type { Permit };

/**
 * Allows giving up the data `own` for that of `successor`. `ifUnknown` applies if the two cannot be
 * compared: "allow" needs other evidence, such as Raft's or an operator's decision. `shown` is the
 * data of which an operator has said that it may go.
 */
export function permitToDiscard(
  own: Lineage | undefined,
  successor: Lineage | undefined,
  ifUnknown: "allow" | "refuse",
  shown?: Lineage,
): Permit | undefined {
  const found = coverage(successor, own);
  if (found === "holds" || found === "discarded")
    return new Permit([own, successor], found === "discarded");
  if (found === "unknown" && ifUnknown === "allow") return new Permit([own, successor], false);
  const isShown = shown !== undefined && coverage(shown, own) === "holds";
  return isShown ? new Permit([shown], true) : undefined;
}

/** Covers no write: for a member that has never stored anything, or files that cannot be read. */
export function permitWithoutData(): Permit {
  return new Permit([EMPTY_LINEAGE], false);
}

/** For data whose lineage stays on record, and must pass the gate before the member is replaced. */
export function permitOnRecord(recorded: Lineage | undefined): Permit {
  return new Permit([recorded], false);
}

/**
 * Allows making `own` the cluster's history. `inSight` are the lineages of the cluster's other
 * hosts and backups, and `shown` those whose writes an operator has agreed to give up.
 */
export function permitToBegin(
  own: Lineage | undefined,
  inSight: readonly (Lineage | undefined)[],
  shown: readonly Lineage[] = [],
): Permit | undefined {
  const lacked = inSight.filter((other) => coverage(own, other) === "lacks");
  const isShown = (other: Lineage | undefined): boolean =>
    shown.some((one) => coverage(one, other) === "holds");
  return lacked.every(isShown) ? permitByConsent(own, shown) : undefined;
}

/** As `permitToBegin`, where the operator was shown all that is in sight. */
export function permitByConsent(own: Lineage | undefined, shown: readonly Lineage[]): Permit {
  const waived = own === undefined ? [] : spansToDiscard(own, shown);
  return new Permit([own], waived.length > 0, waived);
}

/** For the restore of a snapshot file, from which no host and no other backup is in sight. */
export function permitToBeginAlone(): Permit {
  return new Permit([], false);
}
