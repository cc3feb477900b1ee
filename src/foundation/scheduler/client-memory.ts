/**
 * Shares a memory budget among clients, for what they keep open: watches, streams, connections.
 *
 * A client may take more only while it holds less than a multiple of what is still free. So a
 * client that leaks is refused while there is space left for the others, and nothing open is taken
 * away. The rule applies to each connection and to each identity, which may have many connections.
 *
 * Source: A. K. Choudhury and E. L. Hahne, Dynamic queue length thresholds, 1998.
 */
import { assert } from "#base";
import type { Clock, Logger } from "#io";
import type { Requester } from "./requester.ts";

/**
 * A connection or identity may hold up to this multiple of the free memory. With no other clients,
 * that gives a connection 80 % of the budget, and an identity 94 %.
 */
const CONNECTION_FACTOR = 4;
const IDENTITY_FACTOR = 16;
const LOG_INTERVAL_MS = 10_000;
/** How long a refusal is reported as recent. */
const RECENT_MS = 60_000;

export interface ClientMemoryOptions {
  readonly budgetBytes: number;
  /** What the budget is for, in the plural, such as "connections". */
  readonly what: string;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Pick<Logger, "warn">;
}

/** The memory of one call or connection. */
export interface Holding {
  /** Reserves `bytes`. Returns false and reserves nothing if the client has used up its share. */
  take(bytes: number): boolean;
  give(bytes: number): void;
  /** Gives back everything. Later calls of any method have no effect. */
  close(): void;
}

interface Account {
  bytes: number;
  holdingCount: number;
}

class Accounts {
  readonly #byName = new Map<string, Account>();

  open(name: string): Account {
    const account = this.#byName.get(name) ?? { bytes: 0, holdingCount: 0 };
    if (account.holdingCount === 0) this.#byName.set(name, account);
    account.holdingCount += 1;
    return account;
  }

  close(name: string, account: Account): void {
    account.holdingCount -= 1;
    if (account.holdingCount === 0) this.#byName.delete(name);
  }
}

export class ClientMemory {
  usedBytes = 0;
  readonly what: string;
  readonly #options: ClientMemoryOptions;
  readonly #identities = new Accounts();
  readonly #connections = new Accounts();
  #refused = { identity: "", atMs: Number.NEGATIVE_INFINITY };
  #logAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: ClientMemoryOptions) {
    this.#options = options;
    this.what = options.what;
  }

  /** The identity of the last client that was refused in the past minute. */
  get recentlyRefused(): string | undefined {
    const { identity, atMs } = this.#refused;
    return this.#options.clock.monotonicMs() - atMs < RECENT_MS ? identity : undefined;
  }

  /** Reserves `firstBytes`, or returns undefined if refused. The caller must close the result. */
  open({ identity, peer: { address } }: Requester, firstBytes: number): Holding | undefined {
    const client = this.#identities.open(identity);
    const connection = this.#connections.open(address);
    let heldBytes = 0;
    let isClosed = false;
    const add = (bytes: number): void => {
      heldBytes += bytes;
      client.bytes += bytes;
      connection.bytes += bytes;
      this.usedBytes += bytes;
      assert(heldBytes >= 0, "a holding must not give back more than it took");
    };
    const holding: Holding = {
      take: (bytes) => {
        if (isClosed) return false;
        const freeBytes = this.#options.budgetBytes - this.usedBytes - bytes;
        const fits =
          connection.bytes + bytes <= CONNECTION_FACTOR * freeBytes &&
          client.bytes + bytes <= IDENTITY_FACTOR * freeBytes;
        if (fits) add(bytes);
        else this.#noteRefusal(identity, address, client.bytes);
        return fits;
      },
      give: (bytes) => {
        if (!isClosed) add(-bytes);
      },
      close: () => {
        if (isClosed) return;
        isClosed = true;
        add(-heldBytes);
        this.#identities.close(identity, client);
        this.#connections.close(address, connection);
      },
    };
    if (holding.take(firstBytes)) return holding;
    holding.close();
    return undefined;
  }

  #noteRefusal(identity: string, address: string, heldBytes: number): void {
    const { clock, logger, budgetBytes, what } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#refused = { identity, atMs: nowMs };
    if (nowMs < this.#logAtMs) return;
    this.#logAtMs = nowMs + LOG_INTERVAL_MS;
    logger.warn(
      `refusing further ${what} of a client that has used up its share of the memory for them; ` +
        "fix the client if it leaks them, or raise the memory limit",
      {
        client: identity,
        "remote-addr": address,
        "client-bytes": heldBytes,
        "all-clients-bytes": this.usedBytes,
        "limit-bytes": budgetBytes,
      },
    );
  }
}
