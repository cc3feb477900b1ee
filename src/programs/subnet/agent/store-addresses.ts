/**
 * Resolves the store's endpoints to IP addresses. The agent avoids subnets and routes that cover
 * these addresses, since they would cut it off from the store.
 */
import type { Ports } from "./ports.ts";

const REFRESH_MS = 30_000;
const RETRY_MS = 1_000;

export class StoreAddresses {
  readonly #ports: Ports;
  readonly #byName = new Map<string, readonly string[]>();
  /** When the last finished round of lookups began. */
  #lookedUpMs = -Infinity;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  get all(): string[] {
    return [...this.#byName.values()].flat();
  }

  /**
   * Whether there is no point in waiting for more lookups. That is so if every name has resolved.
   * It is also so if the lookups were tried after `reachedMs`, a time at which the store was
   * reachable and the network therefore worked.
   */
  isKnown(reachedMs: number): boolean {
    return this.#isComplete || this.#lookedUpMs >= reachedMs;
  }

  /**
   * Looks up the endpoints' names, and returns the delay before the next refresh. If a lookup
   * fails, the name keeps its previous addresses.
   */
  async refresh(): Promise<number> {
    const { resolver, clock, log } = this.#ports;
    const startMs = clock.monotonicMs();
    const lookUp = async (name: string): Promise<void> => {
      try {
        this.#byName.set(name, await resolver.lookUp(name));
      } catch (error) {
        log.debug(`cannot resolve ${name}`, { error });
      }
    };
    await Promise.all(resolver.storeHosts.map(lookUp));
    this.#lookedUpMs = startMs;
    return this.#isComplete ? REFRESH_MS : RETRY_MS;
  }

  get #isComplete(): boolean {
    return this.#ports.resolver.storeHosts.every((name) => this.#byName.has(name));
  }
}
