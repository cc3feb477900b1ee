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
  /** Bytes logged per client. Each entry costs a line, so the total budget bounds this map. */
  readonly #spent = new Map<string, number>();
  readonly #suppressedByClient = new Map<string, number>();
  #totalBytes = 0;
  #suppressed = 0;

  constructor(clientBytesMax: number, totalBytesMax: number) {
    this.#clientBytesMax = clientBytesMax;
    this.#totalBytesMax = totalBytesMax;
  }

  /** Calls `write` if `client` has budget left. `write` returns the number of bytes to charge. */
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

  /** Starts the next period. Returns a summary of what this one suppressed, if anything. */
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
