/**
 * Finishes giving up a lock, a leadership or a lease after the call for it has failed. Expiry is no
 * substitute: a session outlives an outage, and a new leader restarts every lease's TTL.
 */
import { offAbort, onAbort } from "./abort.ts";
import type { Core } from "./core.ts";
import { ClientError, isRefusal } from "./error.ts";
import { isTransient } from "./error-table.ts";
import type { CallOptions } from "./types.ts";

type Attempt<T> = (options: CallOptions) => Promise<T>;

export class Releases {
  readonly #core: Core;
  /** At most one for each thing that the program has held. */
  readonly #pending = new Map<string, { stop: AbortController; done: Promise<void> }>();

  constructor(core: Core) {
    this.#core = core;
    core.onClose(() => {
      for (const name of this.#pending.keys()) this.cancel(name);
    });
  }

  /**
   * Settles like `attempt`, which must be safe to repeat. After a transient error, it also repeats
   * it in the background until it succeeds, is refused, `until` is aborted or the client is closed.
   */
  async run<T>(
    name: string,
    attempt: Attempt<T>,
    options: CallOptions,
    until?: AbortSignal,
  ): Promise<T> {
    try {
      return await attempt(options);
    } catch (error) {
      const isOver = this.#core.isClosed || until?.aborted === true;
      if (isOver || !isTransient(this.#core.meaningOf(error).remedy)) throw error;
      if (!this.#pending.has(name)) {
        const stop = new AbortController();
        const done = this.#repeat(name, attempt, options.endpoint, stop, until);
        this.#pending.set(name, { stop, done });
      }
      // `isUnprocessed` no longer holds, since the request will be sent again.
      const { code, message, endpoint, detail, connectionCodes } = error as ClientError;
      throw new ClientError(code, message, { endpoint, detail, connectionCodes });
    }
  }

  /** If `name` is being released in the background, a promise that resolves when that ends. */
  pending(name: string): Promise<void> | undefined {
    return this.#pending.get(name)?.done;
  }

  cancel(name: string): void {
    this.#pending.get(name)?.stop.abort();
    this.#pending.delete(name);
  }

  async #repeat(
    name: string,
    attempt: Attempt<unknown>,
    endpoint: string | undefined,
    stop: AbortController,
    until: AbortSignal | undefined,
  ): Promise<void> {
    const { signal } = stop;
    const cancel = (): void => this.cancel(name);
    const backoff = this.#core.backoff();
    onAbort(until, cancel);
    for (let isDone = false; !isDone; ) {
      await backoff.take(signal);
      isDone = await attempt({ signal, endpoint, isRepeatable: true }).then(
        () => true,
        // The caller has already had an error, and nobody waits for this one.
        (error: unknown) =>
          this.#core.meaningOf(error).remedy === "stop" || isRefusal(error, "LeaseNotFound"),
      );
    }
    offAbort(until, cancel);
    if (!signal.aborted) cancel();
  }
}
