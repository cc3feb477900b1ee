/**
 * Deletes lock keys that are created late by a request that timed out.
 *
 * A request to join a lock's queue can be applied at any time after it has timed out, even after a
 * later call has acquired and released the lock. Its key has the session's lease, and would hold
 * the lock although no caller wants it. This cannot be prevented. So once such a request has an
 * unknown outcome, the key is watched until the session ends. It is deleted whenever no call of the
 * session holds or waits for the lock (see claim.ts).
 */
import { bytesFromLatin1, type Key } from "#base";
import { untilAborted } from "./abort.ts";
import { isRefusal } from "./error.ts";
import { SWEEPERS_MAX } from "./limits.ts";
import type { PatternContext } from "./patterns/context.ts";
import { claimsOf, type Session } from "./session.ts";
import { compare, op } from "./txn.ts";

interface Sweeper {
  readonly session: Session;
  readonly stop: AbortController;
  nudge: PromiseWithResolvers<void>;
}

/**
 * A client's sweepers, each of which watches one lock key and deletes it if it is created late.
 * Keys of a lease that is shared with another session are not swept, because that session's key
 * would look like a late write.
 */
export class Sweepers {
  readonly #client: PatternContext;
  /** The sweepers by lock key, oldest first. */
  readonly #entries = new Map<Key, Sweeper>();

  constructor(client: PatternContext) {
    this.#client = client;
  }

  start(id: Key, session: Session): void {
    if (session.isLeaseShared || this.#entries.has(id)) return;
    const [oldest] = this.#entries.keys();
    if (oldest !== undefined && this.#entries.size >= SWEEPERS_MAX) this.#stop(oldest);
    const sweeper = { session, stop: new AbortController(), nudge: Promise.withResolvers<void>() };
    this.#entries.set(id, sweeper);
    void this.#run(id, sweeper).then(() => this.#entries.get(id) === sweeper && this.#stop(id));
  }

  /**
   * Called when `session` starts to wait for the lock key `id`. Stops another session's sweeper for
   * that key, which would take the key for unwanted and delete it.
   */
  claimedBy(id: Key, session: Session): void {
    if (this.#entries.get(id)?.session !== session) this.#stop(id);
  }

  /** Makes the key's sweeper check the key again, because no call wants or holds the lock now. */
  wake(id: Key): void {
    this.#entries.get(id)?.nudge.resolve();
  }

  #stop(id: Key): void {
    this.#entries.get(id)?.stop.abort();
    this.#entries.delete(id);
  }

  async #run(id: Key, sweeper: Sweeper): Promise<void> {
    const { core } = this.#client;
    const signal = AbortSignal.any([sweeper.session.over, sweeper.stop.signal]);
    const backoff = core.backoff();
    while (!signal.aborted) {
      sweeper.nudge = Promise.withResolvers();
      try {
        await this.#sweep(id, sweeper, signal);
        backoff.reset();
      } catch (error) {
        // After a permanent error, such as a missing permission, do not retry until woken. The key
        // may then stay until the lease ends.
        const isFinal = core.meaningOf(error).remedy === "stop" && !isRefusal(error, "Compacted");
        if (isFinal) await untilAborted(sweeper.nudge.promise, signal).catch(() => undefined);
        await backoff.take(signal);
      }
    }
  }

  /**
   * Deletes the lock key if it exists although no call holds or waits for the lock. Otherwise waits
   * until that may have changed.
   */
  async #sweep(id: Key, { session, nudge }: Sweeper, signal: AbortSignal): Promise<void> {
    const key = bytesFromLatin1(id);
    if (claimsOf(session).has(id)) return await untilAborted(nudge.promise, signal);
    const { header, kvs } = await this.#client.store.get(key, { signal });
    if (claimsOf(session).has(id) || signal.aborted) return;
    if (kvs[0] !== undefined) {
      // Delete the key only if it is unchanged. A call that asks for the lock from now on writes
      // the key again, so this delete cannot remove a key that is wanted.
      const isUnchanged = compare.modRevision(key, "=", kvs[0].modRevision);
      const txn = { compare: [isUnchanged], success: [op.delete(key)], failure: [] };
      await this.#client.store.commit(txn, { signal, isRepeatable: true });
      return;
    }
    const watch = this.#client.watch(key, { startRevision: header.revision + 1, signal });
    await watch.next().finally(() => watch.cancel());
  }
}
