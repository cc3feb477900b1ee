/**
 * A request to join a lock's queue can be applied at any time after it has timed out, even after
 * a later call has acquired and released the lock. The key that it creates has the session's lease,
 * and would hold the lock for nobody. No request can prevent that, so once one is in doubt, the
 * key is watched until the session ends, and deleted whenever no call claims it.
 */
import { untilAborted } from "./abort.ts";
import { Backoff } from "./backoff.ts";
import { isRefusal } from "./error.ts";
import type { RecipeClient } from "./recipe-client.ts";
import { compare, op } from "./txn.ts";

export class Sweeper {
  readonly #client: RecipeClient;
  readonly #key: Buffer;
  readonly #isClaimed: () => boolean;
  #nudge = Promise.withResolvers<void>();

  constructor(client: RecipeClient, key: Buffer, over: AbortSignal, isClaimed: () => boolean) {
    this.#client = client;
    this.#key = key;
    this.#isClaimed = isClaimed;
    void this.#run(over);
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
    if (this.#isClaimed()) return;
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
