/**
 * Limits the bytes that denials may add to the log in one period, for each client and in total, so
 * that a flood of them cannot rotate older audit lines away. Denials beyond that are only counted.
 */
import type { AuditLineFields } from "#feature";

/** The maximum number of clients that a summary lists by name. */
const NAMED_CLIENTS_MAX = 20;

export class DenialBudget {
  readonly #clientBytesMax: number;
  readonly #totalBytesMax: number;
  /**
   * Bytes logged per client in this period. A client is added only when a line is logged for it, so
   * the total budget also limits the size of this map.
   */
  readonly #spent = new Map<string, number>();
  readonly #suppressedByClient = new Map<string, number>();
  #totalBytes = 0;
  #suppressed = 0;

  constructor(clientBytesMax: number, totalBytesMax: number) {
    this.#clientBytesMax = clientBytesMax;
    this.#totalBytesMax = totalBytesMax;
  }

  /**
   * Calls `write` if both `client` and the log as a whole have budget left, and returns whether it
   * did. `write` must return the number of bytes that it logged.
   */
  spend(client: string, write: () => number): boolean {
    const spent = this.#spent.get(client) ?? 0;
    if (spent < this.#clientBytesMax && this.#totalBytes < this.#totalBytesMax) {
      const bytes = write();
      this.#spent.set(client, spent + bytes);
      this.#totalBytes += bytes;
      return true;
    }
    this.#suppressed += 1;
    const counts = this.#suppressedByClient;
    if (counts.has(client) || counts.size < NAMED_CLIENTS_MAX) {
      counts.set(client, (counts.get(client) ?? 0) + 1);
    }
    return false;
  }

  /** Starts a new period. Returns a summary of the denials suppressed in the old period, if any. */
  reset(): AuditLineFields | undefined {
    const summary = {
      count: this.#suppressed,
      clients: Object.fromEntries(this.#suppressedByClient),
    };
    this.#spent.clear();
    this.#suppressedByClient.clear();
    this.#totalBytes = 0;
    this.#suppressed = 0;
    return summary.count === 0 ? undefined : summary;
  }
}
