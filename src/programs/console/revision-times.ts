/**
 * Tells when a revision was written. The store records no times, so this remembers which revision
 * was current whenever the console looked.
 */
import type { ChangeView } from "./api.ts";

/** If exceeded: the older half is forgotten. It lasts for days while no page is open. */
const SIGHTINGS_MAX = 40_000;
/** A lower revision within this time is a late response. After it, the cluster was restored. */
const LATE_MS = 10_000;

export class RevisionTimes {
  #sightings: { readonly revision: number; readonly firstMs: number; lastMs: number }[] = [];

  /** Records that `revision` was current at some time between `askedMs` and `answeredMs`. */
  note(revision: number, askedMs: number, answeredMs: number): void {
    const last = this.#sightings.at(-1);
    if (last?.revision === revision) {
      last.lastMs = Math.max(last.lastMs, askedMs);
      return;
    }
    if (last !== undefined && revision < last.revision) {
      if (askedMs < last.firstMs + LATE_MS) return;
      this.#sightings = [];
    }
    this.#sightings.push({ revision, firstMs: answeredMs, lastMs: askedMs });
    if (this.#sightings.length > SIGHTINGS_MAX) this.#sightings.splice(0, SIGHTINGS_MAX / 2);
  }

  timeOf(revision: number): ChangeView["time"] {
    const at = this.#sightings.findLastIndex((one) => one.revision < revision);
    const [before, after] = [this.#sightings[at], this.#sightings[at + 1]];
    return after && { afterMs: before?.lastMs, beforeMs: after.firstMs };
  }
}
