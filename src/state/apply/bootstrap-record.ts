/**
 * Records whether the cluster began empty or from a restore. A member without data uses this to
 * tell its own cluster from another.
 */
import { type Backend, CLUSTER_ORIGIN } from "#backend";
import { type ClusterOrigin, parseOrigin } from "#peer-api";

/** The Raft term that a bootstrap or a restore writes. The first leader has a higher term. */
const BOOTSTRAP_TERM = 1;

export class BootstrapRecord {
  readonly #backend: Backend;
  readonly #holdsData: () => boolean;
  #origin: ClusterOrigin | undefined;

  constructor(backend: Backend, holdsData: () => boolean) {
    this.#backend = backend;
    this.#holdsData = holdsData;
    this.#origin = parseOrigin(backend.get("cluster", CLUSTER_ORIGIN)?.toString());
  }

  /** Whether the cluster began empty or restored. Undefined if nothing is applied or recorded. */
  get origin(): ClusterOrigin | undefined {
    const { index, term } = this.#backend.applied;
    if (index === 0 || term > BOOTSTRAP_TERM) return this.#origin;
    return this.#holdsData() ? "restored" : "empty";
  }

  /**
   * Saves the cluster's origin when the first elected leader's term begins. Call before applying an
   * entry of `term`.
   */
  enterTerm(term: number): void {
    if (term <= BOOTSTRAP_TERM || this.#backend.applied.term > BOOTSTRAP_TERM) return;
    this.#origin = this.origin;
    if (this.#origin !== undefined) {
      this.#backend.put("cluster", CLUSTER_ORIGIN, Buffer.from(this.#origin));
    }
  }
}
