/**
 * A request to join a lock's queue can be applied at any time after it has timed out, even after
 * a later call has acquired and released the lock. The key that it creates has the session's lease,
 * and would hold the lock for nobody. No request can prevent that, so once one is in doubt, the
 * key is watched until the session ends, and deleted whenever no call claims it.
 */
import { untilAborted } from "./abort.ts";
import { Backoff } from "./backoff.ts";
import { isRefusal } from "./error.ts";
import { SWEEPERS_MAX } from "./limits.ts";
import type { RecipeClient } from "./recipe-client.ts";
import type { Session } from "./session.ts";
import { compare, op } from "./txn.ts";

interface Entry {
  readonly sweeper: Sweeper;
  readonly session: Session;
  readonly stop: AbortController;
}

const BY_CLIENT = new WeakMap<RecipeClient, Sweepers>();

export function sweepersOf(client: RecipeClient): Sweepers {
  const sweepers = BY_CLIENT.get(client) ?? new Sweepers(client);
  BY_CLIENT.set(client, sweepers);
  return sweepers;
}

/** A client's sweepers. They yield to other users of a lease, whose keys look like late ones. */
export class Sweepers {
  readonly #client: RecipeClient;
  /** By key, the oldest first. */
  readonly #entries = new Map<string, Entry>();

  constructor(client: RecipeClient) {
    this.#client = client;
  }

  start(key: Buffer, session: Session, isClaimed: () => boolean): void {
    const id = key.toString("latin1");
    if (session.isLeaseShared || this.#entries.has(id)) return;
    const [oldest] = this.#entries.keys();
    if (oldest !== undefined && this.#entries.size >= SWEEPERS_MAX) this.#stop(oldest);
    const stop = new AbortController();
    const over = AbortSignal.any([session.over, stop.signal]);
    const sweeper = new Sweeper(this.#client, key, over, isClaimed);
    const entry = { sweeper, session, stop };
    this.#entries.set(id, entry);
    void sweeper.ended.then(() => this.#entries.get(id) === entry && this.#stop(id));
  }

  /** Another session's sweeper would not see this claim. */
  claimedBy(key: Buffer, session: Session): void {
    const id = key.toString("latin1");
    if (this.#entries.get(id)?.session !== session) this.#stop(id);
  }

  wake(key: Buffer): void {
    this.#entries.get(key.toString("latin1"))?.sweeper.wake();
  }

  #stop(id: string): void {
    this.#entries.get(id)?.stop.abort();
    this.#entries.delete(id);
  }
}

class Sweeper {
  readonly ended: Promise<void>;
  readonly #client: RecipeClient;
  readonly #key: Buffer;
  readonly #isClaimed: () => boolean;
  #nudge = Promise.withResolvers<void>();

  constructor(client: RecipeClient, key: Buffer, over: AbortSignal, isClaimed: () => boolean) {
    this.#client = client;
    this.#key = key;
    this.#isClaimed = isClaimed;
    this.ended = this.#run(over);
  }

  /** Makes it look at the key again, because the last call has given up its claim. */
  wake(): void {
    this.#nudge.resolve();
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { core } = this.#client;
    const backoff = new Backoff(core.timers, core.options.jitter);
    while (!signal.aborted) {
      this.#nudge = Promise.withResolvers();
      try {
        await this.#sweep(signal);
        backoff.reset();
      } catch (error) {
        // Without the permission, the key stays until the lease ends.
        const isFinal = core.meaningOf(error).remedy === "stop" && !isRefusal(error, "Compacted");
        if (isFinal) await untilAborted(this.#nudge.promise, signal).catch(() => undefined);
        await backoff.take(signal);
      }
    }
  }

  /** Deletes the key if it is a stray one. Otherwise waits until it may have become one. */
  async #sweep(signal: AbortSignal): Promise<void> {
    const { kv } = this.#client;
    const key = this.#key;
    if (this.#isClaimed()) return await untilAborted(this.#nudge.promise, signal);
    const { header, kvs } = await kv.get(key, { signal });
    if (this.#isClaimed() || signal.aborted) return;
    if (kvs[0] !== undefined) {
      // A call that claims the key from now on writes it again, which defeats this deletion.
      const isUnchanged = compare.modRevision(key, "=", kvs[0].modRevision);
      const txn = { compare: [isUnchanged], success: [op.delete(key)], failure: [] };
      await kv.commit(txn, { signal, isRepeatable: true });
      return;
    }
    const watch = this.#client.watch(key, { startRevision: header.revision + 1, signal });
    await watch.next().finally(() => watch.cancel());
  }
}
