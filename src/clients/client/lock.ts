import { Contender, failureOf, refusal, type WaitOptions, withSession } from "./contender.ts";
import { LOCK } from "./option-rules.ts";
import type { RecipeClient } from "./recipe-client.ts";
import type { Session } from "./session.ts";
import type { Bytes, ResponseHeader } from "./types.ts";

/** Options of {@link Client.lock}. */
export interface LockOptions extends WaitOptions {
  /** Does not wait: rejects with the error `Locked` if the lock is taken. */
  readonly tryOnly?: boolean | undefined;
}

/**
 * A held lock. It depends on the session's lease: once `lost` is aborted, another client may hold
 * it. To fence a write, compare the `createRevision` of `key` with `revision` in its transaction.
 */
export class Lock {
  readonly #contender: Contender;
  readonly #lost: AbortSignal;
  readonly #endTurn: () => void;

  /** @internal Use `Client.lock`. */
  constructor(contender: Contender, endTurn: () => void) {
    this.#contender = contender;
    this.#endTurn = endTurn;
    this.#lost = contender.watchForLoss();
  }

  /** @internal Use `Client.lock`. */
  static async acquire(
    client: RecipeClient,
    session: Session,
    name: Bytes,
    options: LockOptions,
  ): Promise<Lock> {
    LOCK.check(options);
    const contender = new Contender(client, session, name);
    const signal = withSession(session, options);
    if (options.tryOnly === true && session.isTaken(contender.key)) throw refusal("Locked");
    const endTurn = await session.takeTurn(contender.key, signal).catch((error: unknown) => {
      throw failureOf(session, error);
    });
    try {
      await contender.acquire(undefined, options);
    } catch (error) {
      endTurn();
      throw error;
    }
    return new Lock(contender, endTurn);
  }

  /** The holder's key: the lock's name, a slash, and the lease ID in hexadecimal. */
  get key(): Buffer {
    return this.#contender.key;
  }

  /** The key's create revision. It rises with each holder, so it serves as a fencing token. */
  get revision(): number {
    return this.#contender.revision;
  }

  /** The session that holds the lock. */
  get session(): Session {
    return this.#contender.session;
  }

  /** Aborted when the lock may be lost, other than by `unlock` or by ending its session. */
  get lost(): AbortSignal {
    return this.#lost;
  }

  /**
   * Releases the lock by deleting its key. The session stays open. If this rejects because of an
   * outage, the client releases the lock once the cluster is back.
   */
  unlock(): Promise<ResponseHeader> {
    return this.#contender.release(this.#endTurn);
  }
}
