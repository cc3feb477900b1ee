/**
 * How the cluster began, and which --initial-cluster-token values its members were started with.
 * A member without data reads both from its peers to tell its own cluster from another one.
 */
import { type Backend, CLUSTER_ORIGIN, CLUSTER_TOKENS } from "#backend";
import { type ClusterOrigin, parseOrigin } from "#io";

/** How many cluster tokens are kept. Beyond that, the least recently published is dropped. */
const TOKENS_MAX = 16;
const TOKEN_ID = /^[0-9a-f]{1,16}$/;
/** Bootstraps and restores both write term 1, so the first leader has a later one. */
const BOOTSTRAP_TERM = 1;

export class BootstrapRecord {
  readonly #backend: Backend;
  readonly #holdsData: () => boolean;
  #origin: ClusterOrigin | undefined;
  #tokenIds: readonly string[];

  constructor(backend: Backend, holdsData: () => boolean) {
    this.#backend = backend;
    this.#holdsData = holdsData;
    this.#origin = parseOrigin(backend.get("cluster", CLUSTER_ORIGIN)?.toString());
    this.#tokenIds = backend.get("cluster", CLUSTER_TOKENS)?.toString().split(",") ?? [];
  }

  /** Whether the cluster began empty or restored. Undefined if nothing is applied or recorded. */
  get origin(): ClusterOrigin | undefined {
    const { index, term } = this.#backend.applied;
    if (index === 0 || term > BOOTSTRAP_TERM) return this.#origin;
    return this.#holdsData() ? "restored" : "empty";
  }

  get tokenIds(): readonly string[] {
    return this.#tokenIds;
  }

  /** Call before applying an entry of `term`. Saves how the cluster began at its first election. */
  enterTerm(term: number): void {
    if (term <= BOOTSTRAP_TERM || this.#backend.applied.term > BOOTSTRAP_TERM) return;
    this.#origin = this.origin;
    if (this.#origin !== undefined) {
      this.#backend.put("cluster", CLUSTER_ORIGIN, Buffer.from(this.#origin));
    }
  }

  addToken(tokenId: string): void {
    if (!TOKEN_ID.test(tokenId) || this.#tokenIds.at(-1) === tokenId) return;
    const others = this.#tokenIds.filter((known) => known !== tokenId);
    this.#tokenIds = [...others, tokenId].slice(-TOKENS_MAX);
    this.#backend.put("cluster", CLUSTER_TOKENS, Buffer.from(this.#tokenIds.join(",")));
  }
}
