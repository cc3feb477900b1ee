import { limitArguments, optionsReader, readFlag } from "./arguments.ts";
import { Contender, failureOf, refusal, withSession } from "./contender.ts";
import { readWaitOptions, WAIT } from "./option-rules.ts";
import { within } from "./patterns/context.ts";
import type { RecipeClient } from "./recipe-client.ts";
import type { Session } from "./session.ts";
import type { Compare, ResponseHeader, WaitOptions } from "./types.ts";

/** Options of {@link Client.lock}. */
export interface LockOptions extends WaitOptions {
  /** Does not wait: rejects with the error `Locked` if the lock is taken. */
  readonly tryOnly?: boolean | undefined;
}

export const readLockOptions = optionsReader<LockOptions>({ ...WAIT, tryOnly: readFlag });

/**
 * A held lock. It depends on the session's lease: once `lost` is aborted, another client may hold
 * it. Pass its `fence` to the writes that must not happen after that.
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
  static acquire(
    client: RecipeClient,
    session: Session,
    name: Buffer,
    options: LockOptions,
  ): Promise<Lock> {
    const { tryOnly } = options;
    const contender = new Contender(client, session, name);
    const acquire = async (signal: AbortSignal): Promise<Lock> => {
      if (tryOnly === true && session.isTaken(contender.key)) throw refusal("Locked");
      const endTurn = await session
        .takeTurn(contender.key, withSession(session, signal))
        .catch((error: unknown) => {
          throw failureOf(session, error);
        });
      try {
        await contender.acquire(undefined, { signal, tryOnly });
      } catch (error) {
        endTurn();
        throw error;
      }
      return new Lock(contender, endTurn);
    };
    const awaited = `the lock "${String(name)}"`;
    return within(client.core, options, awaited, acquire, (late) => late.unlock());
  }

  /** The holder's key: the lock's name, a slash, and the lease ID in hexadecimal. */
  get key(): Buffer {
    return this.#contender.key;
  }

  /** The key's create revision. It rises with each holder, so it serves as a fencing token. */
  get revision(): number {
    return this.#contender.revision;
  }

  /** A condition that is true only while this lock is held, for the `fence` option of a write. */
  get fence(): Compare {
    return this.#contender.fence;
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
   * outage or its signal, the client releases the lock once it can.
   */
  async unlock(options?: WaitOptions): Promise<ResponseHeader> {
    return await this.#contender.release(readWaitOptions(options, "lock.unlock"), this.#endTurn);
  }

  /** Releases the lock at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.unlock();
  }
}

limitArguments("lock", Lock.prototype);
