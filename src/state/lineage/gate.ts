/**
 * The gate. Whatever moves a member's data aside, installs a store or begins a history takes a
 * `Permit`, and only this file makes one. Pure.
 *
 * 1. Data is given up only for a side that holds its writes, or has waived them.
 * 2. A new history holds all writes in sight, or waives those that an operator was shown.
 * 3. Consent names writes, and never extends to later ones.
 * 4. Where nothing can be compared, the caller's own rules decide, as they did up to 0.5.0.
 */
import { coverage, spansToWaive } from "./compare.ts";
import type { Lineage, Span } from "./lineage.ts";

class Permit {
  readonly #waived: readonly Span[];
  /** Whether acknowledged writes are given up. Such data is never deleted by automation. */
  readonly losesWrites: boolean;

  constructor(losesWrites: boolean, waived: readonly Span[] = []) {
    this.losesWrites = losesWrites;
    this.#waived = waived;
  }

  /** What a new history must record with `withDecision`. */
  get waived(): readonly Span[] {
    return this.#waived;
  }
}
export type { Permit };

/**
 * Allows giving up the data `own` for that of `heir`. `shown` is the data of which an operator has
 * said that it may go.
 */
export function permitToGiveUp(
  own: Lineage | undefined,
  heir: Lineage | undefined,
  shown?: Lineage,
): Permit | undefined {
  const found = coverage(heir, own);
  if (found !== "lacks") return new Permit(found === "waived");
  return shown !== undefined && coverage(shown, own) === "holds" ? new Permit(true) : undefined;
}

/** For a member that has never stored anything, or whose store or WAL cannot be read. */
export function permitWithoutData(): Permit {
  return new Permit(false);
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
  const waived = own === undefined ? [] : spansToWaive(own, shown);
  return new Permit(waived.length > 0, waived);
}

/** For the restore of a snapshot file, from which no host and no other backup is in sight. */
export function permitToBeginAlone(): Permit {
  return new Permit(false);
}
