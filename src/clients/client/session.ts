import { onAbort, unlessCancelled } from "./abort.ts";
import {
  limitArguments,
  optionsReader,
  reader,
  readId,
  readPositive,
  refuseTogether,
} from "./arguments.ts";
import type { Claim } from "./claim.ts";
import { isRefusal } from "./error.ts";
import { type LeaseKeeper, leftMsOf, renewEvery } from "./keep-alive.ts";
import type { Lease } from "./lease.ts";
import { SESSION_TTL_SECONDS_DEFAULT } from "./limits.ts";
import { readWriteOptions, WRITE } from "./option-rules.ts";
import type { WriteOptions } from "./types.ts";

/** Options of {@link Client.session}. */
export interface SessionOptions extends WriteOptions {
  /** The TTL of the lease to grant. Default 60. */
  readonly ttlSeconds?: number | undefined;
  /**
   * An existing lease to keep alive. The call renews it once, and rejects if it is gone. Two
   * clients that share a lease must not take the same lock.
   */
  readonly lease?: bigint | undefined;
}

const readOptions = optionsReader<SessionOptions>(
  { ttlSeconds: readPositive, lease: readId, ...WRITE },
  (options) => {
    refuseTogether(options, "lease", "ttlSeconds");
    refuseTogether(options, "lease", "isRepeatable");
  },
);

/** Accepts a session from another copy of the library too. */
export const readSession = reader<Session>(
  "the result of `await client.session()`",
  (given?: Session) => typeof given?.takeTurn === "function",
);

/** A lease that is kept alive, to which locks and candidacies are bound. */
export class Session {
  /** The ID of the session's lease. Put a key with it to delete the key when the session ends. */
  readonly lease: bigint;
  /** Whether the session was given an existing lease, which another client may also use. */
  readonly isLeaseShared: boolean;
  readonly #keeper: LeaseKeeper;
  readonly #leases: Lease;
  readonly #closed = new AbortController();
  /** Locks held or awaited through this session, by key. Each promise resolves on release. */
  readonly #turns = new Map<string, Promise<void>>();
  /** Whether `close` has failed, so that the next call may find its work done. */
  #mayBeRevoked = false;
  /** Aborted when the session is lost, closed or orphaned. */
  readonly over: AbortSignal;

  /** @internal Use `Client.session`. */
  constructor(leases: Lease, keeper: LeaseKeeper, isLeaseShared = false) {
    this.isLeaseShared = isLeaseShared;
    this.lease = keeper.id;
    this.#leases = leases;
    this.#keeper = keeper;
    this.over = this.#closed.signal;
    const end = (): void => this.#closed.abort(keeper.lost.reason);
    if (keeper.lost.aborted) end();
    else onAbort(keeper.lost, end);
  }

  /** @internal Use `Client.session`. */
  static async open(leases: Lease, options: SessionOptions | undefined): Promise<Session> {
    const read = readOptions(options, "client.session");
    const { lease = 0n, ttlSeconds = SESSION_TTL_SECONDS_DEFAULT, isRepeatable, ...call } = read;
    if (lease === 0n) {
      return new Session(leases, await leases.grantKept(ttlSeconds, { ...call, isRepeatable }));
    }
    await leases.keepAliveOnce(lease, call);
    return new Session(leases, leases.keepAlive(lease), true);
  }

  /** Aborted when the lease is lost, and with it every lock and candidacy of the session. */
  get lost(): AbortSignal {
    return this.#keeper.lost;
  }

  /** Stops renewing without revoking the lease. Its keys remain until the TTL runs out. */
  orphan(): void {
    this.#keeper.stop();
    this.#closed.abort();
  }

  /**
   * Revokes the lease, which deletes its keys and releases its locks. If this rejects because of an
   * outage, the client revokes the lease once the cluster is back.
   */
  async close(options?: WriteOptions): Promise<void> {
    const call = readWriteOptions(options, "session.close");
    this.orphan();
    await this.#leases.revoke(this.lease, call).catch((error: unknown) => {
      const isGone = isRefusal(error, "LeaseNotFound");
      if (isGone && this.#mayBeRevoked) return;
      this.#mayBeRevoked = !isGone;
      throw error;
    });
  }

  /** Revokes the lease, if it still exists, at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close().catch((error: unknown) => {
      if (!isRefusal(error, "LeaseNotFound")) throw error;
    });
  }

  /** @internal How much longer the lease is certain to last, unless it is revoked. */
  get leftMs(): number {
    return leftMsOf(this.#keeper);
  }

  /** @internal Renews at least this often, so that an outage finds more of the TTL left. */
  renewEvery(periodMs: number): void {
    renewEvery(this.#keeper, periodMs);
  }

  /** @internal Whether the lock with this key is held or awaited through this session. */
  isTaken(key: Buffer): boolean {
    return this.#turns.has(key.toString("latin1"));
  }

  /**
   * @internal A session has one key per lock, so tasks that share the session take turns locally
   * before they join the lock's queue. Resolves with a function that ends the turn.
   */
  async takeTurn(key: Buffer, signal: AbortSignal): Promise<() => void> {
    const name = key.toString("latin1");
    for (let taken = this.#turns.get(name); taken !== undefined; taken = this.#turns.get(name)) {
      await unlessCancelled(taken, signal);
    }
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#turns.set(name, promise);
    return () => {
      if (this.#turns.get(name) === promise) this.#turns.delete(name);
      resolve();
    };
  }
}

limitArguments("session", Session.prototype);

/**
 * The property in which a session stores its claims. A symbol keeps it out of the public type, and
 * unlike a private field it works on a session from another copy of the library.
 */
const CLAIMS = Symbol("claims");

/** Returns the session's state for each lock or election key that it holds or waits for. */
export function claimsOf(session: Session & { [CLAIMS]?: Map<string, Claim> }): Map<string, Claim> {
  return (session[CLAIMS] ??= new Map());
}
