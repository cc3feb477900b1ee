/** Tracks the clients that still connect without the cluster secret during --tls-transition. */
import type { Clock, Logger } from "#io";

/** A client is still reported for this long after its last connection has closed. */
export const RECENT_MS = 30_000;
/** The most addresses to remember. Beyond this, addresses without a connection are forgotten. */
const ADDRESSES_MAX = 1_000;

interface ClientSocket {
  readonly remoteAddress?: string | undefined;
  once(event: "close", listener: () => void): unknown;
}

export class OldClients {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #logger: Pick<Logger, "info">;
  readonly #seen = new Map<string, { open: number; closedAtMs: number }>();

  constructor(clock: Pick<Clock, "monotonicMs">, logger: Pick<Logger, "info">) {
    this.#clock = clock;
    this.#logger = logger;
  }

  readonly add = (socket: ClientSocket): void => {
    const address = socket.remoteAddress?.replace(/^::ffff:/, "");
    if (address === undefined) return;
    const use = this.#seen.get(address) ?? this.#remember(address);
    use.open += 1;
    socket.once("close", () => {
      use.open -= 1;
      use.closedAtMs = this.#clock.monotonicMs();
    });
  };

  #remember(address: string): { open: number; closedAtMs: number } {
    if (this.#seen.size >= ADDRESSES_MAX) {
      for (const [other, { open }] of this.#seen) if (open === 0) this.#seen.delete(other);
    }
    const use = { open: 0, closedAtMs: 0 };
    this.#seen.set(address, use);
    this.#logger.info("a client connected without the cluster secret", { "remote-addr": address });
    return use;
  }

  addresses(): string[] {
    const sinceMs = this.#clock.monotonicMs() - RECENT_MS;
    return [...this.#seen]
      .filter(([, { open, closedAtMs }]) => open > 0 || closedAtMs > sinceMs)
      .map(([address]) => address);
  }
}
